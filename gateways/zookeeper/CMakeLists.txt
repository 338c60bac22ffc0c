set(layers tree server .)

decree_library(zk_tree
    SOURCES tree/zk_acl.c tree/zk_draft.c tree/zk_plan.c tree/zk_read.c tree/zk_request.c tree/zk_tree.c
        tree/zk_watch.c
    LIBS decree_zk_format
    PRIVATE_LIBS PkgConfig::CRYPTO)
decree_library(zk_server
    SOURCES server/zk_call.c server/zk_conn.c server/zk_feed.c server/zk_handshake.c server/zk_lease.c
        server/zk_report.c server/zk_serve.c server/zk_session.c server/zk_sweep.c server/zk_turns.c
    LIBS decree_zk_tree decree_gateway
    PRIVATE_LIBS PkgConfig::CRYPTO)
decree_executable(decree-zk SOURCES decree_zk.c LIBS decree_zk_server)

decree_unit_test(zk_request LIBS decree_zk_tree)
decree_unit_test(zk_tree LIBS decree_zk_tree)
decree_fuzzer(zk_request LIBS decree_zk_tree)
