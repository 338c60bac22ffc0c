# A copy of some key ranges at one revision, which follows the store.
decree_library(mirror
    SOURCES mirror.c mirror_entries.c mirror_plan.c mirror_saved.c mirror_update.c saver.c
        sync.c sync_probe.c sync_read.c
    LIBS decree_client decree_tree)
decree_unit_test(mirror_update LIBS decree_mirror)
# The same from a Consul.
decree_library(consul_mirror
    SOURCES consul_source.c consul_absence.c consul_answer.c consul_link.c consul_pace.c
        consul_narrow.c consul_plan.c consul_publish.c
    LIBS decree_mirror PRIVATE_LIBS decree_catalog)
decree_fuzzer(consul_answer LIBS decree_consul_mirror)
