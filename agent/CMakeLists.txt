set(layers files config rollout render change report site .)

# Also for decreed-trial, a small program that starts quickly: it needs libc only.
decree_library(trial
    SOURCES files/path_follow.c files/place.c files/service_record.c files/trial.c files/trial_mounts.c
        files/place_make.c
    LIBS decree_base)
# Reads services and templates. Also for the `decree` command.
decree_library(services
    SOURCES files/claims.c files/config_trust.c
        config/confd_tree.c config/config_conflicts.c config/config_templates.c config/host_facts.c
        config/service.c config/service_ini.c config/service_ini_names.c config/service_ini_site.c
        config/service_scopes.c config/services_config.c config/toml.c
    LIBS decree_announce decree_hooks decree_templates decree_trial)
# The agent knows the store only through the v3 protocol: nothing of store/ is linked here.
decree_library(agent
    SOURCES
        files/drift.c
        rollout/consent.c rollout/inputs.c rollout/rollout.c rollout/rollout_change.c
        rollout/rollout_news.c rollout/rollout_past.c rollout/rollout_record.c rollout/rollout_rules.c
        rollout/rollout_txn.c rollout/rollout_verdicts.c rollout/rollout_wait.c rollout/service_inputs.c
        render/local_values.c render/lookups.c render/minimums.c render/preview.c render/readset.c
        render/marks.c render/mask.c render/service_render.c
        change/change.c change/change_tests.c change/reconciler.c change/reconciler_check.c
        change/reconciler_cycle.c change/reconciler_shrink.c change/reconciler_values.c
        change/reconciler_step.c change/reconciler_turn.c change/reconciler_verdict.c
        change/reconciler_secrets.c change/service_command.c
        render/settings.c render/view.c change/reconciler_growth.c change/sieve.c
        report/host_record.c report/pace.c report/plan_files.c report/plan_service.c report/reporter.c
        agent.c agent_client.c agent_config.c agent_rights.c agent_services.c agent_status.c planner.c
        site/host_site.c site/site_proposal.c site/site_read.c
        agent_origin.c agent_site.c agent_why.c agent_consul.c agent_exec.c agent_signals.c witness.c
    LIBS decree_consul_mirror decree_notify decree_services decree_tree
    PRIVATE_LIBS decree_cert resolv)

decree_unit_test(agent_mirror LIBS decree_agent)
decree_unit_test(bundles LIBS decree_agent)
decree_unit_test(change LIBS decree_agent)
decree_unit_test(host_record LIBS decree_agent)
decree_unit_test(mask LIBS decree_agent)
decree_unit_test(pace LIBS decree_agent)
decree_unit_test(rollout_rules LIBS decree_agent)
decree_unit_test(service_config LIBS decree_services)
decree_unit_test(services_config LIBS decree_services)
decree_unit_test(service_render LIBS decree_agent)
decree_unit_test(toml LIBS decree_services)
decree_unit_test(trial LIBS decree_agent)
decree_fuzzer(agent_state LIBS decree_agent)
decree_fuzzer(agent_sync LIBS decree_agent)
decree_fuzzer(agent_text LIBS decree_agent)
decree_fuzzer(inputs LIBS decree_agent)
decree_fuzzer(rollout LIBS decree_agent)
decree_fuzzer(service LIBS decree_agent)
decree_fuzzer(toml LIBS decree_agent)
