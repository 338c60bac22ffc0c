# The tests with real processes in a plain `tests/run`: a few cases for each part of Decree, as
# quick/PART. Each case must pass without root and without namespaces, within seconds, and with the
# packages of the group "quick" in packaging/install-dependencies.
function(quick_test part)
    cmake_parse_arguments(arg "" "" NEEDS ${ARGN})
    decree_python_test(quick/${part} "${arg_UNPARSED_ARGUMENTS}" QUICK NEEDS ${arg_NEEDS})
endfunction()

quick_test(apply
    apply_canaries.Canaries.test_each_kind_has_a_canary_and_all_go_back_together
    rollback_files.Reverts.test_added_files_go_and_adopted_files_and_modes_come_back)
# The main outcomes of an apply: excuses, absent hosts, and what stops a version.
quick_test(apply_verdicts
    verdict_rules.EditedHost verdict_rules.AbsentGroup verdict_rules.NewHost
    confirmations.SilentHost.test_a_version_that_no_known_host_has_taken_is_stored_with_exit_code_7
    confirmations.Excuses.test_a_program_that_a_failed_apply_has_left_down_is_no_excuse
    confirmations.Excuses.test_a_failing_service_does_not_excuse_its_neighbour)
quick_test(apply_failures
    apply_outcomes.Outcomes.test_a_value_that_takes_its_host_down_is_a_refusal
    apply_outcomes.Outcomes.test_the_plan_stops_only_its_own_bad_members
    apply_verdicts.Verdicts.test_only_the_changed_services_decide
    rollback_rules.Hosts.test_two_failing_commands_stop_it_at_the_canary
    rollback_rules.LateHost)
quick_test(templates
    rendering.Files.test_a_file_without_keys_has_the_facts_of_its_host
    rendering.Dialect.test_computed_names_are_followed_and_a_missing_key_is_a_state
    agent_life.Life.test_a_set_has_a_file_for_each_key)
quick_test(hooks
    agent_life.Life.test_a_failed_check_leaves_the_live_file_untouched
    agent_life.Life.test_a_failed_verification_restores_the_old_file
    agent_life.Life.test_a_hanging_hook_is_killed_with_its_children)
quick_test(locks
    cli_locks.Locks.test_the_queue_is_fair_and_tokens_grow
    cli_locks.Jobs.test_a_single_host_runs_and_a_failure_is_kept)
quick_test(users
    auth.Secured.test_a_wrong_login_tells_nothing
    auth.Secured.test_a_watch_ends_with_the_right_to_read)
quick_test(backups backups.Backups.test_one_file_brings_back_keys_and_hosts_after_a_new_ca)
quick_test(etcd_v3_api cli_kv.Transactions auth.Secured.test_etcdctl_logs_in)
quick_test(etcd_v2_api v2_view.BothWays.test_values_indexes_and_leases_are_the_same)
quick_test(consul_api
    consul_api.Keys.test_v3_writes_act_like_plain_writes_of_consul
    consul_api.Keys.test_a_txn_replaces_a_tree)
quick_test(dns_gateway dns_records.Answers.test_each_kind_of_record NEEDS decree-dns)
quick_test(consul_gateway consul_gateway.Registration.test_http_and_tcp_checks NEEDS decree-consul)
quick_test(zookeeper_gateway zk_gateway.TwoGateways.test_kazoos_lock_protects_a_counter NEEDS decree-zk)
