decree_library(hooks
    SOURCES argv.c calendar.c crash_watch.c hook.c manager.c outside.c program.c unit_command.c unit_job.c
        unit_properties.c unit_bus.c
    LIBS decree_base PkgConfig::UV PkgConfig::SYSTEMD)
decree_unit_test(calendar LIBS decree_hooks)
decree_unit_test(hook LIBS decree_hooks)
decree_unit_test(hook_argv LIBS decree_hooks)
decree_unit_test(unit_command LIBS decree_hooks)
