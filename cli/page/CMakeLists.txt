# `decree page`; in the library of the command line.
target_sources(decree_cli PRIVATE
    page_calls.c page_secrets.c page_server.c)
target_link_libraries(decree_cli PRIVATE decree_gateway decree_page_html)
decree_unit_test(secret_masks LIBS decree_cli)
