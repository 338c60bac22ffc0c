/* The store is asked once for each lease, with one request at a time. */
#include "skydns_leases.h"

enum { UNKNOWN_TTL_S = 1, RETRY_MS = 1000 };

struct lease {
    struct hmap_node node;
    struct list link; /* in `unknown` */
    int64_t id;
    size_t refs;
    uint32_t ttl;
};

static struct lease *find(const struct skydns_leases *l, int64_t id)
{
    struct hmap_node *it = hmap_first(&l->all, hmap_hash_u64((uint64_t)id));

    while (it != NULL && container_of(it, struct lease, node)->id != id) {
        it = hmap_next_same(it);
    }
    return it != NULL ? container_of(it, struct lease, node) : NULL;
}

static void ask_next(uv_timer_t *timer);

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct skydns_leases *l = data;
    struct lease *lease = find(l, l->asked);

    l->request = NULL;
    if (reply->outcome == V3_UNREACHABLE) {
        (void)uv_timer_start(&l->timer, ask_next, RETRY_MS, 0);
        return;
    }
    if (lease != NULL) {
        lease->ttl =
            (uint32_t)MIN(MAX(v3_int(reply->body, "grantedTTL"), UNKNOWN_TTL_S), INT32_MAX);
        list_del(&lease->link);
        dns_server_forget(l->server);
    }
    ask_next(&l->timer);
}

static void ask_next(uv_timer_t *timer)
{
    struct skydns_leases *l = container_of(timer, struct skydns_leases, timer);

    if (l->request == NULL && !list_empty(&l->unknown)) {
        l->asked = list_entry(l->unknown.next, struct lease, link)->id;
        l->request = v3_post(l->client, V3_READ, "/lease/timetolive",
            json_pack("{s:o}", "ID", v3_from_int(l->asked)), on_reply, l);
    }
}

const uint32_t *skydns_leases_ref(struct skydns_leases *l, int64_t id)
{
    struct lease *lease;

    if (id == 0) {
        return NULL;
    }
    lease = find(l, id);
    if (lease == NULL) {
        lease = xmalloc(sizeof(*lease));
        *lease = (struct lease){.id = id, .ttl = UNKNOWN_TTL_S};
        hmap_insert(&l->all, &lease->node, hmap_hash_u64((uint64_t)id));
        list_add_tail(&l->unknown, &lease->link);
        ask_next(&l->timer);
    }
    lease->refs++;
    return &lease->ttl;
}

void skydns_leases_unref(struct skydns_leases *l, const uint32_t *ttl)
{
    struct lease *lease = ttl != NULL ? container_of(ttl, struct lease, ttl) : NULL;

    if (lease != NULL && --lease->refs == 0) {
        hmap_remove(&l->all, &lease->node);
        list_del(&lease->link);
        free(lease);
    }
}

void skydns_leases_init(struct skydns_leases *l, struct gateway *g, struct dns_server *server)
{
    *l = (struct skydns_leases){.client = g->client, .server = server};
    list_init(&l->unknown);
    (void)uv_timer_init(g->loop, &l->timer);
}

void skydns_leases_deinit(struct skydns_leases *l)
{
    for (struct hmap_node *node; (node = hmap_pop(&l->all)) != NULL;) {
        free(container_of(node, struct lease, node));
    }
    hmap_deinit(&l->all);
    v3_cancel(l->request);
    uv_close((uv_handle_t *)&l->timer, NULL);
}
