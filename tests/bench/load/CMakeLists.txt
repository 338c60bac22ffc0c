# The load generator: gRPC to any v3 endpoint, and the cost of it to the server.
decree_library(load
    SOURCES die.c histogram.c load_floor.c load_kv.c load_watch.c message.c result.c rpc.c
        server_usage.c settings.c host_requests.c load_hosts.c wire.c
    LIBS decree_base decree_fleet decree_tls PkgConfig::NGHTTP2 PkgConfig::JANSSON)
decree_executable(decree-bench SOURCES main.c LIBS decree_load)
decree_unit_test(load LIBS decree_load)
