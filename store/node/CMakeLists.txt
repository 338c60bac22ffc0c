# A replica on a libuv loop.
decree_library(node
    SOURCES node.c node_join.c node_links.c node_loop.c node_notes.c node_options.c node_joiners.c
        node_journal.c node_vitals.c
    LIBS decree_request PkgConfig::UV
    PRIVATE_LIBS decree_journal decree_replica decree_peer)

decree_unit_test(node LIBS decree_node decree_before_sleep)
decree_unit_test(node_notes LIBS decree_node)
