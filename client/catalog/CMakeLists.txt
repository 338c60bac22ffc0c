# The writing side of the catalog, for `decree announce`, the agent and decree-consul.
decree_library(announce
    SOURCES announce_spec.c announcer.c catalog_writer.c farewell.c flap_damper.c health_grpc.c
        health_probe.c health_url.c own_address.c
    LIBS decree_catalog decree_client
    PRIVATE_LIBS decree_proto PkgConfig::CURL)
decree_unit_test(flap_damper LIBS decree_announce)
