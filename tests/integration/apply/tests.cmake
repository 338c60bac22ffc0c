foreach(name apply_commands apply_hosts apply_layers apply_outcomes apply_verdicts apply_versions drill
        failed_unit)
    decree_integration_test(${name})
endforeach()
decree_integration_test(five_hosts RELEASE programs TIMEOUT 1200)
decree_integration_test(apply_previous LONG TIMEOUT 1800) # builds a release
decree_integration_test(drill_long LONG TIMEOUT 1800)
