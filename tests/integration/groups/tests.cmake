decree_integration_test(groups)
decree_integration_test(fleet_page LONG)
decree_integration_test(site_page LONG)
decree_integration_test(groups_upgrade LONG TIMEOUT 1800) # builds the previous release
decree_integration_test(many_hosts LONG)
decree_python_test(integration/own_page own_page.Guards)
decree_python_test(integration/own_page_browser own_page.InChromium LONG)
