set(layers haproxy . jobs units)

decree_library(hooks
    SOURCES argv.c crash_watch.c hook.c installed_proxy.c key_list.c key_memory.c proxy_servers.c manager.c outside.c program.c unit_command.c unit_job.c
        unit_kind.c unit_properties.c
        master.c master_log.c open_connections.c reload_guard.c apt_locks.c setup.c setup_record.c stale_mount.c subprocess.c unit_bus.c
        haproxy/haproxy_answers.c haproxy/haproxy_diff.c haproxy/haproxy_entries.c haproxy/haproxy_servers.c
        haproxy/haproxy_socket.c haproxy/haproxy_update.c
        jobs/calendar.c jobs/cron.c jobs/job_path.c jobs/job_shell.c jobs/job_unit.c jobs/shell_traps.c
        unit_file.c units/unit_check.c units/unit_helper.c units/unit_judge.c units/unit_plan.c
        units/unit_dependents.c units/unit_jobs.c units/unit_notes.c units/unit_remarks.c units/unit_rules.c
        units/unit_swap.c units/unit_tasks.c units/job_judge.c units/job_results.c
        units/timer_guard.c units/timer_rules.c
    LIBS decree_base PkgConfig::UV PkgConfig::SYSTEMD)
decree_unit_test(calendar LIBS decree_hooks)
decree_unit_test(job_shell LIBS decree_hooks)
decree_fuzzer(calendar LIBS decree_hooks)
decree_unit_test(hook LIBS decree_hooks)
decree_unit_test(hook_argv LIBS decree_hooks)
decree_unit_test(open_connections LIBS decree_hooks)
decree_unit_test(proxy_servers LIBS decree_hooks)
decree_unit_test(unit_command LIBS decree_hooks)
decree_unit_test(haproxy_diff LIBS decree_hooks)
decree_fuzzer(haproxy_diff LIBS decree_hooks)
decree_fuzzer(haproxy_answers LIBS decree_hooks)
decree_fuzzer(master_log LIBS decree_hooks)
decree_fuzzer(unit_state LIBS decree_hooks)
decree_unit_test(unit_file LIBS decree_hooks)
decree_unit_test(timer_rules LIBS decree_hooks)
decree_unit_test(unit_rules LIBS decree_hooks)
decree_fuzzer(unit_file LIBS decree_hooks)
