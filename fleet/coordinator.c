/* Moves an apply through its phases. Whenever no host is at work, go_on checks all steps in their
 * order, and takes the first step that is still needed. So if a host needs a second call, the apply
 * returns to an earlier phase without a special rule. */
#include "coordinator_hosts.h"
#include "wave_plan.h"
#include "waves.h"
#include "witnesses.h"

enum {
    /* A witness that does not answer is replaced after some seconds. This limits the tries. */
    WITNESS_BATCHES_MAX = 3,
    RECOUNTS_MAX = 5, /* an apply must end, even if hosts join all the time */
};

const char *const apply_phase_names[APPLY_PHASES] = {"baseline", "canaries", "gate", "baking",
    "waves", "confirming", "writing", "written", "rolling back", "stopped"};

#define TO(phase) (1U << PHASE_##phase)
#define TO_WATCH (TO(GATE) | TO(BAKING))
#define TO_ANY_STEP (TO(CANARIES) | TO(WAVES) | TO(CONFIRMING) | TO(WRITING) | TO(ROLLING_BACK))

static const unsigned moves[APPLY_PHASES] = {
    [PHASE_BASELINE] = TO(BASELINE) | TO_ANY_STEP,
    [PHASE_CANARIES] = TO_WATCH | TO_ANY_STEP,
    [PHASE_GATE] = TO(BAKING) | TO(ROLLING_BACK),
    [PHASE_BAKING] = TO_WATCH | TO_ANY_STEP,
    [PHASE_WAVES] = TO_WATCH | TO_ANY_STEP,
    [PHASE_CONFIRMING] = TO_ANY_STEP,
    [PHASE_WRITING] = TO(WRITTEN) | TO_ANY_STEP,
    [PHASE_ROLLING_BACK] = TO(STOPPED),
};

static void move(struct coordinator *c, enum apply_phase to)
{
    decree_assert((moves[c->phase] >> to & 1) != 0);
    decree_assert((to >= PHASE_ROLLING_BACK) == (c->stop != APPLY_GOES_ON));
    c->phase = to;
}

static bool is_quiet(const struct coordinator *c)
{
    return c->counts[TURN_CALLED] + c->counts[TURN_WORKING] + c->n_confirming == 0;
}

/* ---- batches ---- */

/* Returns false if the batch is empty. */
static bool call_batch(struct coordinator *c, enum apply_phase phase, enum call_role role)
{
    bool is_paced = false;

    if (c->batch.n == 0) {
        return false;
    }
    for (size_t i = 0; i < c->batch.n; i++) {
        is_paced = is_paced || wave_is_paced(c->batch.hosts[i]);
    }
    c->back.wave += is_paced;
    c->n_batches++;
    for (size_t i = 0; i < c->batch.n; i++) {
        turn_call(c, c->batch.hosts[i], role);
    }
    c->is_batch_open = true;
    c->is_confirmed = false;
    c->must_recount = turn_needs_confirmations(c) && c->n_recounts < RECOUNTS_MAX;
    c->watch.began_ms = 0; /* another canary needs a whole bake too */
    move(c, phase);
    return true;
}

/* Ends the batch, and collects its passed canaries in c->due. Returns whether the gate must run for
 * these canaries now. */
static bool end_batch(struct coordinator *c)
{
    uint64_t restart_ms = 0, drain_ms = 0;

    c->is_batch_open = false;
    for (size_t i = 0; i < c->batch.n; i++) {
        struct apply_host *h = c->batch.hosts[i];

        drain_ms = MAX(drain_ms, MIN(h->turn.waited_ms + h->drain_ms, h->turn.took_ms));
        if (wave_is_paced(h) && h->turn.has_passed) {
            restart_ms = MAX(restart_ms, turn_restart_ms(h));
        }
        if (h->turn.state != TURN_HOLDING || !apply_host_changes(h)) {
            continue;
        }
        c->watch.is_due = !c->rules.is_revert;
        c->watch.bake_ms = h->is_newcomer ? 0 : c->rules.waves.bake_ms;
        if (h->turn.call.role == CALL_CANARY) {
            LIST_ADD(c->due.hosts, c->due.n) = h;
        }
    }
    c->back.ms += (int64_t)restart_ms;
    if (c->waves_began_ms != 0) {
        c->waves_began_ms += drain_ms;
    }
    return c->rules.has_gate && c->due.n > 0;
}

static bool call_witnesses(struct coordinator *c)
{
    if (c->phase != PHASE_BASELINE || c->rules.is_revert || c->choice.n == 0) {
        return false;
    }
    if (c->n_witness_batches++ == WITNESS_BATCHES_MAX) {
        return false;
    }
    witnesses_choose(c->all, c->rules.verified_groups, &c->batch);
    return call_batch(c, PHASE_BASELINE, CALL_WITNESS);
}

static bool lacks_first_canary(const struct coordinator *c)
{
    bool is_concerned = false;

    for (size_t i = 0; i < c->choice.n_kinds; i++) {
        const struct host_kind *k = &c->choice.kinds[i];

        if (k->hosts[0]->is_first && k->has_passed) {
            return false;
        }
        is_concerned = is_concerned || k->hosts[0]->is_first;
    }
    return is_concerned;
}

static bool call_canaries(struct coordinator *c)
{
    struct candidate *next[CANARY_BATCH_MAX];
    const size_t n = canary_choice_next(&c->choice, next);

    if (n > 0 && !next[0]->is_first && lacks_first_canary(c)) {
        c->lacks_first = true;
        if (c->rules.is_strict) {
            c->stop = APPLY_LACKS_FIRST;
            return true;
        }
    }
    for (size_t i = 0; i < n; i++) {
        LIST_ADD(c->batch.hosts, c->batch.n) = container_of(next[i], struct apply_host, candidate);
    }
    return call_batch(c, PHASE_CANARIES, CALL_CANARY);
}

/* Returns a healthy host of the batch whose kind has a put that no canary has tested, or NULL. */
static struct apply_host *canary_for_put(const struct coordinator *c)
{
    for (size_t i = 0; i < c->batch.n; i++) {
        struct apply_host *h = c->batch.hosts[i];

        if (c->kinds[h->candidate.kind_index].needs_canary && !apply_host_is_broken(h)) {
            return h;
        }
    }
    return NULL;
}

/* Lets the hosts of the batch take a put that no canary has tested. canary_for_put has found no
 * healthy host for such a put in this batch, so all hosts concerned are broken, and have nothing to
 * lose. */
static void excuse_kinds(struct coordinator *c)
{
    for (size_t i = 0; i < c->batch.n; i++) {
        struct kind_state *kind = &c->kinds[c->batch.hosts[i]->candidate.kind_index];

        if (kind->needs_canary) {
            c->batch.hosts[i]->turn.call.tested_revision = 0;
        }
    }
}

static void choose_batch(struct coordinator *c, uint64_t now_ms)
{
    if (c->waves_began_ms == 0) {
        c->waves_began_ms = now_ms;
        (void)wave_plan_make(c->all, &c->rules.waves);
    }
    wave_choose(c->all, &c->batch);
    if (c->rules.waves_ms != 0 && now_ms - c->waves_began_ms >= c->rules.waves_ms) {
        c->is_out_of_time = c->batch.n > 0;
        c->batch.n = 0;
    }
}

static void call_followers(struct coordinator *c)
{
    struct apply_host *canary = canary_for_put(c);

    c->wave = c->batch.hosts[0]->wave_number;
    if (canary != NULL) {
        c->batch.hosts[0] = canary;
        c->batch.n = 1;
        (void)call_batch(c, PHASE_CANARIES, CALL_CANARY);
        return;
    }
    (void)call_batch(c, PHASE_WAVES, CALL_FOLLOWER);
    excuse_kinds(c);
}

static bool confirm(struct coordinator *c)
{
    if (c->is_confirmed || c->rules.is_revert) {
        return false;
    }
    c->is_confirmed = true;
    c->round++;
    witnesses_choose_all(c->all, &c->batch);
    for (size_t i = 0; i < c->batch.n; i++) {
        turn_confirm(c, c->batch.hosts[i]);
    }
    move(c, PHASE_CONFIRMING);
    return true;
}

/* ---- the watch after a wave ---- */

static void plan_next_gate(struct coordinator *c, uint64_t now_ms)
{
    struct wave_watch *w = &c->watch;

    w->gate_at_ms = now_ms < w->ends_ms ? MIN(now_ms + c->rules.gate_interval_ms, w->ends_ms) : 0;
}

static void begin_watch(struct coordinator *c, uint64_t now_ms)
{
    c->has_wave_passed = c->wave > 0;
    c->watch.began_ms = now_ms;
    c->watch.ends_ms = now_ms + c->watch.bake_ms;
    c->watch.gate_at_ms = c->rules.has_gate ? now_ms : 0;
    if (c->rules.has_gate && c->wave == 0) { /* the gate has just run for the last canary */
        plan_next_gate(c, now_ms);
    }
}

static void end_watch(struct coordinator *c, uint64_t now_ms)
{
    host_table_for_each (h, c->all) {
        if (h->turn.state == TURN_HOLDING && c->watch.bake_ms > 0) {
            h->turn.has_baked = true;
        }
    }
    c->waves_began_ms += now_ms - c->watch.began_ms;
    c->watch = (struct wave_watch){0};
}

/* Takes the next step of the gate and the bake. The result means the same as in go_on. */
static enum coordinator_work watch(struct coordinator *c, uint64_t now_ms)
{
    struct wave_watch *w = &c->watch;

    if (w->gate_at_ms != 0 && now_ms >= w->gate_at_ms) {
        plan_next_gate(c, now_ms);
        move(c, PHASE_GATE);
        return COORDINATOR_GATE;
    }
    if (now_ms < w->ends_ms) {
        move(c, PHASE_BAKING);
        return COORDINATOR_WAIT;
    }
    if (w->bake_ms == 0 || !confirm(c)) {
        end_watch(c, now_ms);
    }
    return COORDINATOR_CALL;
}

/* ---- steps ---- */

static bool has_wave_ended(const struct coordinator *c)
{
    return c->batch.n == 0 || c->batch.hosts[0]->wave_number != c->wave;
}

/* Takes the next step of the apply. Returns COORDINATOR_CALL after a step that may allow more,
 * so the caller looks again. Any other result is work for the command. */
static enum coordinator_work go_on(struct coordinator *c, uint64_t now_ms)
{
    if (c->phase == PHASE_GATE || !is_quiet(c)) {
        return COORDINATOR_WAIT;
    }
    if (c->is_batch_open && end_batch(c)) {
        move(c, PHASE_GATE);
        return COORDINATOR_GATE;
    }
    c->batch.n = 0;
    if (call_witnesses(c) || call_canaries(c)) {
        return COORDINATOR_CALL;
    }
    if (c->watch.began_ms != 0) {
        return watch(c, now_ms);
    }
    choose_batch(c, now_ms);
    if (c->is_out_of_time && !c->rules.is_revert) {
        c->stop = APPLY_OUT_OF_TIME;
        return COORDINATOR_CALL;
    }
    if (c->watch.is_due && has_wave_ended(c)) {
        begin_watch(c, now_ms);
        return COORDINATOR_CALL;
    }
    if (c->batch.n > 0) {
        call_followers(c);
        return COORDINATOR_CALL;
    }
    if (c->must_recount) {
        return COORDINATOR_RECOUNT;
    }
    if (confirm(c) || turn_fail_unconfirmed(c)) {
        return COORDINATOR_CALL;
    }
    move(c, PHASE_WRITING);
    return COORDINATOR_WRITE;
}

/* Takes the next step of rolling the hosts back. The result means the same as in go_on. */
static enum coordinator_work go_back(struct coordinator *c, uint64_t now_ms)
{
    if (c->phase != PHASE_ROLLING_BACK) {
        move(c, PHASE_ROLLING_BACK);
    }
    if (c->counts[TURN_RETURNING] > 0) {
        return COORDINATOR_WAIT;
    }
    if (now_ms < c->restart_ms && is_quiet(c) && c->counts[TURN_HOLDING] > 0) {
        return COORDINATOR_WAIT;
    }
    c->batch.n = 0;
    wave_choose_back(c->all, &c->batch);
    for (size_t i = 0; i < c->batch.n; i++) {
        turn_call_off(c, c->batch.hosts[i]);
    }
    if (c->batch.n > 0) {
        return COORDINATOR_CALL;
    }
    decree_assert(c->counts[TURN_HOLDING] == 0 && is_quiet(c));
    move(c, PHASE_STOPPED);
    return COORDINATOR_END;
}

/* ---- actions ---- */

static enum coordinator_work find_due_hosts(struct coordinator *c, uint64_t now_ms)
{
    c->due.n = 0;
    host_table_for_each (h, c->all) {
        turn_heed_deadline(c, h, now_ms);
        /* The version has stopped before this call was written, so the host need not begin. */
        if (c->stop != APPLY_GOES_ON && h->turn.state == TURN_CALLED && h->turn.needs_call) {
            turn_call_off(c, h);
        }
        if (h->turn.needs_call) {
            LIST_ADD(c->due.hosts, c->due.n) = h;
        }
    }
    if (c->due.n > 0) {
        return COORDINATOR_CALL;
    }
    host_table_for_each (h, c->all) {
        if (c->stop == APPLY_GOES_ON && turn_must_withdraw(c, h, now_ms)) {
            LIST_ADD(c->due.hosts, c->due.n) = h;
        }
    }
    return c->due.n > 0 ? COORDINATOR_WITHDRAW : COORDINATOR_WAIT;
}

struct coordinator_action coordinator_next(struct coordinator *c, uint64_t now_ms)
{
    enum coordinator_work work = COORDINATOR_CALL;

    if (c->phase == PHASE_WRITTEN || c->phase == PHASE_STOPPED) {
        return (struct coordinator_action){.work = COORDINATOR_END};
    }
    while (work == COORDINATOR_CALL) {
        work = find_due_hosts(c, now_ms);
        if (work != COORDINATOR_WAIT) {
            break;
        }
        work = c->stop == APPLY_GOES_ON ? go_on(c, now_ms) : go_back(c, now_ms);
    }
    return (struct coordinator_action){work, c->due};
}

void coordinator_called(struct coordinator *c, uint64_t now_ms)
{
    for (size_t i = 0; i < c->due.n; i++) {
        c->due.hosts[i]->turn.needs_call = false;
        c->due.hosts[i]->turn.called_ms = now_ms;
    }
}

void coordinator_withdrawn(struct coordinator *c)
{
    for (size_t i = 0; i < c->due.n; i++) {
        turn_end_unclaimed(c, c->due.hosts[i]);
    }
}

void coordinator_gate_ended(struct coordinator *c, bool ok)
{
    if (c->stop != APPLY_GOES_ON) {
        return;
    }
    if (ok) {
        move(c, PHASE_BAKING);
    } else {
        c->stop = APPLY_GATE_FAILED;
    }
}

/* An earlier failure of a service is usually excused. But a program that a failed apply has left
 * down gets no excuse. Otherwise a second run of the apply would store its bad version. */
static void heed_left_down(struct coordinator *c, struct apply_host *h)
{
    if (!turn_needs_confirmations(c)) {
        return;
    }
    h->excused = texts_without(&c->memory, h->excused, h->health.left_down);
    h->stuck = texts_without(&c->memory, h->stuck, h->health.left_down);
    for (size_t i = 0; i < h->services.n; i++) {
        if (texts_have(h->health.left_down, h->services.items[i])) {
            h->candidate.state = CANDIDATE_LEFT_DOWN;
        }
    }
}

void coordinator_take_newcomer(struct coordinator *c, struct host_table all)
{
    struct apply_host *h = &all.hosts[c->all.n];

    decree_assert(c->must_recount && c->batch.n == 0 && all.n == c->all.n + 1);
    for (size_t i = 0; i < c->choice.n && all.hosts != c->all.hosts; i++) {
        const struct apply_host *old =
            container_of(c->choice.hosts[i], struct apply_host, candidate);

        c->choice.hosts[i] = &all.hosts[old - c->all.hosts].candidate;
    }
    c->all = all;
    c->counts[TURN_WAITING]++;
    h->candidate.kind_index = c->choice.n_kinds;
    h->is_newcomer = h->has_missed_plan = true;
    heed_left_down(c, h);
    h->wave_number = c->wave + 1;
}

void coordinator_recounted(struct coordinator *c)
{
    c->must_recount = false;
    c->n_recounts++;
}

void coordinator_confirm_again(struct coordinator *c)
{
    c->is_confirmed = false;
}

void coordinator_written(struct coordinator *c)
{
    decree_assert(is_quiet(c));
    move(c, PHASE_WRITTEN);
}

void coordinator_login_failed(struct coordinator *c)
{
    c->stop = c->stop == APPLY_GOES_ON ? APPLY_LOGIN_FAILED : c->stop;
}

void coordinator_fail(struct coordinator *c)
{
    c->stop = c->stop == APPLY_GOES_ON ? APPLY_COMMAND_FAILED : c->stop;
}

void coordinator_abandon(struct coordinator *c)
{
    coordinator_fail(c);
    host_table_for_each (h, c->all) {
        if (apply_host_is_active(h) && h->turn.state != TURN_RETURNING) {
            turn_call_off(c, h);
        }
        if (h->turn.state == TURN_RETURNING) {
            turn_leave(c, h);
        }
    }
    if (c->phase != PHASE_ROLLING_BACK) {
        move(c, PHASE_ROLLING_BACK);
    }
    move(c, PHASE_STOPPED);
}

bool coordinator_has_proven(const struct coordinator *c, const struct apply_host *h)
{
    const bool has_all_services = h->turn.state == TURN_HOLDING && h->set_aside.n == 0;

    if (has_all_services || c->choice.kinds[h->candidate.kind_index].has_passed) {
        return true;
    }
    /* A rollback must reach all hosts, even where a service fails on each host of a kind. So
     * only a host that has left counts as unproven. */
    return c->rules.is_revert && h->candidate.state != CANDIDATE_GONE;
}

uint64_t coordinator_foresee(struct coordinator *c)
{
    struct candidate *next[CANARY_BATCH_MAX];
    uint64_t ms = 0, settle_ms = 0;
    unsigned n_waves;

    for (size_t n; (n = canary_choice_next(&c->choice, next)) > 0;) {
        for (size_t i = 0; i < n; i++) {
            struct apply_host *h = container_of(next[i], struct apply_host, candidate);

            canary_choice_pass(&c->choice, next[i]);
            h->turn.state = TURN_HOLDING;
            settle_ms = h->settle_ms + h->drain_ms;
        }
        ms += settle_ms;
    }
    n_waves = wave_plan_make(c->all, &c->rules.waves);
    return ms + n_waves * settle_ms + (n_waves + 1) * c->rules.waves.bake_ms;
}

/* ---- life ---- */

/* Ranks the hosts of a kind as canaries; the lowest number wins. A host that may be unable to write
 * the files comes last. Failing URLs weigh most among the rest, since
 * they cannot show the harm of a version. Next comes a failure in the last apply: the host itself
 * may be at fault, and must not block each retry. Last, a host that runs a member cannot show
 * whether the version cuts agents off from the store. */
static unsigned drawback_of(const struct apply_host *h)
{
    const bool is_dead = h->candidate.state == CANDIDATE_FAILING && !h->candidate.serves;
    const unsigned n_failing_pages =
        is_dead ? UINT16_MAX : (unsigned)MIN(h->health.n_failing_pages, (int64_t)UINT16_MAX - 1);
    /* A host that failed in the last apply is avoided, unless it is prepared by a setup. Several
     * hosts may be prepared, and the failed host has run the newest setup, so it is preferred among
     * them. */
    const bool is_avoided = h->has_failed_before != h->candidate.is_prepared;
    const unsigned stuck_weight = h->stuck.n > 0 ? 4U * (UINT16_MAX + 1U) : 0;

    return stuck_weight + 4U * n_failing_pages + 2U * is_avoided + h->is_beside_member;
}

void coordinator_init(struct coordinator *c)
{
    c->counts[TURN_WAITING] = c->all.n;
    c->choice.spares_failing = c->rules.is_revert && !c->rules.undoes_many;
    host_table_for_each (h, c->all) {
        decree_assert(h->turn.state == TURN_WAITING && h->services.n == h->candidate.services.n);
        if (h->has_failed_before && h->candidate.state == CANDIDATE_VICTIM) {
            h->candidate.state = CANDIDATE_HEALTHY;
        }
        heed_left_down(c, h);
        h->candidate.drawback = drawback_of(h);
        if (apply_host_changes(h)) {
            LIST_ADD(c->choice.hosts, c->choice.n) = &h->candidate;
            turnout_add_changed(&c->turnout, h);
        }
    }
    canary_choice_sort(&c->choice);
    c->kinds = xcalloc(c->choice.n_kinds + 1, sizeof(*c->kinds));
    turn_heed_turnout(c);
}

void coordinator_deinit(struct coordinator *c)
{
    canary_choice_deinit(&c->choice);
    turnout_deinit(&c->turnout);
    free(c->batch.hosts);
    free(c->due.hosts);
    free(c->kinds);
    arena_deinit(&c->memory);
}
