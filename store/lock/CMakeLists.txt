# Locks and elections over store.h, for the API server and the simulator.
decree_library(lock SOURCES lock_op.c LIBS decree_request PRIVATE_LIBS decree_auth)
