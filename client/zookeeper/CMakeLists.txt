# ZooKeeper's protocol, and the form of znodes in the store: for decree-zk and for decree import.
decree_library(zk_format SOURCES zk_marker.c zk_source.c zk_wire.c LIBS decree_client)
