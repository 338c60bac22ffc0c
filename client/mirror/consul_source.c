/* The requests to Consul. Each query is repeated for ever, with the index of its last answer. An
 * answer has all entries of the query; any failure keeps the previous entries. Callbacks store
 * their result and call consul_step, which plans, publishes, and starts the requests that are due.
 */
#include <inttypes.h>

#include "backoff.h"
#include "clock.h"
#include "consul_impl.h"
#include "log.h"
#include "mirror_impl.h"

enum { AGAIN_MS = 1000, ERROR_BYTES_MAX = 200 };

static void on_timer(uv_timer_t *timer);

/* ---- contact ---- */

static void set_contact(struct consul *c, enum sync_contact contact, const char *error)
{
    if (c->contact != contact) {
        c->contact = contact;
        c->handler.on_contact(c->data, contact, error);
    }
}

void consul_tell_failure(struct consul *c, const char *subject, const struct v3_http_result *r)
{
    struct bytes body = r->body, line = bytes_cut(&body, '\n');
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_printf(&text, "%s, asked for %s: ", c->link.shown, subject);
    if (r->too_large) {
        strbuf_printf(&text, "the answer has more than %d bytes", CONSUL_ANSWER_BYTES_MAX);
    } else if (r->error != NULL) {
        strbuf_append_str(&text, r->error);
    } else if (r->status == 200 || r->status == 404) {
        strbuf_append_str(&text, "this is not an answer of Consul's API; is the port right?");
    } else {
        strbuf_printf(&text, "status %ld ", r->status);
        strbuf_append(&text, line.data, MIN(line.len, (size_t)ERROR_BYTES_MAX));
    }
    set_contact(
        c, r->status == 401 || r->status == 403 ? SYNC_REFUSED : SYNC_SILENT, strbuf_cstr(&text));
}

void consul_tell_success(struct consul *c)
{
    bool is_whole = c->txn_due_ms == 0 && !consul_absences_have_failure(c);

    for (size_t i = 0; i < c->n_queries; i++) {
        is_whole = is_whole && c->queries[i]->failures == 0;
    }
    if (is_whole) {
        set_contact(c, SYNC_ONLINE, NULL);
    }
}

/* Any answer will do, since few tokens have this right. */
static void on_facts(void *data, const struct v3_http_result *r)
{
    struct consul *c = data;
    json_auto_t *answer = consul_parse(r->body);

    c->facts_request = NULL;
    if (r->error != NULL) {
        c->facts_due_ms = uv_now(c->timer.loop) + AGAIN_MS;
        consul_tell_failure(c, "its name", r);
    } else {
        consul_pace_answered(c, uv_now(c->timer.loop));
        c->facts = json_object();
        (void)json_object_update(c->facts, json_object_get(answer, "Config"));
        if (c->n_queries == 0) {
            consul_tell_success(c);
        }
    }
    consul_step(c);
}

static void ask_facts(struct consul *c)
{
    _cleanup_free_ char *url = xasprintf("%s/v1/agent/self", c->link.spec.url);
    struct v3_http_spec spec = c->link.spec;

    spec.url = url;
    spec.on_done = on_facts;
    spec.data = c;
    c->facts_request = v3_http_start(c->http, &spec);
}

bool consul_want_facts(struct consul *c)
{
    if (!c->wants_facts) {
        c->wants_facts = true;
        consul_step_soon(c);
    }
    return c->facts != NULL;
}

const char *consul_fact(const struct consul *c, const char *name)
{
    return json_string_value(json_object_get(c->facts, name));
}

/* ---- queries ---- */

static void make_idle(struct query *q)
{
    q->request = NULL;
    q->c->n_running--;
    list_add_tail(&q->c->idle, &q->link);
}

void consul_abort(struct query *q)
{
    if (q->request != NULL) {
        v3_http_abort(q->request);
        make_idle(q);
    }
}

static void take_answer(
    struct query *q, uint64_t index, json_t *answer, struct mirror_entries *entries)
{
    bool is_lost = q->kind == QUERY_KEYS && index < q->index && q->entries.n > 0;

    if (is_lost && entries->n == 0 && !q->is_withheld) {
        log_error("Consul was replaced or restored, and has no key with this prefix. The previous "
                  "keys count until it has any: consul kv import prefix=%s",
            q->prefix + 1);
    }
    q->is_withheld = entries->n == 0 && (q->is_withheld || is_lost);
    q->index = MAX(index, UINT64_C(1));
    q->failures = 0;
    q->has_waited = q->has_waited || q->is_waiting;
    q->due_ms = consul_pace_next(q, uv_now(q->c->timer.loop));
    if (q->kind == QUERY_INSTANCES) {
        (void)consul_set_nodes(q, answer);
    }
    if (q->kind == QUERY_NODES) {
        q->due_ms = consul_set_nodes(q, answer) ? q->due_ms : q->sent_ms + CONSUL_PAUSE_MS;
    } else if (q->is_withheld || (!q->is_in_txn && consul_has_entries(q, entries))) {
        q->due_ms = q->sent_ms + CONSUL_PAUSE_MS;
    } else if (q->tie == 0 && !q->is_in_txn) {
        consul_set_entries(q, entries);
    } else {
        q->is_ahead = true;
    }
    if (q->c->is_brief) {
        q->due_ms = q->sent_ms + AGAIN_MS;
    }
}

static void on_answer(void *data, const struct v3_http_result *r)
{
    static const struct backoff again = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};
    struct query *q = data;
    struct consul *c = q->c;
    uint64_t now_ms = uv_now(c->timer.loop);
    const char *index = r->error == NULL ? v3_http_header(r, "X-Consul-Index") : NULL;
    _cleanup_(mirror_entries_clear) struct mirror_entries entries = {0};
    json_auto_t *answer = r->status == 200 ? consul_parse(r->body) : NULL;

    make_idle(q);
    if (index != NULL &&
        ((r->status == 404 && q->kind == QUERY_KEYS) || consul_decode(q, answer, &entries) == 0)) {
        consul_pace_answered(c, now_ms);
        take_answer(q, strtoull(index, NULL, 10), answer, &entries);
        consul_tell_success(c);
    } else if (consul_narrow_take_denial(q, r)) {
        consul_pace_answered(c, now_ms);
        consul_tell_success(c);
    } else if (consul_pace_is_crowded(c, r, q->sent_ms, now_ms)) {
        q->due_ms = now_ms + CONSUL_PAUSE_MS;
    } else {
        q->has_waited = false;
        q->due_ms = now_ms + backoff_ms(&again, ++q->failures);
        consul_tell_failure(c, q->kind == QUERY_KEYS ? q->prefix : "the catalog", r);
    }
    consul_step(c);
}

static void ask(struct query *q)
{
    struct consul *c = q->c;
    uint64_t wait_ms = consul_pace_wait_ms(q, uv_now(c->timer.loop));
    _cleanup_free_ char *url = consul_link_url(&c->link, q, wait_ms);
    struct v3_http_spec spec = c->link.spec;

    spec.url = url;
    spec.timeout_ms += wait_ms + wait_ms / 16; /* Consul adds up to so much */
    spec.on_done = on_answer;
    spec.data = q;
    list_del(&q->link);
    c->n_running++;
    q->is_waiting = wait_ms != 0;
    q->sent_ms = uv_now(c->timer.loop);
    q->request = v3_http_start(c->http, &spec);
}

/* ---- tied queries ---- */

static void on_txn(void *data, const struct v3_http_result *r)
{
    struct consul *c = data;
    json_auto_t *answer = r->error == NULL && r->status == 200 ? consul_parse(r->body) : NULL;
    bool ok = true;

    c->txn = NULL;
    for (size_t i = 0; i < c->n_queries; i++) {
        _cleanup_(mirror_entries_clear) struct mirror_entries entries = {0};
        struct query *q = c->queries[i];

        if (!q->is_in_txn) {
            continue;
        }
        q->is_in_txn = false;
        ok = ok && consul_decode(q, json_object_get(answer, "Results"), &entries) == 0;
        q->is_ahead = q->is_ahead || !ok;
        if (ok && (entries.n > 0 || !q->is_withheld)) {
            consul_set_entries(q, &entries);
        }
    }
    c->txn_due_ms = ok ? 0 : uv_now(c->timer.loop) + AGAIN_MS;
    if (ok) {
        consul_tell_success(c);
    } else if (!consul_pace_is_crowded(c, r, c->txn_sent_ms, uv_now(c->timer.loop))) {
        consul_tell_failure(c, "a transaction that reads keys", r);
    }
    consul_step(c);
}

/* Leaves out a query without an answer of its own: its right may be missing. */
static void reread(struct consul *c, const struct query *first)
{
    json_auto_t *operations = json_array();
    _cleanup_free_ char *url = xasprintf("%s/v1/txn", c->link.spec.url), *body = NULL;
    struct v3_http_spec spec = c->link.spec;

    for (size_t i = 0; i < c->n_queries; i++) {
        struct query *q = c->queries[i];

        if (q == first || (q->tie != 0 && q->tie == first->tie && q->index != 0)) {
            q->is_ahead = false;
            q->is_in_txn = true;
            (void)json_array_append_new(operations,
                json_pack("{s:{s:s, s:s}}", "KV", "Verb", "get-tree", "Key", q->prefix + 1));
        }
    }
    spec.url = url;
    spec.method = "PUT";
    spec.body = body = json_dumps(operations, JSON_COMPACT);
    spec.on_done = on_txn;
    spec.data = c;
    c->txn_sent_ms = uv_now(c->timer.loop);
    c->txn = v3_http_start(c->http, &spec);
}

static bool has_failing_partner(const struct query *q)
{
    for (size_t i = 0; i < q->c->n_queries && q->tie != 0; i++) {
        const struct query *other = q->c->queries[i];

        if (other->tie == q->tie && other->index != 0 && other->failures > 0) {
            return true;
        }
    }
    return false;
}

/* ---- life ---- */

static void on_timer(uv_timer_t *timer)
{
    consul_step(timer->data);
}

void consul_step_soon(struct consul *c)
{
    (void)uv_timer_start(&c->timer, on_timer, 0, 0);
}

static void abort_all(struct consul *c)
{
    for (size_t i = 0; i < c->n_queries; i++) {
        consul_abort(c->queries[i]);
    }
}

void consul_step(struct consul *c)
{
    uint64_t now = uv_now(c->timer.loop), next = c->txn_due_ms > now ? c->txn_due_ms : UINT64_MAX;

    if (c->needs_plan) {
        bool had_room = c->n_queries <= CONSUL_CONNECTIONS_MAX;

        c->needs_plan = false;
        consul_plan(c);
        if (had_room && c->n_queries > CONSUL_CONNECTIONS_MAX) {
            abort_all(c); /* they would keep their connections for too long */
        }
    }
    if (c->facts == NULL) {
        if (c->facts_due_ms > now) {
            (void)uv_timer_start(&c->timer, on_timer, c->facts_due_ms - now, 0);
        } else if (c->facts_request == NULL && (c->n_queries > 0 || c->wants_facts)) {
            ask_facts(c);
        }
        return;
    }
    consul_publish(c);
    for (size_t i = 0; i < c->n_queries && c->txn == NULL && c->txn_due_ms <= now; i++) {
        const struct query *q = c->queries[c->txn_cursor++ % c->n_queries];

        if (q->is_ahead && !has_failing_partner(q)) {
            reread(c, q);
        }
    }
    next = MIN(next, consul_absences_step(c, now));
    list_for_each_safe (it, &c->idle) {
        struct query *q = list_entry(it, struct query, link);

        if (q->due_ms > now) {
            next = MIN(next, q->due_ms);
        } else if (c->n_running < c->room.n_max) {
            ask(q);
        }
    }
    if (next != UINT64_MAX && !c->needs_plan) {
        (void)uv_timer_start(&c->timer, on_timer, next - now, 0);
    }
}

struct consul *consul_new(uv_loop_t *loop, const struct sync_handler *handler, void *data)
{
    struct consul *c = xcalloc(1, sizeof(*c));

    *c = (struct consul){.handler = *handler,
        .data = data,
        .http = v3_http_new(loop),
        .room.n_max = CONSUL_CONNECTIONS_MAX,
        .revision = (int64_t)clock_wall_ms()};
    list_init(&c->idle);
    list_init(&c->absences.open);
    (void)uv_timer_init(loop, &c->timer);
    c->timer.data = c;
    return c;
}

int consul_configure(struct consul *c, const struct consul_options *o, struct err *reterr)
{
    struct consul_link link;
    int rc = consul_link_init(&link, o, reterr);

    if (rc < 0) {
        return rc;
    }
    arena_deinit(&c->link.arena);
    c->link = link;
    consul_absences_clear(c);
    abort_all(c);
    for (size_t i = 0; i < c->n_queries; i++) {
        c->queries[i]->failures = 1; /* another address or token may show other keys */
        consul_step_soon(c);
    }
    return 0;
}

void consul_be_brief(struct consul *c)
{
    c->is_brief = true;
}

void consul_follow(struct consul *c, struct mirror *m)
{
    free(c->groups);
    c->groups = xcalloc(mirror_n_regions(m) + 1, sizeof(*c->groups));
    c->mirror = m;
    m->consul = c;
    m->is_foreign = true;
    c->needs_plan = c->needs_load = true;
    c->txn_due_ms = 0;
    consul_step_soon(c);
}

bool consul_fills_mirror(const struct mirror *m)
{
    return m != NULL && m->is_foreign;
}

const char *consul_url(const struct consul *c)
{
    return c->link.shown;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct consul *consul_free(struct consul *c)
{
    if (c != NULL) {
        for (size_t i = 0; i < c->n_queries; i++) {
            consul_free_query(c->queries[i]);
        }
        if (c->mirror != NULL) {
            TAKE_PTR(c->mirror)->consul = NULL;
        }
        consul_absences_clear(c);
        consul_narrow_deinit(&c->narrow);
        free(c->queries);
        free(c->groups);
        json_decref(c->facts);
        v3_http_free(c->http);
        arena_deinit(&c->link.arena);
        uv_close((uv_handle_t *)&c->timer, on_closed);
    }
    return NULL;
}
