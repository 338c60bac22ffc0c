# The command line: client and libcrypto, nothing of store or agent. The commands are a library
# of their own so that unit tests can reach the parsers.
decree_library(cli
    SOURCES cmd_agent.c cmd_auth.c cmd_hosts.c cmd_kv.c cmd_lease.c cmd_log.c cmd_maintenance.c cmd_member.c cmd_replace.c cmd_snapshot.c
        cmd_status.c cmd_trust.c cmd_txn.c cmd_watch.c command_line.c commands.c command_table.c fleet.c login.c member.c rpc.c table.c this_host.c txn_parse.c
        bbolt.c changes.c changes_commit.c cmd_edit.c cmd_tree.c selection.c tree_etcd.c tree_files.c
        tree_store.c tree_text.c cmd_plan.c plan_answers.c plan_ask.c
        cmd_lock.c cmd_once.c cmd_rollout.c guard.c lock.c session.c slot.c
    LIBS decree_client decree_tree
    PRIVATE_LIBS decree_cert PkgConfig::CRYPTO PkgConfig::INIH PkgConfig::YAML)
decree_executable(decree SOURCES complete.c decree.c LIBS decree_cli)

decree_unit_test(cli LIBS decree_cli)
decree_unit_test(slot LIBS decree_cli)
decree_fuzzer(cli_txn LIBS decree_cli)
decree_fuzzer(etcd_snapshot LIBS decree_cli)
decree_fuzzer(plan_answer LIBS decree_cli)
decree_fuzzer(tree_text LIBS decree_cli)
