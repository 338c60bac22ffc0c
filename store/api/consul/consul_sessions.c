/* /v1/session, except for the creation. Any user sees all sessions. Only its maker and root renew
 * or destroy a session: an id is no secret, since each reader of a locked key sees it. */
#include <strings.h>

#include "consul_endpoints.h"
#include "consul_session.h"
#include "consul_wait.h"

static struct consul_session *find(struct consul_request *r, const char *prefix)
{
    struct consul_session *s = consul_state_new(r, sizeof(*s));

    return consul_session_decode(consul_peek(r, prefix, r->rest), &r->scratch, s) ? s : NULL;
}

static bool is_foreign(const struct consul_request *r, const struct consul_session *s)
{
    return s->user[0] != '\0' && !consul_caller_acts_for(&r->caller, s->user);
}

static void reply_with(struct consul_request *r, const struct consul_session *s)
{
    consul_out_open(&r->out, NULL, '[');
    if (s != NULL) {
        consul_session_write(&r->out, s);
    }
    consul_out_close(&r->out, ']');
    consul_reply(r, 200);
}

static void reply_not_found(struct consul_request *r)
{
    consul_error(r, 404, "Session id '%s' not found", (const char *)r->rest.data);
}

static void on_kept_alive(struct consul_request *r)
{
    if (r->answer->lease.ttl > 0) {
        reply_with(r, r->state);
    } else {
        reply_not_found(r);
    }
}

static void renew(struct consul_request *r)
{
    const struct consul_session *s = find(r, CONSUL_SESSIONS);

    if (s == NULL) {
        reply_not_found(r);
    } else if (is_foreign(r, s)) {
        consul_fail(r, DECREE_EPERMISSION_DENIED);
    } else if (s->lease == 0) {
        reply_with(r, s);
    } else {
        consul_call(r,
            &(struct store_call){.kind = STORE_LEASE_KEEPALIVE, .lease_id = {.id = s->lease}},
            on_kept_alive);
    }
}

void consul_session_renew(struct consul_request *r)
{
    consul_look(r, renew);
}

static void destroy(struct consul_request *r)
{
    const struct consul_session *s = find(r, CONSUL_SESSIONS);

    s = s != NULL ? s : find(r, CONSUL_ENDING);
    if (s == NULL) {
        consul_reply_bool(r, true);
    } else if (is_foreign(r, s)) {
        consul_fail(r, DECREE_EPERMISSION_DENIED);
    } else {
        consul_session_end(r, s);
    }
}

void consul_session_destroy(struct consul_request *r)
{
    consul_look(r, destroy);
}

static void show(struct consul_request *r)
{
    r->reply.index = consul_wait_reply_index(r);
    reply_with(r, find(r, CONSUL_SESSIONS));
}

void consul_session_info(struct consul_request *r)
{
    const struct range_request record = {.key = consul_key(r, CONSUL_SESSIONS, r->rest)};

    if (!consul_wait(r, &record, 1, 0)) {
        consul_look(r, show);
    }
}

static void list_session(struct consul_request *r, const struct kv *kv)
{
    _cleanup_arena_ struct arena arena = {0};
    struct consul_session s;

    if (consul_session_decode(kv, &arena, &s) &&
        (r->rest.len == 0 || strcasecmp(s.node, (const char *)r->rest.data) == 0)) {
        consul_session_write(&r->out, &s);
    }
}

static void on_listed(struct consul_request *r)
{
    consul_out_close(&r->out, ']');
    r->reply.index = consul_wait_reply_index(r);
    consul_reply(r, 200);
}

void consul_session_list(struct consul_request *r)
{
    const struct range_request all = consul_below(r, CONSUL_SESSIONS, (struct bytes){0});

    if (!consul_wait(r, &all, 1, 0)) {
        consul_out_open(&r->out, NULL, '[');
        consul_scan(r, all, list_session, on_listed);
    }
}
