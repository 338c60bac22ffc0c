/* PUT /v1/session/create:
 *
 *     body --> members --> instances of the node --> look at node and checks --> lease --> txn
 *
 * The session notes in which key of the catalog each of its checks is. A member counts as a node
 * that never fails, unless its host is in the catalog under the same name. A function that returns
 * false has sent an error. */
#include <inttypes.h>

#include "catalog.h"
#include "consul_endpoints.h"
#include "consul_session.h"
#include "duration.h"

enum {
    BODY_BYTES_MAX = 8192,
    TTL_MIN_MS = 10 * 1000,
    TTL_MAX_MS = 24 * 60 * 60 * 1000,
    DELAY_DEFAULT_MS = 15 * 1000,
    DELAY_SECONDS_BELOW = 1000, /* a larger number is nanoseconds */
    NS_PER_MS = 1000 * 1000,
};

static const struct duration_rule any_duration = {.max_ms = INT64_MAX / NS_PER_MS};

struct creation {
    struct consul_session session;
    uint64_t ttl_ms;
    bool is_on_member;
};

static const char *keep(struct consul_request *r, const char *prefix, const char *text)
{
    return (const char *)consul_key(r, prefix, bytes_str(text)).data;
}

/* ---- the body ---- */

static uint64_t read_delay_ns(json_t *body, const char **ret_bad)
{
    const json_t *value = consul_json_field(body, "LockDelay");
    uint64_t n = DELAY_DEFAULT_MS;

    if (value != NULL && !json_is_string(value)) {
        n = consul_json_number(body, "LockDelay", ret_bad);
        return n < DELAY_SECONDS_BELOW ? n * 1000 * NS_PER_MS : n;
    }
    if (value != NULL && duration_parse(json_string_value(value), &any_duration, &n, NULL) < 0) {
        *ret_bad = "LockDelay";
    }
    return n * NS_PER_MS;
}

static void read_checks(
    struct consul_request *r, json_t *body, const char *name, const char **ret_bad)
{
    struct consul_session *s = &((struct creation *)r->state)->session;
    const json_t *list = consul_json_field(body, name);

    if (list != NULL && !json_is_array(list)) {
        *ret_bad = name;
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *item = json_array_get(list, i);
        const char *id =
            json_string_value(json_is_object(item) ? consul_json_field(item, "ID") : item);

        if (id == NULL || s->n_checks == ARRAY_SIZE(s->checks)) {
            *ret_bad = id == NULL ? name : "number of checks (at most 8)";
            return;
        }
        s->checks[s->n_checks++] = (struct consul_session_check){
            .id = keep(r, "", id), .is_of_service = json_is_object(item)};
    }
}

static bool read_fields(struct consul_request *r, struct creation *x, json_t *body)
{
    struct consul_session *s = &x->session;
    const char *bad = json_is_object(body) || json_is_null(body) ? NULL : "body: no JSON object";
    const char *behavior = consul_json_text(body, "Behavior", &bad);
    _cleanup_err_ struct err err = {0};

    s->name = keep(r, "", consul_json_text(body, "Name", &bad));
    s->node = keep(r, "", consul_json_text(body, "Node", &bad));
    s->ttl = keep(r, "", consul_json_text(body, "TTL", &bad));
    s->lock_delay_ns = read_delay_ns(body, &bad);
    s->deletes = strcmp(behavior, "delete") == 0;
    if (consul_json_field(body, "Checks") == NULL &&
        consul_json_field(body, "NodeChecks") == NULL) {
        s->checks[s->n_checks++].id = CONSUL_SERF_CHECK;
    }
    read_checks(r, body, "Checks", &bad);
    read_checks(r, body, "NodeChecks", &bad);
    read_checks(r, body, "ServiceChecks", &bad);
    if (bad != NULL) {
        consul_error(r, 400, "Request decode failed: invalid %s", bad);
    } else if (behavior[0] != '\0' && !s->deletes && strcmp(behavior, "release") != 0) {
        consul_error(r, 500, "Invalid Behavior setting '%s'", behavior);
    } else if (s->ttl[0] != '\0' && duration_parse(s->ttl, &any_duration, &x->ttl_ms, &err) < 0) {
        consul_error(r, 500, "Session TTL '%s' invalid: %s", s->ttl, err.text);
    } else if (x->ttl_ms != 0 && (x->ttl_ms < TTL_MIN_MS || x->ttl_ms > TTL_MAX_MS)) {
        consul_error(r, 500, "Invalid Session TTL '%" PRIu64 "', must be between [10s=24h0m0s]",
            x->ttl_ms * NS_PER_MS);
    } else {
        return true;
    }
    return false;
}

static bool read_body(struct consul_request *r, struct creation *x)
{
    _cleanup_err_ struct err err = {0};
    json_auto_t *body = NULL;

    if (r->body.len > BODY_BYTES_MAX) {
        consul_error(r, 413, "Request body too large, max size: %d bytes", BODY_BYTES_MAX);
        return false;
    }
    body = r->body.len != 0 ? consul_json_load(r->body, &err) : json_null();
    if (body == NULL) {
        consul_error(r, 400, "Request decode failed: %s", err.text);
        return false;
    }
    return read_fields(r, x, body);
}

/* ---- steps ---- */

static void on_written(struct consul_request *r)
{
    const struct creation *x = r->state;

    consul_out_open(&r->out, NULL, '{');
    consul_out_text(&r->out, "ID", x->session.id);
    consul_out_close(&r->out, '}');
    consul_reply(r, 200);
}

static const char *new_id(struct consul_request *r)
{
    char id[CONSUL_ID_LEN + 1];
    uint16_t n[8];

    r->consul->random(n, sizeof(n));
    (void)snprintf(id, sizeof(id), "%04x%04x-%04x-%04x-%04x-%04x%04x%04x", n[0], n[1], n[2], n[3],
        n[4], n[5], n[6], n[7]);
    return keep(r, "", id);
}

static void write_record(struct consul_request *r)
{
    struct creation *x = r->state;
    struct consul_session *s = &x->session;
    struct txn_request txn = {0};

    s->id = new_id(r);
    if (x->ttl_ms != 0) {
        s->lease = r->answer->lease.id;
        consul_txn_put(r, &txn,
            (struct put_request){
                .key = consul_key(r, CONSUL_BEATS, bytes_str(s->id)), .lease = s->lease});
    }
    consul_txn_put(r, &txn,
        (struct put_request){.key = consul_key(r, CONSUL_SESSIONS, bytes_str(s->id)),
            .value = consul_session_encode(s, &r->scratch)});
    consul_txn_submit(r, &txn, on_written);
}

static bool checks_pass(struct consul_request *r, struct consul_session *s, bool has_record)
{
    for (struct consul_session_check *c = s->checks; c < s->checks + s->n_checks; c++) {
        int status;

        if (strcmp(c->id, CONSUL_SERF_CHECK) == 0) {
            c->key = has_record ? keep(r, CATALOG_ALIVE, s->node) : "";
        } else if (c->key == NULL) {
            c->key = keep(r, CATALOG_NODES, s->node);
        }
        status = consul_session_check_status(r, c);
        if (status < 0 || status == CATALOG_CRITICAL) {
            consul_error(r, 500,
                status < 0 ? "Missing check '%s' registration" : "Check '%s' is in critical state",
                c->id);
            return false;
        }
    }
    return true;
}

static void judge(struct consul_request *r)
{
    struct creation *x = r->state;
    bool has_record = consul_peek(r, CATALOG_NODES, bytes_str(x->session.node)) != NULL;
    /* Consul's clients count on twice the TTL. */
    const struct store_call grant = {
        .kind = STORE_LEASE_GRANT, .lease_grant = {.ttl = (int64_t)(2 * x->ttl_ms + 999) / 1000}};

    if (!has_record && !x->is_on_member) {
        consul_error(r, 500, "Missing node registration");
    } else if (!checks_pass(r, &x->session, has_record)) {
        return;
    } else if (x->ttl_ms != 0) {
        consul_call(r, &grant, write_record);
    } else {
        write_record(r);
    }
}

static void look(struct consul_request *r)
{
    consul_look(r, judge);
}

static void find_checks(struct consul_request *r, const struct kv *kv)
{
    struct consul_session *s = &((struct creation *)r->state)->session;
    _cleanup_arena_ struct arena arena = {0};
    struct catalog_instance instance;

    if (!bytes_is(catalog_key_node(kv->key), s->node) ||
        catalog_instance_decode(kv->key, kv->value, &arena, &instance, NULL) < 0) {
        return;
    }
    for (struct consul_session_check *c = s->checks; c < s->checks + s->n_checks; c++) {
        for (size_t i = 0; i < instance.n_checks && c->key == NULL; i++) {
            if (strcmp(instance.checks[i].id, c->id) == 0) {
                c->key = (const char *)consul_key(r, "", kv->key).data;
            }
        }
    }
}

static void on_members(struct consul_request *r)
{
    struct creation *x = r->state;
    struct consul_session *s = &x->session;

    for (size_t i = 0; i < r->answer->members.n; i++) {
        const struct store_member *m = &r->answer->members.list[i];

        if (s->node[0] == '\0' && m->id == r->answer->header.member_id) {
            s->node = keep(r, "", m->name);
        }
        x->is_on_member = x->is_on_member || strcmp(s->node, m->name) == 0;
    }
    if (s->n_checks == 0 || (s->n_checks == 1 && strcmp(s->checks[0].id, CONSUL_SERF_CHECK) == 0)) {
        look(r);
    } else {
        consul_scan(r, consul_below(r, CATALOG_SERVICES, (struct bytes){0}), find_checks, look);
    }
}

void consul_session_create(struct consul_request *r)
{
    struct creation *x = consul_state_new(r, sizeof(*x));

    /* A session may stay for ever, so a mere reader could fill the store. */
    if (!consul_may_some(&r->caller, AUTH_WRITE, consul_below(r, "/", (struct bytes){0}))) {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
        return;
    }
    if (!read_body(r, x)) {
        return;
    }
    if (x->session.node[0] == '\0') {
        x->session.node = (const char *)consul_key(r, "", r->node).data;
    }
    x->session.user = auth_is_enabled(store_auth(r->consul->store)) ? r->caller.by.user : "";
    consul_call(r, &(struct store_call){.kind = STORE_MEMBER_LIST}, on_members);
}
