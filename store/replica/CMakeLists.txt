# One member without a loop: it runs in the simulator unchanged.
decree_library(alarms SOURCES alarms.c wire.c LIBS decree_request)
decree_library(replica
    SOURCES access.c admission.c alarm_rules.c apply.c auth_list.c auto_compaction.c backup.c base.c call_queue.c calls.c
        client_hash.c compaction.c consistency_check.c disk_repair.c entry_codec.c figures.c force_new_cluster.c
        forwarded_calls.c forwarded_once.c founding.c frame_codec.c hand_over.c heartbeat_stats.c identity.c
        incarnations.c join.c large_read.c kept_values.c leadership.c lease_clock.c lease_list.c links.c
        log_cut.c log_memory.c log_writes.c members.c
        membership.c moved_members.c old_keyspaces.c proposals.c publication.c raft_frames.c read_rounds.c read_txn.c
        reads.c retention.c snapshot_export.c snapshot_header.c snapshot_receive.c snapshot_save.c snapshot_send.c
        startup.c turn.c txn_cost.c watches.c
    LIBS decree_request decree_alarms decree_auth decree_raft decree_wal decree_mvcc
    PRIVATE_LIBS PkgConfig::CRYPTO)

# Members in one thread, with virtual time and disks in memory.
add_library(decree_replica_sim STATIC)
foreach(part replica_scene replica_sim replica_sim_call replica_sim_net)
    target_sources(decree_replica_sim PRIVATE ${CMAKE_SOURCE_DIR}/tests/unit/${part}.c)
endforeach()
target_include_directories(decree_replica_sim PUBLIC ${CMAKE_SOURCE_DIR}/tests/unit)
target_compile_options(decree_replica_sim PRIVATE ${warnings})
target_link_libraries(decree_replica_sim PUBLIC decree_replica decree_wal_mem PkgConfig::CMOCKA)
decree_unit_test(replica LIBS decree_replica_sim)
foreach(part access alarm auth_list backup cluster disk_repair flow full heartbeat_stats history identity join
        large_read lease_clock lease_list limits log_cut log_memory long_work member member_change member_random
        member_rules snapshot_receive snapshot_send startup watches)
    decree_unit_test(replica_${part} LIBS decree_replica_sim)
endforeach()
decree_unit_test(retention LIBS decree_replica)
decree_unit_test(entry_codec LIBS decree_replica)
decree_unit_test(members LIBS decree_replica)
decree_fuzzer(entry_codec LIBS decree_replica)
decree_fuzzer(members LIBS decree_replica)
decree_fuzzer(replica_frames LIBS decree_replica decree_wal_mem)
target_include_directories(fuzz_replica_frames PRIVATE ${CMAKE_SOURCE_DIR}/tests/unit)
decree_fuzzer(backup LIBS decree_replica decree_wal_mem PkgConfig::CRYPTO)

# The files form layers. Own and received snapshots share the log's one writer and wait for each
# other: they are the only pair that may call each other.
add_test(NAME replica_circles COMMAND ${CMAKE_SOURCE_DIR}/tests/circles
    $<TARGET_FILE:decree_replica> ${CMAKE_CURRENT_SOURCE_DIR}
    --allow snapshot_receive.c,snapshot_save.c)
