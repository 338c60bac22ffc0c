decree_library(mvcc
    SOURCES hash.c history.c index.c index_build.c index_node.c lease.c lease_keys.c lease_lister.c
        loader.c mvcc.c range.c scan.c snapshot.c txn.c version.c version_sort.c watch_hub.c
        watch_index.c watch_queue.c watch_replay.c work.c write.c
    LIBS decree_base decree_request)

if(NOT DECREE_TESTS)
    return()
endif()

# The naive model and its driver serve a unit test and a fuzzer.
add_library(mvcc_model STATIC EXCLUDE_FROM_ALL)
foreach(part mvcc_driver mvcc_driver_choice mvcc_driver_request mvcc_driver_state mvcc_driver_watch
        mvcc_model mvcc_steps)
    target_sources(mvcc_model PRIVATE ${CMAKE_SOURCE_DIR}/tests/support/mvcc/${part}.c)
endforeach()
target_include_directories(mvcc_model PUBLIC ${test_support})
target_compile_options(mvcc_model PRIVATE ${warnings})
target_link_libraries(mvcc_model PUBLIC decree_mvcc)

decree_unit_test(mvcc LIBS decree_mvcc)
decree_unit_test(mvcc_index LIBS decree_mvcc)
decree_unit_test(mvcc_model LIBS mvcc_model)
decree_unit_test(mvcc_snapshot LIBS decree_mvcc)
decree_unit_test(mvcc_work LIBS mvcc_model)
decree_unit_test(lease LIBS decree_mvcc)
decree_unit_test(watch LIBS decree_mvcc)
decree_fuzzer(mvcc_loader LIBS mvcc_model)
decree_fuzzer(mvcc_range LIBS mvcc_model)
decree_fuzzer(mvcc_txn LIBS mvcc_model)
