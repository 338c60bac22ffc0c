decree_library(auth
    SOURCES auth.c auth_check.c auth_codec.c catalog_rights.c deployer_grants.c host_role.c rights.c site_rights.c
        spans.c trust.c
    LIBS decree_base decree_request)

decree_unit_test(auth LIBS decree_auth)
decree_unit_test(auth_model LIBS decree_auth)
decree_fuzzer(auth LIBS decree_auth)
decree_unit_test(trust LIBS decree_auth)
decree_fuzzer(joining LIBS decree_auth decree_cert PkgConfig::CRYPTO)
