/* Follows each host from its call to the end of its turn:
 *
 *     WAITING -> CALLED -> WORKING <-> HOLDING -> RETURNING -> BACK
 *
 * A host that ends its turn without a pass becomes FAILED or SKIPPED, as confirmation.h decides. A
 * host goes back to WAITING if it needs another call, or if it runs again after it has left. It
 * goes back to CALLED when its agent stops or vanishes, since the next agent may claim the same
 * call. */
#include "coordinator_hosts.h"

#include "confirmation.h"
#include "drain_rule.h"
#include "plan_wait.h"
#include "waves.h"

enum {
    /* The next two limits say how long to wait for a claim. They apply to hosts that need not
     * confirm the version, or that have an excuse. */
    CLAIM_MS = 2000,           /* another host can stand in for a witness, or for a canary */
    LAST_CLAIM_MS = 10 * 1000, /* no other host can stand in, so this host would go untested */
    RESTART_CLAIM_MS = 5000,   /* an agent that has stopped may only be restarting */
    LATE_CLAIM_MS = 500,       /* a claim may be on its way while the host is called off */
    BROKEN_MS = 30 * 1000,     /* the wait for a broken host, whose result decides nothing */
    BACK_MS = 30 * 1000,
    /* How long to wait for a passed host after the lease of its answer has expired. By then its
     * sign of life has expired too, or the host is back and has given the version up. */
    VANISHED_MS = 70 * 1000,
    PAUSE_MS = 5000, /* how long a host at work has to confirm its pause */
    RESTART_MARGIN_MS = 1000,
    /* This percentage of the passed hosts, but at least one host, may vanish. */
    VANISHED_PERCENT = 2,
};

#define LOST_TEXT                                                                                  \
    "its agent has ended, or is cut off from the store; it rolls back by itself if its agent runs"

const char *const turn_result_names[TURN_RESULTS] = {
    "passed", "skipped", "broken", "refused", "lost", "back", "going back"};

#define TO(state) (1U << TURN_##state)
#define TO_END (TO(WAITING) | TO(CALLED) | TO(RETURNING) | TO(FAILED) | TO(SKIPPED))

static const unsigned moves[TURN_STATES] = {
    [TURN_WAITING] = TO(CALLED) | TO(FAILED),
    [TURN_CALLED] = TO(WORKING) | TO(RETURNING) | TO(FAILED) | TO(SKIPPED),
    [TURN_WORKING] = TO(HOLDING) | TO_END,
    [TURN_HOLDING] = TO(WORKING) | TO_END,
    [TURN_RETURNING] = TO(BACK) | TO(FAILED) | TO(SKIPPED),
    [TURN_SKIPPED] = TO(WAITING) | TO(FAILED),
};

static void set_confirming(struct coordinator *c, struct apply_host *h, bool is_confirming)
{
    c->n_confirming += (size_t)is_confirming - (size_t)h->turn.is_confirming;
    h->turn.is_confirming = is_confirming;
}

static void move(struct coordinator *c, struct apply_host *h, enum turn_state to)
{
    const bool is_wanted = to >= TURN_CALLED && to <= TURN_HOLDING;

    decree_assert((moves[h->turn.state] >> to & 1) != 0);
    decree_assert(c->counts[h->turn.state] > 0);
    c->counts[h->turn.state]--;
    c->counts[to]++;
    h->turn.state = to;
    /* Call the host off when its turn ends. Otherwise its agent could claim the same call again
     * after a restart. */
    if (!is_wanted && h->turn.call.turn != 0 && !h->turn.call.is_called_off) {
        h->turn.call.is_called_off = h->turn.needs_call = true;
    }
    set_confirming(c, h, false);
}

static struct call_answer because(const char *cause)
{
    return (struct call_answer){.service = "", .state = SERVICE_UNKNOWN, .reason.cause = cause};
}

static void report(struct coordinator *c, const struct apply_host *h, enum turn_result result,
    struct call_answer answer)
{
    c->on_result(c->data, h, result, &answer);
}

static void stop(struct coordinator *c, enum apply_stop why)
{
    c->stop = c->stop == APPLY_GOES_ON ? why : c->stop;
}

bool turn_needs_confirmations(const struct coordinator *c)
{
    return !c->rules.is_revert && !c->rules.is_restart;
}

static bool must_confirm(const struct coordinator *c, const struct apply_host *h)
{
    return turn_needs_confirmations(c) && apply_host_changes(h);
}

static bool is_call_excused(const struct apply_host *h)
{
    const struct texts services = h->turn.call.services;

    for (size_t i = 0; i < services.n; i++) {
        if (!confirmation_excuses_service(h, services.items[i])) {
            return false;
        }
    }
    return services.n > 0;
}

static uint64_t result_ms(const struct coordinator *c, const struct apply_host *h)
{
    const bool is_minor = is_call_excused(h) && !h->runs_setup;

    /* Open connections may double a drain, and a failure may cause a second for the rollback. */
    return h->settle_ms + 4 * h->drain_ms + (is_minor ? BROKEN_MS : c->rules.result_ms);
}

static uint64_t back_ms(const struct apply_host *h)
{
    return BACK_MS + turn_restart_ms(h) + 2 * h->drain_ms;
}

uint64_t turn_restart_ms(const struct apply_host *h)
{
    const uint64_t idle_ms = h->settle_ms + h->turn.waited_ms;

    return h->turn.took_ms - MIN(h->turn.took_ms, idle_ms) + RESTART_MARGIN_MS;
}

/* ---- calls ---- */

static uint64_t claim_ms(const struct coordinator *c, const struct apply_host *h)
{
    if (must_confirm(c, h)) {
        return is_call_excused(h) ? LAST_CLAIM_MS : c->rules.silence_ms;
    }
    if (h->turn.call.role == CALL_WITNESS) {
        return CLAIM_MS;
    }
    return h->turn.call.role == CALL_CANARY && c->rules.is_revert ? CLAIM_MS : LAST_CLAIM_MS;
}

static bool is_failing(const struct apply_host *h)
{
    return apply_host_is_broken(h) || h->candidate.state == CANDIDATE_LEFT_DOWN;
}

/* Returns whether the call must carry the host's health from the start of the apply. Once any
 * host has the version, a service may fail only because its neighbours have changed, so a fresh
 * test would wrongly excuse it. */
static bool needs_baseline(const struct coordinator *c, enum call_role role)
{
    return role == CALL_FOLLOWER || (role == CALL_CANARY && json_object_size(c->choice.passed) > 0);
}

void turn_call(struct coordinator *c, struct apply_host *h, enum call_role role)
{
    decree_assert((role == CALL_WITNESS) != apply_host_changes(h));
    move(c, h, TURN_CALLED);
    h->turn = (struct host_turn){.state = TURN_CALLED,
        .batch = c->n_batches,
        .needs_call = true,
        .parting = PARTING_UNTOUCHED};
    h->turn.call = (struct host_call){.host = h->candidate.host,
        .role = role,
        .turn = ++c->n_turns,
        .services =
            h->set_aside.n > 0 ? texts_without(&c->memory, h->services, h->set_aside) : h->services,
        .insists = is_failing(h),
        .has_baseline = needs_baseline(c, role) && !h->is_newcomer,
        .baseline = h->health,
        .is_restart = c->rules.is_restart,
        .has_bakes = c->rules.waves.bake_ms > 0};
    if (wave_is_paced(h) && !c->rules.is_restart) {
        h->turn.call.back = c->back;
    }
    if (h->turn.call.has_baseline && !c->rules.is_revert) {
        h->turn.call.doubted = h->doubted;
    }
    if (role == CALL_FOLLOWER) {
        h->turn.call.tested_revision = c->kinds[h->candidate.kind_index].tested_revision;
    }
    h->turn.patience_ms = claim_ms(c, h);
}

void turn_confirm(struct coordinator *c, struct apply_host *h)
{
    decree_assert(h->turn.state == TURN_HOLDING && c->round > h->turn.call.round);
    h->turn.call.round = c->round;
    h->turn.needs_call = true;
    h->turn.patience_ms = result_ms(c, h);
    set_confirming(c, h, true);
}

void turn_call_off(struct coordinator *c, struct apply_host *h)
{
    h->turn.has_claimed = h->turn.state != TURN_CALLED;
    h->turn.patience_ms = h->turn.has_claimed ? back_ms(h) : LATE_CLAIM_MS;
    move(c, h, TURN_RETURNING);
}

/* ---- ends ---- */

static bool is_awaited_canary(const struct coordinator *c, const struct apply_host *h)
{
    return h->turn.call.role == CALL_CANARY && !h->turn.has_passed &&
        c->choice.kinds[h->candidate.kind_index].is_under_way;
}

static bool is_canary(const struct coordinator *c, const struct apply_host *h)
{
    return h->turn.call.role == CALL_CANARY && !(h->turn.has_passed && c->has_wave_passed);
}

/* Reports a skipped host. With --strict, a skipped changed host stops the apply, unless it is a
 * newcomer without working files. */
static void report_skip(
    struct coordinator *c, struct apply_host *h, enum turn_result result, struct call_answer answer)
{
    const bool lacks_working_files = h->is_newcomer && result == RESULT_BROKEN;

    if (h->turn.has_claimed || !h->has_dropped_out) {
        report(c, h, result, answer);
    }
    if (!c->rules.is_strict || c->rules.is_revert) {
        return;
    }
    if (apply_host_changes(h) && !lacks_working_files) {
        stop(c, APPLY_HOST_SKIPPED);
    }
}

static void skip(
    struct coordinator *c, struct apply_host *h, enum turn_result result, struct call_answer answer)
{
    if (is_awaited_canary(c, h)) {
        canary_choice_skip(&c->choice, &h->candidate, CANDIDATE_GONE);
    } else if (h->turn.call.role == CALL_CANARY && h->turn.has_passed && c->wave == 0) {
        /* A bake without the canary proves nothing. */
        canary_choice_retract(&c->choice, &h->candidate);
    }
    move(c, h, TURN_SKIPPED);
    report_skip(c, h, result, answer);
}

void turn_heed_turnout(struct coordinator *c)
{
    if (turn_needs_confirmations(c) && turnout_find_deserted(&c->turnout) != NULL) {
        stop(c, APPLY_HOSTS_DROPPED);
    }
}

/* Stops the apply when a second canary of a kind leaves after its pass. The version may be the
 * cause: an autoscaler shuts down each host that fails. */
static void count_dropped_canary(struct coordinator *c, const struct apply_host *h)
{
    struct kind_state *kind = &c->kinds[h->candidate.kind_index];

    if (kind->has_lost_canary) {
        stop(c, APPLY_CANARIES_DROPPED);
    }
    kind->has_lost_canary = true;
}

static void drop_out(struct coordinator *c, struct apply_host *h, struct call_answer answer)
{
    const bool is_scaled_in = h->turn.departure == DEPARTURE_STOPPED && h->turn.has_baked;

    skip(c, h, RESULT_SKIPPED, answer);
    h->has_dropped_out = apply_host_changes(h);
    if (!must_confirm(c, h) || h->is_newcomer || is_scaled_in) {
        return;
    }
    if (is_canary(c, h) && h->turn.parting == PARTING_PASSED) {
        count_dropped_canary(c, h);
    }
    turnout_drop(&c->turnout, h);
    turn_heed_turnout(c);
}

static bool may_pass_failures(const struct coordinator *c)
{
    return c->rules.is_revert ||
        c->counts[TURN_FAILED] <= amount_of(c->rules.max_failures, c->choice.n);
}

static void fail(
    struct coordinator *c, struct apply_host *h, enum turn_result result, struct call_answer answer)
{
    move(c, h, TURN_FAILED);
    report(c, h, result, answer);
    if (is_canary(c, h)) {
        stop(c, APPLY_CANARY_FAILED);
    } else if (!may_pass_failures(c)) {
        stop(c, APPLY_HOSTS_FAILED);
    }
}

/* Ends the turn of a witness, or of a host in a rollback or a restart. Such a host fails only if it
 * refuses, or if it claims its call and gives no result. */
static void end_lenient_turn(struct coordinator *c, struct apply_host *h, struct call_answer answer)
{
    const bool has_failing_service = answer.state != SERVICE_UNKNOWN;
    const bool is_broken = has_failing_service && h->turn.call.role == CALL_FOLLOWER;

    if (h->turn.departure != DEPARTURE_NONE || h->turn.state == TURN_CALLED) {
        drop_out(c, h, answer);
    } else if (answer.result == CALL_UNFIT) {
        h->was_busy = answer.is_busy;
        skip(c, h, is_broken ? RESULT_BROKEN : RESULT_SKIPPED, answer);
    } else {
        fail(c, h, RESULT_REFUSED, answer);
    }
}

/* Fails or skips a host after its turn has ended without a pass. If the host must confirm the
 * version, `answer` does not affect the decision, and only explains it to the operator. */
static void end_turn(struct coordinator *c, struct apply_host *h, struct call_answer answer)
{
    enum confirmation confirmation;

    h->turn.passed_round = 0;
    confirmation = confirmation_of(h, c->round);
    if (confirmation == CONFIRMATION_EXCUSED) {
        skip(c, h, RESULT_BROKEN, answer);
    } else if (!must_confirm(c, h)) {
        end_lenient_turn(c, h, answer);
    } else if (confirmation == CONFIRMATION_LEFT) {
        drop_out(c, h, answer);
    } else {
        fail(c, h, RESULT_REFUSED, answer);
    }
}

bool turn_fail_unconfirmed(struct coordinator *c)
{
    const size_t n_failed = c->counts[TURN_FAILED];

    if (!turn_needs_confirmations(c)) {
        return false;
    }
    host_table_for_each (h, c->all) {
        if (h->turn.state != TURN_FAILED && confirmation_of(h, c->round) == CONFIRMATION_MISSING) {
            fail(c, h, RESULT_REFUSED, because("it has not confirmed the version"));
        }
    }
    return c->counts[TURN_FAILED] > n_failed;
}

void turn_leave(struct coordinator *c, struct apply_host *h)
{
    decree_assert(h->turn.state == TURN_RETURNING);
    move(c, h, TURN_BACK);
    if (h->turn.has_claimed && apply_host_changes(h) && !c->rules.is_restart) {
        report(c, h, RESULT_GOING_BACK, because(""));
    }
}

/* ---- excuses ---- */

static void add_service(struct coordinator *c, struct texts *list, const char *service)
{
    /* Copy the list, so that it can grow. */
    *list = texts_without(&c->memory, *list, (struct texts){0});
    if (!texts_have(*list, service)) {
        texts_add(&c->memory, list, service);
    }
}

static void end_excuses(struct coordinator *c, struct apply_host *h, struct texts working)
{
    h->excused = texts_without(&c->memory, h->excused, working);
    h->stuck = texts_without(&c->memory, h->stuck, working);
    h->set_aside = texts_without(&c->memory, h->set_aside, working);
}

/* Lets another host become the canary, since this host cannot tell whether the version is at fault.
 * It still takes the version in a wave, since the version may be the fix. */
static void replace_canary(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    canary_choice_skip(&c->choice, &h->candidate, CANDIDATE_FAILING);
    move(c, h, TURN_WAITING);
    report(c, h, RESULT_SKIPPED, *answer);
}

/* A host stops at its first failure. So after an excused service has failed, the host gets another
 * call, in which its healthy services test the version alone. */
static void take_failure(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    const bool is_first_try = h->turn.state == TURN_WORKING && !h->turn.has_passed;
    const bool can_be_replaced = h->turn.call.role == CALL_CANARY && is_first_try && !is_failing(h);

    if (can_be_replaced && confirmation_finds_stuck(h, answer)) {
        replace_canary(c, h, answer);
        return;
    }
    if (!confirmation_excuses_answer(h, answer)) {
        end_turn(c, h, *answer);
        return;
    }
    add_service(c, &h->set_aside, answer->service);
    if (confirmation_of(h, c->round) == CONFIRMATION_EXCUSED) {
        end_turn(c, h, *answer);
    } else if (c->stop != APPLY_GOES_ON || !must_confirm(c, h)) {
        skip(c, h, RESULT_BROKEN, *answer);
    } else {
        move(c, h, TURN_WAITING);
        report_skip(c, h, RESULT_BROKEN, *answer);
    }
}

/* Ends a turn that has no result. If all services of the call are excused, the host counts as
 * broken rather than failed. */
static void end_open_turn(struct coordinator *c, struct apply_host *h, struct call_answer answer)
{
    if (is_call_excused(h)) {
        h->set_aside = h->services;
    }
    end_turn(c, h, answer);
}

/* Records that a service fails on the host before any file has changed. The failure becomes an
 * excuse only if the host has missed the plan, and so could not report it earlier, or if this is a
 * rollback or a restart. */
static void note_failing_service(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    const bool may_excuse = h->has_missed_plan || !turn_needs_confirmations(c);

    if (may_excuse && !texts_have(h->health.left_down, answer->service)) {
        add_service(c, &h->excused, answer->service);
    }
    add_service(c, &h->health.failing, answer->service);
    if (answer->is_unhealthy) {
        add_service(c, &h->doubted, answer->service);
    }
}

/* Returns whether a canary has turned out to be failing before the change. */
static bool is_unfit_canary(
    const struct coordinator *c, const struct apply_host *h, const struct call_answer *answer)
{
    if (!is_awaited_canary(c, h) || is_failing(h) || confirmation_finds_stuck(h, answer)) {
        return false;
    }
    return must_confirm(c, h) ? answer->state == SERVICE_BROKEN : answer->state != SERVICE_UNKNOWN;
}

static void take_unfit(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    if (is_unfit_canary(c, h, answer)) {
        note_failing_service(c, h, answer);
        replace_canary(c, h, answer);
        return;
    }
    if (answer->is_unhealthy && !h->turn.call.has_baseline) {
        note_failing_service(c, h, answer);
    }
    take_failure(c, h, answer);
}

/* ---- departures ---- */

/* Keeps the worst state in which the host has given its turn up. If the agent does not say
 * whether it had swapped its files, assume that it had. */
static void note_parting(struct apply_host *h, enum call_parting parting)
{
    if (parting == PARTING_UNKNOWN) {
        parting = h->turn.state == TURN_HOLDING ? PARTING_PASSED : PARTING_UNPROVEN;
    }
    h->turn.parting = MAX(h->turn.parting, parting);
}

static void take_pause(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    struct call_answer shown = *answer;

    note_parting(h, answer->parting);
    h->turn.departure = DEPARTURE_PAUSED;
    if (must_confirm(c, h) && h->turn.parting == PARTING_UNPROVEN) {
        shown.reason.cause = "it was paused with the new files, before they had passed";
    }
    end_open_turn(c, h, shown);
}

static const char *cause_of_silence(const struct apply_host *h)
{
    if (h->turn.parting == PARTING_UNPROVEN) {
        return "its agent has stopped with the new files, before they had passed";
    }
    if (h->turn.departure == DEPARTURE_PAUSED) {
        return "it is paused";
    }
    if (h->turn.has_vanished) {
        return LOST_TEXT;
    }
    /* Such a host leaves the files to its next agent; see PARTICIPANT_LEAVE. */
    if (h->turn.has_passed && h->turn.call.back.wave > 1) {
        return "its agent has stopped, and the new files stay until it starts again";
    }
    if (h->turn.departure != DEPARTURE_NONE) {
        return "its agent has stopped";
    }
    return "it has not claimed its turn";
}

void turn_end_unclaimed(struct coordinator *c, struct apply_host *h)
{
    struct call_answer answer = because(cause_of_silence(h));

    h->turn.call.is_called_off = true;
    if (h->turn.departure == DEPARTURE_PAUSED) {
        answer.state = SERVICE_PAUSED;
    }
    end_open_turn(c, h, answer);
}

void coordinator_take_presence(struct apply_host *h, enum departure departure, uint64_t now_ms)
{
    if (h->turn.state == TURN_CALLED && h->turn.departure != DEPARTURE_STOPPED) {
        h->turn.departure = departure;
    }
    if (departure != DEPARTURE_PAUSED) {
        h->turn.paused_ms = 0;
    } else if (h->turn.paused_ms == 0) {
        h->turn.paused_ms = now_ms;
    }
}

void coordinator_take_return(struct coordinator *c, struct apply_host *h)
{
    if (h->turn.state == TURN_SKIPPED && h->turn.departure != DEPARTURE_NONE) {
        h->turn.departure = DEPARTURE_NONE;
        h->set_aside = (struct texts){0};
        h->is_newcomer = true;
        h->wave_number = c->wave + 1;
        move(c, h, TURN_WAITING);
    }
}

/* ---- answers ---- */

static void take_claim(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    if (h->turn.state == TURN_WORKING) {
        return;
    }
    move(c, h, TURN_WORKING);
    if (!h->turn.has_claimed) {
        h->turn.claimed_ms = c->claimed_ms = now_ms;
    }
    h->turn.has_claimed = true;
    h->turn.departure = DEPARTURE_NONE;
    h->turn.called_ms = now_ms;
    h->turn.patience_ms = result_ms(c, h);
}

static void take_first_pass(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    h->turn.took_ms = now_ms - h->turn.claimed_ms;
    if (h->turn.call.role == CALL_CANARY) {
        struct kind_state *kind = &c->kinds[h->candidate.kind_index];

        canary_choice_pass(&c->choice, &h->candidate);
        kind->tested_revision = MAX(answer->revision, answer->plan);
        kind->needs_canary = false;
    }
    /* Empty the call, or the next agent of this host would restart the services again. */
    if (c->rules.is_restart) {
        h->turn.call.services = (struct texts){0};
        h->turn.needs_call = true;
    }
    h->turn.has_passed = true;
    h->has_dropped_out = false;
    end_excuses(c, h, h->turn.call.services);
    report(c, h, RESULT_PASSED, *answer);
}

static void take_pass(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    /* The first answer of a witness only reports its health before the change, and is no result
     * yet. */
    const bool is_result = apply_host_changes(h) || answer->round > 0;

    if (h->turn.state == TURN_WORKING) {
        move(c, h, TURN_HOLDING);
    }
    h->turn.passed_round = answer->round;
    h->turn.parting = PARTING_PASSED;
    set_confirming(c, h, answer->round < h->turn.call.round);
    if (is_result && !h->turn.has_passed) {
        take_first_pass(c, h, answer, now_ms);
    }
}

/* An agent may stop for any reason. But a second stop points to the version, whose reload may stop
 * or restart the agent. */
static void take_stop(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    bool *has_stopped = is_awaited_canary(c, h) ? &c->kinds[h->candidate.kind_index].has_stopped
                                                : &h->turn.has_stopped;

    if (*has_stopped && apply_host_changes(h)) {
        fail(c, h, RESULT_REFUSED,
            because(
                "an agent has stopped twice with this version; a reload must not stop the agent"));
        return;
    }
    *has_stopped = true;
    note_parting(h, answer->parting);
    move(c, h, TURN_CALLED);
    h->turn.departure = DEPARTURE_STOPPED;
    h->turn.called_ms = now_ms;
}

static void take_outdated(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    /* The call has not asked the host to look for untested puts, so the answer is invalid. */
    if (h->turn.call.tested_revision == 0) {
        fail(c, h, RESULT_REFUSED, *answer);
        return;
    }
    c->kinds[h->candidate.kind_index].needs_canary = true;
    move(c, h, TURN_WAITING);
}

/* Handles CALL_RECOVERED: services that counted as failing work again. The host has touched no
 * file, so it waits for another call, in which these services have no excuse. */
static void take_recovery(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    const struct texts doubted = texts_without(&c->memory, h->doubted, answer->recovered);
    size_t n_working;

    if (doubted.n == h->doubted.n) { /* the answer names no doubted service, so it is invalid */
        fail(c, h, RESULT_REFUSED, *answer);
        return;
    }
    h->doubted = doubted;
    end_excuses(c, h, answer->recovered);
    h->health.failing = texts_without(&c->memory, h->health.failing, answer->recovered);
    n_working = texts_without(&c->memory, h->services, h->health.failing).n;
    h->is_down = n_working == 0;
    if (is_awaited_canary(c, h)) {
        c->choice.kinds[h->candidate.kind_index].is_under_way = false;
    }
    if (n_working == h->services.n) {
        h->candidate.state = CANDIDATE_HEALTHY;
    }
    move(c, h, TURN_WAITING);
}

static void take_while_returning(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    if (answer->result <= CALL_PASSED) {
        h->turn.has_claimed = true;
        h->turn.patience_ms = back_ms(h);
    } else if (answer->result == CALL_REFUSED) {
        take_failure(c, h, answer);
    } else {
        move(c, h, TURN_BACK);
        if (apply_host_changes(h) && !c->rules.is_restart) {
            report(c, h, RESULT_BACK, *answer);
        }
    }
}

/* The time in which a host waits for another host does not count against its limits. */
static void take_wait(struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    const bool waits = answer->wait.host != nullptr && answer->wait.host[0] != '\0';

    if (h->turn.waiting_ms != 0) {
        h->turn.waited_ms += now_ms - h->turn.waiting_ms;
    }
    h->turn.waiting_ms = waits ? now_ms : 0;
    h->turn.longest_drain_ms =
        MAX(h->turn.longest_drain_ms, MIN((uint64_t)answer->wait.drain_ms, DRAIN_MAX_MS));
}

void coordinator_take_answer(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    if (!apply_host_is_active(h) || answer->turn != h->turn.call.turn) {
        return;
    }
    h->turn.works_again = answer->works_again;
    h->turn.restart = answer->restart;
    take_wait(h, answer, now_ms);
    if (h->turn.state == TURN_RETURNING) {
        take_while_returning(c, h, answer);
        return;
    }
    if (answer->result == CALL_CLAIMED || h->turn.state == TURN_CALLED) {
        take_claim(c, h, now_ms);
    }
    switch (answer->result) {
    case CALL_PASSED:
        take_pass(c, h, answer, now_ms);
        break;
    case CALL_REFUSED:
        take_failure(c, h, answer);
        break;
    case CALL_UNFIT:
        (answer->state == SERVICE_PAUSED ? take_pause : take_unfit)(c, h, answer);
        break;
    case CALL_BACK:
        take_stop(c, h, answer, now_ms);
        break;
    case CALL_OUTDATED:
        take_outdated(c, h, answer);
        break;
    case CALL_RECOVERED:
        take_recovery(c, h, answer);
        break;
    default:
        break;
    }
}

/* Returns whether the apply may go on although this passed host has lost its lease. After the
 * canaries, a single power cut is no evidence against the version. */
static bool may_vanish(const struct coordinator *c, const struct apply_host *h)
{
    size_t n_passed = 0;

    if (c->rules.is_strict || c->wave == 0 || h->turn.state != TURN_HOLDING) {
        return false;
    }
    host_table_for_each (other, c->all) {
        n_passed += apply_host_changes(other) && other->turn.has_passed;
    }
    return c->n_vanished < MAX(n_passed * VANISHED_PERCENT / 100, (size_t)1);
}

/* Waits for a host with an expired answer. The answer's lease ends sooner than the host's sign
 * of life, so it is not known yet whether the host has left. */
static void await_vanished_host(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    move(c, h, TURN_CALLED);
    h->turn.has_vanished = true;
    h->turn.called_ms = now_ms;
    h->turn.patience_ms = must_confirm(c, h) ? VANISHED_MS : 0;
}

void coordinator_take_loss(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    const bool has_lease = h->turn.has_claimed && h->turn.state != TURN_CALLED;

    if (!apply_host_is_active(h) || !has_lease) {
        return;
    }
    if (!apply_host_changes(h)) {
        skip(c, h, RESULT_SKIPPED, because("its agent has ended, or has lost the store"));
        return;
    }
    if (wave_is_paced(h)) {
        c->restart_ms = MAX(c->restart_ms, now_ms + turn_restart_ms(h));
    }
    if (may_vanish(c, h)) {
        c->n_vanished++;
        await_vanished_host(c, h, now_ms);
    } else {
        fail(c, h, RESULT_LOST, because(LOST_TEXT));
    }
}

/* ---- deadlines ---- */

static bool has_waited(const struct apply_host *h, uint64_t ms, uint64_t now_ms)
{
    return !h->turn.needs_call && now_ms >= h->turn.called_ms + ms;
}

/* The claims of a large wave arrive over some time. So a host counts as silent only after no host
 * at all has claimed its call for CLAIM_MS. */
static bool is_silent(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms)
{
    return h->turn.state == TURN_CALLED && now_ms >= c->claimed_ms + CLAIM_MS;
}

static bool is_at_work(const struct apply_host *h)
{
    return h->turn.state == TURN_WORKING || h->turn.state == TURN_RETURNING ||
        h->turn.is_confirming;
}

bool coordinator_misses(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms)
{
    if (is_at_work(h)) {
        return has_waited(h, WAIT_NAMED_MS, now_ms);
    }
    if (c->stop != APPLY_GOES_ON || !apply_host_changes(h)) {
        return false;
    }
    return is_silent(c, h, now_ms) && has_waited(h, CLAIM_MS, now_ms);
}

bool turn_must_withdraw(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms)
{
    if (!is_silent(c, h, now_ms)) {
        return false;
    }
    if (h->turn.departure == DEPARTURE_PAUSED) {
        return true;
    }
    if (h->turn.departure != DEPARTURE_NONE) {
        return has_waited(h, RESTART_CLAIM_MS, now_ms);
    }
    return has_waited(h, h->turn.patience_ms, now_ms);
}

/* A stolen host could say for ever that it waits, so the wait counts only as far as the rule for
 * drains can make it last. */
static uint64_t time_for_result_ms(
    const struct coordinator *c, const struct apply_host *h, uint64_t now_ms)
{
    const uint64_t present_ms = h->turn.waiting_ms != 0 ? now_ms - h->turn.waiting_ms : 0;
    const uint64_t longest_ms = drain_rule_longest_wait_ms(c->all.n, h->turn.longest_drain_ms);

    if (h->drained.n == 0) {
        return h->turn.patience_ms;
    }
    return h->turn.patience_ms + MIN(h->turn.waited_ms + present_ms, longest_ms);
}

void turn_heed_deadline(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    const char *late = h->runs_setup && !h->turn.has_passed
        ? "timed out waiting for its result. Its setup goes on, as decree why shows; allow more "
          "time with --wait-timeout"
        : "timed out waiting for its result; a command may hang";
    const bool is_paused = h->turn.paused_ms != 0 && now_ms >= h->turn.paused_ms + PAUSE_MS;

    if (!is_at_work(h) ||
        (!is_paused && !has_waited(h, time_for_result_ms(c, h, now_ms), now_ms))) {
        return;
    }
    if (h->turn.state == TURN_RETURNING) {
        turn_leave(c, h);
    } else if (is_paused) {
        struct call_answer answer = because("it is paused");

        answer.state = SERVICE_PAUSED;
        take_pause(c, h, &answer);
    } else {
        end_open_turn(c, h, because(late));
    }
}
