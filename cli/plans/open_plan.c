/* The wait for the answers is a watch, which goes on at another member when it breaks. */
#include "open_plan.h"

#include <inttypes.h>

#include "clock.h"
#include "commands.h"
#include "key_pages.h"
#include "plan_keys.h"
#include "put_batch.h"
#include "site_keys.h"
#include "values_txn.h"

enum {
    REOPEN_MS = 200,
    LATE_MS = PLAN_TTL_S * 1000, /* so long after its time, the lease has surely ended */
    SILENCE_MS = 20 * 1000,      /* a proxy may drop an idle watch without a word */
    LOOK_MS = 1000,              /* at the lease */
};

/* ---- waiting ---- */

bool open_plan_is_lost(const struct open_plan *p)
{
    return p->lease != 0 &&
        clock_boot_ms() - p->renewals->renewed_ms >= (uint64_t)p->renewals->ttl_s * 1000 + LATE_MS;
}

bool open_plan_may_lag(const struct open_plan *p)
{
    return p->number != 0 && plan_lease_gap_ms(p->renewals, p->marked_ms) != 0;
}

bool open_plan_defers_write(struct open_plan *p)
{
    p->has_deferred = !p->has_deferred && open_plan_may_lag(p);
    return p->has_deferred;
}

bool open_plan_has_read(const struct open_plan *p, int64_t revision)
{
    return MAX(p->seen, p->read_revision) >= revision;
}

/* After so long a gap, the lease may have expired, or the same user may have taken over. */
static uint64_t recent_gap_ms(const struct open_plan *p)
{
    const uint64_t now_ms = clock_boot_ms(), since_ms = now_ms - MIN(now_ms, (uint64_t)LATE_MS);
    const uint64_t gap_ms = p->renewals != NULL ? plan_lease_gap_ms(p->renewals, since_ms) : 0;

    return gap_ms >= PLAN_TTL_S * 1000 ? gap_ms : 0;
}

int open_plan_say_ended(const struct open_plan *p, struct err *reterr)
{
    const uint64_t gap_ms = recent_gap_ms(p);

    if (gap_ms != 0) {
        return err_set(reterr, CMD_SAID_NO,
            "this command had no contact with the store for %" PRIu64
            " s, and its plan has ended meanwhile.\n"
            "Nothing is written; run the command again",
            gap_ms / 1000);
    }
    if (p->renewals != NULL && p->renewals->has_ended) {
        return err_set(reterr, CMD_SAID_NO,
            "the lease of the plan has ended. Nothing is written; run the command again");
    }
    return err_set(reterr, CMD_SAID_NO,
        "a rollback or another command has ended this apply, so this version is not written; "
        "see decree log before you repeat it");
}

static json_t *watch_request(const struct open_plan *p, const char *key, const char *end)
{
    json_t *range = v3_keys(bytes_str(key), bytes_str(end));

    (void)json_object_set_new(
        range, "start_revision", v3_from_int(MAX(p->seen, p->read_revision) + 1));
    return json_pack("{s:o}", "create_request", range);
}

static int open_watch(struct open_plan *p, struct err *reterr)
{
    json_t *requests = json_pack("[o]", watch_request(p, PLAN_ANSWERS, PLAN_ANSWERS_END));
    int r;

    if (p->queue.manner != LOCK_WAITS_BRIEFLY) {
        json_array_append_new(requests, watch_request(p, PLAN_OPEN, ""));
    }
    rpc_prefer_grpc(p->rpc, p->has_many_hosts);
    r = rpc_stream_open(p->rpc, "/watch", requests, &p->stream, reterr);
    rpc_prefer_grpc(p->rpc, false);
    p->heard_ms = clock_boot_ms();
    return r;
}

static int next_result(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr)
{
    const uint64_t now = clock_boot_ms();
    const uint64_t until_ms = MIN(now + LOOK_MS, deadline_ms);

    if (p->renewals != NULL && p->renewals->has_ended) {
        return open_plan_say_ended(p, reterr);
    }
    /* The renewals have left that member, so its watch may be stuck. */
    if (p->stream != NULL && strcmp(rpc_endpoint(p->rpc), rpc_stream_endpoint(p->stream)) != 0) {
        p->stream = rpc_stream_free(p->stream);
    }
    if (p->number != 0 && now - p->heard_ms >= SILENCE_MS) {
        p->stream = rpc_stream_free(p->stream);
    }
    if (p->stream == NULL) {
        return open_watch(p, reterr);
    }
    return rpc_stream_next(p->stream, (int)(until_ms - MIN(until_ms, now)), ret, reterr);
}

static const json_t *range_at(const json_t *reply, size_t position)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), position);

    return json_object_get(json_object_get(response, "response_range"), "kvs");
}

/* No host answers during a bake, so the store may have compacted the history since the last answer.
 * The present keys then replace the events: the newer answers, and a list of all answers, which
 * shows the hosts that have lost theirs. */
static int read_missed(struct open_plan *p, json_t **ret, struct err *reterr)
{
    json_t *newer = v3_keys(BYTES_LITERAL(PLAN_ANSWERS), BYTES_LITERAL(PLAN_ANSWERS_END));
    json_t *all = json_copy(newer);
    json_auto_t *reply = NULL;
    int r;

    p->stream = rpc_stream_free(p->stream);
    json_object_update_new(newer,
        json_pack("{s:o, s:s, s:s}", "min_mod_revision", v3_from_int(p->seen + 1), "sort_target",
            "MOD", "sort_order", "ASCEND"));
    json_object_set_new(all, "keys_only", json_true());
    r = rpc_call(p->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o], s:[{s:o}, {s:o}]}", "compare", open_plan_guard(p), "success",
            "request_range", newer, "request_range", all),
        &reply, reterr);
    if (r != 0 || !v3_bool(reply, "succeeded")) {
        if (r != 0) {
            return r;
        }
        return open_plan_say_ended(p, reterr);
    }
    p->read_revision = v3_revision(reply);
    *ret = json_array();
    v3_for_each (kv, range_at(reply, 0)) {
        json_array_append_new(*ret, json_pack("{s:O}", "kv", kv));
    }
    p->lacks_deletions = true;
    name_set_deinit(&p->answering);
    v3_for_each (kv, range_at(reply, 1)) {
        _cleanup_free_ char *host = open_plan_host_of(kv);

        name_set_add(&p->answering, host);
    }
    return 0;
}

static int next_events(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr)
{
    p->lacks_deletions = false;
    name_set_deinit(&p->answering);
    while (*ret == NULL && clock_boot_ms() < deadline_ms) {
        json_auto_t *result = NULL;
        int r = next_result(p, deadline_ms, &result, reterr);

        if (result != NULL) {
            p->heard_ms = clock_boot_ms();
        }
        if (r == V3_UNREACHABLE && open_plan_is_lost(p)) {
            return r;
        }
        if (r == V3_ENDED || (r == V3_UNREACHABLE && p->stream == NULL)) {
            p->stream = rpc_stream_free(p->stream);
            (void)rpc_idle(p->rpc, REOPEN_MS);
        } else if (r != 0 && r != V3_UNREACHABLE) {
            return r;
        } else if (v3_int(result, "compact_revision") != 0 && p->number != 0) {
            return read_missed(p, ret, reterr);
        } else if (v3_bool(result, "canceled")) {
            return err_set(reterr, V3_REFUSED, "cannot watch " PLAN_ANSWERS ": %s",
                v3_text(result, "cancel_reason"));
        }
        *ret = json_incref(json_object_get(result, "events"));
    }
    return 0;
}

/* A result of a watch has the events of a single range. */
int open_plan_answers(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr)
{
    const int r = next_events(p, deadline_ms, ret, reterr);
    const json_t *last = json_object_get(json_array_get(*ret, json_array_size(*ret) - 1), "kv");
    _cleanup_free_ char *memory = NULL;
    bool is_open;

    if (r != 0 || !bytes_is(v3_bytes(last, "key", &memory), PLAN_OPEN)) {
        return r;
    }
    is_open = v3_int(last, "lease") == p->lease;
    json_decref(TAKE_PTR(*ret));
    return is_open ? 0 : open_plan_say_ended(p, reterr);
}

static int list_newest(struct open_plan *p, int64_t *ret_revision, struct err *reterr)
{
    json_t *request = v3_keys(BYTES_LITERAL(PLAN_ANSWERS), BYTES_LITERAL(PLAN_ANSWERS_END));
    json_auto_t *reply = NULL;
    int r;

    json_object_update_new(request,
        json_pack("{s:b, s:o}", "keys_only", 1, "min_mod_revision", v3_from_int(p->seen + 1)));
    r = rpc_call(p->rpc, V3_READ, "/kv/range", request, &reply, reterr);
    *ret_revision = p->seen;
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        *ret_revision = MAX(*ret_revision, v3_int(kv, "mod_revision"));
    }
    return r;
}

/* During a lost link, an answer may have ended with its lease, so that only the watch has it. An
 * empty answer without a host shows when the watch has caught up. */
static int put_marker(struct open_plan *p, int64_t *revision, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(p->rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare", open_plan_guard(p), "success",
            v3_put_operation(BYTES_LITERAL(PLAN_ANSWERS), BYTES_LITERAL(""), p->lease)),
        &reply, reterr);

    if (r != 0) {
        return r == V3_REFUSED ? 0 : r; /* a user of `plan put` may only read the answers */
    }
    *revision = v3_revision(reply);
    return v3_bool(reply, "succeeded") ? 0 : open_plan_say_ended(p, reterr);
}

int open_plan_find_newest(struct open_plan *p, int64_t *ret_revision, struct err *reterr)
{
    int r = list_newest(p, ret_revision, reterr);

    if (r == 0 && open_plan_may_lag(p)) {
        r = put_marker(p, ret_revision, reterr);
        p->marked_ms = r == 0 ? clock_boot_ms() : p->marked_ms;
    }
    p->stream = rpc_stream_free(p->stream); /* it may be stuck */
    return r;
}

char *open_plan_host_of(const json_t *kv)
{
    return key_behind(kv, PLAN_ANSWERS);
}

/* ---- the proposal ---- */

void bundle_split(const char *key, struct bytes bundle, struct tree *ret)
{
    const bool is_large = bundle.len > SITE_PART_BYTES_MAX;

    for (size_t at = 0; is_large && at < bundle.len; at += SITE_PART_BYTES_MAX) {
        _cleanup_free_ char *part = xasprintf("%s.%03zu", key, at / SITE_PART_BYTES_MAX);

        tree_add(ret,
            (struct tree_entry){.key = bytes_str(part),
                .value = bytes_make(
                    bundle.data + at, MIN(bundle.len - at, (size_t)SITE_PART_BYTES_MAX))});
    }
    tree_add(ret,
        (struct tree_entry){
            .key = bytes_str(key), .value = is_large ? BYTES_LITERAL(SITE_IN_PARTS) : bundle});
}

static bool is_secret_copy(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(PLAN_ETCD_SECRETS));
}

bool open_plan_proposes(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL("/")) || is_secret_copy(key);
}

void open_plan_key_of(struct bytes key, struct strbuf *out)
{
    strbuf_append_str(out, is_secret_copy(key) ? "" : PLAN_VALUES);
    strbuf_append_bytes(out, key);
}

static json_t *propose(const struct tree_entry *e, int64_t lease)
{
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};

    open_plan_key_of(e->key, &key);
    strbuf_append_str(&value, e->is_deleted ? PLAN_DELETE : PLAN_PUT);
    strbuf_append_bytes(&value, e->value);
    return v3_put_operation(strbuf_bytes(&key), strbuf_bytes(&value), lease);
}

static json_t *opening(const struct open_plan *p, struct plan_contents contents)
{
    _cleanup_free_ char *text = plan_question_format(contents.question);
    json_t *all =
        json_pack("[o]", v3_put_operation(BYTES_LITERAL(PLAN_OPEN), bytes_str(text), p->lease));

    for (size_t i = 0; i < contents.proposal->n; i++) {
        const struct tree_entry *e = &contents.proposal->entries[i];

        if (open_plan_proposes(e->key)) {
            json_array_append_new(all, propose(e, p->lease));
        }
    }
    /* By its lease: a key that somebody has put by hand must not stop plans for ever. */
    return json_pack("{s:[o], s:o, s:[{s:o}]}", "compare",
        v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), 0), "success", txn_nest(txn_nest(all)),
        "failure", "request_range", v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}));
}

static bool is_denied(int outcome, const struct err *e)
{
    return outcome == V3_REFUSED && e->cause == DECREE_EPERMISSION_DENIED;
}

static int put_parts(struct open_plan *p, const struct tree *parts, struct err *reterr)
{
    _cleanup_tree_ struct tree all = {0};
    int r;

    for (size_t i = 0; parts != NULL && i < parts->n; i++) {
        _cleanup_free_ char *key =
            xasprintf("%s%" PRId64, (const char *)parts->entries[i].key.data, p->lease);

        bundle_split(key, parts->entries[i].value, &all);
    }
    (void)tree_sort(&all); /* equal files share a piece */
    r = put_batch_send((struct put_batch){p->rpc, p->lease, p->progress}, &all, reterr);
    if (is_denied(r, reterr)) {
        err_prefix(
            reterr, "cannot propose services (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
    return r;
}

/* ---- other plans ---- */

/* The plan may be open already, if the reply to an earlier try was lost. 0: another plan is open.
 */
static int64_t number_in(const struct open_plan *p, const json_t *reply)
{
    const json_t *kv = json_array_get(range_at(reply, 0), 0);

    if (v3_bool(reply, "succeeded")) {
        return v3_revision(reply);
    }
    return v3_int(kv, "lease") == p->lease ? v3_int(kv, "create_revision") : 0;
}

static int take_turn(
    struct open_plan *p, struct plan_contents contents, uint64_t deadline_ms, struct err *reterr)
{
    int r = 0;

    while (r == 0) {
        json_auto_t *reply = NULL;

        r = values_txn_send(p->rpc, contents.proposal, opening(p, contents), &reply, reterr);
        if (r == V3_UNREACHABLE && rpc_may_return(p->rpc)) {
            r = rpc_idle(p->rpc, REOPEN_MS);
        } else if (is_denied(r, reterr)) {
            err_prefix(reterr,
                "cannot propose the change (it needs permission to write its keys and " PLAN_OPEN
                ")");
        } else if (r == 0 && number_in(p, reply) != 0) {
            p->number = p->last_number = p->seen = number_in(p, reply);
            return 0;
        } else if (r == 0) {
            r = plan_queue_await_plan(&p->queue, p->rpc, deadline_ms, reterr);
        }
    }
    return r;
}

/* ---- life ---- */

static int begin_with_new_lease(
    struct open_plan *p, struct plan_contents contents, uint64_t wait_ms, struct err *reterr)
{
    int r =
        plan_lease_grant(p->rpc, p->lease_s != 0 ? p->lease_s : PLAN_TTL_S, &p->renewals, reterr);

    p->lease = r == 0 ? p->renewals->id : 0;
    if (r != 0) {
        return r;
    }
    r = put_parts(p, contents.parts, reterr);
    if (r != 0) {
        return r;
    }
    return take_turn(p, contents, clock_boot_ms() + wait_ms, reterr);
}

int open_plan_begin(
    struct open_plan *p, struct plan_contents contents, uint64_t wait_ms, struct err *reterr)
{
    const int r = begin_with_new_lease(p, contents, wait_ms, reterr);

    if (r == V3_REFUSED && reterr->cause == DECREE_ELEASE_NOT_FOUND) {
        return open_plan_say_ended(p, reterr);
    }
    return r;
}

json_t *open_plan_guard(const struct open_plan *p)
{
    return v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), p->lease);
}

json_t *open_plan_guard_answers(const struct open_plan *p)
{
    return v3_compare_mod(
        v3_keys(BYTES_LITERAL(PLAN_ANSWERS), BYTES_LITERAL(PLAN_ANSWERS_END)), "LESS", p->seen + 1);
}

void open_plan_end(struct open_plan *p)
{
    p->stream = rpc_stream_free(p->stream);
    (void)plan_lease_revoke(p->renewals);
    name_set_deinit(&p->answering);
    *p = (struct open_plan){.rpc = p->rpc,
        .queue = p->queue,
        .progress = p->progress,
        .lease_s = p->lease_s,
        .has_many_hosts = p->has_many_hosts,
        .last_number = p->last_number};
}
