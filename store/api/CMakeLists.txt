find_library(HTTP_PARSER http_parser REQUIRED)

# From bytes to requests, and from replies to bytes: no sockets, no loop.
decree_library(api_codec
    SOURCES codec/decode.c codec/encode.c codec/event_pieces.c codec/grpc_text.c login/guesses.c codec/json_proto.c codec/json_scan.c codec/method.c
            codec/proto_guard.c codec/proto_write.c ../http/wire/segq.c login/token.c ../http/wire/ws_frame.c v2/v2_form.c v2/v2_node.c
    LIBS decree_request decree_auth decree_lock decree_proto
    PRIVATE_LIBS PkgConfig::JANSSON PkgConfig::CRYPTO ${HTTP_PARSER})
target_include_directories(decree_api_codec PUBLIC . codec login pages v2 v3 ../http ../http/limits ../http/wire)

decree_library(api
    SOURCES api.c v3/authority.c v3/backlog.c ../http/limits/budget.c ../http/conn.c ../http/conn_socket.c ../http/conn_tls.c ../http/conn_turns.c
            ../http/limits/deadline.c ../http/decoder.c ../http/exchange.c pages/fleet_metrics.c ../http/h1.c ../http/wire/h1_body.c ../http/wire/h1_head.c ../http/h2.c ../http/wire/h2_heap.c ../http/h2_loan.c
            ../http/wire/h2_scan.c ../http/intake.c ../http/listener.c login/login.c pages/metrics.c pages/pages.c login/password.c codec/reply_parts.c route.c
            v3/rpc.c v3/rpc_call.c v3/rpc_reply.c v3/snapshot_stream.c v3/trust_calls.c v3/watch_stream.c ../http/websocket.c
            login/audit.c v3/host_expiry.c v3/journal_call.c v3/lock_call.c pages/probes.c login/token_uses.c
            v2/v2.c v2/v2_auth.c v2/v2_cluster.c v2/v2_expiry.c v2/v2_keys.c v2/v2_list.c
            v2/v2_login.c v2/v2_wait.c v2/v2_write.c
    LIBS decree_api_codec decree_journal PkgConfig::UV
    PRIVATE_LIBS decree_acceptor decree_handshake PkgConfig::CRYPT PkgConfig::CRYPTO PkgConfig::JANSSON
        PkgConfig::NGHTTP2 ${HTTP_PARSER})

# The status page is part of the program: its bytes as a list of numbers.
add_custom_command(OUTPUT status_page.inc
    COMMAND od -An -v -tu1 ${CMAKE_CURRENT_SOURCE_DIR}/pages/status_page.html
        | sed -E "s/[0-9]+/&,/g" > status_page.inc
    DEPENDS pages/status_page.html
    VERBATIM)
target_sources(decree_api PRIVATE pages/status_page.c status_page.inc)
set_source_files_properties(pages/status_page.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR})

# A store in memory, to test the API server alone, and a server with it.
add_library(decree_fake_store STATIC
    ${CMAKE_SOURCE_DIR}/tests/support/api/fake_store.c ${CMAKE_SOURCE_DIR}/tests/support/api/fake_parts.c)
target_include_directories(decree_fake_store PUBLIC ${test_support})
target_compile_options(decree_fake_store PRIVATE ${warnings})
target_link_libraries(decree_fake_store
    PUBLIC decree_request decree_mvcc decree_alarms decree_auth PkgConfig::UV
    PRIVATE PkgConfig::CRYPTO)
if(NOT CMAKE_BUILD_TYPE STREQUAL "Fuzz")
    decree_executable(fake_server
        SOURCES ${CMAKE_SOURCE_DIR}/tests/support/api/fake_server.c
        LIBS decree_api decree_fake_store decree_before_sleep)
endif()

decree_unit_test(api_budget LIBS decree_api)
decree_unit_test(conn_turns LIBS decree_api)
decree_unit_test(api_codec LIBS decree_api_codec)
decree_unit_test(api_server LIBS decree_api decree_fake_store)
decree_unit_test(api_large
    LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::NGHTTP2)
decree_unit_test(fleet_metrics LIBS decree_api decree_fake_store)
decree_unit_test(api_reply_parts LIBS decree_api decree_fake_store)
decree_unit_test(h1_head LIBS decree_api)
decree_unit_test(h2_heap LIBS decree_api)
decree_unit_test(h2_loan
    LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::NGHTTP2)
decree_unit_test(h2_scan LIBS decree_api PkgConfig::NGHTTP2)
decree_fuzzer(h1_head LIBS decree_api ${HTTP_PARSER})
decree_unit_test(guesses LIBS decree_api_codec)
decree_unit_test(token LIBS decree_api_codec)
decree_unit_test(v2_json LIBS decree_api_codec)
decree_unit_test(ws_frame LIBS decree_api_codec)
decree_fuzzer(api_request LIBS decree_api_codec)
decree_fuzzer(token LIBS decree_api_codec)
decree_fuzzer(v2_form LIBS decree_api_codec PkgConfig::JANSSON)
decree_fuzzer(ws_frame LIBS decree_api_codec)
decree_fuzzer(v2_request LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::JANSSON)
decree_fuzzer(api_session
    LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::NGHTTP2)
