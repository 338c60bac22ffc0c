# Consul's address on each host. Members serve the rest of its API: store/api/consul.
decree_library(consul_host
    SOURCES local_api.c local_call.c local_checks.c local_host.c local_name.c
        local_reads.c registration.c registration_fields.c registry.c upstream.c
    LIBS decree_announce decree_dns
    PRIVATE_LIBS decree_cert PkgConfig::CURL)
decree_executable(decree-consul SOURCES decree_consul.c LIBS decree_consul_host)

decree_fuzzer(registration LIBS decree_consul_host)
