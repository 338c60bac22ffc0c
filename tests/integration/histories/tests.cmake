foreach(kind random signed team signed_team rollback checkout drained)
    decree_python_test(integration/${kind}_histories random_histories.Histories.test_${kind}_histories_hold)
    foreach(seeds 3-14 15-26 27-38 39-50 51-60)
        decree_python_test(integration/${kind}_histories_${seeds} random_histories.Histories.test_${kind}_histories_hold
            SOAK TIMEOUT 3600 ENV DECREE_SEEDS=${seeds})
    endforeach()
endforeach()
foreach(seeds 1-10 11-20 21-30 31-40 41-50)
    decree_python_test(integration/etcd_histories_${seeds} random_histories.Histories.test_etcd_histories_hold
        SOAK TIMEOUT 3600 ENV DECREE_SEEDS=${seeds})
endforeach()
decree_python_test(integration/scripted_histories random_histories.Histories.test_the_histories_of_fixed_bugs_hold)
decree_integration_test(whole_versions)
