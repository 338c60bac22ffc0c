/* A lease without a holder serves further answers while it is young. An older lease is renewed
 * first: a new lease would cost two entries in the log, for its grant and for its end. */
#include "answer_key.h"

#include "clock.h"
#include "grpc.h"
#include "participant.h"
#include "plan_keys.h"

static bool has_usable_lease(const struct answer_sender *s)
{
    const struct answer_lease *lease = s->lease;

    if (lease->id == 0 || lease->is_held) {
        return lease->id != 0;
    }
    return clock_boot_ms() - lease->renewed_ms < TURN_RENEW_MS && lease->ttl_s == s->lease_s;
}

static void on_put(void *data, const struct v3_reply *reply)
{
    struct answer_sender *s = data;

    s->request = NULL;
    if (reply->grpc_code == GRPC_NOT_FOUND && s->lease->id == s->used_lease) {
        s->lease->id = 0;
    }
    answer_cancel(s);
    s->done(s, reply);
}

static void put(struct answer_sender *s)
{
    json_t *puts = json_array();

    s->used_lease = s->lease->id;
    s->lease->has_further = s->lease->has_further || s->keys.n > 1;
    for (const struct tree_entry *e = s->keys.entries; e < s->keys.entries + s->keys.n; e++) {
        (void)json_array_append_new(puts, v3_put_operation(e->key, e->value, s->used_lease));
    }
    s->request = v3_post(s->lease->client, V3_FENCED, "/kv/txn",
        json_pack("{s:O*, s:o}", "compare", s->guards, "success", puts), on_put, s);
}

static void on_granted(void *data, const struct v3_reply *reply)
{
    struct answer_sender *s = data;

    s->request = NULL;
    if (reply->outcome != V3_OK) {
        answer_cancel(s);
        s->done(s, reply);
        return;
    }
    if (!has_usable_lease(s)) { /* else this lease ends unused */
        s->lease->id = v3_int(reply->body, "ID");
        s->lease->ttl_s = s->lease_s;
        s->lease->has_further = false;
        s->lease->renewed_ms = s->sent_ms;
    }
    put(s);
}

static void grant(struct answer_sender *s)
{
    s->sent_ms = clock_boot_ms();
    s->request = v3_post(s->lease->client, V3_HARMLESS, "/lease/grant",
        json_pack("{s:i}", "TTL", s->lease_s), on_granted, s);
}

static bool can_renew(const struct answer_sender *s)
{
    const struct answer_lease *lease = s->lease;

    if (lease->id == 0 || lease->has_further || lease->ttl_s != s->lease_s) {
        return false;
    }
    return clock_boot_ms() - lease->renewed_ms < (uint64_t)lease->ttl_s * 1000;
}

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct answer_sender *s = data;

    if (v3_int(json_object_get(reply->body, "result"), "TTL") <= 0 ||
        s->lease->id != s->used_lease) {
        grant(s);
        return;
    }
    s->lease->renewed_ms = MAX(s->lease->renewed_ms, s->sent_ms);
    put(s);
}

static void renew(struct answer_sender *s)
{
    s->sent_ms = clock_boot_ms();
    s->used_lease = s->lease->id;
    s->request = v3_post(s->lease->client, V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(s->used_lease)), on_renewed, s);
}

void answer_send(struct answer_sender *s, struct answer answer)
{
    _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", answer.host);

    answer_cancel(s);
    s->guards = answer.guards_consume;
    s->lease_s = answer.lease_s != 0 ? answer.lease_s : TURN_LEASE_S;
    tree_add(&s->keys, (struct tree_entry){.key = bytes_str(key), .value = bytes_str(answer.text)});
    for (size_t i = 0; answer.further != NULL && i < answer.further->n; i++) {
        tree_add(&s->keys, answer.further->entries[i]);
    }
    if (has_usable_lease(s)) {
        put(s);
        return;
    }
    (can_renew(s) ? renew : grant)(s);
}

bool answer_is_under_way(const struct answer_sender *s)
{
    return s->request != NULL;
}

void answer_cancel(struct answer_sender *s)
{
    s->request = v3_cancel(s->request);
    json_decref(TAKE_PTR(s->guards));
    tree_deinit(&s->keys);
    s->keys = (struct tree){0};
}
