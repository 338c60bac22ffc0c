# The options of both daemons.
decree_library(options SOURCES etcd_file.c etcd_options.c listen_urls.c options.c options_read.c shared_options.c
    LIBS decree_base decree_commit PRIVATE_LIBS decree_tree)
decree_unit_test(etcd_file LIBS decree_options)
decree_fuzzer(etcd_file LIBS decree_options)
decree_unit_test(options LIBS decree_options)
decree_fuzzer(options LIBS decree_options)
