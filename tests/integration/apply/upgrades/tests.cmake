decree_integration_test(released_sites LONG) # builds a release
decree_integration_test(mixed_fleet LONG) # builds a release
decree_integration_test(old_hazards LONG) # builds a release
decree_integration_test(live_files LONG) # builds a release
