decree_integration_test(key_hooks NEEDS decreed-trial)
decree_integration_test(laptop NEEDS decreed-trial)
decree_integration_test(app_guide NEEDS decreed-trial)
