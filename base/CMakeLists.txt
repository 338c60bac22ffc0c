decree_library(base
    SOURCES address.c alloc.c arena.c backoff.c base64.c bound_socket.c buf.c buggify.c bytes.c codec.c crc32c.c
        diff.c duration.c err.c file.c fit_heap.c grpc.c hmap.c joining.c log.c log_journal.c scope.c
        str_list.c suggest.c thread.c
    PRIVATE_LIBS Threads::Threads)
decree_library(notify SOURCES notify.c LIBS decree_base PkgConfig::UV PkgConfig::SYSTEMD)
# TLS apart from the rest of base: most programs do without OpenSSL.
decree_library(cert SOURCES cert.c LIBS decree_base PRIVATE_LIBS PkgConfig::CRYPTO)
decree_library(tls SOURCES tls.c tls_record.c LIBS decree_cert PRIVATE_LIBS PkgConfig::SSL PkgConfig::CRYPTO)
decree_library(tree SOURCES tree.c tree_yaml.c LIBS decree_base PRIVATE_LIBS PkgConfig::YAML)

decree_unit_test(address LIBS decree_base)
decree_unit_test(base LIBS decree_base)
decree_unit_test(bound_socket LIBS decree_base)
decree_unit_test(duration LIBS decree_base)
decree_unit_test(fit_heap LIBS decree_base)
decree_unit_test(log LIBS decree_base)
decree_unit_test(tls LIBS decree_tls PkgConfig::SSL PkgConfig::CRYPTO)
decree_unit_test(tls_record LIBS decree_base PkgConfig::SSL PkgConfig::CRYPTO)
decree_fuzzer(address LIBS decree_base)
decree_fuzzer(tls_record LIBS decree_base PkgConfig::SSL PkgConfig::CRYPTO)
