/* The judge and the monitor in virtual time. In a script, each run of verify is a letter: "."
 * passes, "x" fails at once, and "h" hangs until its timeout. */
#include "unit.h"

#include "monitor.h"
#include "splitmix.h"

enum { TIMEOUT_MS = 10 * 1000, RUN_MS = 20, MINUTE_MS = 60 * 1000 };

struct bench {
    struct monitor m;
    struct monitor_facts f;
};

static void bench_deinit(struct bench *b)
{
    monitor_deinit(&b->m);
}
#define _cleanup_bench_ _cleanup_(bench_deinit)

static struct bench at_rest(void)
{
    struct bench b = {.f = {.now_ms = 1000,
                          .service = "app",
                          .has_sign[SIGN_VERIFY] = true,
                          .timeout_ms = TIMEOUT_MS,
                          .interval_ms = MINUTE_MS,
                          .is_at_rest = true}};

    monitor_hurry(&b.m, &b.f);
    return b;
}

static struct bench in_bake(unsigned crashes_max)
{
    struct bench b = at_rest();

    b.f.is_at_rest = false;
    monitor_watch(&b.m, b.f.now_ms, BASELINE_PASSES, BASELINE_NONE);
    monitor_judge(&b.m, &b.f, crashes_max);
    return b;
}

static void end_run(struct bench *b, char result)
{
    b->f.now_ms += result == 'h' ? TIMEOUT_MS : RUN_MS;
    monitor_end_run(&b->m, &b->f,
        &(struct monitor_result){
            .ok = result == '.', .has_hung = result == 'h', .why.cause = "502"});
}

static void play(struct bench *b, const char *script)
{
    for (; *script != '\0'; script++) {
        monitor_ask(&b->m);
        b->f.now_ms = MAX(b->f.now_ms, monitor_deadline_ms(&b->m, &b->f));
        assert_true(monitor_begin_run(&b->m, &b->f));
        end_run(b, *script);
    }
}

static void expect(const struct finding *verdict, const char *cause)
{
    assert_string_equal(finding_is_set(verdict) ? verdict->reason.cause : "", cause);
}

TEST(judge, repeats_a_single_hanging_run)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);

    play(&b, "h");
    assert_int_equal(monitor_state(&b.m, &b.f), HEALTH_FAILING);
    play(&b, "......");
    assert_int_equal(monitor_state(&b.m, &b.f), HEALTH_WELL);
    play(&b, "hh");
    expect(&b.m.watch.failure, "verify passed earlier in this apply, and fails now: 502");
}

TEST(judge, counts_an_outage_as_one_sample)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);

    play(&b, "xxxx.x.x.");
    expect(&b.m.watch.failure, "");
    play(&b, "x");
    expect(&b.m.watch.failure, "verify failed 7 of 10 times: 502");
}

TEST(judge, awaits_a_dependent_over_live_keys)
{
    for (unsigned has_exited = 0; has_exited < 2; has_exited++) {
        _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);

        b.m.watch.awaits_dependent = has_exited;
        monitor_ask(&b.m);
        assert_true(monitor_begin_run(&b.m, &b.f));
        monitor_expect_reload(&b.m, true);
        end_run(&b, 'x');
        monitor_take_run_of_change(&b.m, SIGN_VERIFY, (struct sign_run){.ok = true}, NULL);
        assert_int_equal(monitor_state(&b.m, &b.f), has_exited ? HEALTH_PENDING : HEALTH_WELL);
    }
}

TEST(judge, bears_a_quarter_of_bad_samples)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);

    play(&b, "...x...x...x...x...x...x...x");
    expect(&b.m.watch.failure, "");
}

TEST(judge, keeps_its_samples_over_live_keys)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);

    play(&b, "x.x.x.");
    monitor_expect_reload(&b.m, true);
    play(&b, "xx.");
    expect(&b.m.watch.failure, "");
    play(&b, "x");
    expect(&b.m.watch.failure, "verify failed 4 of 7 times: 502");
}

TEST(judge, allows_one_crash_in_ten_minutes_and_none_on_a_canary)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES),
                                 canary = in_bake(JUDGE_CRASHES_OF_CANARY);

    monitor_take_crash(&b.m, &b.f, "app.service");
    b.f.now_ms += JUDGE_CRASH_WINDOW_MS;
    monitor_take_crash(&b.m, &b.f, "app.service");
    monitor_take_crash(&b.m, &b.f, "other.service");
    expect(&b.m.watch.failure, "");
    monitor_take_crash(&b.m, &b.f, "app.service");
    expect(&b.m.watch.failure, "app.service crashed 2 times; see journalctl -u app.service");
    monitor_take_crash(&canary.m, &canary.f, "app.service");
    assert_int_equal(monitor_state(&canary.m, &canary.f), HEALTH_FAILED);
}

TEST(judge, has_the_same_rules_at_rest_and_excuses_such_a_service)
{
    _cleanup_bench_ struct bench b = at_rest();

    play(&b, ".x.x.x.x");
    expect(&b.m.unhealthy, "verify failed 4 of 7 times: 502");
    monitor_watch(&b.m, b.f.now_ms, BASELINE_UNKNOWN, BASELINE_NONE);
    play(&b, ".");
    assert_true(monitor_was_broken(&b.m));
    play(&b, "........");
    expect(&b.m.unhealthy, "");
}

/* ---- the odds ---- */

/* The real participant sweeps. Returns whether the host still holds the version in the end. */
static bool outlasts_bake(uint64_t *chance, unsigned fails_one_in, uint64_t bake_ms)
{
    _cleanup_bench_ struct bench b = in_bake(JUDGE_CRASHES);
    struct participant p = {0};
    struct participant_facts f = {.call = &(struct host_call){.has_bakes = true},
        .is_read = true,
        .is_at_rest = true,
        .changes = CHANGES_HOLDING};

    while (b.f.now_ms < bake_ms && p.state != PARTICIPANT_RETURNING) {
        enum participant_work work;

        f.now_ms = b.f.now_ms;
        f.health = monitor_state(&b.m, &b.f);
        work = participant_step(&p, &f);
        if (work == PARTICIPANT_TEST || work == PARTICIPANT_SWEEP) {
            monitor_ask(&b.m);
        }
        if (monitor_begin_run(&b.m, &b.f)) {
            end_run(&b, splitmix_next(chance) % fails_one_in == 0 ? 'x' : '.');
        } else if (work == PARTICIPANT_WAIT) {
            const uint64_t run_ms = monitor_deadline_ms(&b.m, &b.f);

            b.f.now_ms = run_ms != 0 ? run_ms : participant_deadline_ms(&p, &f);
        }
    }
    return p.state != PARTICIPANT_RETURNING;
}

TEST(odds, rare_failures_stop_at_most_one_of_1000_versions_on_100_hosts)
{
    uint64_t chance = 1;
    unsigned n_stopped = 0;

    for (unsigned i = 0; i < 1000 * 100; i++) {
        n_stopped += !outlasts_bake(&chance, 200, 30 * MINUTE_MS);
    }
    print_message("%u of 1000 good versions are stopped\n", n_stopped);
    assert_in_range(n_stopped, 0, 1);
}

TEST(odds, one_canary_catches_every_second_failure_in_five_minutes)
{
    uint64_t chance = 1;
    unsigned n_missed = 0;

    for (unsigned i = 0; i < 1000; i++) {
        n_missed += outlasts_bake(&chance, 2, 5 * MINUTE_MS);
    }
    print_message("%u of 1000 bad versions are missed\n", n_missed);
    assert_in_range(n_missed, 0, 10);
}

TEST_MAIN(UNIT(judge, repeats_a_single_hanging_run), UNIT(judge, counts_an_outage_as_one_sample),
    UNIT(judge, bears_a_quarter_of_bad_samples), UNIT(judge, keeps_its_samples_over_live_keys),
    UNIT(judge, awaits_a_dependent_over_live_keys),
    UNIT(judge, allows_one_crash_in_ten_minutes_and_none_on_a_canary),
    UNIT(judge, has_the_same_rules_at_rest_and_excuses_such_a_service),
    UNIT(odds, rare_failures_stop_at_most_one_of_1000_versions_on_100_hosts),
    UNIT(odds, one_canary_catches_every_second_failure_in_five_minutes))
