/* A view collects records, and joins them at the end: it sorts the nodes, makes a node for leased
 * instances that have none, and gives each instance its node and its health. */
#include "catalog.h"

#include <stdlib.h>
#include <strings.h>

#include "catalog_rules.h"

int catalog_view_add(struct catalog_view *v, struct bytes key, struct bytes value,
    struct catalog_revisions revisions, struct err *reterr)
{
    struct catalog_instance instance = {.is_foreign = v->is_foreign, .revisions = revisions};
    struct catalog_node node = {.is_foreign = v->is_foreign, .revisions = revisions};
    int err = 0;

    if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_SERVICES))) {
        err = catalog_instance_read(key, value, &v->arena_, &instance, reterr);
        if (err == 0 && instance.has_left) {
            LIST_ADD(v->departed, v->n_departed) = instance;
        } else if (err == 0) {
            LIST_ADD(v->instances, v->n_instances) = instance;
        }
    } else if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_NODES))) {
        err = catalog_node_read(key, value, &v->arena_, &node, reterr);
        if (err == 0) {
            LIST_ADD(v->nodes, v->n_nodes) = node;
        }
    } else if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_ALIVE))) {
        LIST_ADD(v->alive_, v->n_alive_) =
            (const char *)arena_copy(&v->arena_, bytes_skip(key, strlen(CATALOG_ALIVE))).data;
    }
    return err;
}

static int node_order(const void *a, const void *b)
{
    return strcmp(((const struct catalog_node *)a)->name, ((const struct catalog_node *)b)->name);
}

static int by_node(const void *a, const void *b)
{
    const struct catalog_instance *x = a, *y = b;
    int order = strcmp(x->node, y->node);

    if (order != 0) {
        return order;
    }
    order = strcmp(x->id, y->id);
    return order != 0 ? order : strcmp(x->service, y->service);
}

static int by_service(const void *a, const void *b)
{
    const struct catalog_instance *x = a, *y = b;
    int order = strcasecmp(x->service, y->service);

    return order != 0 ? order : by_node(a, b);
}

static void sort(void *list, size_t n, size_t size, int (*order)(const void *, const void *))
{
    if (n > 1) {
        qsort(list, n, size, order);
    }
}

static struct catalog_node *find(struct catalog_node *nodes, size_t n, const char *name)
{
    const struct catalog_node wanted = {.name = name};

    return n != 0 ? bsearch(&wanted, nodes, n, sizeof(*nodes), node_order) : NULL;
}

const struct catalog_node *catalog_view_node(const struct catalog_view *v, const char *name)
{
    return find(v->nodes, v->n_nodes, name);
}

static void settle_nodes(struct catalog_view *v)
{
    size_t n_recorded = v->n_nodes, n_kept = 0;
    const char *added = "";

    sort(v->instances, v->n_instances, sizeof(*v->instances), by_node);
    for (size_t i = 0; i < v->n_instances; i++) {
        const struct catalog_instance x = v->instances[i];
        bool has_node = find(v->nodes, n_recorded, x.node) != NULL;

        if (!has_node && x.is_leased && strcmp(added, x.node) != 0) {
            added = x.node;
            LIST_ADD(v->nodes, v->n_nodes) = (struct catalog_node){.name = x.node,
                .address = x.address,
                .id = "",
                .revisions = x.revisions,
                .is_alive = true};
        }
        if (has_node || x.is_leased) {
            v->instances[n_kept++] = x;
        }
    }
    v->n_instances = n_kept;
    sort(v->nodes, v->n_nodes, sizeof(*v->nodes), node_order);
}

static enum catalog_status worst(
    enum catalog_status status, const struct catalog_check *checks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        status = MAX(status, checks[i].status);
    }
    return status;
}

void catalog_view_finish(struct catalog_view *v)
{
    sort(v->nodes, v->n_nodes, sizeof(*v->nodes), node_order);
    for (size_t i = 0; i < v->n_alive_; i++) {
        struct catalog_node *node = find(v->nodes, v->n_nodes, v->alive_[i]);

        if (node != NULL) {
            node->is_alive = true;
        }
    }
    settle_nodes(v);
    sort(v->instances, v->n_instances, sizeof(*v->instances), by_service);
    sort(v->departed, v->n_departed, sizeof(*v->departed), by_service);
    for (size_t i = 0; i < v->n_instances; i++) {
        struct catalog_instance *x = &v->instances[i];

        x->host = catalog_view_node(v, x->node);
        decree_assert(x->host != NULL);
        x->health = x->is_leased || x->host->is_alive ? CATALOG_PASSING : CATALOG_CRITICAL;
        x->health = worst(x->health, x->host->checks, x->host->n_checks);
        x->health = worst(x->health, x->checks, x->n_checks);
    }
}

void catalog_view_deinit(struct catalog_view *v)
{
    free(v->instances);
    free(v->nodes);
    free(v->departed);
    free(v->alive_);
    arena_deinit(&v->arena_);
    *v = (struct catalog_view){0};
}
