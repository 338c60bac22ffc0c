/*     WAITING -> CALLED -> WORKING <-> HOLDING -> RETURNING -> BACK
 *
 * A host may also end as FAILED or SKIPPED. It waits again if it has touched no file and can still
 * go in a wave, or has returned. It counts as called again when its agent stops, since the next
 * agent may claim the same call. */
#include "coordinator_hosts.h"

#include "waves.h"

enum {
    CLAIM_MS = 2000,           /* another host can stand in for a canary or a witness */
    LAST_CLAIM_MS = 10 * 1000, /* this host would go untested */
    RESTART_CLAIM_MS = 5000,
    LATE_CLAIM_MS = 500,   /* a claim may be on its way while the host is called off */
    BROKEN_MS = 30 * 1000, /* the result of a broken host decides nothing */
    BACK_MS = 30 * 1000,
    RESTART_MARGIN_MS = 1000,
    VANISHED_PERCENT = 2, /* of the hosts with the version */
};

const char *const turn_result_names[TURN_RESULTS] = {
    "passed", "skipped", "broken", "refused", "lost", "back", "going back"};

#define TO(state) (1U << TURN_##state)
#define TO_END (TO(WAITING) | TO(CALLED) | TO(RETURNING) | TO(FAILED) | TO(SKIPPED))

static const unsigned moves[TURN_STATES] = {
    [TURN_WAITING] = TO(CALLED),
    [TURN_CALLED] = TO(WORKING) | TO(RETURNING) | TO(SKIPPED),
    [TURN_WORKING] = TO(HOLDING) | TO_END,
    [TURN_HOLDING] = TO(WORKING) | TO_END,
    [TURN_RETURNING] = TO(BACK) | TO(FAILED) | TO(SKIPPED),
    [TURN_SKIPPED] = TO(WAITING),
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
    /* Else the agent could claim the call again after a restart. */
    if (!is_wanted && !h->turn.call.is_called_off) {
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

static uint64_t result_ms(const struct coordinator *c, const struct apply_host *h)
{
    const bool is_broken = h->turn.call.role == CALL_FOLLOWER && apply_host_is_broken(h);
    const bool is_minor = is_broken && !h->runs_setup;

    /* A failure may drain the host a second time, for its rollback. */
    return h->settle_ms + 2 * h->drain_ms + (is_minor ? BROKEN_MS : c->rules.result_ms);
}

uint64_t turn_restart_ms(const struct apply_host *h)
{
    return h->turn.took_ms - MIN(h->turn.took_ms, h->settle_ms) + RESTART_MARGIN_MS;
}

/* ---- calls ---- */

static uint64_t claim_ms(const struct coordinator *c, const struct apply_host *h)
{
    if (h->turn.call.role == CALL_FOLLOWER) { /* the lease of a dead host lives for a minute */
        return h->has_dropped_out ? CLAIM_MS : LAST_CLAIM_MS;
    }
    if (h->turn.call.role == CALL_WITNESS || c->rules.is_revert) {
        return CLAIM_MS;
    }
    if (canary_choice_is_last(&c->choice, &h->candidate) || turnout_depends_on(&c->turnout, h)) {
        return LAST_CLAIM_MS;
    }
    return CLAIM_MS;
}

/* Once a host holds the version, a service may fail only because its neighbours have moved. So the
 * health at the beginning counts. */
static bool needs_baseline(const struct coordinator *c, enum call_role role)
{
    return role == CALL_FOLLOWER || (role == CALL_CANARY && json_object_size(c->choice.passed) > 0);
}

void turn_call(struct coordinator *c, struct apply_host *h, enum call_role role)
{
    decree_assert((role == CALL_WITNESS) != apply_host_changes(h));
    move(c, h, TURN_CALLED);
    h->turn = (struct host_turn){.state = TURN_CALLED, .batch = c->n_batches, .needs_call = true};
    h->turn.call = (struct host_call){.host = h->candidate.host,
        .role = role,
        .turn = ++c->n_turns,
        .services = h->services,
        .insists = apply_host_is_broken(h),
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
    h->turn.patience_ms = h->turn.has_claimed ? BACK_MS + turn_restart_ms(h) : LATE_CLAIM_MS;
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

static void skip(
    struct coordinator *c, struct apply_host *h, enum turn_result result, struct call_answer answer)
{
    const bool lacks_working_files = h->is_newcomer && answer.result == CALL_UNFIT;

    if (is_awaited_canary(c, h)) {
        canary_choice_skip(&c->choice, &h->candidate, CANDIDATE_GONE);
    } else if (h->turn.call.role == CALL_CANARY && h->turn.has_passed && c->wave == 0) {
        canary_choice_retract(&c->choice, &h->candidate); /* a bake without it proves nothing */
    }
    move(c, h, TURN_SKIPPED);
    if (h->turn.has_claimed || !h->has_dropped_out) {
        report(c, h, result, answer);
    }
    if (c->rules.is_strict && !c->rules.is_revert && apply_host_changes(h) &&
        !lacks_working_files) {
        stop(c, APPLY_HOST_SKIPPED);
    }
}

static bool needs_consent(const struct coordinator *c)
{
    return !c->rules.is_revert && !c->rules.is_restart;
}

void turn_heed_turnout(struct coordinator *c)
{
    if (needs_consent(c) && turnout_find_deserted(&c->turnout) != NULL) {
        stop(c, APPLY_HOSTS_DROPPED);
    }
}

/* An autoscaler may shut down each host that has the version. */
static void count_dropped_canary(struct coordinator *c, const struct apply_host *h)
{
    struct kind_state *kind = &c->kinds[h->candidate.kind_index];

    if (kind->has_lost_canary) {
        stop(c, APPLY_CANARIES_DROPPED);
    }
    kind->has_lost_canary = true;
}

static void drop_out(
    struct coordinator *c, struct apply_host *h, enum turn_result result, struct call_answer answer)
{
    const bool has_stopped = h->turn.state == TURN_CALLED && h->turn.has_claimed;
    const bool is_scaled_in = has_stopped && h->turn.has_baked;

    skip(c, h, result, answer);
    h->has_dropped_out = apply_host_changes(h);
    if (!h->has_dropped_out || h->is_newcomer || is_scaled_in || !needs_consent(c)) {
        return;
    }
    if (is_canary(c, h) && (has_stopped || h->turn.has_passed)) {
        count_dropped_canary(c, h);
    }
    turnout_drop(&c->turnout, h);
    turn_heed_turnout(c);
}

void coordinator_take_return(struct coordinator *c, struct apply_host *h)
{
    if (h->turn.state == TURN_SKIPPED) {
        h->is_newcomer = true;
        h->wave_number = c->wave + 1;
        move(c, h, TURN_WAITING);
    }
}

static const char *cause_of_silence(const struct apply_host *h)
{
    if (h->turn.has_passed && h->turn.call.back.wave > 1) { /* see PARTICIPANT_LEAVE */
        return "its agent has stopped, and the new files stay until it starts again";
    }
    return h->turn.has_claimed ? "its agent has stopped" : "it has not claimed its turn";
}

void turn_skip_mute(struct coordinator *c, struct apply_host *h)
{
    h->turn.call.is_called_off = true;
    drop_out(c, h, RESULT_SKIPPED, because(cause_of_silence(h)));
}

void turn_leave(struct coordinator *c, struct apply_host *h)
{
    decree_assert(h->turn.state == TURN_RETURNING);
    move(c, h, TURN_BACK);
    if (h->turn.has_claimed && apply_host_changes(h) && !c->rules.is_restart) {
        report(c, h, RESULT_GOING_BACK, because(""));
    }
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

/* A broken canary is the only test of its service, so it must pass. */
static bool was_broken(const struct apply_host *h, const struct call_answer *answer)
{
    return h->turn.call.role == CALL_FOLLOWER && texts_have(h->health.failing, answer->service);
}

static void take_refusal(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    if (was_broken(h, answer)) {
        skip(c, h, RESULT_BROKEN, *answer);
    } else {
        fail(c, h, RESULT_REFUSED, *answer);
    }
}

/* A host that cannot write its files is excused only if another host can. A broken host is a canary
 * only if no other host is left. */
static bool can_nobody_write(
    const struct coordinator *c, const struct apply_host *h, const struct call_answer *answer)
{
    if (answer->state != SERVICE_WRITE_FAILED || c->rules.is_revert) {
        return false;
    }
    return is_awaited_canary(c, h) && apply_host_is_broken(h);
}

static struct texts without(struct coordinator *c, struct texts all, struct texts gone)
{
    struct texts rest = {0};

    for (size_t i = 0; i < all.n; i++) {
        if (!texts_have(gone, all.items[i])) {
            texts_add(&c->memory, &rest, all.items[i]);
        }
    }
    return rest;
}

static void add_service(struct coordinator *c, struct texts *list, const char *service)
{
    *list = without(c, *list, (struct texts){0}); /* a copy that can grow */
    texts_add(&c->memory, list, service);
}

/* If a canary finds itself broken, it still takes the version later, since it may be the fix. */
static void take_unfit(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    const bool has_failing_service = answer->state != SERVICE_UNKNOWN;
    const enum turn_result result =
        has_failing_service && h->turn.call.role == CALL_FOLLOWER ? RESULT_BROKEN : RESULT_SKIPPED;

    if (answer->state == SERVICE_PAUSED) {
        drop_out(c, h, result, *answer);
        return;
    }
    if (can_nobody_write(c, h, answer)) {
        fail(c, h, RESULT_REFUSED, *answer);
        return;
    }
    if (!is_awaited_canary(c, h) || !has_failing_service || apply_host_is_broken(h)) {
        skip(c, h, result, *answer);
        return;
    }
    add_service(c, &h->health.failing, answer->service);
    if (answer->is_unhealthy) {
        add_service(c, &h->doubted, answer->service);
    }
    canary_choice_skip(&c->choice, &h->candidate, CANDIDATE_FAILING);
    move(c, h, TURN_WAITING);
    report(c, h, RESULT_SKIPPED, *answer);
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
    if (c->rules.is_restart) { /* the next agent of this host may claim the same call */
        h->turn.call.services = (struct texts){0};
        h->turn.needs_call = true;
    }
    h->turn.has_passed = true;
    h->has_dropped_out = false;
    report(c, h, RESULT_PASSED, *answer);
}

static void take_pass(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    /* The first answer of a witness is only its baseline. */
    const bool is_result = apply_host_changes(h) || answer->round > 0;

    if (h->turn.state == TURN_WORKING) {
        move(c, h, TURN_HOLDING);
    }
    set_confirming(c, h, answer->round < h->turn.call.round);
    if (is_result && !h->turn.has_passed) {
        take_first_pass(c, h, answer, now_ms);
    }
}

/* An agent may stop for any reason. But a second stop points to the version, whose reload may stop
 * or restart the agent. */
static void take_stop(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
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
    move(c, h, TURN_CALLED);
    h->turn.called_ms = now_ms;
    h->turn.patience_ms = RESTART_CLAIM_MS;
}

static void take_outdated(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    if (h->turn.call.tested_revision == 0) { /* no honest agent says this */
        fail(c, h, RESULT_REFUSED, *answer);
        return;
    }
    c->kinds[h->candidate.kind_index].needs_canary = true;
    move(c, h, TURN_WAITING);
}

/* The host has touched no file. Its next call has no excuse for these services, and keeps the pace.
 */
static void take_recovery(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer)
{
    const struct texts doubted = without(c, h->doubted, answer->recovered);
    size_t n_working;

    if (doubted.n == h->doubted.n) { /* no honest agent says this */
        fail(c, h, RESULT_REFUSED, *answer);
        return;
    }
    h->doubted = doubted;
    h->health.failing = without(c, h->health.failing, answer->recovered);
    n_working = without(c, h->services, h->health.failing).n;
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
        h->turn.patience_ms = BACK_MS + turn_restart_ms(h);
    } else if (answer->result == CALL_REFUSED) {
        take_refusal(c, h, answer);
    } else {
        move(c, h, TURN_BACK);
        if (apply_host_changes(h) && !c->rules.is_restart) {
            report(c, h, RESULT_BACK, *answer);
        }
    }
}

void coordinator_take_answer(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms)
{
    if (!apply_host_is_active(h) || answer->turn != h->turn.call.turn) {
        return;
    }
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
        take_refusal(c, h, answer);
        break;
    case CALL_UNFIT:
        take_unfit(c, h, answer);
        break;
    case CALL_BACK:
        take_stop(c, h, now_ms);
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

/* One power cut is no verdict on a version that the canaries have proven. */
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

void coordinator_take_loss(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    static const char lost[] = "its agent has ended, or is cut off from the store; it rolls back "
                               "by itself if its agent runs";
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
        drop_out(c, h, RESULT_SKIPPED, because(lost));
    } else {
        fail(c, h, RESULT_LOST, because(lost));
    }
}

/* ---- deadlines ---- */

static bool is_overdue(const struct apply_host *h, uint64_t now_ms)
{
    return !h->turn.needs_call && now_ms >= h->turn.called_ms + h->turn.patience_ms;
}

/* The claims of a large wave take their time. */
bool turn_is_mute(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms)
{
    return h->turn.state == TURN_CALLED && is_overdue(h, now_ms) &&
        now_ms >= c->claimed_ms + CLAIM_MS;
}

void turn_heed_deadline(struct coordinator *c, struct apply_host *h, uint64_t now_ms)
{
    const char *late = h->runs_setup && !h->turn.has_passed
        ? "timed out waiting for its result. Its setup goes on, as decree why shows; allow more "
          "time with --wait-timeout"
        : "timed out waiting for its result; a command may hang";
    const bool is_awaited = h->turn.state == TURN_WORKING || h->turn.is_confirming;

    if (!is_overdue(h, now_ms)) {
        return;
    }
    if (h->turn.state == TURN_RETURNING) {
        turn_leave(c, h);
    } else if (is_awaited && h->turn.call.role == CALL_FOLLOWER && apply_host_is_broken(h)) {
        skip(c, h, RESULT_BROKEN, because(late));
    } else if (is_awaited) {
        fail(c, h, RESULT_REFUSED, because(late));
    }
}
