/* Records lie in a table by their keys, and instances also in the list of their service. A change
 * marks the service. A settle joins the records of each marked service in a view, which borrows
 * them, and gives the view to the service's memory. */
#include "dns_index.h"

#include "log.h"

struct dns_service {
    struct hmap_node node;
    char *name; /* owned */
    struct list records;
    struct catalog_memory memory;
    bool is_changed;
};

static struct dns_index_record *record_at(struct hmap_node *node)
{
    return node != NULL ? container_of(node, struct dns_index_record, node_) : NULL;
}

static struct dns_service *service_at(struct hmap_node *node)
{
    return node != NULL ? container_of(node, struct dns_service, node) : NULL;
}

static struct dns_index_record *find_record(const struct dns_index *x, struct bytes key)
{
    struct hmap_node *it = hmap_first(&x->records_, bytes_hash(key));

    while (it != NULL && !bytes_eq(record_at(it)->key, key)) {
        it = hmap_next_same(it);
    }
    return record_at(it);
}

static struct dns_service *find_service(const struct dns_index *x, struct bytes name)
{
    struct hmap_node *it = hmap_first(&x->services_, bytes_hash(name));

    while (it != NULL && !bytes_is(name, service_at(it)->name)) {
        it = hmap_next_same(it);
    }
    return service_at(it);
}

static struct dns_service *changed_service(struct dns_index *x, struct bytes name)
{
    struct dns_service *s = find_service(x, name);

    if (s == NULL) {
        s = xcalloc(1, sizeof(*s));
        s->name = xstrndup((const char *)name.data, name.len);
        list_init(&s->records);
        hmap_insert(&x->services_, &s->node, bytes_hash(name));
    }
    s->is_changed = true;
    return s;
}

static void service_free(struct dns_service *s)
{
    catalog_memory_deinit(&s->memory);
    free(s->name);
    free(s);
}

/* ---- records ---- */

static void record_free(struct dns_index_record *r)
{
    list_del(&r->link_);
    arena_deinit(&r->arena_);
    free(r);
}

static bool decode(struct dns_index *x, struct dns_index_record *r, struct bytes value)
{
    struct bytes rest = bytes_skip(r->key, MIN(strlen(CATALOG_SERVICES), r->key.len));

    if (catalog_node_decode(r->key, value, &r->arena_, &r->as_.node, NULL) == 0) {
        r->host = r->as_.node.name;
        r->host_address = r->as_.node.address;
        r->node_address = dns_address_parse(r->host_address);
        return true;
    }
    if (catalog_instance_decode(r->key, value, &r->arena_, &r->as_.instance, NULL) < 0) {
        return bytes_starts_with(r->key, BYTES_LITERAL(CATALOG_ALIVE));
    }
    if (r->as_.instance.is_leased && !r->as_.instance.has_left) {
        r->host = r->as_.instance.node;
        r->host_address = r->as_.instance.address;
    }
    r->service_ = changed_service(x, bytes_cut(&rest, '/'));
    list_add_tail(&r->service_->records, &r->link_);
    return true;
}

/* Only the hash of the name is kept: a collision costs an update. */
static void note_node(struct dns_index *x, struct bytes name)
{
    if (hmap_first(&x->changed_nodes_, bytes_hash(name)) == NULL) {
        hmap_insert(&x->changed_nodes_, xcalloc(1, sizeof(struct hmap_node)), bytes_hash(name));
    }
}

void dns_index_put(struct dns_index *x, struct bytes key, const struct bytes *value)
{
    struct dns_index_record *r = find_record(x, key);

    if (!bytes_starts_with(key, BYTES_LITERAL(CATALOG_SERVICES))) {
        note_node(x, catalog_key_node(key));
    }
    if (r != NULL) {
        if (r->service_ != NULL) {
            r->service_->is_changed = true;
        }
        hmap_remove(&x->records_, &r->node_);
        record_free(r);
    }
    if (value == NULL) {
        return;
    }
    r = xcalloc(1, sizeof(*r));
    list_init(&r->link_);
    r->key = arena_copy(&r->arena_, key);
    if (decode(x, r, *value)) {
        hmap_insert(&x->records_, &r->node_, bytes_hash(key));
    } else {
        record_free(r);
    }
}

const struct dns_index_record *dns_index_next(
    const struct dns_index *x, const struct dns_index_record *after)
{
    return record_at(hmap_iter(&x->records_, after != NULL ? &after->node_ : NULL));
}

/* ---- lists ---- */

static const struct dns_index_record *record_of_node(
    const struct dns_index *x, const char *prefix, const char *node, struct strbuf *scratch)
{
    strbuf_clear(scratch);
    strbuf_append_str(scratch, prefix);
    strbuf_append_str(scratch, node);
    return find_record(x, strbuf_bytes(scratch));
}

/* A node may appear several times, which does no harm. */
static void fill_view(
    const struct dns_index *x, const struct dns_service *s, struct catalog_view *v)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    list_for_each (it, &s->records) {
        const struct catalog_instance *instance =
            &list_entry(it, struct dns_index_record, link_)->as_.instance;
        const struct dns_index_record *host =
            record_of_node(x, CATALOG_NODES, instance->node, &key);

        if (instance->has_left) {
            LIST_ADD(v->departed, v->n_departed) = *instance;
            continue;
        }
        LIST_ADD(v->instances, v->n_instances) = *instance;
        if (host != NULL) {
            struct catalog_node node = host->as_.node;

            node.is_alive = record_of_node(x, CATALOG_ALIVE, instance->node, &key) != NULL;
            LIST_ADD(v->nodes, v->n_nodes) = node;
        }
    }
    catalog_view_finish(v);
}

static bool has_changed_node(const struct dns_index *x, const struct dns_service *s)
{
    list_for_each (it, &s->records) {
        const char *node = list_entry(it, struct dns_index_record, link_)->as_.instance.node;

        if (hmap_first(&x->changed_nodes_, bytes_hash(bytes_str(node))) != NULL) {
            return true;
        }
    }
    return false;
}

/* Returns whether a list with silent instances was concerned. */
static bool update(struct dns_index *x, struct dns_service *s, uint64_t wall_ms)
{
    static const struct catalog_minimum minimum = {.count = 1, .is_for_silence = true};
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};
    bool was_remembered = s->memory.outcome == CATALOG_REMEMBERED, is_remembered;

    fill_view(x, s, &view);
    if (!x->keeps_silent) {
        catalog_memory_deinit(&s->memory);
    }
    catalog_memory_update(&s->memory, &view, minimum, wall_ms);
    is_remembered = s->memory.outcome == CATALOG_REMEMBERED;
    if (is_remembered && !was_remembered) {
        log_warn("all instances have fallen silent, so DNS names them for up to an hour; look "
                 "whether their hosts reach the store service=%s instances=%zu",
            s->name, s->memory.n_list);
    } else if (was_remembered && !is_remembered) {
        log_info("DNS names no silent instances any more service=%s", s->name);
    }
    s->is_changed = false;
    return was_remembered || is_remembered;
}

bool dns_index_settle(struct dns_index *x, uint64_t wall_ms)
{
    _cleanup_free_ struct dns_service **unused = NULL;
    size_t n_unused = 0;
    bool has_news = false;

    x->n_remembered = 0;
    for (struct hmap_node *it = NULL; (it = hmap_iter(&x->services_, it)) != NULL;) {
        struct dns_service *s = service_at(it);

        if (s->is_changed || catalog_memory_is_over(&s->memory, wall_ms) ||
            (x->changed_nodes_.count > 0 && has_changed_node(x, s))) {
            has_news |= update(x, s, wall_ms);
        }
        x->n_remembered += s->memory.outcome == CATALOG_REMEMBERED;
        if (list_empty(&s->records) && s->memory.n_list == 0) {
            LIST_ADD(unused, n_unused) = s;
        }
    }
    for (size_t i = 0; i < n_unused; i++) {
        hmap_remove(&x->services_, &unused[i]->node);
        service_free(unused[i]);
    }
    for (struct hmap_node *it; (it = hmap_pop(&x->changed_nodes_)) != NULL;) {
        free(it);
    }
    return has_news;
}

const struct catalog_instance *dns_index_instances(
    const struct dns_index *x, const char *service, size_t *ret_n)
{
    const struct dns_service *s = find_service(x, bytes_str(service));

    *ret_n = s != NULL ? s->memory.n_list : 0;
    return s != NULL ? s->memory.list : NULL;
}

/* ---- life ---- */

void dns_index_save(const struct dns_index *x, struct strbuf *out)
{
    for (struct hmap_node *it = NULL; (it = hmap_iter(&x->services_, it)) != NULL;) {
        if (service_at(it)->memory.outcome == CATALOG_REMEMBERED) {
            strbuf_printf(out, "%s ", service_at(it)->name);
            catalog_memory_save(&service_at(it)->memory, out);
        }
    }
}

void dns_index_restore(struct dns_index *x, struct bytes saved)
{
    while (saved.len > 0) {
        struct bytes line = bytes_cut(&saved, '\n');
        struct dns_service *s = changed_service(x, bytes_cut(&line, ' '));

        catalog_memory_deinit(&s->memory);
        (void)catalog_memory_restore(&s->memory, line);
    }
}

void dns_index_deinit(struct dns_index *x)
{
    struct hmap_node *it;

    while ((it = hmap_pop(&x->records_)) != NULL) {
        record_free(record_at(it));
    }
    while ((it = hmap_pop(&x->services_)) != NULL) {
        service_free(service_at(it));
    }
    while ((it = hmap_pop(&x->changed_nodes_)) != NULL) {
        free(it);
    }
    hmap_deinit(&x->records_);
    hmap_deinit(&x->services_);
    hmap_deinit(&x->changed_nodes_);
}
