/* The proposal lives on a lease. The command renews it while it waits, and revokes it at the end,
 * also after Ctrl-C. Both waits, for the turn and for the answers, are watches that go on at
 * another member when they break. */
#include "plan_ask.h"

#include <inttypes.h>

#include "clock.h"
#include "commands.h"
#include "plan_keys.h"
#include "site_keys.h"

enum {
    RENEW_MS = PLAN_TTL_S * 1000 / 4,
    REOPEN_MS = 200,
};

struct asking {
    struct rpc *rpc;
    const struct plan_question *q;
    struct plan_answers *answers;
    struct strbuf *diffs;
    int64_t lease;
    int64_t number; /* of the plan; 0: it is not open yet */
    uint64_t renew_at_ms, deadline_ms;
    struct rpc_stream *stream; /* owned */
    int64_t seen;              /* the watch goes on after this revision */
};

/* ---- waiting ---- */

static int renew(struct asking *a, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(a->rpc, V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(a->lease)), &reply, reterr);

    a->renew_at_ms = clock_boot_ms() + RENEW_MS;
    return r == 0 && v3_int(json_object_get(reply, "result"), "TTL") <= 0
        ? err_set(reterr, CMD_SAID_NO, "the lease of the plan has ended; run the command again")
        : r;
}

static int open_watch(struct asking *a, const char *key, const char *end, struct err *reterr)
{
    return rpc_stream_open(a->rpc, "/watch",
        json_pack("{s:{s:o, s:o, s:o}}", "create_request", "key", v3_from_bytes(bytes_str(key)),
            "range_end", v3_from_bytes(bytes_str(end)), "start_revision", v3_from_int(a->seen + 1)),
        &a->stream, reterr);
}

/* Returns 0 with the next events of these keys, the caller's; or with NULL at the deadline. */
static int next_events(
    struct asking *a, const char *key, const char *end, json_t **ret, struct err *reterr)
{
    for (uint64_t now; *ret == NULL && (now = clock_boot_ms()) < a->deadline_ms;) {
        json_auto_t *result = NULL;
        int r = now >= a->renew_at_ms ? renew(a, reterr)
            : a->stream == NULL
            ? open_watch(a, key, end, reterr)
            : rpc_stream_next(
                  a->stream, (int)(MIN(a->renew_at_ms, a->deadline_ms) - now), &result, reterr);

        if (r == V3_ENDED || (r == V3_UNREACHABLE && a->stream == NULL)) {
            a->stream = rpc_stream_free(a->stream);
            (void)rpc_pause(a->rpc, REOPEN_MS);
        } else if (r != 0 && r != V3_UNREACHABLE) {
            return r;
        } else if (v3_bool(result, "canceled")) {
            return err_set(
                reterr, V3_REFUSED, "cannot watch %s: %s", key, v3_text(result, "cancel_reason"));
        }
        *ret = json_incref(json_object_get(result, "events"));
    }
    return 0;
}

/* ---- the proposal ---- */

static json_t *propose(const struct tree_entry *e, int64_t lease)
{
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};

    strbuf_append_str(&key, PLAN_VALUES);
    strbuf_append_bytes(&key, e->key);
    strbuf_append_str(&value, e->is_deleted ? PLAN_DELETE : PLAN_PUT);
    strbuf_append_bytes(&value, e->value);
    return v3_put_operation(strbuf_bytes(&key), strbuf_bytes(&value), lease);
}

static json_t *opening(const struct asking *a)
{
    json_auto_t *question = json_pack("{s:O*, s:s*, s:o*, s:b, s:b}", "scopes", a->answers->scopes,
        "diff", a->q->diff_host, "secrets",
        json_stringn((const char *)a->q->marks.data, a->q->marks.len), "control",
        a->q->site_parts != NULL, "site", a->q->site_parts != NULL && a->q->site_parts->n > 0);
    _cleanup_free_ char *text = json_dumps(question, JSON_COMPACT);
    json_t *all =
        json_pack("[o]", v3_put_operation(BYTES_LITERAL(PLAN_OPEN), bytes_str(text), a->lease));

    for (size_t i = 0; i < a->q->proposal->n; i++) {
        const struct tree_entry *e = &a->q->proposal->entries[i];

        if (bytes_starts_with(e->key, BYTES_LITERAL("/"))) {
            txn_add_nested(all, propose(e, a->lease));
        }
    }
    /* By its lease: a key that somebody has put by hand must not stop plans for ever. */
    return json_pack("{s:[{s:s, s:s, s:o, s:i}], s:o}", "compare", "target", "LEASE", "result",
        "EQUAL", "key", v3_from_bytes(BYTES_LITERAL(PLAN_OPEN)), "lease", 0, "success", all);
}

static int put_site_parts(struct asking *a, struct err *reterr)
{
    const struct tree *parts = a->q->site_parts;
    int r = 0;

    for (size_t i = 0; parts != NULL && i < parts->n && r == 0; i++) {
        _cleanup_free_ char *key =
            xasprintf("%s%" PRId64, (const char *)parts->entries[i].key.data, a->lease);

        r = rpc_call(a->rpc, V3_READ, "/kv/txn",
            json_pack("{s:[o]}", "success",
                v3_put_operation(bytes_str(key), parts->entries[i].value, a->lease)),
            NULL, reterr);
        r = r == 0 && clock_boot_ms() >= a->renew_at_ms ? renew(a, reterr) : r;
    }
    if (r != 0) {
        err_prefix(
            reterr, "cannot propose services (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
    return r;
}

static int open_plan(struct asking *a, struct err *reterr)
{
    a->deadline_ms = clock_boot_ms() + a->q->wait_ms;
    for (;;) {
        json_auto_t *reply = NULL, *events = NULL;
        int r = rpc_write_large(a->rpc, opening(a), &reply, reterr);

        if (r != 0) {
            err_prefix(reterr,
                "cannot propose the change (it needs the right to write its keys and " PLAN_OPEN
                ")");
            return r;
        }
        a->seen = v3_revision(reply);
        if (v3_bool(reply, "succeeded")) {
            a->number = a->seen;
            return 0;
        }
        (void)fprintf(stderr, "decree: waiting for another plan to end\n");
        r = next_events(a, PLAN_OPEN, "", &events, reterr);
        a->stream = rpc_stream_free(a->stream);
        if (events == NULL) {
            return r != 0
                ? r
                : err_set(reterr, CMD_SAID_NO,
                      "the other plan is still open; decree log " PLAN_OPEN " shows its user");
        }
    }
}

/* ---- the answers ---- */

/* The host names the key, and must not make this user read any other key. */
static int read_diff(struct asking *a, const struct plan_line *line, struct err *reterr)
{
    _cleanup_free_ char *own = xasprintf(PLAN_DIFFS "%s/", a->q->diff_host);
    struct bytes key = line->diff_key;
    json_auto_t *reply = NULL;
    int r;

    if (!bytes_starts_with(key, bytes_str(own))) {
        if (line->n_files > 0) {
            strbuf_printf(a->diffs, "# the host sent no diff of %s\n", line->service);
        }
        return 0;
    }
    r = rpc_call(a->rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(key), "revision", v3_from_int(a->seen)),
        &reply, reterr);
    if (r != 0) {
        err_prefix(
            reterr, "cannot read a diff (it needs the right to read all keys of the service)");
    }
    (void)v3_append_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", a->diffs);
    return r;
}

static int take_event(struct asking *a, const json_t *kv, struct err *reterr)
{
    _cleanup_free_ char *key = NULL, *memory = NULL;
    size_t len = v3_bytes(kv, "key", &key).len;
    const char *host = key + MIN(len, strlen(PLAN_ANSWERS));
    const struct plan_host *h =
        plan_answers_take(a->answers, host, a->number, v3_bytes(kv, "value", &memory));
    int r = 0;

    a->seen = v3_int(kv, "mod_revision");
    if (h != NULL && a->q->diff_host != NULL && strcmp(host, a->q->diff_host) == 0) {
        for (size_t i = 0; i < h->answer.n_lines && r == 0 && a->diffs->len < PLAN_BYTES_MAX; i++) {
            r = read_diff(a, &h->answer.lines[i], reterr);
        }
    }
    return r;
}

static int collect(struct asking *a, struct err *reterr)
{
    int r = 0;

    a->deadline_ms = clock_boot_ms() + a->q->wait_ms;
    while (r == 0 && a->answers->n_awaited > 0 && clock_boot_ms() < a->deadline_ms) {
        json_auto_t *events = NULL;

        r = next_events(a, PLAN_ANSWERS, PLAN_ANSWERS_END, &events, reterr);
        for (size_t i = 0; i < json_array_size(events) && r == 0; i++) {
            r = take_event(a, json_object_get(json_array_get(events, i), "kv"), reterr);
        }
    }
    a->stream = rpc_stream_free(a->stream);
    return r;
}

int plan_ask(struct rpc *rpc, const struct plan_question *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr)
{
    struct asking a = {.rpc = rpc,
        .q = q,
        .answers = answers,
        .diffs = ret_diffs,
        .renew_at_ms = clock_boot_ms() + RENEW_MS};
    json_auto_t *lease = NULL;
    int r = rpc_call(
        rpc, V3_READ, "/lease/grant", json_pack("{s:i}", "TTL", PLAN_TTL_S), &lease, reterr);

    if (r != 0) {
        return r;
    }
    a.lease = v3_int(lease, "ID");
    r = put_site_parts(&a, reterr);
    r = r != 0 ? r : open_plan(&a, reterr);
    r = r != 0 ? r : collect(&a, reterr);
    (void)rpc_call(
        rpc, V3_WRITE, "/lease/revoke", json_pack("{s:o}", "ID", v3_from_int(a.lease)), NULL, NULL);
    return r;
}
