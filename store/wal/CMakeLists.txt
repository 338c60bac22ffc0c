decree_library(wal
    SOURCES snap_file.c snap_reader.c snap_writer.c wal.c wal_disk_posix.c wal_keep.c
        wal_record.c wal_recover.c wal_repair.c wal_scan.c wal_segment.c wal_thread.c wal_write.c
    LIBS decree_base
    PRIVATE_LIBS Threads::Threads)

if(NOT DECREE_TESTS)
    return()
endif()

# A disk in memory that loses power, for tests and the simulator.
decree_library(wal_mem SOURCES ${CMAKE_SOURCE_DIR}/tests/support/wal/wal_disk_mem.c LIBS decree_wal)
target_include_directories(decree_wal_mem PUBLIC ${test_support})

decree_unit_test(snap LIBS decree_wal_mem)
decree_unit_test(wal LIBS decree_wal_mem Threads::Threads)
decree_unit_test(wal_crash LIBS decree_wal_mem)
decree_unit_test(wal_disk LIBS decree_wal)
decree_unit_test(wal_faults LIBS decree_wal_mem)
decree_unit_test(wal_full LIBS decree_wal_mem)
decree_unit_test(wal_repair LIBS decree_wal_mem)
decree_unit_test(wal_tear LIBS decree_wal_mem)

decree_fuzzer(wal LIBS decree_wal_mem)
decree_fuzzer(wal_damage LIBS decree_wal_mem)
decree_fuzzer(snap LIBS decree_wal_mem)
