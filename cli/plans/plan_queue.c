/* A command takes a ticket only if it finds an apply or another ticket, so a lone command writes
 * nothing here. The tickets give the order; PLAN_OPEN remains the lock. */
#include "plan_queue.h"

#include <inttypes.h>

#include "clock.h"
#include "commands.h"
#include "hint.h"
#include "plan_keys.h"
#include "plan_question.h"
#include "site_state.h"
#include "table.h"
#include "user_name.h"

#define TICKET_OF_REVERT "revert"

enum {
    NAME_BYTES_MAX = 100,
    LOOK_MS = 2000, /* for a new bake or a silent command, and in case the watch is stuck */
    REOPEN_MS = 200,
};

/* The result of a look at the store. */
struct others {
    struct plan_question question;
    int64_t lease; /* of the open plan; 0: none is open */
    size_t n_ahead;
    bool has_own_ticket, has_revert;
    int64_t revision;
    struct arena memory;
};

/* The user knows this already. */
struct told {
    int64_t lease, bake_ends_ms;
    size_t n_ahead;
};

static void others_deinit(struct others *others)
{
    arena_deinit(&others->memory);
}

static bool runs_apply(const struct others *others)
{
    return others->lease != 0 &&
        (others->question.has_calls || others->question.running.version != 0);
}

/* ---- the store ---- */

/* A user of `decree plan` may have no permission for the tickets. */
static json_t *list_ranges(const struct plan_queue *q, const char *operation)
{
    json_t *all =
        json_pack("[{s:o}]", operation, v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}));

    if (q->manner != PLAN_WAITS_BRIEFLY) {
        json_array_append_new(all,
            json_pack("{s:o}", operation,
                v3_keys(BYTES_LITERAL(PLAN_TICKETS), BYTES_LITERAL(PLAN_TICKETS_END))));
    }
    return all;
}

static const json_t *keys_of(const json_t *reply, size_t position)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), position);

    return json_object_get(json_object_get(response, "response_range"), "kvs");
}

static void see_ticket(struct plan_queue *q, const json_t *kv, struct others *others)
{
    _cleanup_free_ char *memory = NULL;
    const bool is_revert = bytes_is(v3_bytes(kv, "value", &memory), TICKET_OF_REVERT);
    const bool is_earlier = q->ticket == NULL || v3_int(kv, "mod_revision") < q->ticket_revision;
    const int64_t lease = v3_int(kv, "lease");

    if (q->ticket != NULL && lease == q->ticket->id) {
        others->has_own_ticket = true;
    } else if (lease != 0) { /* a key put by hand would stay for ever */
        others->n_ahead += is_earlier || is_revert;
        others->has_revert = others->has_revert || is_revert;
    }
}

static int look(struct plan_queue *q, struct rpc *rpc, struct others *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    _cleanup_free_ char *text = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/txn",
        json_pack("{s:o}", "success", list_ranges(q, "request_range")), &reply, reterr);
    const json_t *open = json_array_get(keys_of(reply, 0), 0);

    ret->question = plan_question_parse(
        &ret->memory, v3_bytes(open, "value", &text), v3_int(open, "mod_revision"));
    ret->lease = v3_int(open, "lease");
    ret->revision = v3_revision(reply);
    v3_for_each (kv, keys_of(reply, 1)) {
        see_ticket(q, kv, ret);
    }
    if (r == 0 && q->ticket != NULL && !ret->has_own_ticket) { /* the command was suspended */
        plan_queue_leave(q);
    }
    return r;
}

static int take_ticket(struct plan_queue *q, struct rpc *rpc, struct err *reterr)
{
    const char *value = q->manner == PLAN_ENDS_APPLY ? TICKET_OF_REVERT : "";
    _cleanup_free_ char *key = NULL;
    json_auto_t *reply = NULL;
    int r = plan_lease_grant(rpc, PLAN_TTL_S, &q->ticket, reterr);

    if (r != 0) {
        return r;
    }
    key = xasprintf(PLAN_TICKETS "%" PRId64, q->ticket->id);
    r = rpc_call(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o]}", "success",
            v3_put_operation(bytes_str(key), bytes_str(value), q->ticket->id)),
        &reply, reterr);
    q->ticket_revision = v3_revision(reply);
    q->arrived_at = q->arrived_at != 0 ? q->arrived_at : q->ticket_revision;
    return r;
}

void plan_queue_leave(struct plan_queue *q)
{
    q->ticket = plan_lease_revoke(q->ticket);
}

/* The next look meets each failure again. */
static void await_change(
    const struct plan_queue *q, struct rpc *rpc, int64_t revision, uint64_t deadline_ms)
{
    json_t *requests = list_ranges(q, "create_request");
    struct rpc_stream *stream = NULL;
    bool has_changed = false;
    int r;

    v3_for_each (request, requests) {
        (void)json_object_set_new(json_object_get(request, "create_request"), "start_revision",
            v3_from_int(revision + 1));
    }
    r = rpc_stream_open(rpc, "/watch", requests, &stream, NULL);
    while (r == 0 && !has_changed) {
        const uint64_t now_ms = clock_boot_ms();
        json_auto_t *result = NULL;

        r = rpc_stream_next(stream, (int)(deadline_ms - MIN(deadline_ms, now_ms)), &result, NULL);
        has_changed = json_object_get(result, "events") != NULL;
    }
    (void)rpc_stream_free(stream);
    if (r != 0 && clock_boot_ms() < deadline_ms) {
        (void)rpc_idle(rpc, REOPEN_MS);
    }
}

/* ---- words ---- */

static void name_plan(const struct others *others, const char *what)
{
    const char *author = others->question.running.author;
    _cleanup_free_ char *name = text_escaped(bytes_make(author, strnlen(author, NAME_BYTES_MAX)));

    (void)fflush(stdout);
    if (!runs_apply(others)) {
        (void)fputs("decree: waiting for another plan to end\n", stderr);
    } else {
        text_printf(
            stderr, "decree: %s the apply of %s\n", what, name[0] != '\0' ? name : "another user");
    }
}

static void name_bake(struct rpc *rpc, struct told *told)
{
    _cleanup_site_state_ struct site_state site = {0};
    int64_t ends_ms;

    (void)site_state_read(rpc, &site, NULL); /* it only informs */
    ends_ms = site.running != NULL ? site.running->report.bake_ends_ms : 0;
    if (ends_ms == 0 || ends_ms == told->bake_ends_ms) {
        return;
    }
    told->bake_ends_ms = ends_ms;
    hint_printf(stderr,
        "decree: its current bake has %s left, and further waves may follow. To end that apply "
        "and roll its hosts back: decree rollback\n",
        text_age(ends_ms - (int64_t)clock_wall_ms()).text);
}

static void tell(struct rpc *rpc, const struct others *others, struct told *told)
{
    if (others->lease != 0 && others->lease != told->lease) {
        told->lease = others->lease;
        name_plan(others, "waiting for");
    }
    if (others->n_ahead != 0 && others->n_ahead != told->n_ahead) {
        told->n_ahead = others->n_ahead;
        text_printf(stderr, "decree: %zu queued command%s first\n", others->n_ahead,
            others->n_ahead == 1 ? " goes" : "s go");
    }
    if (runs_apply(others)) {
        name_bake(rpc, told);
    }
}

/* ---- the wait ---- */

static int close_plan(struct rpc *rpc, const struct others *others, struct err *reterr)
{
    return rpc_call(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o], s:[{s:o}]}", "compare",
            v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), others->lease), "success",
            "request_delete_range", v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0})),
        NULL, reterr);
}

static int end_apply(
    struct plan_queue *q, struct rpc *rpc, const struct others *others, struct err *reterr)
{
    const struct plan_question *question = &others->question;

    q->has_ended_apply = true;
    q->has_ended_checks =
        question->has_calls && !question->is_revert && question->restart[0] == '\0';
    name_plan(others, "ending and rolling back");
    return close_plan(rpc, others, reterr);
}

static bool is_silent(struct rpc *rpc, int64_t lease)
{
    json_auto_t *reply = NULL;

    (void)rpc_call(rpc, V3_READ, "/lease/timetolive", json_pack("{s:o}", "ID", v3_from_int(lease)),
        &reply, NULL);
    return v3_int(reply, "TTL") < 0 ||
        v3_int(reply, "grantedTTL") - v3_int(reply, "TTL") > PLAN_TTL_S;
}

/* A job of CI has the same user on each runner. The author counts if the store tells no user. */
static bool is_of_same_user(struct rpc *rpc, const struct others *others)
{
    _cleanup_free_ char *own = user_name_own(rpc), *other = user_name_of_key(rpc, PLAN_OPEN);
    _cleanup_free_ char *author = cmd_author();

    if (own[0] == '\0' || other[0] == '\0') {
        return strcmp(author, others->question.running.author) == 0;
    }
    return strcmp(own, other) == 0;
}

/* The user has killed that command, or its link is lost. */
static bool may_take_over(const struct plan_queue *q, struct rpc *rpc, const struct others *others)
{
    if (q->manner == PLAN_WAITS_BRIEFLY || others->lease == 0) {
        return false;
    }
    return is_silent(rpc, others->lease) && is_of_same_user(rpc, others);
}

int plan_queue_wait(struct plan_queue *q, struct rpc *rpc, uint64_t deadline_ms, struct err *reterr)
{
    struct told told = {0};
    int r = 0;

    while (r == 0) {
        _cleanup_(others_deinit) struct others others = {0};
        const uint64_t look_ms = clock_boot_ms() + LOOK_MS;
        bool has_rivals, is_patient;

        r = look(q, rpc, &others, reterr);
        has_rivals = runs_apply(&others) || others.n_ahead > 0;
        is_patient = has_rivals && q->manner == PLAN_WAITS_FOR_APPLY;
        if (has_rivals && q->manner != PLAN_WAITS_BRIEFLY && q->ticket == NULL) {
            r = take_ticket(q, rpc, reterr);
            continue;
        }
        if (q->manner == PLAN_ENDS_APPLY && runs_apply(&others)) {
            return end_apply(q, rpc, &others, reterr);
        }
        if (!is_patient && (others.lease == 0 || deadline_ms == 0)) {
            return r;
        }
        if (may_take_over(q, rpc, &others)) {
            (void)fprintf(stderr,
                "decree: your earlier apply has been silent for %d s, so it ends, and its hosts "
                "roll back\n",
                PLAN_TTL_S);
            r = close_plan(rpc, &others, reterr);
            continue;
        }
        if (!is_patient && clock_boot_ms() >= deadline_ms && is_silent(rpc, others.lease)) {
            deadline_ms = look_ms; /* the plan of a killed apply ends by itself */
        } else if (!is_patient && clock_boot_ms() >= deadline_ms) {
            return err_set(reterr, CMD_SAID_NO,
                "the other plan is still open; decree log " PLAN_OPEN " shows its user");
        }
        tell(rpc, &others, &told);
        await_change(q, rpc, others.revision, is_patient ? look_ms : MIN(look_ms, deadline_ms));
    }
    return r;
}

bool plan_queue_has_revert(struct rpc *rpc)
{
    _cleanup_(others_deinit) struct others others = {0};

    (void)look(&(struct plan_queue){.manner = PLAN_ENDS_APPLY}, rpc, &others, NULL);
    return others.has_revert || (runs_apply(&others) && others.question.is_revert);
}
