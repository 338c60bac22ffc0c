decree_library(api_pages
    SOURCES fleet_metrics.c metrics.c pages.c probes.c status_page.c
    LIBS decree_api_v3 decree_api_v2
    PRIVATE_LIBS PkgConfig::JANSSON)

# The status page is part of the program: its bytes as a list of numbers.
add_custom_command(OUTPUT status_page.inc
    COMMAND od -An -v -tu1 ${CMAKE_CURRENT_SOURCE_DIR}/status_page.html
        | sed -E "s/[0-9]+/&,/g" > status_page.inc
    DEPENDS status_page.html
    VERBATIM)
target_sources(decree_api_pages PRIVATE status_page.inc)
set_source_files_properties(status_page.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR})
