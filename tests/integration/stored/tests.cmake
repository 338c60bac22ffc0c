decree_python_test(integration/stored_data "stored_data.Store;stored_data.Hosts" TIMEOUT 1200)
decree_python_test(integration/stored_data_kills stored_data.Conversion LONG TIMEOUT 1200)
