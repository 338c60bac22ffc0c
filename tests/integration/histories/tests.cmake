foreach(kind random signed team signed_team)
    decree_python_test(integration/${kind}_histories random_histories.Histories.test_${kind}_histories_hold TIMEOUT 900)
endforeach()
decree_python_test(integration/scripted_histories random_histories.Histories.test_the_histories_of_fixed_bugs_hold TIMEOUT 1500)
decree_python_test(integration/random_histories_long random_histories.Histories.test_random_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=5-60)
decree_python_test(integration/signed_histories_long random_histories.Histories.test_signed_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=4-50)
decree_python_test(integration/team_histories_long random_histories.Histories.test_team_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=4-60)
decree_python_test(integration/signed_team_histories_long random_histories.Histories.test_signed_team_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=3-50)
decree_integration_test(whole_versions)
decree_integration_test(state_upgrade LONG TIMEOUT 3600) # builds the releases
