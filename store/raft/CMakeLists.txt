decree_library(raft
    SOURCES raft.c raft_conf.c raft_election.c raft_follower.c raft_leader.c raft_log.c raft_msg.c
        raft_progress.c raft_read.c raft_repair.c raft_stable.c
    LIBS decree_base)

if(NOT DECREE_TESTS)
    return()
endif()

# Cores in one thread, with a network and disks that the test drives.
add_library(decree_raft_sim STATIC EXCLUDE_FROM_ALL)
foreach(part raft_sim raft_sim_check raft_sim_disk raft_sim_trace raft_sim_update)
    target_sources(decree_raft_sim PRIVATE ${CMAKE_SOURCE_DIR}/tests/support/raft/${part}.c)
endforeach()
target_include_directories(decree_raft_sim PUBLIC ${test_support})
target_compile_options(decree_raft_sim PRIVATE ${warnings})
target_link_libraries(decree_raft_sim PUBLIC decree_raft)

decree_unit_test(raft LIBS decree_raft)
decree_unit_test(raft_random LIBS decree_raft_sim)
decree_unit_test(raft_script LIBS decree_raft_sim)
decree_fuzzer(raft LIBS decree_raft)
