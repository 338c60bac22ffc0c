/* Both waits, for the turn and for the answers, are watches that go on at another member when they
 * break. */
#include "open_plan.h"

#include <inttypes.h>

#include "clock.h"
#include "commands.h"
#include "key_pages.h"
#include "plan_keys.h"
#include "site_keys.h"

enum {
    RENEW_MS = PLAN_TTL_S * 1000 / 4,
    REOPEN_MS = 200,
};

/* ---- waiting ---- */

int open_plan_renew(struct open_plan *p, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r;

    if (p->lease == 0 || clock_boot_ms() < p->renew_at_ms) {
        return 0;
    }
    r = rpc_call(p->rpc, V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(p->lease)), &reply, reterr);
    p->renew_at_ms = clock_boot_ms() + (r == 0 ? RENEW_MS : REOPEN_MS);
    return r == 0 && v3_int(json_object_get(reply, "result"), "TTL") <= 0
        ? err_set(reterr, CMD_SAID_NO, "the lease of the plan has ended; run the command again")
        : r;
}

static int open_watch(struct open_plan *p, const char *key, const char *end, struct err *reterr)
{
    json_t *range = v3_keys(bytes_str(key), bytes_str(end));

    (void)json_object_set_new(range, "start_revision", v3_from_int(p->seen + 1));
    return rpc_stream_open(
        p->rpc, "/watch", json_pack("{s:o}", "create_request", range), &p->stream, reterr);
}

static int next_events(struct open_plan *p, const char *key, const char *end, uint64_t deadline_ms,
    json_t **ret, struct err *reterr)
{
    for (uint64_t now; *ret == NULL && (now = clock_boot_ms()) < deadline_ms;) {
        json_auto_t *result = NULL;
        int r = now >= p->renew_at_ms ? open_plan_renew(p, reterr)
            : p->stream == NULL
            ? open_watch(p, key, end, reterr)
            : rpc_stream_next(
                  p->stream, (int)(MIN(p->renew_at_ms, deadline_ms) - now), &result, reterr);

        if (r == V3_ENDED || (r == V3_UNREACHABLE && p->stream == NULL)) {
            p->stream = rpc_stream_free(p->stream);
            (void)rpc_pause(p->rpc, REOPEN_MS);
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

int open_plan_answers(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr)
{
    return next_events(p, PLAN_ANSWERS, PLAN_ANSWERS_END, deadline_ms, ret, reterr);
}

char *open_plan_host_of(const json_t *kv)
{
    return key_behind(kv, PLAN_ANSWERS);
}

/* ---- the proposal ---- */

json_t *txn_nest(json_t *list_consume)
{
    json_t *ret = json_array(), *inner = NULL;

    v3_for_each (operation, list_consume) {
        if (json_array_size(inner) % NESTED_MAX == 0) {
            inner = json_array();
            json_array_append_new(ret, json_pack("{s:{s:o}}", "request_txn", "success", inner));
        }
        json_array_append(inner, operation);
    }
    json_decref(list_consume);
    return ret;
}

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

static json_t *propose(const struct tree_entry *e, int64_t lease)
{
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};

    strbuf_append_str(&key, PLAN_VALUES);
    strbuf_append_bytes(&key, e->key);
    strbuf_append_str(&value, e->is_deleted ? PLAN_DELETE : PLAN_PUT);
    strbuf_append_bytes(&value, e->value);
    return v3_put_operation(strbuf_bytes(&key), strbuf_bytes(&value), lease);
}

static json_t *opening(const struct open_plan *p, struct plan_contents contents)
{
    _cleanup_free_ char *text = json_dumps(contents.question, JSON_COMPACT);
    json_t *all =
        json_pack("[o]", v3_put_operation(BYTES_LITERAL(PLAN_OPEN), bytes_str(text), p->lease));

    for (size_t i = 0; i < contents.proposal->n; i++) {
        const struct tree_entry *e = &contents.proposal->entries[i];

        if (bytes_starts_with(e->key, BYTES_LITERAL("/"))) {
            json_array_append_new(all, propose(e, p->lease));
        }
    }
    /* By its lease: a key that somebody has put by hand must not stop plans for ever. */
    return json_pack("{s:[{s:s, s:s, s:o, s:i}], s:o}", "compare", "target", "LEASE", "result",
        "EQUAL", "key", v3_from_bytes(BYTES_LITERAL(PLAN_OPEN)), "lease", 0, "success",
        txn_nest(txn_nest(all)));
}

static int put_parts(struct open_plan *p, const struct tree *parts, struct err *reterr)
{
    _cleanup_tree_ struct tree all = {0};
    int r = 0;

    for (size_t i = 0; parts != NULL && i < parts->n; i++) {
        _cleanup_free_ char *key =
            xasprintf("%s%" PRId64, (const char *)parts->entries[i].key.data, p->lease);

        bundle_split(key, parts->entries[i].value, &all);
    }
    for (size_t i = 0; i < all.n && r == 0; i++) {
        r = rpc_call(p->rpc, V3_READ, "/kv/txn",
            json_pack("{s:[o]}", "success",
                v3_put_operation(all.entries[i].key, all.entries[i].value, p->lease)),
            NULL, reterr);
        r = r != 0 ? r : open_plan_renew(p, reterr);
    }
    if (r != 0) {
        err_prefix(
            reterr, "cannot propose services (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
    return r;
}

static int take_turn(
    struct open_plan *p, struct plan_contents contents, uint64_t deadline_ms, struct err *reterr)
{
    for (;;) {
        json_auto_t *reply = NULL, *events = NULL;
        int r = rpc_write_large(p->rpc, opening(p, contents), &reply, reterr);

        if (r != 0) {
            err_prefix(reterr,
                "cannot propose the change (it needs permission to write its keys and " PLAN_OPEN
                ")");
            return r;
        }
        p->seen = v3_revision(reply);
        if (v3_bool(reply, "succeeded")) {
            p->number = p->revision = p->seen;
            return 0;
        }
        (void)fprintf(stderr, "decree: waiting for another plan to end\n");
        r = next_events(p, PLAN_OPEN, "", deadline_ms, &events, reterr);
        p->stream = rpc_stream_free(p->stream);
        if (events == NULL) {
            return r != 0
                ? r
                : err_set(reterr, CMD_SAID_NO,
                      "the other plan is still open; decree log " PLAN_OPEN " shows its user");
        }
    }
}

int open_plan_begin(
    struct open_plan *p, struct plan_contents contents, uint64_t wait_ms, struct err *reterr)
{
    json_auto_t *lease = NULL;
    int r;

    p->renew_at_ms = clock_boot_ms() + RENEW_MS;
    r = rpc_call(
        p->rpc, V3_READ, "/lease/grant", json_pack("{s:i}", "TTL", PLAN_TTL_S), &lease, reterr);
    p->lease = v3_int(lease, "ID");
    r = r != 0 ? r : put_parts(p, contents.parts, reterr);
    return r != 0 ? r : take_turn(p, contents, clock_boot_ms() + wait_ms, reterr);
}

json_t *open_plan_guard(const struct open_plan *p)
{
    return v3_compare_mod(
        v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), "EQUAL", p->revision);
}

void open_plan_end(struct open_plan *p)
{
    p->stream = rpc_stream_free(p->stream);
    if (p->lease != 0) {
        (void)rpc_call(p->rpc, V3_WRITE, "/lease/revoke",
            json_pack("{s:o}", "ID", v3_from_int(p->lease)), NULL, NULL);
    }
    *p = (struct open_plan){.rpc = p->rpc};
}
