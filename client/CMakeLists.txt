# A client of etcd's v3 protocol. It knows the store only through that protocol.
decree_library(client
    SOURCES client.c credentials.c endpoints.c error_code.c fence.c fence_txn.c grpc_call.c
        grpc_channel.c grpc_message.c grpc_method.c http.c json.c member_files.c piece_keys.c pieces.c
        request_kind.c store_login.c watch.c
    LIBS decree_base PkgConfig::UV PkgConfig::JANSSON
    PRIVATE_LIBS decree_cert decree_proto PkgConfig::CURL PkgConfig::NGHTTP2 PkgConfig::SSL)
decree_unit_test(client LIBS decree_client)
decree_unit_test(endpoints LIBS decree_client)
decree_unit_test(fence LIBS decree_client)
decree_unit_test(pieces LIBS decree_client decree_tree)
decree_fuzzer(grpc_call LIBS decree_client)
add_subdirectory(zookeeper)
decree_unit_test(error_code LIBS decree_client)
