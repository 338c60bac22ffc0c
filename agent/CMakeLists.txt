# Also for decreed-trial, a small program that starts quickly: it needs libc only.
decree_library(trial SOURCES path_follow.c place.c service_record.c trial.c LIBS decree_base)
# The agent knows the store only through the v3 protocol: nothing of store/ is linked here.
decree_library(agent
    SOURCES agent.c agent_client.c agent_config.c agent_rights.c agent_services.c change.c claims.c
        confd_tree.c config_trust.c drift.c host_record.c local_values.c lookups.c mirror.c
        mirror_entries.c mirror_plan.c mirror_saved.c preview.c readset.c reconciler.c
        reconciler_cycle.c reconciler_step.c reconciler_turn.c reconciler_verdict.c reporter.c
        rollout.c rollout_record.c rollout_rules.c rollout_txn.c saver.c service.c
        service_command.c service_ini.c service_render.c services_config.c sync.c sync_probe.c
        sync_read.c toml.c
        change_tests.c plan_files.c plan_service.c planner.c
    LIBS decree_client decree_hooks decree_notify decree_templates decree_trial
    PRIVATE_LIBS decree_tree resolv)

decree_unit_test(agent_mirror LIBS decree_agent)
decree_unit_test(change LIBS decree_agent)
decree_unit_test(host_record LIBS decree_agent)
decree_unit_test(rollout_rules LIBS decree_agent)
decree_unit_test(service_config LIBS decree_agent)
decree_unit_test(services_config LIBS decree_agent)
decree_unit_test(service_render LIBS decree_agent)
decree_unit_test(toml LIBS decree_agent)
decree_unit_test(trial LIBS decree_agent)
decree_fuzzer(agent_state LIBS decree_agent)
decree_fuzzer(agent_sync LIBS decree_agent)
decree_fuzzer(agent_text LIBS decree_agent)
decree_fuzzer(rollout LIBS decree_agent)
decree_fuzzer(service LIBS decree_agent)
decree_fuzzer(toml LIBS decree_agent)
