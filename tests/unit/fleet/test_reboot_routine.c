/* A host passes all tests except `bad_test`. Its state goes through the disk's format after each
 * step, as it would across a power cut. */
#include "unit.h"

#include "reboot_routine.h"
#include "splitmix.h"

constexpr int STEPS_MAX = 20;
constexpr uint64_t SEEDS = 2000;
constexpr int EVENTS = 60;

struct host {
    struct reboot_state state;
    struct arena memory;
    enum reboot_test bad_test;
    enum reboot_verdict bad_verdict;
    int64_t now_ms;

    /* What has really happened. */
    bool has_lock, is_shutting_down;
    bool has_untested_boot; /* it has booted after its drain, and its services have not passed */
    int n_shutdowns;
};

static void host_deinit(struct host *h)
{
    arena_deinit(&h->memory);
}

static void save(struct host *h)
{
    _cleanup_free_ char *text = reboot_state_format(&h->state);

    h->state = reboot_state_parse(&h->memory, bytes_str(text));
}

static enum reboot_verdict ask(struct host *h, enum reboot_test test)
{
    if (test == h->bad_test) {
        return h->bad_verdict;
    }
    if (test == REBOOT_TEST_SHUTDOWN) {
        assert_true(h->has_lock);
        h->n_shutdowns += !h->is_shutting_down;
        h->is_shutting_down = true;
        return REBOOT_WAITS;
    }
    if (test == REBOOT_TEST_AGENT && h->state.status.phase == REBOOT_RETURNING) {
        h->has_untested_boot = false;
    }
    if (test == REBOOT_TEST_LOCK || test == REBOOT_TEST_UNLOCK) {
        h->has_lock = test == REBOOT_TEST_LOCK;
    }
    return REBOOT_PASSES;
}

static void step(struct host *h)
{
    const enum reboot_test *test = reboot_routine_tests(h->state.status.phase);
    enum reboot_verdict verdict = REBOOT_PASSES;

    while (*test != REBOOT_TEST_NONE && (verdict = ask(h, *test)) == REBOOT_PASSES) {
        test++;
    }
    reboot_routine_step(&h->state, *test, verdict, "why", ++h->now_ms);
    save(h);
}

static const char *run(struct host *h)
{
    for (int i = 0; i < STEPS_MAX; i++) {
        step(h);
    }
    return reboot_status_word(&h->state.status);
}

static void order(struct host *h)
{
    h->now_ms++;
    reboot_routine_begin(&h->state, &(struct reboot_order){.since_ms = h->now_ms}, h->now_ms);
    save(h);
}

static void boot(struct host *h)
{
    const enum reboot_phase phase = h->state.status.phase;

    h->has_untested_boot |= phase >= REBOOT_LEAVING && phase <= REBOOT_RETURNING;
    h->is_shutting_down = false;
    reboot_routine_resume(&h->state, ++h->now_ms);
    save(h);
}

TEST(reboot_routine, a_good_host_reboots_once_and_frees_its_lock)
{
    _cleanup_(host_deinit) struct host h = {};

    order(&h);
    assert_string_equal(run(&h), "rebooting");
    assert_false(reboot_routine_takes_order(&h.state));
    boot(&h);
    assert_string_equal(run(&h), "rebooted");
    assert_int_equal(h.n_shutdowns, 1);
    assert_false(h.has_lock);
}

TEST(reboot_routine, each_test_before_the_shutdown_can_delay_or_refuse_it)
{
    for (enum reboot_test test = REBOOT_TEST_NEXT_BOOT; test <= REBOOT_TEST_SHUTDOWN; test++) {
        _cleanup_(host_deinit) struct host h = {.bad_test = test, .bad_verdict = REBOOT_WAITS};

        order(&h);
        (void)run(&h);
        assert_true(reboot_is_under_way(&h.state.status));
        h.bad_verdict = REBOOT_FAILS;
        assert_string_equal(run(&h), "refused");
        assert_string_equal(h.state.status.detail, "why");
        assert_int_equal(h.n_shutdowns, 0);
        assert_false(h.has_lock);
    }
}

TEST(reboot_routine, each_test_after_the_boot_keeps_the_lock_until_the_repair)
{
    static const enum reboot_test tests[] = {
        REBOOT_TEST_BOOT, REBOOT_TEST_UNITS, REBOOT_TEST_COMMAND, REBOOT_TEST_AGENT};

    for (size_t i = 0; i < ARRAY_SIZE(tests); i++) {
        _cleanup_(host_deinit) struct host h = {.bad_verdict = REBOOT_FAILS};

        order(&h);
        (void)run(&h);
        h.bad_test = tests[i];
        boot(&h);
        assert_string_equal(run(&h), "failed");
        assert_true(h.has_lock);
        h.bad_test = REBOOT_TEST_NONE;
        assert_string_equal(run(&h), "rebooted");
    }
}

TEST(reboot_routine, a_unit_that_fails_late_keeps_the_agent_from_letting_the_host_in)
{
    _cleanup_(host_deinit) struct host h = {.bad_verdict = REBOOT_FAILS};

    order(&h);
    (void)run(&h);
    boot(&h);
    step(&h);
    assert_false(reboot_routine_keeps_out(&h.state));
    h.bad_test = REBOOT_TEST_UNITS;
    step(&h);
    assert_true(reboot_routine_keeps_out(&h.state));
}

TEST(reboot_routine, only_a_host_without_a_boot_to_prove_yields_to_another_host)
{
    constexpr int64_t HOUR_MS = 3'600'000;

    for (int is_unproven = 0; is_unproven <= 1; is_unproven++) {
        _cleanup_(host_deinit) struct host h = {.state.is_unproven = is_unproven,
            .bad_test = REBOOT_TEST_MEMBERS,
            .bad_verdict = REBOOT_YIELDS};

        order(&h);
        assert_string_equal(run(&h), "checking");
        h.now_ms += HOUR_MS;
        step(&h);
        assert_int_equal(h.state.status.phase, is_unproven ? REBOOT_CHECKING : REBOOT_QUEUED);
    }
}

static void take_event(struct host *h, uint64_t dice)
{
    enum { BOOT, CANCEL, ORDER, BREAK, REPAIR, KINDS = 12 };

    if (dice % KINDS == BOOT) {
        boot(h);
    } else if (dice % KINDS == CANCEL) {
        reboot_routine_give_up(&h->state, REBOOT_CANCELED, nullptr, ++h->now_ms);
    } else if (dice % KINDS == ORDER && reboot_routine_takes_order(&h->state)) {
        order(h);
    } else if (dice % KINDS == BREAK) {
        h->bad_test = (enum reboot_test)(dice / KINDS % (REBOOT_TEST_UNLOCK + 1));
        h->bad_verdict = dice / KINDS / KINDS % 2 == 0 ? REBOOT_FAILS : REBOOT_WAITS;
    } else if (dice % KINDS == REPAIR) {
        h->bad_test = REBOOT_TEST_NONE;
    } else {
        step(h);
    }
}

TEST(reboot_routine, no_history_frees_an_untested_host_or_leaves_a_lock_behind)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        _cleanup_(host_deinit) struct host h = {};

        order(&h);
        for (int i = 0; i < EVENTS; i++) {
            take_event(&h, splitmix_mix(seed * EVENTS + (uint64_t)i));
            const bool is_tested_now = h.state.status.phase == REBOOT_RETURNING;

            assert_true(!h.has_untested_boot || h.has_lock);
            assert_true(
                !h.has_untested_boot || is_tested_now || reboot_routine_keeps_out(&h.state));
        }
        h.bad_test = REBOOT_TEST_NONE;
        boot(&h);
        (void)run(&h);
        assert_false(reboot_is_under_way(&h.state.status));
        assert_false(h.has_lock || reboot_routine_keeps_out(&h.state));
    }
}

TEST_MAIN(UNIT(reboot_routine, a_good_host_reboots_once_and_frees_its_lock),
    UNIT(reboot_routine, each_test_before_the_shutdown_can_delay_or_refuse_it),
    UNIT(reboot_routine, each_test_after_the_boot_keeps_the_lock_until_the_repair),
    UNIT(reboot_routine, a_unit_that_fails_late_keeps_the_agent_from_letting_the_host_in),
    UNIT(reboot_routine, only_a_host_without_a_boot_to_prove_yields_to_another_host),
    UNIT(reboot_routine, no_history_frees_an_untested_host_or_leaves_a_lock_behind))
