decree_library(consul_template
    SOURCES ct_commands.c ct_files.c ct_flags.c ct_services.c ct_settings.c hcl.c
    LIBS decree_services decree_options PRIVATE_LIBS PkgConfig::JANSSON)
decree_unit_test(hcl LIBS decree_consul_template)
decree_unit_test(ct_settings LIBS decree_consul_template)
decree_fuzzer(hcl LIBS decree_consul_template)
