# `decree why` and `decree show`; in the library of the command line.
target_sources(decree_cli PRIVATE
    cmd_hosts_show.c cmd_show.c cmd_why.c host_view.c live_site.c site_uses.c value_rows.c why_path.c)
