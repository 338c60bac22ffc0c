/* A query for one service reads that prefix, and looks up only the nodes of its instances. These
 * may be newer than the reply's index, which at worst wakes the client once more. Any other query
 * reads the whole catalog. Nodes are visible to each caller who may read some service. */
#include "consul_view.h"

#include <strings.h>

#include "address.h"
#include "consul_wait.h"

const struct consul_member *consul_members(struct consul_request *r, size_t *ret_n)
{
    const struct store_members_reply *all = &r->answer->members;
    struct consul_member *list = arena_calloc(&r->scratch, all->n + 1, sizeof(*list));
    _cleanup_free_ struct store_metrics *metrics = xcalloc(1, sizeof(*metrics));

    store_metrics(r->consul->store, metrics);
    *ret_n = 0;
    for (const struct store_member *m = all->list; m < all->list + all->n; m++) {
        _cleanup_address_ struct address address = {0};
        bool is_self = m->id == r->answer->header.member_id, is_linked = false;

        if (m->n_peer_urls == 0 ||
            address_parse(m->peer_urls[0], ADDRESS_PEER_URL, &address, NULL) < 0) {
            continue;
        }
        for (size_t i = 0; i < metrics->n_peers; i++) {
            is_linked = is_linked || (metrics->peers[i].id == m->id && metrics->peers[i].active);
        }
        list[(*ret_n)++] = (struct consul_member){
            .name = (const char *)arena_copy(&r->scratch, bytes_str(m->name)).data,
            .host = (const char *)arena_copy(&r->scratch, bytes_str(address.host)).data,
            .port = address.port,
            .id = m->id,
            .is_voter = !m->learner,
            .is_self = is_self,
            .is_leader = m->id == r->answer->header.leader,
            .is_reachable = is_self || is_linked};
    }
    return list;
}

static void add(struct consul_request *r, const struct kv *kv)
{
    struct consul_view *v = r->state;

    if (kv == NULL || (v->node != NULL && !bytes_is(catalog_key_node(kv->key), v->node)) ||
        (bytes_starts_with(kv->key, BYTES_LITERAL(CATALOG_SERVICES)) &&
            !consul_may(&r->caller, AUTH_READ, kv->key))) {
        return;
    }
    (void)catalog_view_add(&v->catalog, kv->key, kv->value,
        (struct catalog_revisions){kv->create_revision, kv->mod_revision}, NULL);
    r->state_bytes += sizeof(struct catalog_instance) + kv->key.len + kv->value.len;
}

static void add_made(
    struct consul_request *r, const char *prefix, const char *name, struct strbuf *value)
{
    add(r,
        &(struct kv){.key = consul_key(r, prefix, bytes_str(name)),
            .value = strbuf_bytes(value),
            .create_revision = 1,
            .mod_revision = 1});
    strbuf_clear(value);
}

static void add_member(struct consul_request *r, const struct consul_member *m)
{
    const struct catalog_view *catalog = &((struct consul_view *)r->state)->catalog;
    const struct catalog_node node = {.name = m->name, .address = m->host};
    const struct catalog_instance instance = {
        .service = CONSUL_OWN_SERVICE, .node = m->name, .id = CONSUL_OWN_SERVICE, .port = m->port};
    _cleanup_free_ char *key = catalog_instance_key(&instance);
    _cleanup_strbuf_ struct strbuf value = {0};

    if (catalog_instance_encode(&instance, &value, NULL) < 0) {
        return;
    }
    add_made(r, "", key, &value);
    for (size_t i = 0; i < catalog->n_nodes; i++) {
        if (strcmp(catalog->nodes[i].name, m->name) == 0) {
            return;
        }
    }
    if (catalog_node_encode(&node, &value, NULL) == 0) {
        add_made(r, CATALOG_NODES, m->name, &value);
    }
    if (m->is_reachable) {
        add_made(r, CATALOG_ALIVE, m->name, &value);
    }
}

static uint64_t members_hash(const struct consul_view *v)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    for (const struct consul_member *m = v->members; m < v->members + v->n_members; m++) {
        strbuf_printf(&text, "%s %s %u %d\n", m->name, m->host, m->port, m->is_reachable);
    }
    return bytes_hash(strbuf_bytes(&text));
}

/* No watcher sees a change of the members, and it takes no revision. So an index of the revision at
 * which a view first meets the change may stand for the members before it. */
int64_t consul_view_index(struct consul_request *r)
{
    const struct consul_view *v = r->state;
    struct consul *c = r->consul;
    int64_t index = consul_wait_reply_index(r);
    uint64_t hash;

    if (v->n_members == 0) {
        return index;
    }
    hash = members_hash(v);
    if (hash != c->members_hash) {
        c->members_since = store_header(c->store).revision + (c->members_hash != 0);
        c->members_hash = hash;
    }
    return index >= c->members_since ? index : r->revision;
}

static void finish(struct consul_request *r)
{
    struct consul_view *v = r->state;

    for (size_t i = 0; i < v->n_members; i++) {
        add_member(r, &v->members[i]);
    }
    catalog_view_finish(&v->catalog);
    r->reply.index = consul_view_index(r);
    v->done(r);
}

/* The instances are in the order of their keys, so those of a node are together. */
static void add_node_of(struct consul_request *r, size_t i)
{
    const struct catalog_instance *all = ((struct consul_view *)r->state)->catalog.instances;

    if (i == 0 || strcmp(all[i - 1].node, all[i].node) != 0) {
        add(r, consul_peek(r, CATALOG_NODES, bytes_str(all[i].node)));
        add(r, consul_peek(r, CATALOG_ALIVE, bytes_str(all[i].node)));
    }
}

static void add_nodes(struct consul_request *r)
{
    const struct consul_view *v = r->state;

    consul_loop(r, v->service != NULL ? v->catalog.n_instances : 0, add_node_of, finish);
}

static struct range_request services_of(struct consul_request *r, const struct consul_view *v)
{
    _cleanup_free_ char *prefix = v->service != NULL
        ? catalog_service_prefix(catalog_name_is_valid(v->service) ? v->service : "")
        : xstrdup(CATALOG_SERVICES);

    return consul_below(r, prefix, (struct bytes){0});
}

static void scan_catalog(struct consul_request *r)
{
    const struct consul_view *v = r->state;

    consul_scan(r,
        v->service != NULL ? services_of(r, v) : consul_below(r, CATALOG_KEYS, (struct bytes){0}),
        add, add_nodes);
}

static void on_members(struct consul_request *r)
{
    struct consul_view *v = r->state;

    v->members = consul_members(r, &v->n_members);
    (v->scan != NULL ? v->scan : scan_catalog)(r);
}

static void view_deinit(void *state)
{
    struct consul_view *v = state;

    catalog_view_deinit(&v->catalog);
    if (v->state_deinit != NULL) {
        v->state_deinit(v);
    }
}

void consul_view_read(struct consul_request *r, const struct consul_view *wanted)
{
    const struct range_request ranges[] = {services_of(r, wanted),
        {.key = BYTES_LITERAL(CATALOG_ALIVE), .range_end = BYTES_LITERAL(CATALOG_NODES_END)}};

    *(struct consul_view *)consul_state_new(r, MAX(sizeof(*wanted), wanted->state_size)) = *wanted;
    r->state_deinit = view_deinit;
    if (!consul_may_some(&r->caller, AUTH_READ, ranges[0])) {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
    } else if (consul_wait(r, ranges, ARRAY_SIZE(ranges), 0)) {
        return;
    } else if (wanted->service == NULL || strcasecmp(wanted->service, CONSUL_OWN_SERVICE) == 0) {
        consul_call(r, &(struct store_call){.kind = STORE_MEMBER_LIST}, on_members);
    } else {
        scan_catalog(r);
    }
}
