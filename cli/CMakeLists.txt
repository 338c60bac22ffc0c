set(layers
    ssh calls common login wait trees locks jobs fleet groups pauses site checks versions plans signing origin
    changeset/input changeset snapshot survey adopt apply cluster reboots install page commands/keys commands/coordinate
    commands/join commands/access commands/inspect commands/cluster commands/deploy .)

# The command line: the client, and of the agent only its reader of services. All of it is a library, so
# that unit tests can reach the parsers.
decree_library(cli
    SOURCES cmd_version.c command_table.c dispatch.c
    LIBS decree_client decree_fleet
    PRIVATE_LIBS decree_services decree_announce decree_cert decree_commit decree_zk_format decree_pin_file decree_render
        PkgConfig::CRYPTO PkgConfig::YAML)

function(cli_sources directory)
    list(TRANSFORM ARGN PREPEND ${directory}/)
    target_sources(decree_cli PRIVATE ${ARGN})
endfunction()
cli_sources(calls
    etcd_lacks.c key_pages.c read_ahead.c rpc.c rpc_batch.c rpc_call.c store_kind.c)
cli_sources(common
    child.c cluster_name.c colour.c command_line.c commands.c habits.c hint.c log_walk.c progress.c put_batch.c secret_marks.c
    selection.c site_place.c table.c table_layout.c this_host.c value_reads.c values_txn.c)
cli_sources(login
    chosen_cluster.c denial.c host_login.c joined_host.c kept_logins.c login.c login_reach.c login_variable.c named_login.c)
cli_sources(wait
    arrival.c awaited_write.c brief_hosts.c host_watch.c idle_write.c presence.c)
cli_sources(trees
    bbolt.c changes.c changes_commit.c encrypted.c import_zookeeper.c revision_raise.c stray_files.c tree_consul.c
    tree_etcd.c tree_files.c tree_secrets.c tree_store.c tree_text.c)
cli_sources(locks
    descendants.c guard.c lasting_lock.c lock.c output_tail.c run_as.c session.c slot.c)
cli_sources(jobs
    job_elsewhere.c job_forget.c job_losses.c job_request.c job_rows.c job_start.c once_calendar.c once_local.c
    once_mask.c once_run.c once_section.c once_turn.c)
cli_sources(fleet
    cluster_troubles.c fleet.c fleet_pages.c lag.c last_change.c lone_hosts.c overview.c reboot_log.c reboot_words.c reverts.c rollouts.c
    site_history.c site_state.c site_words.c stale_rosters.c user_name.c why_ask.c why_inquiry.c why_jobs.c)
cli_sources(groups
    etcd_users.c grant.c group_overlap.c groups.c wide_grant.c)
cli_sources(pauses
    hold_order.c host_choice.c pause_local.c pause_remote.c site_freeze.c)
cli_sources(reboots
    reboot_files.c reboot_fleet.c reboot_local.c reboot_locks.c reboot_order_list.c reboot_system.c reboot_tests.c
    reboot_turn.c)
cli_sources(site
    section_keys.c signer_line.c site.c site_clusters.c site_conf.c site_defaults.c site_derived.c site_directory.c
    site_free_keys.c site_inference.c site_keep.c site_lists.c site_references.c site_secrets.c
    site_signers.c site_values.c)
cli_sources(checks
    adoption_pages.c cron_clock.c drained_urls.c fleet_facts.c host_bundles.c host_files.c job_mistakes.c made_up_catalog.c offline_render.c
    offline_site.c rendered_diff.c service_diff.c
    site_braces.c site_check.c site_jobs.c site_layers.c site_lint.c site_message.c source_lines.c site_missing_keys.c site_preview.c
    site_typos.c site_undecided.c skipped_times.c)
cli_sources(versions
    checkout.c checkout_extract.c checkout_signers.c export_note.c git_call.c git_history.c
    hidden_changes.c line_merge.c list_diff.c masked_diff.c outcomes.c public_twins.c read_role.c site_diff.c site_difference.c
    site_pack.c site_undo.c version_lookup.c versions.c)
cli_sources(plans
    drift_rows.c failed_checks.c open_plan.c plan_answers.c plan_ask.c plan_lease.c plan_queue.c
    plan_files_view.c plan_rivals.c plan_summary.c short_diff.c)
cli_sources(signing
    ignored_write.c signed_scopes.c signed_store.c signed_store_calls.c signing_key.c token_pin.c)
cli_sources(origin
    advice.c host_view.c live_site.c remedy.c site_uses.c value_rows.c why_path.c)
cli_sources(snapshot
    etcd_seal.c replaced_values.c snapshot_fetch.c snapshot_read.c snapshot_roles.c)
cli_sources(apply
    apply_calls.c apply_command.c apply_commit.c apply_compare.c apply_denied.c apply_drains.c apply_etcd_secrets.c apply_flags.c apply_follow.c
    apply_grants.c apply_hosts.c apply_newcomers.c apply_order.c apply_parts.c apply_plan.c apply_plan_verdict.c
    apply_aftermath.c apply_preview.c
    apply_proof.c apply_proposed.c apply_publish.c apply_question.c apply_remark.c apply_remedies.c apply_report.c apply_result.c apply_rollback.c
    apply_rollouts.c apply_run.c apply_seen.c apply_setups.c apply_signature.c apply_state.c apply_steps.c apply_stop.c
    apply_stops.c apply_turns.c apply_untested.c apply_waves.c change_rows.c gate.c group_conflicts.c lockout.c login_files.c role_edits.c
    turn_rows.c value_origins.c)
cli_sources(cluster
    cluster_options.c member.c new_file.c)
cli_sources(commands/keys
    cmd_edit.c cmd_kv.c cmd_lease.c cmd_log.c cmd_plan.c cmd_put_del.c cmd_secret.c cmd_tree.c cmd_txn.c cmd_watch.c
    host_layers.c since.c txn_parse.c txn_text.c)
cli_sources(commands/coordinate
    cmd_announce.c cmd_catalog.c cmd_catalog_allow.c cmd_jobs.c cmd_lock.c cmd_locks.c cmd_once.c)
cli_sources(commands/join
    cmd_group.c cmd_group_add_remove.c cmd_hosts_add.c cmd_hosts_forget.c cmd_hosts_grant.c cmd_install_hosts.c
    cmd_token.c)
cli_sources(commands/access
    cmd_auth.c cmd_connect.c cmd_consul_token.c cmd_login.c cmd_program.c cmd_trust.c program_lines.c)
cli_sources(commands/inspect
    cmd_agent.c cmd_hosts.c cmd_hosts_show.c cmd_page.c cmd_rollout.c cmd_services.c cmd_show.c cmd_why.c host_rows.c
    hosts_table.c)
cli_sources(commands/cluster
    backup_dir.c backup_disk.c backup_file.c backup_report.c cmd_backup.c cmd_backup_accept.c cmd_backup_restore.c
    cmd_maintenance.c cmd_member.c cmd_replace.c cmd_snapshot.c cmd_status.c member_removal.c member_start.c
    status_brief.c status_own_host.c store_user.c)
cli_sources(commands/deploy
    cmd_adopt.c cmd_apply.c cmd_check_render.c cmd_init.c cmd_pause.c cmd_pin.c cmd_reboot.c cmd_restart.c cmd_rollback.c
    cmd_site_cluster.c cmd_site_diff.c cmd_site_enable.c cmd_site_export.c cmd_site_freeze.c cmd_site_log.c
    cmd_site_plan.c cmd_site_unsign.c live_checkout.c)
add_subdirectory(ssh)
add_subdirectory(changeset)
add_subdirectory(survey)
add_subdirectory(adopt)
add_subdirectory(install)
add_subdirectory(page)

# `decree help site.conf` prints the page of the manual.
set(site_conf_page ${CMAKE_SOURCE_DIR}/docs/reference/site-conf.md)
set(site_conf_help ${CMAKE_CURRENT_BINARY_DIR}/help_site_conf.txt)
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
add_custom_command(OUTPUT ${site_conf_help} DEPENDS help-topic ${site_conf_page} VERBATIM
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/help-topic
        ${site_conf_page} ${site_conf_help})
add_custom_target(help_texts DEPENDS ${site_conf_help})
decree_executable(decree SOURCES complete.c decree.c help.c LIBS decree_cli)
add_dependencies(decree help_texts)
set_source_files_properties(help.c PROPERTIES COMPILE_OPTIONS --embed-dir=${CMAKE_CURRENT_BINARY_DIR}
    OBJECT_DEPENDS ${site_conf_help})

decree_unit_test(cli LIBS decree_cli)
decree_unit_test(job_years LIBS decree_cli)
decree_unit_test(slot LIBS decree_cli)
decree_unit_test(remedy LIBS decree_cli)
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
