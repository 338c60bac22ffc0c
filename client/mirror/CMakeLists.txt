# A copy of some key ranges at one revision, which follows the store.
decree_library(mirror
    SOURCES mirror.c mirror_entries.c mirror_plan.c mirror_saved.c saver.c sync.c sync_probe.c sync_read.c
    LIBS decree_client)
