decree_integration_test(key_hooks NEEDS decreed-trial)
