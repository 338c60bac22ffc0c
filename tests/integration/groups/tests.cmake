decree_integration_test(groups)
decree_integration_test(fleet_page LONG)
decree_integration_test(site_page LONG)
decree_integration_test(groups_upgrade LONG TIMEOUT 1800) # builds the previous release
decree_integration_test(many_hosts LONG)
