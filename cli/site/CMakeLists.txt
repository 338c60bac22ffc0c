# Reads, checks and stores a site; in the library of the command line.
target_sources(decree_cli PRIVATE
    adoption_pages.c
    checkout.c cmd_site.c cmd_site_check.c cmd_site_log.c
    list_diff.c masked_diff.c offline.c outcomes.c site.c
    site_check.c site_conf.c site_derived.c site_diff.c site_directory.c site_freeze.c site_keep.c site_lint.c
    site_pack.c site_secrets.c site_values.c versions.c)
target_sources(decree_cli PRIVATE
    hidden_changes.c host_files.c rendered_diff.c site_defaults.c site_news.c site_references.c site_typos.c)
target_sources(decree_cli PRIVATE cmd_site_cluster.c offline_render.c site_clusters.c site_inference.c)
target_sources(decree_cli PRIVATE job_mistakes.c site_jobs.c site_undecided.c)
target_sources(decree_cli PRIVATE
    cmd_pin.c cmd_unsign.c signed_store.c signer_line.c signing_key.c site_free_keys.c site_lists.c site_signers.c token_pin.c)
target_sources(decree_cli PRIVATE cmd_put.c ignored_write.c signed_scopes.c)
target_sources(decree_cli PRIVATE line_merge.c signed_store_calls.c site_difference.c site_undo.c value_reads.c version_lookup.c)
target_sources(decree_cli PRIVATE fleet_facts.c section_keys.c site_preview.c site_braces.c site_layers.c site_message.c site_missing_keys.c)
target_link_libraries(decree_cli PRIVATE decree_pin_file decree_render)
