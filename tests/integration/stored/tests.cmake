decree_python_test(integration/stored_data "stored_data.Store;stored_data.Hosts")
decree_python_test(integration/stored_data_kills stored_data.Conversion LONG)
