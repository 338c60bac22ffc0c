# What all gateways share: options, login, sockets, and the port for metrics.
decree_library(gateway
    SOURCES gateway.c gateway_http.c gateway_login.c gateway_options.c gateway_socket.c gateway_stream.c
    LIBS decree_client
    PRIVATE_LIBS decree_commit decree_notify decree_http_wire)
