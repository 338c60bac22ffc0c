foreach(name apply_adoption apply_bakes apply_canaries apply_commands apply_files apply_gates apply_hosts apply_large
        apply_layers apply_outcomes apply_plain
        apply_reverts apply_values apply_verdicts apply_versions apply_waves failed_unit last_good_list paged_hosts
        paused_hosts restarts simulated_host site_check site_values what_happened)
    decree_integration_test(${name})
endforeach()
decree_integration_test(drill TIMEOUT 900)
decree_integration_test(five_hosts RELEASE programs TIMEOUT 1200)
decree_integration_test(tutorial RELEASE programs TIMEOUT 600)
decree_integration_test(real_programs RELEASE programs TIMEOUT 1200)
decree_integration_test(apply_previous LONG TIMEOUT 1800) # builds a release
decree_integration_test(drill_long LONG TIMEOUT 3600)
decree_integration_test(paced_restarts LONG)
decree_integration_test(bakes_under_load LONG TIMEOUT 900)
decree_integration_test(drained_restarts LONG TIMEOUT 900)
decree_integration_test(broken_nginx LONG TIMEOUT 900)
decree_integration_test(long_bakes LONG TIMEOUT 900)
foreach(name apply_conditions apply_secrets site_references site_rendered site_traps)
    decree_integration_test(${name})
endforeach()
decree_integration_test(ansible_forms LONG)
decree_integration_test(example_roles LONG)
