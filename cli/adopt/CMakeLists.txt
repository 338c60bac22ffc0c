# `decree init` and `decree adopt`; in the library of the command line.
target_sources(decree_cli PRIVATE
    adopt_report.c adopted_group.c adoption.c adoption_name.c cron_move.c cron_section.c draft.c drafting_list.c drafting_path.c
    given_file.c init_edits.c init_report.c init_write.c live_version.c path_merge.c section_text.c service_head.c
    site_owner.c)

decree_fuzzer(crontab LIBS decree_cli)
decree_fuzzer(survey LIBS decree_cli)
