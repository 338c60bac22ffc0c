/* A single txn reads all three places, so they fit together. A key without a lease was put by hand.
 * It counts for nothing, since it would stop all commands for ever. */
#include "plan_rivals.h"

#include "clock.h"
#include "commands.h"
#include "hint.h"
#include "plan_keys.h"
#include "site_state.h"
#include "table.h"

enum { NAME_BYTES_MAX = 100, REOPEN_MS = 200 };
enum range { RANGE_PLAN, RANGE_LOCK, RANGE_TICKETS };

void rivals_deinit(struct rivals *r)
{
    arena_deinit(&r->memory);
}

bool rival_is_apply(const struct rival *r)
{
    if (r->lease == 0) {
        return false;
    }
    return r->question.has_calls || r->question.running.version != 0;
}

/* ---- the store ---- */

static void add_range(json_t *list, const char *operation, const char *key, const char *end)
{
    json_array_append_new(
        list, json_pack("{s:o}", operation, v3_keys(bytes_str(key), bytes_str(end))));
}

static json_t *list_ranges(const struct rivals *r, const char *operation)
{
    json_t *list = json_array();

    add_range(list, operation, PLAN_OPEN, "");
    if (r->sees_queue) {
        add_range(list, operation, PLAN_LOCK, "");
        add_range(list, operation, PLAN_TICKETS, PLAN_TICKETS_END);
    }
    return list;
}

static const json_t *keys_of(const json_t *reply, enum range range)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), range);

    return json_object_get(json_object_get(response, "response_range"), "kvs");
}

static struct rival rival_of(struct rivals *r, const json_t *keys)
{
    const json_t *kv = json_array_get(keys, 0);
    _cleanup_free_ char *memory = NULL;
    const struct bytes value = v3_bytes(kv, "value", &memory);

    return (struct rival){
        plan_question_parse(&r->memory, value, v3_int(kv, "mod_revision")), v3_int(kv, "lease")};
}

static void count_tickets(struct rivals *r, const json_t *tickets)
{
    int64_t own_revision = INT64_MAX;

    v3_for_each (kv, tickets) {
        if (r->own_lease != 0 && v3_int(kv, "lease") == r->own_lease) {
            r->has_own_ticket = true;
            own_revision = v3_int(kv, "create_revision");
        }
    }
    v3_for_each (kv, tickets) {
        _cleanup_free_ char *memory = NULL;
        const bool is_revert = bytes_is(v3_bytes(kv, "value", &memory), TICKET_OF_REVERT);
        const int64_t lease = v3_int(kv, "lease");

        if (lease == 0 || lease == r->own_lease) {
            continue;
        }
        r->n_ahead += is_revert || v3_int(kv, "create_revision") < own_revision;
        r->has_waiting_revert = r->has_waiting_revert || is_revert;
    }
}

int rivals_read(struct rivals *r, struct rpc *rpc, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int outcome = rpc_call(rpc, V3_READ, "/kv/txn",
        json_pack("{s:o}", "success", list_ranges(r, "request_range")), &reply, reterr);

    r->plan = rival_of(r, keys_of(reply, RANGE_PLAN));
    r->holder = rival_of(r, keys_of(reply, RANGE_LOCK));
    if (r->holder.lease == r->own_lease) {
        r->holder.lease = 0;
    }
    r->revision = v3_revision(reply);
    count_tickets(r, keys_of(reply, RANGE_TICKETS));
    return outcome;
}

void rivals_await_change(const struct rivals *r, struct rpc *rpc, uint64_t deadline_ms)
{
    json_t *requests = list_ranges(r, "create_request");
    struct rpc_stream *stream = NULL;
    bool has_changed = false;
    int outcome;

    v3_for_each (request, requests) {
        (void)json_object_set_new(json_object_get(request, "create_request"), "start_revision",
            v3_from_int(r->revision + 1));
    }
    outcome = rpc_stream_open(rpc, "/watch", requests, &stream, NULL);
    while (outcome == 0 && !has_changed) {
        const int left_ms = (int)(deadline_ms - MIN(deadline_ms, clock_boot_ms()));
        json_auto_t *result = NULL;

        outcome = rpc_stream_next(stream, left_ms, &result, NULL);
        has_changed = json_object_get(result, "events") != NULL;
    }
    (void)rpc_stream_free(stream);
    if (outcome != 0 && clock_boot_ms() < deadline_ms) {
        (void)rpc_idle(rpc, REOPEN_MS);
    }
}

/* ---- words ---- */

/* The caller's. */
static char *describe(const struct rival *r, const char *deed)
{
    const char *author = r->question.running.author;
    _cleanup_free_ char *name = text_escaped(bytes_make(author, strnlen(author, NAME_BYTES_MAX)));

    if (!rival_is_apply(r)) {
        return xstrdup("waiting for another plan to end");
    }
    return xasprintf("%s the apply of %s", deed, name[0] != '\0' ? name : "another user");
}

void rival_name(const struct rival *r, const char *deed)
{
    _cleanup_free_ char *text = describe(r, deed);

    (void)fflush(stdout);
    text_printf(stderr, "decree: %s\n", text);
}

static void name_bake(struct rpc *rpc, struct rivals_told *told)
{
    _cleanup_site_state_ struct site_state site = {0};
    int64_t ends_ms;

    (void)site_state_read(rpc, &site, NULL); /* it only informs */
    ends_ms = site.timeline.running != NULL ? site.timeline.running->report.bake_ends_ms : 0;
    if (ends_ms == 0 || ends_ms == told->bake_ends_ms) {
        return;
    }
    told->bake_ends_ms = ends_ms;
    hint_printf(stderr,
        "decree: its current bake has %s left, and further waves may follow. To end that apply "
        "and roll its hosts back: decree rollback\n",
        text_age(ends_ms - (int64_t)clock_wall_ms()).text);
}

void rivals_tell(const struct rivals *r, struct rpc *rpc, struct rivals_told *told)
{
    const struct rival *first = r->plan.lease != 0 ? &r->plan : &r->holder;
    _cleanup_free_ char *text = describe(first, "waiting for");

    if (first->lease != 0 && bytes_hash(bytes_str(text)) != told->rival) {
        told->rival = bytes_hash(bytes_str(text));
        rival_name(first, "waiting for");
    }
    if (r->n_ahead != 0 && r->n_ahead != told->n_ahead) {
        told->n_ahead = r->n_ahead;
        text_printf(stderr, "decree: %zu queued command%s first\n", r->n_ahead,
            r->n_ahead == 1 ? " goes" : "s go");
    }
    if (rival_is_apply(&r->plan)) {
        name_bake(rpc, told);
    }
}
