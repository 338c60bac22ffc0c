/* A question lives on a lease that nobody renews: hosts only read a file, so they answer at once or
 * not at all.
 *
 * While a plan is open, the question joins the value of that plan. */
#include "why_ask.h"

#include <errno.h>

#include "clock.h"
#include "commands.h"
#include "escape.h"
#include "plan_answer.h"
#include "plan_question.h"
#include "seal.h"
#include "why_keys.h"

enum {
    ANSWER_MS = PLAN_TTL_S * 1000,
    RACES_MAX = 20, /* with other writers of the open plan */
};

struct asking {
    struct rpc *rpc;
    const struct why_question *q;
    struct seal_keys keys;
    json_t *awaited; /* hosts */
    int64_t lease, number;
};

static struct why_request request_of(const struct asking *a, struct arena *memory)
{
    struct why_request request = {.service = a->q->service,
        .is_of_plan = a->q->is_of_plan,
        .plan = a->q->plan,
        .apply = a->q->apply,
        .run = a->q->run,
        .seal_key = bytes_make(a->keys.public_key, SEAL_KEY_BYTES)};
    const json_t *unused;
    const char *host;

    json_object_foreach(a->awaited, host, unused)
    {
        texts_add(memory, &request.hosts, host);
    }
    return request;
}

static json_t *with_proofs(const struct asking *a, json_t *guard_consume, json_t *put_consume)
{
    json_t *proofs = a->q->proofs, *all = json_pack("[o]", put_consume);

    for (void *it = json_object_iter(proofs); it != NULL; it = json_object_iter_next(proofs, it)) {
        txn_add_nested(all,
            v3_put_operation(bytes_str(json_object_iter_key(it)), BYTES_LITERAL(""), a->lease));
    }
    return json_pack("{s:[o], s:o}", "compare", guard_consume, "success", all);
}

static json_t *opening(const struct asking *a)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *text =
        plan_question_format(&(struct plan_question){.why = request_of(a, &memory)});

    return with_proofs(a, v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), 0),
        v3_put_operation(BYTES_LITERAL(PLAN_OPEN), bytes_str(text), a->lease));
}

static json_t *joining(const struct asking *a, const json_t *open)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *value_memory = NULL, *text = NULL;
    const struct bytes value = v3_bytes(open, "value", &value_memory);
    const int64_t revision = v3_int(open, "mod_revision");
    const struct plan_question question = plan_question_parse(&memory, value, revision);
    const struct why_request request = request_of(a, &memory);

    text = plan_question_add_why(value, question.number, &request);
    return with_proofs(a,
        v3_compare_mod(v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), "EQUAL", revision),
        json_pack("{s:{s:o, s:o, s:b}}", "request_put", "key",
            v3_from_bytes(BYTES_LITERAL(PLAN_OPEN)), "value", v3_from_bytes(bytes_str(text)),
            "ignore_lease", 1));
}

/* The host names the key, and must not make this user read any other key. */
static int read_output(const struct asking *a, const char *host, const struct plan_answer *answer,
    int64_t revision, struct err *reterr)
{
    _cleanup_free_ char *own = xasprintf(PLAN_DIFFS "%s/", host);
    _cleanup_strbuf_ struct strbuf sealed = {0}, output = {0}, shown = {0};
    struct bytes key = answer->output_key;
    json_t *row = json_object_get(a->q->rows, host);
    json_auto_t *reply = NULL;
    int r;

    if (!bytes_starts_with(key, bytes_str(own))) {
        (void)json_object_set_new(row, "note", json_string(answer->note));
        return 0;
    }
    r = rpc_call(a->rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(key), "revision", v3_from_int(revision)),
        &reply, reterr);
    if (r != 0) {
        return r;
    }
    (void)v3_append_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &sealed);
    if (!seal_open(&a->keys, strbuf_bytes(&sealed), &output)) {
        (void)json_object_set_new(row, "note", json_string("the answer cannot be decrypted"));
        return 0;
    }
    if (output.len >= WHY_OUTPUT_BYTES_MAX) {
        output.len = WHY_OUTPUT_BYTES_MAX;
        (void)json_object_set_new(row, "note", json_string("the rest is left out"));
    }
    for (struct bytes rest = strbuf_bytes(&output); rest.len > 0;) {
        text_escape(&shown, bytes_cut(&rest, '\n'));
        strbuf_append_char(&shown, '\n');
    }
    (void)json_object_set_new(row, "output", json_string(strbuf_cstr(&shown)));
    return 0;
}

static int take_answer(const struct asking *a, const json_t *kv, struct err *reterr)
{
    _cleanup_free_ char *key = NULL, *memory = NULL;
    size_t len = v3_bytes(kv, "key", &key).len;
    const char *host = len > strlen(PLAN_ANSWERS) ? key + strlen(PLAN_ANSWERS) : "";
    _cleanup_(plan_answer_deinit) struct plan_answer answer =
        plan_answer_parse(v3_bytes(kv, "value", &memory));

    return answer.number == a->number && answer.is_to_why && json_object_del(a->awaited, host) == 0
        ? read_output(a, host, &answer, v3_int(kv, "mod_revision"), reterr)
        : 0;
}

static int collect(const struct asking *a, struct err *reterr)
{
    json_t *range = v3_keys(BYTES_LITERAL(PLAN_ANSWERS), BYTES_LITERAL(PLAN_ANSWERS_END));
    uint64_t now = clock_boot_ms(), deadline_ms = now + ANSWER_MS;
    struct rpc_stream *stream = NULL;
    int r;

    (void)json_object_set_new(range, "start_revision", v3_from_int(a->number));
    r = rpc_stream_open(
        a->rpc, "/watch", json_pack("{s:o}", "create_request", range), &stream, reterr);
    for (; r == 0 && json_object_size(a->awaited) > 0 && now < deadline_ms; now = clock_boot_ms()) {
        json_auto_t *result = NULL;

        r = rpc_stream_next(stream, (int)(deadline_ms - now), &result, reterr);
        if (v3_bool(result, "canceled")) {
            r = err_set(reterr, V3_REFUSED, "%s", v3_text(result, "cancel_reason"));
        }
        v3_for_each (event, json_object_get(result, "events")) {
            if (r == 0) {
                r = take_answer(a, json_object_get(event, "kv"), reterr);
            }
        }
    }
    rpc_stream_free(stream);
    return r == V3_UNREACHABLE && now >= deadline_ms
        ? err_set(reterr, r, "the agent does not answer; its log may say why")
        : r;
}

static int put_question(struct asking *a, json_t *txn_consume, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(a->rpc, V3_WRITE, "/kv/txn", txn_consume, &reply, reterr);

    a->number = v3_bool(reply, "succeeded") ? v3_revision(reply) : 0;
    return r;
}

/* Leaves a->number at 0 after too many races. */
static int place_question(struct asking *a, struct err *reterr)
{
    int r = put_question(a, opening(a), reterr);

    for (int tries = 0; r == 0 && a->number == 0 && tries < RACES_MAX; tries++) {
        json_auto_t *reply = NULL;
        const json_t *open;
        json_t *txn;

        r = rpc_call(a->rpc, V3_READ, "/kv/range",
            v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), &reply, reterr);
        if (r != 0) {
            return r;
        }
        open = json_array_get(json_object_get(reply, "kvs"), 0);
        txn = open != NULL ? joining(a, open) : opening(a);
        r = put_question(a, txn, reterr);
    }
    return r;
}

static int try_asking(struct asking *a, struct err *reterr)
{
    json_auto_t *lease = NULL;
    int r = rpc_call(
        a->rpc, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", PLAN_TTL_S), &lease, reterr);

    if (r != 0) {
        return r;
    }
    a->lease = v3_int(lease, "ID");
    r = place_question(a, reterr);
    if (a->number != 0) {
        r = collect(a, reterr);
    }
    (void)rpc_call(a->rpc, V3_WRITE, "/lease/revoke",
        json_pack("{s:o}", "ID", v3_from_int(a->lease)), NULL, NULL);
    return r;
}

int why_ask(struct rpc *rpc, const struct why_question *q, struct err *reterr)
{
    json_auto_t *awaited = json_object();
    struct asking a = {.rpc = rpc, .q = q, .awaited = awaited};
    int r;

    for (void *it = json_object_iter(q->rows); it != NULL;
        it = json_object_iter_next(q->rows, it)) {
        (void)json_object_set_new(awaited, json_object_iter_key(it), json_true());
    }
    if (!seal_keys_make(&a.keys)) {
        return err_set(reterr, -ENOTSUP, "OpenSSL cannot make a key of X25519");
    }
    r = try_asking(&a, reterr);
    if (r != 0) {
        return r;
    }
    return a.number == 0 ? err_set(reterr, CMD_SAID_NO,
                               "a plan is still open; decree log " PLAN_OPEN " shows its user")
                         : 0;
}
