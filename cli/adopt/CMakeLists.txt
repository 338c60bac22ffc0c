# `decree init`; in the library of the command line.
target_sources(decree_cli PRIVATE adoption.c cmd_site_init.c init_from.c originals.c)
