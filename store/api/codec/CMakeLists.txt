decree_library(api_codec
    SOURCES decode.c encode.c event_pieces.c grpc_text.c json_proto.c json_scan.c method.c
            proto_guard.c proto_write.c reply_parts.c json_text.c url_text.c
    LIBS decree_http_wire decree_request decree_auth decree_lock decree_proto
    PRIVATE_LIBS PkgConfig::JANSSON PkgConfig::CRYPTO)
