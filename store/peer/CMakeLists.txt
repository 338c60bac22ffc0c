# Links between members.
decree_library(peer
    SOURCES peers.c peer_conn.c peer_fetch.c peer_frame.c peer_hello.c peer_in.c peer_link.c peer_tls.c
    LIBS decree_acceptor decree_handshake decree_http_wire PkgConfig::UV)

if(NOT DECREE_TESTS)
    return()
endif()

add_library(decree_peer_end STATIC EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/tests/support/peer/peer_end.c)
target_include_directories(decree_peer_end PUBLIC ${test_support})
target_compile_options(decree_peer_end PRIVATE ${warnings})
target_link_libraries(decree_peer_end PUBLIC decree_peer PkgConfig::CMOCKA)
decree_unit_test(peer LIBS decree_peer_end)
decree_unit_test(peer_fetch LIBS decree_peer_end)
decree_unit_test(peer_frame LIBS decree_peer)
decree_unit_test(peer_hello LIBS decree_peer)
decree_unit_test(peer_refused LIBS decree_peer_end)
decree_fuzzer(peer_frame LIBS decree_peer)
