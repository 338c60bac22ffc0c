find_library(HTTP_PARSER http_parser REQUIRED)

# From bytes to requests, and from replies to bytes: no sockets, no loop.
decree_library(api_codec
    SOURCES decode.c encode.c event_pieces.c grpc_text.c guesses.c json_proto.c json_scan.c method.c
            proto_guard.c proto_write.c segq.c token.c ws_frame.c v2/v2_form.c v2/v2_node.c
    LIBS decree_request decree_auth decree_lock decree_proto
    PRIVATE_LIBS PkgConfig::JANSSON PkgConfig::CRYPTO ${HTTP_PARSER})
target_include_directories(decree_api_codec PUBLIC . v2)

decree_library(api
    SOURCES api.c authority.c backlog.c budget.c conn.c conn_socket.c conn_tls.c conn_turns.c
            deadline.c decoder.c exchange.c fleet_metrics.c h1.c h1_body.c h1_head.c h2.c h2_heap.c h2_loan.c
            h2_scan.c intake.c listener.c login.c metrics.c pages.c password.c reply_parts.c route.c
            rpc.c rpc_call.c rpc_reply.c snapshot_stream.c trust_calls.c watch_stream.c websocket.c
            audit.c host_expiry.c journal_call.c lock_call.c probes.c token_uses.c
            v2/v2.c v2/v2_auth.c v2/v2_cluster.c v2/v2_expiry.c v2/v2_keys.c v2/v2_list.c
            v2/v2_login.c v2/v2_wait.c v2/v2_write.c
    LIBS decree_api_codec decree_journal PkgConfig::UV
    PRIVATE_LIBS decree_acceptor decree_handshake PkgConfig::CRYPT PkgConfig::CRYPTO PkgConfig::JANSSON
        PkgConfig::NGHTTP2 ${HTTP_PARSER})

# The status page is part of the program: its bytes as a list of numbers.
add_custom_command(OUTPUT status_page.inc
    COMMAND od -An -v -tu1 ${CMAKE_CURRENT_SOURCE_DIR}/status_page.html
        | sed -E "s/[0-9]+/&,/g" > status_page.inc
    DEPENDS status_page.html
    VERBATIM)
target_sources(decree_api PRIVATE status_page.c status_page.inc)
set_source_files_properties(status_page.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR})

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
