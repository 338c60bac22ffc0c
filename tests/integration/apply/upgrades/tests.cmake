decree_integration_test(released_sites LONG TIMEOUT 1800) # builds a release
decree_integration_test(mixed_fleet LONG TIMEOUT 1800) # builds a release
decree_integration_test(old_hazards LONG TIMEOUT 1800) # builds a release
decree_integration_test(live_files LONG TIMEOUT 1800) # builds a release
