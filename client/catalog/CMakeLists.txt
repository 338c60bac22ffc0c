# The writing side of the catalog, for `decree announce`, the agent and decree-consul.
decree_library(announce
    SOURCES announce_spec.c announcer.c catalog_writer.c health_probe.c own_address.c
    LIBS decree_catalog decree_client
    PRIVATE_LIBS PkgConfig::CURL)
