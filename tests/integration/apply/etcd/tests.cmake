decree_integration_test(etcd_guide)
set(on_etcd etcd_sites.OptIn etcd_sites.Commands etcd_sites.Refusals etcd_sites.Secrets)
decree_python_test(integration/etcd_sites "${on_etcd}")
decree_python_test(integration/etcd_sites_3_5 "${on_etcd};etcd_sites.Limits" LONG TIMEOUT 900 ENV DECREE_TEST_ETCD=3.5)
decree_python_test(integration/etcd_sites_previous etcd_sites.OldAgents LONG TIMEOUT 3600) # builds the release
decree_python_test(integration/etcd_logins "etcd_logins.Restores;etcd_logins.Settings;etcd_logins.Grants" TIMEOUT 600)
decree_python_test(integration/etcd_logins_3_5 "etcd_logins.Restores;etcd_logins.Settings" LONG TIMEOUT 900 ENV DECREE_TEST_ETCD=3.5)
