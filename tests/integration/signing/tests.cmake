decree_integration_test(hostile_store)
decree_integration_test(signed_sites)
decree_integration_test(signed_restores)
decree_integration_test(signed_previous LONG TIMEOUT 1800) # builds a release
decree_integration_test(signed_page LONG)
decree_integration_test(signed_limits LONG TIMEOUT 1800)
