set(layers limits wire .)

# HTTP/1.1 and WebSocket without sockets. Also for links between members, and for gateways.
decree_library(http_wire
    SOURCES wire/h1_body.c wire/h1_head.c wire/http_status.c wire/segq.c wire/ws_frame.c
    LIBS decree_base PkgConfig::UV
    PRIVATE_LIBS PkgConfig::CRYPTO)

decree_library(http
    SOURCES limits/budget.c limits/ca_refusals.c limits/deadline.c conn.c conn_socket.c conn_tls.c decoder.c exchange.c h1.c h2.c
            backlog.c handshake_queue.c http_server.c intake.c listener.c room.c websocket.c
    LIBS decree_http_wire decree_job decree_tls
    PRIVATE_LIBS decree_acceptor decree_handshake PkgConfig::NGHTTP2)

decree_unit_test(api_budget LIBS decree_http)
decree_unit_test(handshake_queue LIBS decree_http)
decree_unit_test(h1_head LIBS decree_http_wire)
decree_unit_test(ws_frame LIBS decree_http_wire)
decree_fuzzer(ws_frame LIBS decree_http_wire)
find_library(HTTP_PARSER http_parser) # plays a proxy
if(HTTP_PARSER)
    decree_fuzzer(h1_head LIBS decree_http_wire ${HTTP_PARSER})
endif()
