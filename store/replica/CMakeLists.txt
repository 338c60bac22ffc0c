set(layers format core log rules cluster read snapshot start .)

# One member without a loop: it runs in the simulator unchanged.
decree_library(alarms SOURCES format/alarms.c format/wire.c LIBS decree_request)
decree_library(replica
    SOURCES
        format/entry_codec.c format/frame_codec.c format/members.c format/retention.c
        core/base.c core/call_queue.c core/calls.c core/figures.c core/incarnations.c
        core/leadership.c core/links.c core/relays.c
        log/forwarded_calls.c log/forwarded_once.c log/hand_over.c
        log/log_writes.c log/proposals.c log/raft_frames.c log/read_rounds.c
        rules/access.c rules/alarm_rules.c rules/auto_compaction.c rules/compaction.c
        rules/consistency_check.c rules/kept_values.c rules/txn_cost.c
        cluster/membership.c cluster/moved_members.c cluster/publication.c
        read/auth_list.c read/client_hash.c read/large_read.c read/lease_clock.c read/lease_list.c
        read/read_txn.c read/reads.c read/watches.c
        snapshot/backup.c snapshot/snapshot_export.c
        snapshot/snapshot_header.c snapshot/snapshot_receive.c snapshot/snapshot_save.c
        snapshot/snapshot_send.c
        start/disk_repair.c start/force_new_cluster.c start/founding.c start/identity.c start/join.c
        start/log_cut.c
        admission.c apply.c startup.c turn.c
    LIBS decree_request decree_alarms decree_auth decree_raft decree_wal decree_mvcc
    PRIVATE_LIBS PkgConfig::CRYPTO)

if(NOT DECREE_TESTS)
    return()
endif()

# Members in one thread, with virtual time and disks in memory.
add_library(decree_replica_sim STATIC)
foreach(part replica_scene replica_sim replica_sim_call replica_sim_net)
    target_sources(decree_replica_sim PRIVATE ${CMAKE_SOURCE_DIR}/tests/support/replica/${part}.c)
endforeach()
target_include_directories(decree_replica_sim PUBLIC ${test_support})
target_compile_options(decree_replica_sim PRIVATE ${warnings})
target_link_libraries(decree_replica_sim PUBLIC decree_replica decree_wal_mem PkgConfig::CMOCKA)
decree_unit_test(replica LIBS decree_replica_sim)
foreach(part access alarm auth_list backup cluster disk_repair flow full heartbeat_stats history identity join
        large_read lease_clock lease_list limits log_cut log_memory long_work member member_change member_random
        member_rules relays snapshot_receive snapshot_send startup watches)
    decree_unit_test(replica_${part} LIBS decree_replica_sim)
endforeach()
decree_unit_test(retention LIBS decree_replica)
decree_unit_test(entry_codec LIBS decree_replica)
decree_unit_test(members LIBS decree_replica)
decree_fuzzer(entry_codec LIBS decree_replica)
decree_fuzzer(members LIBS decree_replica)
decree_fuzzer(replica_frames LIBS decree_replica decree_wal_mem)
decree_fuzzer(backup LIBS decree_replica decree_wal_mem PkgConfig::CRYPTO)

# The files form layers. Own and received snapshots share the log's one writer and wait for each
# other: they are the only pair that may call each other.
decree_test(replica_circles NEEDS decree_replica COMMAND ${CMAKE_SOURCE_DIR}/tests/circles
    $<TARGET_FILE:decree_replica> ${CMAKE_CURRENT_SOURCE_DIR}
    --allow snapshot_receive.c,snapshot_save.c)
