decree_library(api_v2
    SOURCES v2.c v2_auth.c v2_cluster.c v2_expiry.c v2_form.c v2_keys.c v2_list.c v2_login.c
            v2_node.c v2_wait.c v2_write.c
    LIBS decree_api_login
    PRIVATE_LIBS PkgConfig::JANSSON PkgConfig::CRYPTO)
