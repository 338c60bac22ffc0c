#include "unit.h"

#include <errno.h>
#include <stdio.h>

#include "file.h"
#include "options.h"

static int read_args(
    struct options *o, struct err *e, enum option_program program, const char *const *args)
{
    int argc = 0;

    while (args[argc] != NULL) {
        argc++;
    }
    return options_read(o, program, argc, (char *const *)args, e);
}

#define ARGS(...) ((const char *const[]){"decreed", __VA_ARGS__, NULL})

static void assert_refused(const char *text, const char *const *args)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};

    assert_int_equal(read_args(&o, &e, FOR_BOTH, args), -EINVAL);
    assert_string_equal(e.text, text);
}

TEST(options, a_switch_may_have_its_value_in_the_next_word)
{
    _cleanup_(options_deinit) struct options o = {0};

    assert_int_equal(read_args(&o, NULL, FOR_BOTH,
                         ARGS("--auto-tls", "false", "--force-new-cluster", "--enable-v2", "yes")),
        0);
    assert_false(option_flag(&o, OPT_AUTO_TLS));
    assert_true(option_flag(&o, OPT_FORCE_NEW_CLUSTER) && option_flag(&o, OPT_ENABLE_V2));
}

TEST(options, defaults_are_made_of_the_name)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_free_ char *dir = NULL, *endpoints = NULL, *here = NULL, *want = NULL;

    assert_int_equal(read_args(&o, NULL, FOR_BOTH, ARGS("--name", "n1")), 0);
    dir = option_data_dir(&o);
    endpoints = option_endpoints(&o);
    assert_string_equal(dir, "n1.decree");
    here = get_current_dir_name();
    want = xasprintf("unix://%s/n1.decree/agent.sock", here);
    assert_string_equal(endpoints, want);
    assert_int_equal(option_number(&o, OPT_ELECTION_TIMEOUT), 1000);
    assert_true(option_number(&o, OPT_QUOTA_BACKEND_BYTES) == 2ULL << 30);
}

TEST(options, etcds_spellings_are_known)
{
    _cleanup_(options_deinit) struct options o = {0};

    /* one dash, and bare numbers of milliseconds */
    assert_int_equal(
        read_args(&o, NULL, FOR_BOTH, ARGS("-election-timeout=500", "--heartbeat-interval", "50")),
        0);
    assert_int_equal(option_number(&o, OPT_ELECTION_TIMEOUT), 500);
    assert_int_equal(option_number(&o, OPT_HEARTBEAT_INTERVAL), 50);
}

static void assert_value(enum option_id id, const char *value, const char *const *args)
{
    _cleanup_(options_deinit) struct options o = {0};

    assert_int_equal(read_args(&o, NULL, FOR_BOTH, args), 0);
    assert_string_equal(option_string(&o, id), value);
}

TEST(options, values_with_which_etcd_starts_are_taken)
{
    assert_value(OPT_ENABLE_V2, "yes", ARGS("--enable-v2=True", "--enable-v2=1", "--enable-v2=t"));
    assert_value(OPT_AUTO_TLS, "no", ARGS("--auto-tls=False", "--auto-tls=0", "--auto-tls=F"));
    assert_value(OPT_LOG_LEVEL, "error", ARGS("--log-level=fatal", "--log-level=panic"));
    assert_value(OPT_QUOTA_BACKEND_BYTES, "1048576G", ARGS("--quota-backend-bytes=-1"));
    assert_value(OPT_SNAPSHOT_COUNT, "0", ARGS("--snapshot-count=0"));
    assert_value(OPT_INITIAL_CLUSTER, "a=http://a:1", ARGS("--initial-cluster=a=http://a:1,"));
    assert_value(OPT_NAME, "a", ARGS("--name=a", "--name", "a"));
}

static void assert_retention(uint64_t ms, uint64_t revisions, const char *const *args)
{
    _cleanup_(options_deinit) struct options o = {0};
    uint64_t got_ms, got_revisions;

    assert_int_equal(read_args(&o, NULL, FOR_BOTH, args), 0);
    assert_int_equal(option_retention(&o, &got_ms, &got_revisions, NULL), 0);
    assert_int_equal(got_ms, ms);
    assert_int_equal(got_revisions, revisions);
}

TEST(options, history_is_kept_for_hours_or_a_number_of_revisions)
{
    assert_retention(3600000, 0, ARGS("--name=a"));
    assert_retention(7200000, 0, ARGS("--auto-compaction-retention=2"));
    assert_retention(90000, 0, ARGS("--auto-compaction-retention", "1m30s"));
    assert_retention(0, 0, ARGS("--auto-compaction-retention=0"));
    assert_retention(
        0, 1000, ARGS("--auto-compaction-mode=revision", "--auto-compaction-retention=1000"));
    assert_retention(0, 0, ARGS("--auto-compaction-mode=revision"));
    assert_refused("--auto-compaction-retention: \"1w\" is not a duration: write hours, as in 24h "
                   "for a day, or minutes, as in 30m",
        ARGS("--auto-compaction-retention=1w"));
    assert_refused("--auto-compaction-retention: \"1h\" is not a number of revisions, which "
                   "auto-compaction-mode revision needs",
        ARGS("--auto-compaction-mode=revision", "--auto-compaction-retention=1h"));
}

TEST(options, bad_flags_say_what_is_allowed)
{
    assert_refused("--role: \"stor\" is not one of both|store|agent", ARGS("--role=stor"));
    assert_refused("--role: \"\" is not one of both|store|agent", ARGS("--role="));
    assert_refused("unknown option --data-dri; did you mean --data-dir? (--help lists all)",
        ARGS("--data-dri", "x"));
    assert_refused("unknown option --zzz (--help lists all)", ARGS("--zzz"));
    assert_refused("--name needs a value: NAME", ARGS("--name"));
    assert_refused("--name needs a value: NAME", ARGS("--name", "--force-new-cluster"));
    assert_refused("--name needs a value: NAME", ARGS("--name", "--role=store"));
    assert_refused("--name: \"a=b\" cannot be used: --initial-cluster separates names with = and ,",
        ARGS("--name", "a=b"));
    assert_refused(
        "--name is given twice, with different values", ARGS("--name", "a", "--name", "b"));
    assert_refused(
        "\"serve\" is not an option (--help lists all); the program decree has the commands",
        ARGS("serve"));
    assert_refused("--snapshot-count: \"5x\" is not a whole number", ARGS("--snapshot-count=5x"));
    assert_refused("--bcrypt-cost: 3 is outside 4 to 31", ARGS("--bcrypt-cost=3"));
    assert_refused(
        "--election-timeout: \"soon\" is not a duration; write for example 500ms, 2s or 1m30s",
        ARGS("--election-timeout", "soon"));
    assert_refused(
        "--election-timeout: \"1ms\" is outside 10ms to 10m", ARGS("--election-timeout=1ms"));
    assert_refused("--quota-backend-bytes: \"99999999999G\" is not a size: write bytes, or a whole "
                   "number with K, M or G, as in 8G",
        ARGS("--quota-backend-bytes", "99999999999G"));
}

TEST(options, etcds_variables_count_after_our_own)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};
    static const char *const variables[][2] = {{"ETCD_NAME", "etcd"}, {"ETCD_DATA_DIR", "/etcd"},
        {"DECREE_DATA_DIR", "/decree"}, {"ETCD_MAX_WALS", "5"}, {"ETCD_CLIENT_CERT_AUTH", "false"},
        {"ETCD_ROLE", "x"}, {"ETCD_PORT", "tcp://10.0.0.1:2379"},
        {"ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL", "5m"}};

    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        assert_int_equal(setenv(variables[i][0], variables[i][1], 1), 0);
    }
    assert_int_equal(read_args(&o, &e, FOR_BOTH, ARGS("--log-level=error")), 0);
    assert_string_equal(option_string(&o, OPT_NAME), "etcd");
    assert_string_equal(option_origin(&o, OPT_NAME), "ETCD_NAME");
    assert_string_equal(option_string(&o, OPT_DATA_DIR), "/decree");
    assert_string_equal(option_string(&o, OPT_ROLE), "both"); /* etcd has no such option */
    assert_int_equal(option_number(&o, OPT_WATCH_PROGRESS_NOTIFY_INTERVAL), 300000);
    assert_int_equal(setenv("ETCD_DISCOVERY_SRV", "lab", 1), 0);
    assert_refused(
        "ETCD_DISCOVERY_SRV: list the members with --initial-cluster instead", ARGS("--name=a"));
    assert_int_equal(unsetenv("ETCD_DISCOVERY_SRV"), 0);
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        assert_int_equal(unsetenv(variables[i][0]), 0);
    }
}

TEST(options, unneeded_options_of_etcd_are_passed_over)
{
    _cleanup_(options_deinit) struct options o = {0};

    assert_int_equal(read_args(&o, NULL, FOR_BOTH,
                         ARGS("--max-txn-ops=128", "--max-wals", "5", "--enable-pprof",
                             "--raft-read-timeout=5s", "--next-cluster-version-compatible",
                             "--pre-vote", "--force-new-cluster=false", "--name", "n1")),
        0);
    assert_string_equal(option_string(&o, OPT_NAME), "n1");
    assert_false(option_flag(&o, OPT_FORCE_NEW_CLUSTER));
    assert_refused("--discovery: list the members with --initial-cluster instead",
        ARGS("--discovery=https://discovery.etcd.io/x"));
}

TEST(options, flag_wins_over_environment_over_file)
{
    char path[] = "/tmp/decree-options-XXXXXX";
    int fd = mkstemp(path);
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};

    assert_true(fd >= 0);
    assert_int_equal(
        file_write_all(fd, BYTES_LITERAL("# ours\nname = f\nlog-level = debug\nconf-dir = /f\n")),
        0);
    assert_int_equal(setenv("DECREE_NAME", "e", 1), 0);
    assert_int_equal(setenv("DECREE_LOG_LEVEL", "warn", 1), 0);
    assert_int_equal(read_args(&o, &e, FOR_BOTH, ARGS("--config-file", path, "--name=a")), 0);
    assert_string_equal(option_string(&o, OPT_NAME), "a");
    assert_string_equal(option_string(&o, OPT_LOG_LEVEL), "warn");
    assert_string_equal(option_string(&o, OPT_CONF_DIR), "/f");
    assert_string_equal(option_origin(&o, OPT_LOG_LEVEL), "DECREE_LOG_LEVEL");
    assert_int_equal(unsetenv("DECREE_NAME"), 0);
    assert_int_equal(unsetenv("DECREE_LOG_LEVEL"), 0);
    options_deinit(&o);

    assert_int_equal(file_write_all(fd, BYTES_LITERAL("date-dir = x\nname = g\n")), 0);
    assert_int_equal(read_args(&o, &e, FOR_BOTH, ARGS("--config-file", path)), -EINVAL);
    _cleanup_free_ char *want =
        xasprintf("%s:5: unknown key \"date-dir\" (decreed --help lists all)", path);
    assert_string_equal(e.text, want);
    assert_int_equal(close(fd), 0);
    assert_int_equal(unlink(path), 0);
}

TEST(options, agent_refuses_the_stores_flags)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};

    assert_int_equal(read_args(&o, &e, FOR_AGENT_PROGRAM, ARGS("--user=decree")), -EINVAL);
    assert_string_equal(e.text,
        "--user is an option of decreed, not of this program: user that the store becomes after a "
        "start as root; the agent stays root");
    options_deinit(&o);
    assert_int_equal(read_args(&o, NULL, FOR_AGENT_PROGRAM, ARGS("--render", "--diff")), 0);
    assert_true(option_flag(&o, OPT_RENDER));
    assert_true(option_flag(&o, OPT_DIFF));
    assert_false(option_flag(&o, OPT_ONCE));
}

TEST(options, auth_token_has_the_forms_of_etcd)
{
    _cleanup_(options_deinit) struct options o = {0};
    uint64_t ttl_s;

    assert_int_equal(
        read_args(&o, NULL, FOR_BOTH, ARGS("--auth-token=simple", "--auth-token-ttl=7")), 0);
    assert_int_equal(option_token_ttl(&o, &ttl_s, NULL), 0);
    assert_int_equal(ttl_s, 7);
    options_deinit(&o);
    assert_int_equal(read_args(&o, NULL, FOR_BOTH, ARGS("--auth-token=jwt,priv-key=k,ttl=10m")), 0);
    assert_int_equal(option_token_ttl(&o, &ttl_s, NULL), 0);
    assert_int_equal(ttl_s, 600);
    options_deinit(&o);
    assert_int_equal(read_args(&o, NULL, FOR_BOTH, ARGS("--auth-token=jwt,ttl=soon")), -EINVAL);
    assert_refused("--auth-token: \"jws\" is no kind of token: choose simple or jwt",
        ARGS("--auth-token=jws"));
}

TEST(options, are_handed_on_to_the_agent)
{
    _cleanup_(options_deinit) struct options o = {0};
    const char *argv[OPT_END * 2];
    int argc;

    assert_int_equal(
        read_args(&o, NULL, FOR_BOTH, ARGS("--snapshot-count=10", "--conf-dir=/c")), 0);
    argc = options_to_argv(&o, FOR_AGENT, argv, 0);
    assert_int_equal(argc, 2);
    assert_string_equal(argv[0], "--conf-dir");
    assert_string_equal(argv[1], "/c");
}

TEST_MAIN(UNIT(options, a_switch_may_have_its_value_in_the_next_word),
    UNIT(options, defaults_are_made_of_the_name), UNIT(options, etcds_spellings_are_known),
    UNIT(options, values_with_which_etcd_starts_are_taken),
    UNIT(options, history_is_kept_for_hours_or_a_number_of_revisions),
    UNIT(options, auth_token_has_the_forms_of_etcd), UNIT(options, bad_flags_say_what_is_allowed),
    UNIT(options, etcds_variables_count_after_our_own),
    UNIT(options, unneeded_options_of_etcd_are_passed_over),
    UNIT(options, flag_wins_over_environment_over_file),
    UNIT(options, agent_refuses_the_stores_flags), UNIT(options, are_handed_on_to_the_agent))
