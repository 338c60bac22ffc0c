set(layers ssh common wait keys trees locks catalog fleet site origin changeset snapshot survey adopt apply cluster install page .)

# The command line: the client, and of the agent only its reader of services. The commands are a
# library of their own so that unit tests can reach the parsers.
decree_library(cli
    SOURCES
        common/command_line.c common/commands.c common/login.c common/put_batch.c common/rpc.c common/values_txn.c common/selection.c
        common/child.c common/colour.c common/table_layout.c
        common/progress.c common/table.c common/this_host.c common/secret_marks.c common/key_pages.c
        common/login_reach.c common/login_variable.c common/read_ahead.c common/rpc_batch.c common/rpc_call.c
        common/etcd_lacks.c common/store_kind.c fleet/cmd_hosts_add.c fleet/cmd_site_enable.c fleet/etcd_users.c
        common/chosen_cluster.c common/hint.c common/site_place.c common/cluster_name.c common/kept_logins.c common/named_login.c
        wait/arrival.c wait/awaited_write.c wait/brief_hosts.c wait/host_watch.c wait/idle_write.c
        keys/cmd_kv.c keys/cmd_lease.c keys/cmd_log.c keys/cmd_txn.c keys/cmd_watch.c
        keys/cmd_secret.c keys/host_layers.c keys/since.c keys/txn_parse.c keys/txn_text.c
        trees/bbolt.c trees/changes.c trees/changes_commit.c trees/cmd_edit.c trees/cmd_tree.c
        trees/tree_etcd.c trees/tree_files.c trees/tree_store.c trees/tree_text.c
        trees/import_zookeeper.c trees/leftovers.c trees/tree_secrets.c trees/encrypted.c
        locks/cmd_jobs.c locks/cmd_lock.c locks/cmd_locks.c
        locks/cmd_once.c locks/guard.c locks/lock.c locks/output_tail.c
        locks/lasting_lock.c locks/once_calendar.c locks/run_as.c locks/session.c locks/slot.c
        locks/descendants.c locks/job_elsewhere.c locks/job_forget.c locks/job_losses.c locks/job_request.c locks/job_rows.c locks/job_start.c
        locks/once_local.c locks/once_run.c locks/once_section.c locks/once_turn.c
        catalog/cmd_announce.c catalog/cmd_catalog.c
        fleet/cmd_agent.c fleet/cmd_hosts.c fleet/cmd_plan.c fleet/cmd_rollout.c fleet/fleet.c
        fleet/cmd_hosts_forget.c fleet/cmd_hosts_grant.c fleet/lag.c fleet/lone_hosts.c
        fleet/open_plan.c fleet/plan_answers.c fleet/plan_ask.c fleet/reverts.c fleet/rollouts.c
        fleet/drift_rows.c fleet/plan_lease.c fleet/plan_queue.c fleet/user_name.c
        fleet/failed_checks.c fleet/why_inquiry.c fleet/why_ask.c fleet/why_jobs.c fleet/wide_grant.c fleet/fleet_pages.c fleet/host_rows.c
        fleet/cmd_group.c fleet/cmd_group_hosts.c fleet/grant.c fleet/groups.c fleet/group_overlap.c fleet/overview.c
        fleet/hosts_table.c fleet/last_change.c fleet/site_state.c fleet/site_words.c
        fleet/cluster_troubles.c fleet/cmd_services.c fleet/site_history.c fleet/cmd_pause.c fleet/hold_order.c fleet/pause_local.c fleet/pause_remote.c
        cluster/cmd_auth.c cluster/cmd_connect.c cluster/cmd_maintenance.c cluster/cmd_member.c cluster/cmd_replace.c
        cluster/cmd_snapshot.c cluster/cmd_status.c cluster/cmd_trust.c cluster/member.c
        cluster/cmd_program.c cluster/program_lines.c trees/revision_raise.c
        cluster/cmd_consul_token.c fleet/cmd_catalog_allow.c trees/tree_consul.c
        cluster/backup_file.c cluster/backup_dir.c cluster/backup_report.c cluster/cmd_backup.c
        cluster/cmd_backup_restore.c cluster/backup_disk.c cluster/new_file.c cluster/store_user.c
        cluster/cluster_options.c cluster/member_removal.c cluster/member_start.c cluster/status_brief.c
        command_table.c dispatch.c
    LIBS decree_client decree_fleet
    PRIVATE_LIBS decree_services decree_announce decree_cert decree_commit decree_zk_format
        PkgConfig::CRYPTO PkgConfig::YAML)
add_subdirectory(ssh)
add_subdirectory(site)
add_subdirectory(origin)
add_subdirectory(changeset)
add_subdirectory(snapshot)
add_subdirectory(survey)
add_subdirectory(adopt)
add_subdirectory(apply)
add_subdirectory(install)
add_subdirectory(page)

# `decree help site.conf` prints the page of the manual.
set(site_conf_page ${CMAKE_SOURCE_DIR}/docs/reference/site-conf.md)
set(site_conf_help ${CMAKE_CURRENT_BINARY_DIR}/help_site_conf.c)
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
add_custom_command(OUTPUT ${site_conf_help} DEPENDS help-topic ${site_conf_page} VERBATIM
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/help-topic
        ${site_conf_page} help_site_conf ${site_conf_help})
decree_executable(decree SOURCES complete.c decree.c help.c ${site_conf_help} LIBS decree_cli)

decree_unit_test(cli LIBS decree_cli)
decree_unit_test(job_years LIBS decree_cli)
decree_unit_test(slot LIBS decree_cli)
decree_fuzzer(backup_file LIBS decree_cli)
decree_fuzzer(cli_txn LIBS decree_cli)
decree_fuzzer(consul_export LIBS decree_cli)
decree_fuzzer(etcd_snapshot LIBS decree_cli)
decree_fuzzer(plan_answer LIBS decree_cli)
decree_fuzzer(signers LIBS decree_cli)
decree_fuzzer(site LIBS decree_cli decree_agent)
decree_fuzzer(tree_text LIBS decree_cli)
decree_test(cli_circles NEEDS decree_cli COMMAND ${CMAKE_SOURCE_DIR}/tests/circles
    $<TARGET_FILE:decree_cli> ${CMAKE_CURRENT_SOURCE_DIR})
