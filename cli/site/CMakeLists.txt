# The commands of a site, in the library of the command line.
target_sources(decree_cli PRIVATE
    apply_canaries.c apply_commit.c apply_compare.c apply_files.c apply_kinds.c apply_plan.c
    apply_revert.c apply_rights.c apply_values.c cmd_apply.c cmd_site.c gate.c outcomes.c site.c
    site_diff.c site_directory.c site_keep.c site_values.c versions.c
    checkout.c cmd_site_check.c cmd_site_init.c list_diff.c offline.c site_check.c site_conf.c site_derived.c
    site_lint.c site_secrets.c)
target_link_libraries(decree_cli PRIVATE decree_render)
