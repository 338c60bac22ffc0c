/* Steps the tryouts together. When a tryout has ended, its service returns to the stored definition
 * and values.
 *
 * A version may read live keys outside the agent's mirror, so the turn follows them itself. */
#include "tryouts.h"

#include "clock.h"
#include "service_facts.h"
#include "service_inputs.h"
#include "unit_job.h"

/* ---- live keys ---- */

static bool follows_live_keys(const struct tryout_service *x)
{
    return x->version.values != NULL && x->version.s->live.n > 0 && x->version.s->n_scopes > 0;
}

static bool is_followed(const struct tryouts *h, const struct input *input)
{
    return input->kind == INPUT_LIVE &&
        (h->fixed_keys == NULL || tree_find(h->fixed_keys, input->key) == NULL);
}

static void renew(const struct tryouts *h, struct tryout_service *x)
{
    const struct inputs *own = x->version.values;
    _cleanup_inputs_ struct inputs *stored = service_inputs(x->version.s, h->live.mirror, 0);
    _cleanup_inputs_ struct inputs *both = inputs_new(own);

    for (struct input_pair p = {0}; inputs_next(own, stored, &p);) {
        const struct input *input = is_followed(h, input_of(&p)) ? p.after : p.before;

        if (input != NULL) {
            inputs_add(both, *input);
        }
    }
    if (inputs_differ(own, both) != 0) {
        tryout_service_set_values(x, TAKE_PTR(both));
    }
}

static void on_live_keys(void *data)
{
    const struct tryouts *h = data;

    tryouts_for_each(x, h)
    {
        if (h->live.is_loaded && follows_live_keys(x)) {
            renew(h, x);
        }
    }
}

/* ---- goals ---- */

void tryouts_init(struct tryouts *h, struct service_set *set)
{
    *h = (struct tryouts){.set = set, .live = {set->source, on_live_keys, .data = h}};
    list_init(&h->all);
}

struct tryout_service *tryouts_find(const struct tryouts *h, const char *name)
{
    tryouts_for_each(x, h)
    {
        if (strcmp(x->name, name) == 0) {
            return x;
        }
    }
    return NULL;
}

struct tryout_service *tryouts_add(
    struct tryouts *h, const struct service *s, enum tryout_role role)
{
    struct tryout_service *x = tryouts_find(h, s->name);

    decree_assert(h->orders.goal == GOAL_HALT);
    h->began_ms = clock_wall_ms();
    if (x == NULL) {
        x = tryout_service_new(h->set, s, role);
        list_add_tail(&h->all, &x->link);
        runner_expect_restart(x->entry->runner);
    }
    return x;
}

enum call_restart tryouts_restart(const struct tryouts *h)
{
    tryouts_for_each(x, h)
    {
        if (x->machine.role == TRYOUT_RESTARTS) {
            /* The tryout has released the runner by now. */
            const struct service_entry *e = service_set_find(h->set, x->name);

            return e != nullptr ? runner_restart(e->runner) : RESTART_UNKNOWN;
        }
    }
    return RESTART_NOT_DONE;
}

void tryouts_prepare(struct tryouts *h, const struct host_call *call, const struct tree *fixed_keys)
{
    h->orders = (struct tryout_orders){.goal = GOAL_PREPARE, .call = call};
    h->fixed_keys = fixed_keys;
    tryouts_for_each(x, h)
    {
        if (x->machine.role == TRYOUT_CHANGES && x->version.values == NULL &&
            !x->version.is_retired) {
            /* the previous agent process left this tryout, but the new call lacks it */
            x->machine.role = TRYOUT_RESTS;
        }
        if (follows_live_keys(x)) {
            (void)key_view_add(&h->live, x->version.s->n_scopes, x->version.s->scopes);
        }
    }
    if (h->live.mirror != NULL) {
        key_view_start(&h->live, 0);
    }
}

static const struct drain_claimant whole_turn = {.is_of_turn = true};

bool tryouts_drain(struct tryouts *h)
{
    tryouts_for_each(x, h)
    {
        if (x->entry != NULL && x->machine.cycle->attempt.state == ATTEMPT_READY) {
            runner_claim_drain(x->entry->runner);
        }
    }
    return drains_wait(h->set->runners.drains, whole_turn);
}

enum health_state tryouts_return(struct tryouts *h, const char **ret_cause)
{
    struct drains *drains = h->set->runners.drains;
    const struct host_drain *host = drains_claimed_host(drains, whole_turn);
    struct call_gaps undrained = {};

    if (!h->has_returned) {
        h->has_returned = true;
        tryouts_list_undrained(h, &h->memory, &undrained);
        h->undrained = undrained;
        if (host != nullptr) {
            host_drain_list_gaps(host, &h->memory, &h->unproven);
        }
        /* No test of the host stops a rollback. */
        h->is_returning = drains_end(drains, whole_turn) && !h->orders.call->is_revert;
    }
    if (!h->is_returning) {
        return HEALTH_WELL;
    }
    if (drains_are_returning(drains)) {
        return HEALTH_PENDING;
    }
    h->is_returning = false;
    *ret_cause = host_drain_return_failure(drains_host(drains));
    return *ret_cause != nullptr ? HEALTH_FAILED : HEALTH_WELL;
}

void tryouts_note_drain_gap(const struct tryouts *h, int64_t revision)
{
    drains_note_gap(h->set->runners.drains, whole_turn, revision);
}

struct drain_wait tryouts_drain_wait(const struct tryouts *h)
{
    const struct drains *drains = h->set->runners.drains;

    if (!h->is_returning && drains_claimed_host(drains, whole_turn) == nullptr) {
        return (struct drain_wait){};
    }
    return host_drain_wait(drains_host(drains));
}

const char *tryouts_drained_service(const struct tryouts *h)
{
    tryouts_for_each(x, h)
    {
        if (service_drains_host(x->version.s)) {
            return x->name;
        }
    }
    return "";
}

/* Drains the services whose programs run with the new files. Other programs need no drain for
 * the rollback. */
static void drain_for_rollback(struct tryouts *h)
{
    tryouts_for_each(x, h)
    {
        if (x->entry != NULL && x->machine.must_settle && x->machine.has_checkpoint) {
            runner_claim_drain(x->entry->runner);
            h->drains_back = true;
        }
    }
}

void tryouts_swap(struct tryouts *h)
{
    h->orders.goal = GOAL_SWAP;
}

static void announce(const struct tryouts *h, bool has_version)
{
    tryouts_for_each(x, h)
    {
        if (x->entry != NULL && x->machine.role == TRYOUT_CHANGES) {
            x->entry->announced = has_version ? x->version.s : NULL;
        }
    }
    service_set_announce(h->set);
}

void tryouts_announce(struct tryouts *h)
{
    announce(h, true);
}

void tryouts_end(struct tryouts *h, enum tryout_goal goal, int64_t written_revision)
{
    decree_assert(goal > GOAL_SWAP);
    key_view_stop(&h->live);
    if (h->orders.goal != GOAL_ABANDON) {
        h->orders = (struct tryout_orders){.goal = goal, .written_revision = written_revision};
    }
    if (goal == GOAL_ROLL_BACK) {
        announce(h, false);
        drain_for_rollback(h);
    }
}

/* ---- steps ---- */

/* Hides earlier journal lines from `decree why`, for each service that shares a unit with x. These
 * lines may quote secrets of an undone or replaced version, which the agent cannot mask after the
 * turn. */
static void skip_journals(const struct tryouts *h, const struct tryout_service *x)
{
    const uint64_t since_ms = h->orders.goal == GOAL_COMMIT ? h->began_ms : clock_wall_ms();

    service_set_for_each (e, h->set) {
        if (unit_journal_is_shared(e->feed->s, x->version.s)) {
            runner_skip_journal(e->runner, since_ms);
        }
    }
}

static void release_ended(const struct tryouts *h)
{
    bool has_news = false;

    tryouts_for_each(x, h)
    {
        if (x->entry == NULL || x->machine.state != TRYOUT_ENDED) {
            continue;
        }
        if (x->machine.has_checkpoint) {
            skip_journals(h, x);
        }
        service_set_release(TAKE_PTR(x->entry), h->orders.goal == GOAL_COMMIT);
        has_news = true;
    }
    if (has_news) {
        service_set_announce(h->set);
        source_settle(h->set->source);
    }
}

static bool step_all(struct tryouts *h)
{
    bool has_moved = false;

    h->orders.slowest = TRYOUT_ENDED;
    h->orders.n_delayed = 0;
    h->orders.awaits_drain = h->drains_back && drains_wait(h->set->runners.drains, whole_turn);
    tryouts_for_each(x, h)
    {
        h->orders.slowest = MIN(h->orders.slowest, tryout_progress(&x->machine));
        h->orders.n_delayed += tryout_is_delayed(&x->machine);
    }
    tryouts_for_each(x, h)
    {
        has_moved = tryout_service_step(x, &h->orders) || has_moved;
    }
    return has_moved;
}

enum changes_state tryouts_step(struct tryouts *h)
{
    enum changes_state all = CHANGES_NONE;

    while (step_all(h)) {}
    /* Releases the ended services. After a commit this waits for tryouts_finish, since the feeds
     * may still have the previous version. */
    if (h->orders.goal != GOAL_COMMIT && h->orders.slowest > TRYOUT_RESTORED) {
        release_ended(h);
    }
    tryouts_for_each(x, h)
    {
        all = MAX(all, tryout_changes(&x->machine, h->orders.goal));
    }
    return all;
}

void tryouts_finish(struct tryouts *h)
{
    bool was_undone = false;

    (void)drains_end(h->set->runners.drains, whole_turn);
    release_ended(h);
    list_for_each_safe (link, &h->all) {
        struct tryout_service *x = list_entry(link, struct tryout_service, link);

        was_undone = was_undone || x->undone.n > 0;
        tryout_service_free(x);
    }
    if (was_undone) {
        /* The undone version may have made any service fail, so all monitors forget the failures so
         * far. */
        service_set_for_each (e, h->set) {
            runner_forgive(e->runner);
        }
    }
    arena_deinit(&h->memory);
    tryouts_init(h, h->set);
}

/* ---- questions ---- */

/* The turn also waits for removed services to stop, since the version may take over their files. */
bool tryouts_are_at_rest(const struct tryouts *h)
{
    return h->orders.slowest > TRYOUT_HALTING && h->set->runners.feeds->n_leaving == 0;
}

/* Returns how long this service waits before its second verify. The second verify is needed because
 * an old worker may have answered the first. A follower need not wait if a stamp or the proof of
 * the reload shows that the program has loaded the new files. */
static uint64_t settle_ms(const struct tryout_service *x, const struct host_call *call)
{
    const struct service *s = x->version.s;
    const bool is_proven = x->entry != NULL && runner_evidence(x->entry->runner)->is_proven;
    const bool is_loaded = is_proven || service_verifies_stamp(s);
    const struct sign_facts signs =
        service_signs(s, x->entry != NULL && runner_is_off(x->entry->runner));

    if (call->is_restart) {
        return MAX(s->delays.settle_ms, s->delays.second_verify_ms);
    }
    if (s->delays.settle_ms != 0 && !call->is_revert) {
        return s->delays.settle_ms;
    }
    /* Without a reload, verify has not run yet. Any time above 0 causes a run. */
    if (x->entry != NULL && x->machine.cycle->monitor.watch.is_untouched && signs.has_verify) {
        return 1;
    }
    if (s->delays.settle_ms == 0 && call->role == CALL_FOLLOWER && is_loaded) {
        return 0;
    }
    return signs.has_verify || signs.has_instance ? s->delays.second_verify_ms : 0;
}

uint64_t tryouts_settle_ms(const struct tryouts *h)
{
    uint64_t ms = 0;

    tryouts_for_each(x, h)
    {
        if (h->orders.goal == GOAL_SWAP && x->machine.must_settle && !x->version.is_retired) {
            ms = MAX(ms, settle_ms(x, h->orders.call));
        }
    }
    return ms;
}

/* Reports that the units of this service stay stopped. An operator may have stopped a crashing
 * unit, and may expect the rollback to start it. */
static void list_stopped_units(
    const struct tryout_service *x, struct arena *a, struct call_gaps *ret)
{
    _cleanup_str_list_ struct str_list units = service_units(x->version.s, UNIT_ANY_VERB);

    for (size_t i = 0; i < units.n && ret->reasons.n < CALL_GAPS_MAX; i++) {
        _cleanup_free_ char *text = xasprintf("%s " UNIT_STAYS_STOPPED_TEXT, units.items[i]);

        texts_add(a, &ret->services, x->name);
        texts_add(a, &ret->reasons, text);
        texts_add(a, &ret->stopped_units, units.items[i]);
    }
}

static void copy_gaps(const struct call_gaps *from, struct arena *a, struct call_gaps *to)
{
    for (size_t i = 0; i < from->reasons.n && to->reasons.n < CALL_GAPS_MAX; i++) {
        texts_add(a, &to->services, from->services.items[i]);
        texts_add(a, &to->reasons, from->reasons.items[i]);
    }
}

/* A skipped drain is reported only for a previously working service, since no other service had
 * requests to lose. */
void tryouts_list_undrained(const struct tryouts *h, struct arena *a, struct call_gaps *ret)
{
    copy_gaps(&h->undrained, a, ret);
    tryouts_for_each(x, h)
    {
        const char *why = drains_why_skipped(
            h->set->runners.drains, (struct drain_claimant){x->name, .is_of_turn = true});

        if (why != NULL && x->machine.was_up && ret->reasons.n < CALL_GAPS_MAX) {
            texts_add(a, &ret->services, x->name);
            texts_add(a, &ret->reasons, why);
        }
    }
}

void tryouts_list_gaps(const struct tryouts *h, struct arena *a, struct call_gaps *ret)
{
    copy_gaps(&h->unproven, a, ret);
    tryouts_for_each(x, h)
    {
        if (x->entry == NULL || !x->machine.has_checkpoint) {
            continue;
        }
        const struct str_list *gaps = &runner_evidence(x->entry->runner)->gaps;
        const struct str_list *closed = &runner_evidence(x->entry->runner)->closed_gaps;

        for (size_t i = 0; i < closed->n && ret->closed.n < CALL_GAPS_MAX; i++) {
            texts_add(a, &ret->closed, closed->items[i]);
        }
        for (size_t i = 0; i < gaps->n && ret->reasons.n < CALL_GAPS_MAX; i++) {
            _cleanup_free_ char *stopped = unit_job_stopped_unit(gaps->items[i]);

            texts_add(a, &ret->services, x->name);
            texts_add(a, &ret->reasons, gaps->items[i]);
            if (stopped != nullptr) {
                texts_add(a, &ret->stopped_units, stopped);
            }
        }
        if (h->orders.call != NULL && h->orders.call->reverts_to != 0 && !x->machine.must_settle) {
            list_stopped_units(x, a, ret);
        }
    }
}
