decree_integration_test(hidden_secrets)
decree_integration_test(renewed_secrets)
decree_python_test(integration/old_secrets "old_secrets.OldSecrets;old_secrets.LargeRenewals")
decree_python_test(integration/old_secrets_previous old_secrets.PreviousRelease LONG TIMEOUT 3600) # builds the release
