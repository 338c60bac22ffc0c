/* catalog/services: each name with the tags of all its instances. A scan gathers the instances,
 * which come in the order of their services. A loop then writes the tags that are new for their
 * service.
 *
 * As in a view, an instance counts only if it has a lease or a node. The node may be newer than
 * the reply's index, which at worst wakes the client once more. */
#include <strings.h>

#include "consul_endpoints.h"
#include "consul_view.h"
#include "name_set.h"

/* Its texts lie in the scratch memory of the request. */
struct instance {
    struct consul_tags tags;
    struct bytes node;
};

/* The state of the request. */
struct listing {
    struct consul_view view;
    struct instance *instances; /* owned */
    size_t n;
    bool may_read_all;

    struct bytes written; /* the texts of the last listed instance; empty before the first */
    struct name_set tags; /* that its service has so far */
    bool has_own_service; /* CONSUL_OWN_SERVICE needs no further entry */
};

/* ---- the scan ---- */

static void add_instance(struct consul_request *r, const struct kv *kv)
{
    struct listing *l = r->state;
    struct consul_tags tags;

    if (!l->may_read_all && !consul_may(&r->caller, AUTH_READ, kv->key)) {
        return;
    }
    tags = consul_tags_of(&r->consul->tags, kv);
    if (tags.texts.len == 0) {
        return;
    }
    tags.texts = arena_copy(&r->scratch, tags.texts);
    LIST_ADD(l->instances, l->n) =
        (struct instance){tags, arena_copy(&r->scratch, catalog_key_node(kv->key))};
    r->state_bytes += sizeof(struct instance);
}

/* ---- the reply ---- */

static bool has_node(struct consul_request *r, struct bytes name)
{
    const struct consul_view *v = r->state;
    const struct kv *kv = consul_peek(r, CATALOG_NODES, name);
    _cleanup_arena_ struct arena memory = {0};
    struct catalog_node node;

    for (size_t i = 0; i < v->n_members; i++) {
        if (bytes_is(name, v->members[i].name)) {
            return true;
        }
    }
    return kv != NULL && catalog_node_decode(kv->key, kv->value, &memory, &node, NULL) == 0;
}

static void end_service(struct consul_request *r)
{
    struct listing *l = r->state;

    if (l->written.len > 0) {
        consul_out_close(&r->out, ']');
    }
    name_set_deinit(&l->tags);
}

/* The members are instances without tags. */
static void write_own_service(struct consul_request *r)
{
    struct listing *l = r->state;

    if (!l->has_own_service) {
        consul_out_open(&r->out, CONSUL_OWN_SERVICE, '[');
        consul_out_close(&r->out, ']');
    }
    l->has_own_service = true;
}

static void begin_service(struct consul_request *r, const char *name)
{
    struct listing *l = r->state;
    const int order = strcasecmp(name, CONSUL_OWN_SERVICE);

    end_service(r);
    l->has_own_service = l->has_own_service || order == 0;
    /* The key "consul-x/" comes before "consul/", so such a name does not prove its absence. */
    if (order > 0 && strncasecmp(name, CONSUL_OWN_SERVICE, strlen(CONSUL_OWN_SERVICE)) != 0) {
        write_own_service(r);
    }
    consul_out_open(&r->out, name, '[');
}

static void write_instance(struct consul_request *r, size_t i)
{
    struct listing *l = r->state;
    const struct instance *x = &l->instances[i];
    struct bytes rest = x->tags.texts;
    const char *service = (const char *)bytes_cut(&rest, '\0').data;

    if (bytes_eq(x->tags.texts, l->written) || (!x->tags.is_leased && !has_node(r, x->node))) {
        return;
    }
    if (l->written.len == 0 || strcasecmp(service, (const char *)l->written.data) != 0) {
        begin_service(r, service);
    }
    l->written = x->tags.texts;
    while (rest.len > 0) {
        const char *tag = (const char *)bytes_cut(&rest, '\0').data;

        if (!name_set_has(&l->tags, tag)) {
            (void)name_set_add(&l->tags, tag);
            consul_out_text(&r->out, NULL, tag);
        }
    }
}

static void end_reply(struct consul_request *r)
{
    end_service(r);
    write_own_service(r);
    consul_out_close(&r->out, '}');
    consul_reply(r, 200);
}

static void begin_reply(struct consul_request *r)
{
    const struct listing *l = r->state;

    r->reply.index = consul_view_index(r);
    consul_out_open(&r->out, NULL, '{');
    consul_loop(r, l->n, write_instance, end_reply);
}

/* ---- the request ---- */

static void scan(struct consul_request *r)
{
    struct listing *l = r->state;
    const struct range_request all = consul_below(r, CATALOG_SERVICES, (struct bytes){0});

    l->may_read_all = consul_may_all(&r->caller, AUTH_READ, all);
    l->has_own_service = !consul_may_some(&r->caller, AUTH_READ,
        consul_below(r, CATALOG_SERVICES CONSUL_OWN_SERVICE "/", (struct bytes){0}));
    consul_scan(r, all, add_instance, begin_reply);
}

static void listing_deinit(void *state)
{
    struct listing *l = state;

    free(l->instances);
    name_set_deinit(&l->tags);
}

void consul_catalog_services(struct consul_request *r)
{
    consul_view_read(r,
        &(struct consul_view){
            .scan = scan, .state_size = sizeof(struct listing), .state_deinit = listing_deinit});
}
