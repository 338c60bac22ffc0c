# Who changed what and when, on this member's disk.
decree_library(journal
    SOURCES journal.c journal_orders.c journal_record.c journal_ring.c journal_search.c
    LIBS decree_request PkgConfig::UV)

decree_unit_test(journal LIBS decree_journal)
decree_fuzzer(journal LIBS decree_journal)
