/* A lone command takes PLAN_LOCK with a single request. A command that meets a rival first takes a
 * ticket, and then looks again after each change. Ticket and lock share a lease, so a single
 * request gives both up. */
#include "plan_queue.h"

#include <inttypes.h>

#include "clock.h"
#include "commands.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "plan_rivals.h"
#include "site_state.h"
#include "user_name.h"
#include "versions.h"

enum { LOOK_MS = 1000 }; /* for a new bake or a silent command, and in case the watch is stuck */

/* ---- the lease ---- */

void plan_queue_prepare(struct plan_queue *q, struct rpc *rpc)
{
    if (q->lease == NULL && q->lease_request == NULL) {
        q->lease_request = plan_lease_ask(rpc, PLAN_TTL_S);
    }
}

static int get_lease(struct plan_queue *q, struct rpc *rpc, struct err *reterr)
{
    if (q->lease != NULL) {
        return 0;
    }
    plan_queue_prepare(q, rpc);
    return plan_lease_finish(rpc, TAKE_PTR(q->lease_request), &q->lease, reterr);
}

void plan_queue_leave(struct plan_queue *q)
{
    q->lease_request = rpc_request_free(q->lease_request);
    q->lease = plan_lease_revoke(q->lease);
    q->is_holder = false;
}

/* The txn names the lease. After a lost link or a suspension it has expired, and the command then
 * goes on with a new lease. */
static int send_with_lease(struct plan_queue *q, struct rpc *rpc,
    json_t *(*make_txn)(const struct plan_queue *q), json_t **ret, struct err *reterr)
{
    for (;;) {
        int r = get_lease(q, rpc, reterr);

        if (r == 0) {
            r = rpc_call(rpc, V3_HARMLESS, "/kv/txn", make_txn(q), ret, reterr);
        }
        if (r != V3_REFUSED || reterr->cause != DECREE_ELEASE_NOT_FOUND) {
            return r;
        }
        plan_queue_leave(q);
    }
}

/* ---- the ticket and the lock ---- */

static json_t *ticket_txn(const struct plan_queue *q)
{
    _cleanup_free_ char *key = xasprintf(PLAN_TICKETS "%" PRId64, q->lease->id);
    const char *value = q->manner == LOCK_OVERTAKES ? TICKET_OF_REVERT : "";

    return json_pack(
        "{s:[o]}", "success", v3_put_operation(bytes_str(key), bytes_str(value), q->lease->id));
}

static int take_ticket(struct plan_queue *q, struct rpc *rpc, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = send_with_lease(q, rpc, ticket_txn, &reply, reterr);

    if (q->arrived_at == 0) {
        q->arrived_at = v3_revision(reply);
    }
    return r;
}

static json_t *read_of(const char *key)
{
    return json_pack("{s:o}", "request_range", v3_keys(bytes_str(key), (struct bytes){0}));
}

/* Both branches begin with the same reads, since a repeated request finds its own lock. */
static json_t *lock_txn(const struct plan_queue *q)
{
    _cleanup_free_ char *author = cmd_author();
    _cleanup_free_ char *text =
        plan_question_format(&(struct plan_question){.has_calls = q->manner != LOCK_WAITS_BRIEFLY,
            .is_revert = q->manner == LOCK_OVERTAKES,
            .running.author = author});

    return json_pack("{s:[o], s:[o, o, o], s:[o, o]}", "compare",
        v3_compare_lease(BYTES_LITERAL(PLAN_LOCK), 0), "success", read_of(PLAN_LOCK),
        read_of(VERSIONS_HEAD),
        v3_put_operation(BYTES_LITERAL(PLAN_LOCK), bytes_str(text), q->lease->id), "failure",
        read_of(PLAN_LOCK), read_of(VERSIONS_HEAD));
}

static const json_t *key_at(const json_t *reply, size_t position)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), position);

    return json_array_get(json_object_get(json_object_get(response, "response_range"), "kvs"), 0);
}

static int try_lock(struct plan_queue *q, struct rpc *rpc, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = send_with_lease(q, rpc, lock_txn, &reply, reterr);

    if (r != 0) {
        return r;
    }
    q->is_holder = v3_bool(reply, "succeeded") || v3_int(key_at(reply, 0), "lease") == q->lease->id;
    q->head_revision = v3_int(key_at(reply, 1), "mod_revision");
    return 0;
}

bool plan_queue_may_have_expired(const struct plan_queue *q)
{
    enum { MARGIN_MS = 2000 };

    if (!q->is_holder) {
        return false;
    }
    return clock_boot_ms() - q->lease->renewed_ms >= PLAN_TTL_S * 1000 - MARGIN_MS;
}

int plan_queue_check_lock(struct plan_queue *q, struct rpc *rpc, struct err *reterr)
{
    const int r = try_lock(q, rpc, reterr);

    if (r != 0 || q->is_holder) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO, "another command has taken over the lock of the site");
}

/* ---- other commands ---- */

static int delete_key(struct rpc *rpc, const char *key, int64_t lease, struct err *reterr)
{
    return rpc_call(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o], s:[{s:o}]}", "compare", v3_compare_lease(bytes_str(key), lease),
            "success", "request_delete_range", v3_keys(bytes_str(key), (struct bytes){0})),
        NULL, reterr);
}

static int end_apply(
    struct plan_queue *q, struct rpc *rpc, const struct rival *plan, struct err *reterr)
{
    const struct plan_question *question = &plan->question;
    _cleanup_site_state_ struct site_state site = {.is_linearizable = true};
    int r;

    q->has_ended_apply = true;
    q->has_ended_checks =
        question->has_calls && !question->is_revert && question->restart[0] == '\0';
    rival_name(plan, "ending and rolling back");
    (void)site_state_read(rpc, &site, nullptr); /* it serves only the note for other people */
    r = delete_key(rpc, PLAN_OPEN, plan->lease, reterr);
    if (r == 0 && site.timeline.running != nullptr && !site.is_public) {
        unwritten_note_stop(rpc, site.timeline.running->record);
    }
    return r;
}

enum lease_state { LEASE_IS_RENEWED, LEASE_IS_SILENT, LEASE_HAS_ENDED };

static enum lease_state ask_lease_state(struct rpc *rpc, int64_t lease)
{
    json_auto_t *reply = NULL;
    int64_t silent_s;

    (void)rpc_call(rpc, V3_READ, "/lease/timetolive", json_pack("{s:o}", "ID", v3_from_int(lease)),
        &reply, NULL);
    if (v3_int(reply, "TTL") < 0) {
        return LEASE_HAS_ENDED;
    }
    silent_s = v3_int(reply, "grantedTTL") - v3_int(reply, "TTL");
    return silent_s > PLAN_TTL_S ? LEASE_IS_SILENT : LEASE_IS_RENEWED;
}

/* A job of CI has the same user on each runner. The author counts if the store tells no user. */
static bool is_of_same_user(struct rpc *rpc, const struct rival *plan)
{
    _cleanup_free_ char *own = user_name_own(rpc), *other = user_name_of_key(rpc, PLAN_OPEN);
    _cleanup_free_ char *author = cmd_author();

    if (own[0] == '\0' || other[0] == '\0') {
        return strcmp(author, plan->question.running.author) == 0;
    }
    return strcmp(own, other) == 0;
}

/* The user has killed that command, or its link is lost. */
static bool may_take_over(const struct plan_queue *q, struct rpc *rpc, const struct rival *plan)
{
    if (q->manner == LOCK_WAITS_BRIEFLY || plan->lease == 0) {
        return false;
    }
    return ask_lease_state(rpc, plan->lease) == LEASE_IS_SILENT && is_of_same_user(rpc, plan);
}

/* ---- waiting ---- */

struct wait {
    struct plan_queue *q;
    struct rpc *rpc;
    struct rivals_told told;
    uint64_t began_ms;
};

static int await_rivals(struct wait *w, const struct rivals *rivals, struct err *reterr)
{
    if (may_take_over(w->q, w->rpc, &rivals->plan)) {
        (void)fprintf(stderr,
            "decree: your earlier apply has been silent for %d s, so it ends, and its hosts roll "
            "back\n",
            PLAN_TTL_S);
        return delete_key(w->rpc, PLAN_OPEN, rivals->plan.lease, reterr);
    }
    if (!w->q->has_ended_apply) {
        rivals_tell(rivals, w->rpc, &w->told);
    }
    rivals_await_change(rivals, w->rpc, clock_boot_ms() + LOOK_MS);
    return 0;
}

/* The plan of a killed apply ends by itself, and soon. */
static int give_up(struct wait *w, const struct rivals *rivals, struct err *reterr)
{
    if (rivals->plan.lease != 0 &&
        ask_lease_state(w->rpc, rivals->plan.lease) != LEASE_IS_RENEWED) {
        return await_rivals(w, rivals, reterr);
    }
    return err_set(reterr, CMD_SAID_NO,
        "the other plan is still open; decree log " PLAN_OPEN " shows its user");
}

static int step_towards_lock(struct wait *w, struct err *reterr)
{
    struct plan_queue *q = w->q;
    _cleanup_rivals_ struct rivals rivals = {
        .sees_queue = true, .own_lease = q->lease != NULL ? q->lease->id : 0};
    const int r = rivals_read(&rivals, w->rpc, reterr);
    const struct lock_facts facts = {.manner = q->manner,
        .has_ticket = rivals.has_own_ticket,
        .is_locked = rivals.holder.lease != 0,
        .runs_apply = rival_is_apply(&rivals.plan),
        .n_ahead = rivals.n_ahead,
        .waited_ms = clock_boot_ms() - w->began_ms};

    if (r != 0) {
        return r;
    }
    switch (site_lock_next(&facts)) {
    case LOCK_TAKE:
        return try_lock(q, w->rpc, reterr);
    case LOCK_TAKE_TICKET:
        return take_ticket(q, w->rpc, reterr);
    case LOCK_END_APPLY:
        w->began_ms = clock_boot_ms();
        return end_apply(q, w->rpc, &rivals.plan, reterr);
    case LOCK_BREAK:
        w->began_ms = clock_boot_ms();
        return delete_key(w->rpc, PLAN_LOCK, rivals.holder.lease, reterr);
    case LOCK_GIVE_UP:
        return give_up(w, &rivals, reterr);
    default:
        return await_rivals(w, &rivals, reterr);
    }
}

int plan_queue_take_lock(struct plan_queue *q, struct rpc *rpc, bool is_busy, struct err *reterr)
{
    struct wait w = {q, rpc, .began_ms = clock_boot_ms()};
    const bool must_look = is_busy && !q->is_holder;
    int r = must_look ? get_lease(q, rpc, reterr) : try_lock(q, rpc, reterr);

    while (r == 0 && !q->is_holder) {
        r = step_towards_lock(&w, reterr);
    }
    return r;
}

int plan_queue_await_plan(
    struct plan_queue *q, struct rpc *rpc, uint64_t deadline_ms, struct err *reterr)
{
    struct wait w = {.q = q, .rpc = rpc};

    for (;;) {
        _cleanup_rivals_ struct rivals rivals = {0};
        int r = rivals_read(&rivals, rpc, reterr);
        const bool runs_apply = rival_is_apply(&rivals.plan);
        const bool is_patient = runs_apply && q->manner == LOCK_QUEUES;

        if (r != 0 || rivals.plan.lease == 0) {
            return r;
        }
        if (runs_apply && q->manner == LOCK_OVERTAKES) {
            return end_apply(q, rpc, &rivals.plan, reterr);
        }
        if (!is_patient && clock_boot_ms() >= deadline_ms) {
            r = give_up(&w, &rivals, reterr);
        } else {
            r = await_rivals(&w, &rivals, reterr);
        }
        if (r != 0) {
            return r;
        }
    }
}

bool plan_queue_has_revert(struct rpc *rpc)
{
    _cleanup_rivals_ struct rivals rivals = {.sees_queue = true};

    (void)rivals_read(&rivals, rpc, NULL);
    if (rivals.has_waiting_revert || rivals.holder.question.is_revert) {
        return true;
    }
    return rival_is_apply(&rivals.plan) && rivals.plan.question.is_revert;
}
