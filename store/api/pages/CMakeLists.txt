decree_library(api_pages
    SOURCES applies_page.c fleet_metrics.c job_metrics.c metrics.c pages.c probes.c site_metrics.c status_page.c
        stored_timeline.c
    LIBS decree_api_v3 decree_api_v2 decree_fleet PRIVATE_LIBS decree_page_html)
decree_library(page_html SOURCES page_html.c LIBS decree_base PRIVATE_LIBS decree_cert)

# The status page is part of the program: a single file with its style and its scripts in this order.
set(browser ${CMAKE_CURRENT_SOURCE_DIR}/browser)
set(scripts text store secrets differences editor changes keys applies summaries hosts readers puts groups rollouts reverts site host catalog jobs members main)
list(TRANSFORM scripts REPLACE ".+" "${browser}/\\0.js")
# The first script is the table of states: {"name": "HOST_COARSE and its traits", …}.
set(states ${CMAKE_SOURCE_DIR}/fleet/service_state.h)
add_custom_command(OUTPUT status_page.html
    COMMAND sed -nE -e "1i const SERVICE_STATES = {" -e "s/^ +X\\([A-Z_]+, (\"[a-z-]+\"), (HOST_[A-Z]+),([A-Z0_| ]*).*/\\1: \"\\2\\3\",/p"
        -e "$a };" ${states}
        | cat - ${scripts}
        | sed -e "/^<style>/r ${browser}/style.css" -e "/^<script>/r /dev/stdin" ${browser}/page.html > status_page.html
    DEPENDS ${states} browser/page.html browser/style.css ${scripts}
    VERBATIM)
target_sources(decree_page_html PRIVATE status_page.html)
set_source_files_properties(page_html.c PROPERTIES COMPILE_OPTIONS --embed-dir=${CMAKE_CURRENT_BINARY_DIR}
    OBJECT_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/status_page.html)
