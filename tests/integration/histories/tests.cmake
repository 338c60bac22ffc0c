decree_integration_test(random_histories TIMEOUT 900)
decree_python_test(integration/random_histories_long random_histories.Histories.test_random_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=5-60)
decree_python_test(integration/signed_histories_long random_histories.Histories.test_signed_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=4-50)
decree_python_test(integration/team_histories_long random_histories.Histories.test_team_histories_hold
    LONG TIMEOUT 3600 ENV DECREE_SEEDS=4-60)
decree_integration_test(whole_versions)
decree_integration_test(state_upgrade LONG TIMEOUT 3600) # builds the releases
