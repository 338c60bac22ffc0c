# The name server with its two sources of records. decree-consul uses it too.
decree_library(dns
    SOURCES dns_answer.c dns_catalog.c dns_catalog_life.c dns_domains.c dns_feed.c dns_index.c
        dns_name.c dns_server.c dns_udp.c dns_wire.c
        skydns.c skydns_answer.c skydns_leases.c skydns_records.c skydns_select.c
    LIBS decree_catalog decree_gateway decree_mirror PkgConfig::LDNS)
decree_executable(decree-dns SOURCES decree_dns.c LIBS decree_dns)

decree_fuzzer(dns_query LIBS decree_dns)
