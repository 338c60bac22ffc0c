# Requests and replies, for the API server, the log and the keyspace.
decree_library(request SOURCES request.c LIBS decree_base)
decree_unit_test(request LIBS decree_request)

# The listening sockets, for clients and for members.
decree_library(acceptor SOURCES acceptor.c LIBS decree_base PkgConfig::UV)
decree_unit_test(acceptor LIBS decree_acceptor)

# Handshakes of TLS beside the loop, for clients and for members.
decree_library(handshake SOURCES handshake.c LIBS decree_tls PkgConfig::UV)

# The order of a loop iteration.
decree_library(before_sleep SOURCES before_sleep.c LIBS PkgConfig::UV)

# Work that takes several iterations.
decree_library(job SOURCES job.c LIBS decree_base PkgConfig::UV)
decree_unit_test(job LIBS decree_job)
