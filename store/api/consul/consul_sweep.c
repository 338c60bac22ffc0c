/* A sweep is a request of the member itself. It walks through sessions, ended sessions and nodes, a
 * page in each attempt, and stops at a key that needs work until that work is done. It keeps
 * nothing that a new leader would miss. A session that ends late is safe.
 *
 * The leader sweeps at each tick if any key has changed. Followers sweep rarely, for the case that
 * the leader runs without Consul's API. */
#include "consul_sweep.h"

#include <inttypes.h>

#include "catalog.h"
#include "consul_session.h"
#include "log.h"
#include "url_text.h"

enum {
    PAGE_KEYS = 128,
    PAGE_BYTES = 128 * 1024, /* of decoded records */
    FOLLOWER_TICKS = 10,
    NODES_TICKS = 120,
    DEAD_MS = 72 * 60 * 60 * 1000, /* as in Consul */
};

enum phase { PHASE_SESSIONS, PHASE_ENDING, PHASE_NODES, PHASE_NOTES, PHASE_IDLE };

struct consul_sweep {
    struct consul_request request;
    enum phase phase, last_phase;
    struct strbuf from; /* the rest of the next key, behind the phase's prefix */
    bool is_at_work;    /* on that key */
    uint64_t ticks, nodes_due_ticks, wall_ms;
    int64_t swept_revision;
};

static struct consul_sweep *sweep_of(struct consul_request *r)
{
    return container_of(r, struct consul_sweep, request);
}

/* ---- the work for a key; true: it has begun, and ends the attempt ---- */

static bool sweep_session(struct consul_request *r, const struct kv *kv)
{
    struct consul_session s;

    if (!consul_session_decode(kv, &r->scratch, &s) ||
        (sweep_of(r)->phase == PHASE_SESSIONS && !consul_session_is_due(r, &s))) {
        return false;
    }
    consul_session_end(r, &s);
    return true;
}

static bool sweep_node(struct consul_request *r, const struct kv *kv _unused_)
{
    struct bytes node = strbuf_bytes(&sweep_of(r)->from);
    _cleanup_free_ char *now = NULL;
    struct txn_request txn = {0};

    if (consul_peek(r, CATALOG_ALIVE, node) != NULL || consul_peek(r, CONSUL_DEAD, node) != NULL) {
        return false;
    }
    now = xasprintf("%" PRIu64, sweep_of(r)->wall_ms);
    consul_txn_put(r, &txn,
        (struct put_request){.key = consul_key(r, CONSUL_DEAD, node),
            .value = arena_copy(&r->scratch, bytes_str(now))});
    consul_txn_submit(r, &txn, consul_again);
    return true;
}

static void drop_instance(struct consul_request *r, const struct kv *kv)
{
    struct txn_request *txn = r->state;

    if (kv->lease == 0 && txn->n_success < TXN_OPS_MAX &&
        bytes_eq(catalog_key_node(kv->key), strbuf_bytes(&sweep_of(r)->from))) {
        consul_txn_delete(r, txn, consul_key(r, "", kv->key));
    }
}

static void drop_node(struct consul_request *r)
{
    struct bytes node = strbuf_bytes(&sweep_of(r)->from);
    struct txn_request *txn = r->state;

    consul_txn_expect(r, txn, consul_key(r, CATALOG_ALIVE, node), 0);
    if (txn->n_success < TXN_OPS_MAX) {
        consul_txn_delete(r, txn, consul_key(r, CATALOG_NODES, node));
    }
    consul_txn_submit(r, txn, consul_again);
}

static bool sweep_note(struct consul_request *r, const struct kv *kv)
{
    struct bytes node = strbuf_bytes(&sweep_of(r)->from);
    struct txn_request *txn = consul_state_new(r, sizeof(*txn));
    uint64_t since_ms, now_ms = sweep_of(r)->wall_ms;

    if (consul_peek(r, CATALOG_ALIVE, node) != NULL ||
        consul_peek(r, CATALOG_NODES, node) == NULL || !url_number(kv->value, &since_ms)) {
        consul_txn_delete(r, txn, consul_key(r, "", kv->key));
        consul_txn_submit(r, txn, consul_again);
        return true;
    }
    if (now_ms < since_ms || now_ms - since_ms < DEAD_MS) {
        return false;
    }
    consul_scan(r, consul_below(r, CATALOG_SERVICES, (struct bytes){0}), drop_instance, drop_node);
    return true;
}

static const struct {
    const char *prefix;
    bool (*work)(struct consul_request *r, const struct kv *kv);
} phases[PHASE_IDLE] = {
    {CONSUL_SESSIONS, sweep_session},
    {CONSUL_ENDING, sweep_session},
    {CATALOG_NODES, sweep_node},
    {CONSUL_DEAD, sweep_note},
};

/* ---- the walk ---- */

static void on_page(struct consul_request *r)
{
    struct consul_sweep *x = sweep_of(r);
    const struct range_reply *page = &r->answer->range;
    size_t i = 0;

    for (; i < page->n_kvs && (i == 0 || r->scratch.used < PAGE_BYTES); i++) {
        strbuf_clear(&x->from);
        strbuf_append_bytes(
            &x->from, bytes_skip(page->kvs[i].key, strlen(phases[x->phase].prefix)));
        x->is_at_work = phases[x->phase].work(r, &page->kvs[i]);
        if (x->is_at_work) {
            return;
        }
        r->attempts = 0;
    }
    strbuf_append_char(&x->from, '\0');
    if (i == page->n_kvs && !page->more) {
        strbuf_clear(&x->from);
        x->phase = x->phase == x->last_phase ? PHASE_IDLE : x->phase + 1;
    }
    r->attempts = 0;
    consul_again(r);
}

static void read_page(struct consul_request *r)
{
    struct consul_sweep *x = sweep_of(r);
    struct store_call call = {.kind = STORE_RANGE};

    x->is_at_work = false;
    call.range = consul_below(r, phases[x->phase].prefix, (struct bytes){0});
    call.range.key = consul_key(r, phases[x->phase].prefix, strbuf_bytes(&x->from));
    call.range.limit = PAGE_KEYS;
    call.range.serializable = true;
    consul_call(r, &call, on_page);
}

static void again(struct consul_request *r)
{
    struct store *store = r->consul->store;
    const struct requester by = {
        .user = "(consul)", .auth_revision = auth_revision(store_auth(store))};

    if (sweep_of(r)->phase != PHASE_IDLE) {
        consul_attempt(r, (struct consul_caller){.store = store, .by = by});
    }
}

static bool take(struct consul_request *r _unused_)
{
    return true;
}

/* A key whose work fails must not hold up the keys behind it. The next sweep tries it again. */
static void on_failed(struct consul_request *r)
{
    struct consul_sweep *x = sweep_of(r);

    log_debug("the sweep of Consul's sessions will try again: %s", err_text(r->reply.code));
    x->swept_revision = 0;
    if (!x->is_at_work || !store_has_leader(r->consul->store)) {
        x->phase = PHASE_IDLE;
    }
    strbuf_append_char(&x->from, '\0');
    r->attempts = 0;
    consul_again(r);
}

void consul_sweep_tick(struct consul_sweep *x, uint64_t wall_ms)
{
    struct store *store = x->request.consul->store;
    struct store_header header = store_header(store);
    bool has_nodes_due = ++x->ticks >= x->nodes_due_ticks;

    x->wall_ms = wall_ms;
    if (x->phase != PHASE_IDLE || header.leader == 0 || store_is_learner(store) ||
        (header.leader != header.member_id && x->ticks % FOLLOWER_TICKS != 0) ||
        (header.revision == x->swept_revision && !has_nodes_due)) {
        return;
    }
    if (has_nodes_due) {
        x->nodes_due_ticks = x->ticks + NODES_TICKS;
    }
    x->swept_revision = header.revision;
    x->phase = PHASE_SESSIONS;
    x->last_phase = has_nodes_due ? PHASE_NOTES : PHASE_ENDING;
    strbuf_clear(&x->from);
    again(&x->request);
}

struct consul_sweep *consul_sweep_new(struct consul *c)
{
    static const struct consul_owner owner = {.again = again, .take = take, .done = on_failed};
    struct consul_sweep *x = xcalloc(1, sizeof(*x));

    consul_request_init(&x->request, c, &owner);
    x->request.handler = read_page;
    x->phase = PHASE_IDLE;
    return x;
}

struct consul_sweep *consul_sweep_free(struct consul_sweep *x)
{
    if (x != NULL) {
        consul_attempt_end(&x->request);
        arena_deinit(&x->request.scratch);
        strbuf_deinit(&x->from);
        free(x);
    }
    return NULL;
}
