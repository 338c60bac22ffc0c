# Consul's API on store.h alone: no sockets, no loop, no clock.
decree_library(consul_core
    SOURCES consul_json.c consul_rights.c consul_request.c consul_wait.c
        consul_entry.c consul_draft.c consul_ops.c consul_kv_read.c consul_kv_write.c
        consul_session.c consul_session_end.c consul_session_create.c consul_sessions.c consul_sweep.c
        consul_view.c consul_objects.c consul_catalog.c consul_services.c consul_tags.c consul_cluster.c consul_route.c
    LIBS decree_job decree_api_codec decree_catalog PkgConfig::JANSSON
    PRIVATE_LIBS PkgConfig::CRYPTO)
decree_library(api_consul SOURCES consul_api.c
    LIBS decree_api_login PRIVATE_LIBS decree_consul_core PkgConfig::CRYPTO)

decree_fuzzer(consul_request LIBS decree_consul_core decree_fake_store)
