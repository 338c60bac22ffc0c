/* Each new phase gets a new step, so an answer of the agent from before a boot counts for nothing.
 */
#include "reboot_routine.h"

#include <stdcountof.h>

constexpr size_t TESTS_MAX = 4;
/* A member that has just booted is healthy within this time. */
constexpr int64_t YIELD_AFTER_MS = 20 * 1000;

/* Jobs and members are tested twice. The first test spares the host a long wait outside its
 * balancers, and the second test comes just before the shutdown. */
static const enum reboot_test tests[][TESTS_MAX + 1] = {
    [REBOOT_QUEUED] = {REBOOT_TEST_NEXT_BOOT, REBOOT_TEST_LOCK},
    [REBOOT_CHECKING] = {REBOOT_TEST_JOBS_IDLE, REBOOT_TEST_MEMBERS, REBOOT_TEST_AGENT,
        REBOOT_TEST_BASELINE},
    [REBOOT_LEAVING] = {REBOOT_TEST_AGENT, REBOOT_TEST_JOBS_HELD, REBOOT_TEST_MEMBERS},
    [REBOOT_DOWN] = {REBOOT_TEST_SHUTDOWN},
    [REBOOT_BOOTING] = {REBOOT_TEST_BOOT, REBOOT_TEST_UNITS, REBOOT_TEST_COMMAND},
    [REBOOT_RETURNING] = {REBOOT_TEST_UNITS, REBOOT_TEST_AGENT},
    [REBOOT_RELEASING] = {REBOOT_TEST_UNLOCK},
    [REBOOT_ENDED] = {},
};
static_assert(countof(tests) == REBOOT_PHASES);

const enum reboot_test *reboot_routine_tests(enum reboot_phase phase)
{
    return tests[phase];
}

static void move(struct reboot_state *s, enum reboot_phase to, int64_t now_ms)
{
    s->status.phase = to;
    s->status.since_ms = now_ms;
    s->status.has_failed = false;
    s->step++;
}

bool reboot_routine_takes_order(const struct reboot_state *s)
{
    return !reboot_awaits_pass(&s->status) || s->status.has_failed;
}

void reboot_routine_begin(struct reboot_state *s, const struct reboot_order *order, int64_t now_ms)
{
    if (s->status.result == REBOOT_DONE || s->status.result == REBOOT_OVERRULED) {
        s->last_boot = s->status;
        s->last_boot.phase = REBOOT_ENDED;
    }
    s->status = (struct reboot_status){
        .order_ms = order->since_ms, .by = order->by, .reason = order->reason};
    s->even_if_last = order->even_if_last;
    s->lone_groups = order->lone_groups;
    move(s, REBOOT_QUEUED, now_ms);
}

/* The earlier boot of an unproven host has yet to pass, so only its tests can free the locks. */
static void turn_back(
    struct reboot_state *s, enum reboot_result result, const char *detail, int64_t now_ms)
{
    s->status.result = result;
    s->status.detail = detail;
    move(s, s->is_unproven ? REBOOT_BOOTING : REBOOT_RELEASING, now_ms);
}

void reboot_routine_give_up(
    struct reboot_state *s, enum reboot_result result, const char *detail, int64_t now_ms)
{
    if (reboot_is_under_way(&s->status) && s->status.phase < REBOOT_DOWN) {
        turn_back(s, result, detail, now_ms);
    }
}

static void pass(struct reboot_state *s, int64_t now_ms)
{
    if (s->status.phase == REBOOT_RETURNING) {
        s->is_unproven = false;
    }
    /* The detail of a refusal stays. */
    if (s->status.phase != REBOOT_RELEASING) {
        s->status.detail = nullptr;
    }
    move(s, s->status.phase + 1, now_ms);
}

void reboot_routine_step(struct reboot_state *s, enum reboot_test test, enum reboot_verdict verdict,
    const char *detail, int64_t now_ms)
{
    if (!reboot_is_under_way(&s->status)) {
        return;
    }
    if (test == REBOOT_TEST_NONE) {
        pass(s, now_ms);
        return;
    }
    if (s->status.phase == REBOOT_RELEASING) {
        return;
    }
    if (verdict == REBOOT_FAILS && s->status.phase <= REBOOT_DOWN) {
        turn_back(s, REBOOT_REFUSED, detail, now_ms);
        return;
    }
    if (verdict == REBOOT_YIELDS && !s->is_unproven &&
        now_ms >= s->status.since_ms + YIELD_AFTER_MS) {
        move(s, REBOOT_QUEUED, now_ms);
    }
    /* The agent must not let the host in while a unit fails. */
    if (s->status.phase == REBOOT_RETURNING && test != REBOOT_TEST_AGENT) {
        move(s, REBOOT_BOOTING, now_ms);
    }
    s->status.has_failed = verdict == REBOOT_FAILS;
    s->status.detail = detail;
}

/* A power cut boots the host too. If the host may have left its balancers before, it returns only
 * after the tests. */
void reboot_routine_resume(struct reboot_state *s, int64_t now_ms)
{
    const enum reboot_phase phase = s->status.phase;

    if (!reboot_is_under_way(&s->status) || phase == REBOOT_RELEASING) {
        return;
    }
    s->is_unproven = s->is_unproven || phase >= REBOOT_LEAVING;
    if (phase < REBOOT_DOWN) {
        turn_back(s, REBOOT_CANCELED, "the routine was killed, or the host has crashed", now_ms);
        return;
    }
    if (phase == REBOOT_DOWN) {
        s->status.result = REBOOT_DONE;
    }
    s->status.detail = nullptr;
    move(s, REBOOT_BOOTING, now_ms);
}

void reboot_routine_overrule(struct reboot_state *s, const char *detail, int64_t now_ms)
{
    s->is_unproven = false;
    turn_back(s, REBOOT_OVERRULED, detail, now_ms);
}

bool reboot_routine_keeps_out(const struct reboot_state *s)
{
    if (s->status.phase < REBOOT_LEAVING) {
        return s->is_unproven;
    }
    return s->status.phase < REBOOT_RETURNING;
}
