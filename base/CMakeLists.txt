set(layers . text os tls keys)

decree_library(base
    SOURCES
        alloc.c arena.c buf.c bytes.c diagnostic.c err.c grpc.c hmap.c log.c log_journal.c release.c
        text/base64.c text/codec.c text/crc32c.c text/duration.c text/quantity.c text/str_list.c text/suggest.c
        text/diagnostic_map.c text/escape.c text/ini_file.c text/long_numbers.c text/name_map.c text/name_set.c
        text/lfs_pointer.c text/numbering.c text/saved_text.c
        os/address.c os/backoff.c os/bound_socket.c os/buggify.c os/diff.c os/file.c os/kept_lines.c
        os/shell_word.c os/thread.c
        tls/host_cas.c tls/joining.c
        keys/path_clean.c keys/scope.c keys/secret_keys.c
    PRIVATE_LIBS Threads::Threads PkgConfig::INIH PkgConfig::CRYPTO)
set_source_files_properties(release.c PROPERTIES COMPILE_DEFINITIONS DECREE_VERSION="${PROJECT_VERSION}")

set(DECREE_COMMIT "" CACHE STRING "The commit that --version names; if empty, git is asked at each build")
add_custom_target(commit_name BYPRODUCTS commit_name.inc VERBATIM
    COMMAND ${CMAKE_COMMAND} -DCOMMIT=${DECREE_COMMIT} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/commit_name.inc
        -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake)
decree_library(commit SOURCES commit.c commit_name.inc)
target_include_directories(decree_commit PRIVATE ${CMAKE_CURRENT_BINARY_DIR})

decree_library(notify SOURCES os/notify.c LIBS decree_base PkgConfig::UV PkgConfig::SYSTEMD)
# TLS apart from the rest of base: most programs do without libssl.
decree_library(cert SOURCES tls/agent_identity.c tls/cert.c tls/seal.c tls/sshsig.c keys/value_list.c
    LIBS decree_base PRIVATE_LIBS PkgConfig::CRYPTO)
decree_library(tls SOURCES tls/tls.c LIBS decree_cert PRIVATE_LIBS PkgConfig::SSL PkgConfig::CRYPTO)
decree_library(tree SOURCES text/shape.c text/tree.c text/tree_pack.c text/tree_yaml.c text/yaml_nodes.c text/yaml_number.c
    LIBS decree_base PRIVATE_LIBS PkgConfig::CRYPTO PkgConfig::YAML)

decree_library(catalog
    SOURCES keys/catalog_decode.c keys/catalog_instance.c keys/catalog_memory.c
        keys/catalog_memory_saved.c keys/catalog_record.c keys/catalog_rules.c keys/catalog_view.c
    LIBS decree_base PRIVATE_LIBS PkgConfig::JANSSON)

# The messages, generated from our .proto files. The generated code gets no warnings.
find_program(PROTOC_C protoc-c REQUIRED)

set(proto_dir ${CMAKE_CURRENT_BINARY_DIR}/proto)
set(proto_sources)
foreach(name auth kv rpc health trust journal lock election site)
    add_custom_command(
        OUTPUT ${proto_dir}/${name}.pb-c.c ${proto_dir}/${name}.pb-c.h
        COMMAND ${CMAKE_COMMAND} -E make_directory ${proto_dir}
        COMMAND ${PROTOC_C} -I ${CMAKE_CURRENT_SOURCE_DIR}/proto --c_out=${proto_dir} ${name}.proto
        DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/proto/${name}.proto
        VERBATIM)
    list(APPEND proto_sources ${proto_dir}/${name}.pb-c.c ${proto_dir}/${name}.pb-c.h)
endforeach()
add_library(decree_proto STATIC ${proto_sources})
target_include_directories(decree_proto SYSTEM PUBLIC ${proto_dir})
target_link_libraries(decree_proto PUBLIC PkgConfig::PROTOBUFC)

decree_unit_test(address LIBS decree_base)
decree_unit_test(base LIBS decree_base)
decree_unit_test(bound_socket LIBS decree_base)
decree_unit_test(catalog_memory LIBS decree_catalog)
decree_unit_test(catalog_records LIBS decree_catalog)
decree_unit_test(diagnostic LIBS decree_base)
decree_unit_test(duration LIBS decree_base)
decree_unit_test(kept_lines LIBS decree_base)
decree_unit_test(log LIBS decree_base)
decree_unit_test(names LIBS decree_base)
decree_unit_test(seal LIBS decree_cert)
decree_unit_test(tls LIBS decree_tls PkgConfig::SSL PkgConfig::CRYPTO)
decree_fuzzer(address LIBS decree_base)
decree_fuzzer(catalog_memory LIBS decree_catalog)
decree_fuzzer(catalog_record LIBS decree_catalog)
decree_fuzzer(ini_file LIBS decree_base)
decree_fuzzer(sshsig LIBS decree_cert)
