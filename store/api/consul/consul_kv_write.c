/* PUT and DELETE of /v1/kv, and /v1/txn: from the request to operations (consul_ops.h), and from
 * their outcome to the reply. A function that returns false has sent an error. */
#include "base64.h"
#include "consul_endpoints.h"
#include "consul_ops.h"
#include "url_text.h"

enum {
    OPS_MAX = 128,
    TXN_BODY_BYTES_MAX = 1 << 20, /* twice Consul's limit; jansson needs 10 ms */
};

/* ---- a single key ---- */

static void on_single_done(struct consul_request *r)
{
    const struct consul_ops *ops = r->state;

    if (ops->n_failures == 0 || ops->failures[0].status == 200) {
        consul_reply_bool(r, ops->n_failures == 0);
    } else if (ops->failures[0].status == 403) {
        consul_fail(r, DECREE_EPERMISSION_DENIED);
    } else {
        consul_error(r, ops->failures[0].status, "%s", ops->failures[0].what);
    }
}

static bool read_number(struct consul_request *r, const char *name, uint64_t *ret)
{
    const char *text = consul_param(r, name);

    if (text != NULL && !url_number(bytes_str(text), ret)) {
        consul_error(r, 500, "Invalid value for ?%s: use a number from 0 to 2^64-1", name);
        return false;
    }
    return true;
}

struct variant {
    const char *param;
    enum consul_verb verb;
};

static void run_single(
    struct consul_request *r, enum consul_verb plain, const struct variant *variants, size_t n)
{
    struct consul_op *op = arena_alloc(&r->scratch, sizeof(*op));
    const char *chosen = NULL;

    *op = (struct consul_op){.verb = plain, .key = consul_key(r, "/", r->rest), .value = r->body};
    for (size_t i = 0; i < n; i++) {
        const char *value = consul_param(r, variants[i].param);

        if (value != NULL && chosen != NULL) {
            consul_error(r, 400, "Conflicting flags: %s and %s", chosen, variants[i].param);
            return;
        }
        if (value != NULL) {
            chosen = variants[i].param;
            op->verb = variants[i].verb;
            op->session = value;
        }
    }
    if (r->rest.len == 0 && op->verb != KV_DELETE_TREE) {
        consul_error(r, 400, "Missing key name");
    } else if (read_number(r, "flags", &op->flags) && read_number(r, "cas", &op->index)) {
        consul_ops_run(r, &(struct consul_ops){.list = op, .n = 1, .done = on_single_done});
    }
}

void consul_kv_put(struct consul_request *r)
{
    static const struct variant variants[] = {
        {"cas", KV_CAS}, {"acquire", KV_LOCK}, {"release", KV_UNLOCK}};

    run_single(r, KV_SET, variants, ARRAY_SIZE(variants));
}

void consul_kv_delete(struct consul_request *r)
{
    static const struct variant variants[] = {{"cas", KV_DELETE_CAS}, {"recurse", KV_DELETE_TREE}};

    run_single(r, KV_DELETE, variants, ARRAY_SIZE(variants));
}

/* ---- txns ---- */

static void write_failures(struct consul_request *r, const struct consul_ops *ops)
{
    consul_out_literal(&r->out, "Results", "null");
    consul_out_open(&r->out, "Errors", '[');
    for (size_t i = 0; i < ops->n_failures; i++) {
        consul_out_open(&r->out, NULL, '{');
        consul_out_number(&r->out, "OpIndex", ops->failures[i].op);
        consul_out_text(&r->out, "What", ops->failures[i].what);
        consul_out_close(&r->out, '}');
        if (ops->failures[i].status == 403) {
            r->reply.code = DECREE_EPERMISSION_DENIED;
        }
    }
    consul_out_close(&r->out, ']');
}

static void write_results(struct consul_request *r, const struct consul_ops *ops)
{
    consul_out_open(&r->out, "Results", '[');
    for (size_t i = 0; i < ops->n_results; i++) {
        consul_out_open(&r->out, NULL, '{');
        consul_entry_write(&r->out, "KV", &ops->results[i]);
        consul_out_close(&r->out, '}');
    }
    consul_out_close(&r->out, ']');
    consul_out_literal(&r->out, "Errors", "null");
}

static void on_txn_done(struct consul_request *r)
{
    const struct consul_ops *ops = r->state;

    consul_out_open(&r->out, NULL, '{');
    (ops->n_failures != 0 ? write_failures : write_results)(r, ops);
    consul_out_close(&r->out, '}');
    r->reply.index = consul_ops_only_read(ops) ? r->revision : 0;
    consul_reply(r, ops->n_failures != 0 ? 409 : 200);
}

static const char *keep_text(struct consul_request *r, const char *text)
{
    return (const char *)arena_copy(&r->arena, bytes_str(text)).data;
}

/* Returns NULL, or the name of a bad field. */
static const char *parse_op(struct consul_request *r, json_t *kv, struct consul_op *op)
{
    static const char *const verbs[] = {
#define X(constant, name, right) [KV_##constant] = (name),
        CONSUL_VERBS(X)
#undef X
    };
    const char *bad = json_is_object(kv) ? NULL : "KV";
    _cleanup_strbuf_ struct strbuf value = {0};
    int verb;

    op->verb_name = keep_text(r, consul_json_text(kv, "Verb", &bad));
    verb = names_find(verbs, ARRAY_SIZE(verbs), op->verb_name);
    op->verb = verb >= 0 ? (enum consul_verb)verb : KV_UNKNOWN;
    op->key =
        arena_copy(&r->arena, consul_key(r, "/", bytes_str(consul_json_text(kv, "Key", &bad))));
    op->session = keep_text(r, consul_json_text(kv, "Session", &bad));
    op->flags = consul_json_number(kv, "Flags", &bad);
    op->index = consul_json_number(kv, "Index", &bad);
    if (base64_decode(&value, bytes_str(consul_json_text(kv, "Value", &bad))) < 0) {
        return "Value (base64)";
    }
    op->value = arena_copy(&r->arena, strbuf_bytes(&value));
    return bad;
}

static bool parse_ops(struct consul_request *r, const json_t *all)
{
    size_t n = json_array_size(all);
    struct consul_op *list = arena_calloc(&r->arena, n + 1, sizeof(*list));
    struct consul_ops *ops = arena_alloc(&r->arena, sizeof(*ops));

    for (size_t i = 0; i < n; i++) {
        json_t *item = json_array_get(all, i);
        const char *bad = parse_op(r, consul_json_field(item, "KV"), &list[i]);

        if (consul_json_field(item, "Node") != NULL || consul_json_field(item, "Service") != NULL ||
            consul_json_field(item, "Check") != NULL) {
            consul_error(r, 501, "Decree does not support nodes, services and checks in a txn");
            return false;
        }
        if (bad != NULL) {
            consul_error(r, 400, "Failed to parse body: operation %zu has an invalid %s", i, bad);
            return false;
        }
    }
    *ops = (struct consul_ops){.list = list, .n = n, .wants_results = true, .done = on_txn_done};
    r->parsed = ops;
    return true;
}

static bool parse_txn(struct consul_request *r)
{
    _cleanup_err_ struct err err = {0};
    json_auto_t *all = NULL;

    if (r->body.len > TXN_BODY_BYTES_MAX) {
        consul_error(r, 413, "Request body(%zu bytes) too large, max size: %d bytes", r->body.len,
            TXN_BODY_BYTES_MAX);
        return false;
    }
    all = consul_json_load(r->body, &err);
    if (!json_is_array(all)) {
        consul_error(r, err.code == -E2BIG ? 413 : 400, "Failed to parse body: %s",
            all == NULL ? err.text : "expected a list of operations");
        return false;
    }
    if (json_array_size(all) > OPS_MAX) {
        consul_error(r, 413, "Transaction contains too many operations (%zu > %d)",
            json_array_size(all), OPS_MAX);
        return false;
    }
    return parse_ops(r, all);
}

void consul_kv_txn(struct consul_request *r)
{
    if (r->parsed != NULL || parse_txn(r)) {
        consul_ops_run(r, r->parsed);
    }
}
