/* service, services, node and nodes. Each call joins the keys that it needs into a view of the
 * catalog. `service` reads only the nodes of its instances, so other hosts come and go without a
 * render. An invalid record is left out (catalog.h). */
#include <errno.h>

#include "catalog_memory.h"
#include "catalog_values.h"
#include "function.h"
#include "gotext.h"
#include "query.h"

enum { STEPS_PER_READ = 30 };

struct reading {
    struct maker m;
    struct catalog_view view;
};

static void reading_deinit(struct reading *g)
{
    catalog_view_deinit(&g->view);
}

static bool add_key(void *arg, struct bytes key, struct bytes value)
{
    struct reading *g = arg;

    g->view.is_foreign = g->m.r->env->has_foreign_catalog;
    (void)catalog_view_add(&g->view, key, value, (struct catalog_revisions){0}, NULL);
    g->m.ok = render_steps_left(g->m.r, 1 + value.len);
    return g->m.ok;
}

/* An empty name reads the whole prefix. */
static void read_keys(struct reading *g, const char *prefix, const char *name)
{
    const struct template_env *env = g->m.r->env;
    _cleanup_free_ char *key = xasprintf("%s%s", prefix, name);

    g->m.ok = g->m.ok && render_steps_left(g->m.r, STEPS_PER_READ);
    if (g->m.ok && env->catalog != NULL) {
        env->catalog(env->data, bytes_str(key), name[0] == 0, add_key, g);
    }
}

/* ---- service ---- */

static void read_service(struct reading *g, const struct query *q)
{
    _cleanup_free_ char *prefix = query_service_prefix(q);

    read_keys(g, prefix, "");
    for (size_t i = 0; i < g->view.n_instances; i++) {
        const char *node = g->view.instances[i].node;

        if (i == 0 || strcmp(node, g->view.instances[i - 1].node) != 0) {
            read_keys(g, CATALOG_NODES, node);
            read_keys(g, CATALOG_ALIVE, node);
        }
    }
    catalog_view_finish(&g->view);
}

static unsigned status_bits(struct bytes name)
{
    static const char *const names[] = {"passing", "warning", "critical", "maintenance"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (bytes_is(name, names[i])) {
            return 1U << i;
        }
    }
    return bytes_is(name, "any") ? ~0U : 0;
}

/* Returns the bits of the wanted statuses; 0 after call_fail. */
static unsigned parse_query(struct render *r, const struct call *c, struct query *ret)
{
    unsigned wanted = 0;

    for (size_t i = 0; i < c->n; i++) {
        strbuf_append_str(&r->scratch, i == 0 ? "" : i == 1 ? "|" : ",");
        strbuf_append_bytes(&r->scratch, c->args[i].u.s);
    }
    if (!query_parse_service(strbuf_bytes(&r->scratch), ret)) {
        return call_fail(r, "invalid format: expected [TAG.]NAME[|STATUS,STATUS] without blanks");
    }
    for (struct bytes rest = ret->statuses; rest.len > 0;) {
        unsigned bits = status_bits(bytes_cut(&rest, ','));

        if (bits == 0) {
            return call_fail(r, "a status must be any, passing, warning, critical or maintenance");
        }
        wanted |= bits;
    }
    return query_is_local(r, ret) ? MAX(wanted, 1U) : 0;
}

/* In a loop over all services, a dead service must not stop the file. */
static bool has_minimum(const struct render *r, const struct query *q)
{
    return query_literal(r->at) != NULL && q->tag.len == 0 && q->statuses.len == 0;
}

static bool check_minimum(struct render *r, const struct query *q, size_t n, size_t n_needed)
{
    if (n >= n_needed) {
        return true;
    }
    r->failure = -ENODATA;
    return call_fail(r,
        "healthy instances of %.*s: %zu, and the service needs %zu. Look at decree catalog, or set "
        "min_instances = %zu",
        TEXT_ARG(q->name), n, n_needed, n);
}

static void add_instance(struct maker *m, struct value list, const struct catalog_instance *x)
{
    const struct template_env *env = m->r->env;

    if (env->admits == NULL || env->admits(env->data, x)) {
        make_append(m, list, make_instance(m, x));
    }
}

/* NULL if only the present instances are known. */
static const struct catalog_memory *memory_of(struct reading *g, const struct query *q)
{
    const struct template_env *env = g->m.r->env;
    const struct catalog_memory *memory = env->recall != NULL && g->m.ok && has_minimum(g->m.r, q)
        ? env->recall(env->data, q->name, &g->view)
        : NULL;

    return memory != NULL && memory->outcome != CATALOG_TOO_FEW ? memory : NULL;
}

static bool service(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(reading_deinit) struct reading g = {.m = {r, true}};
    _cleanup_strbuf_ struct strbuf tag = {0};
    const struct catalog_memory *memory;
    struct query q;
    size_t n_needed;
    unsigned wanted;

    *ret = make_list(&g.m, VALUE_ANYS);
    if (c->n == 0 || c->args[0].u.s.len == 0) {
        return g.m.ok;
    }
    wanted = parse_query(r, c, &q);
    if (wanted == 0) {
        return false;
    }
    strbuf_append_bytes(&tag, q.tag);
    read_service(&g, &q);
    memory = memory_of(&g, &q);
    n_needed = memory != NULL ? memory->n_needed : has_minimum(r, &q) ? r->env->instances_min : 0;
    if (memory != NULL && memory->outcome != CATALOG_ENOUGH) {
        for (size_t i = 0; i < memory->n_list; i++) {
            add_instance(&g.m, *ret, &memory->list[i]);
        }
        return g.m.ok && check_minimum(r, &q, ret->u.list->len, MIN(n_needed, memory->n_list));
    }
    for (size_t i = 0; i < g.view.n_instances; i++) {
        const struct catalog_instance *x = &g.view.instances[i];

        if ((wanted & status_bits(bytes_str(instance_status(x)))) != 0 &&
            (tag.len == 0 || catalog_instance_has_tag(x, strbuf_cstr(&tag)))) {
            add_instance(&g.m, *ret, x);
        }
    }
    return g.m.ok && check_minimum(r, &q, ret->u.list->len, n_needed);
}

/* ---- the whole catalog ---- */

static int by_service(const void *a, const void *b)
{
    const struct catalog_instance *x = a, *y = b;
    int order = strcmp(x->service, y->service);

    return order != 0 ? order : strcmp(x->id, y->id);
}

/* Returns the name in the arguments. Sorts the instances by the bytes of service and id. */
static struct bytes read_all(struct reading *g, const struct call *c)
{
    struct render *r = g->m.r;
    struct bytes text;
    struct query q;

    for (size_t i = 0; i < c->n; i++) {
        strbuf_append_bytes(&r->scratch, c->args[i].u.s);
    }
    text = bytes_str(strbuf_cstr(&r->scratch));
    q = query_parse_name(bytes_cut(&text, '~'));
    g->m.ok = query_is_local(r, &q);
    read_keys(g, CATALOG_SERVICES, "");
    read_keys(g, CATALOG_NODES, "");
    catalog_view_finish(&g->view);
    if (g->view.n_instances > 0) {
        qsort(g->view.instances, g->view.n_instances, sizeof(*g->view.instances), by_service);
    }
    return q.name;
}

static bool services(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(reading_deinit) struct reading g = {.m = {r, true}};

    (void)read_all(&g, c);
    *ret = make_list(&g.m, VALUE_ANYS);
    for (size_t first = 0, i = 1; i <= g.view.n_instances; i++) {
        const struct catalog_instance *all = g.view.instances;

        if (i == g.view.n_instances || strcmp(all[i].service, all[first].service) != 0) {
            make_append(&g.m, *ret, make_service(&g.m, &all[first], i - first));
            first = i;
        }
    }
    return g.m.ok;
}

static bool nodes(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(reading_deinit) struct reading g = {.m = {r, true}};

    (void)read_all(&g, c);
    *ret = make_list(&g.m, VALUE_ANYS);
    for (size_t i = 0; i < g.view.n_nodes; i++) {
        make_append(&g.m, *ret, make_node(&g.m, &g.view.nodes[i]));
    }
    return g.m.ok;
}

/* Without a name: this host, even if it announces nothing. */
static bool node(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(reading_deinit) struct reading g = {.m = {r, true}};
    const struct template_host host = render_host(r);
    struct catalog_node own = {.name = host.name, .id = ""};
    struct bytes given = read_all(&g, c);
    _cleanup_free_ char *name =
        given.len > 0 ? xstrndup((const char *)given.data, given.len) : xstrdup(host.name);
    const struct catalog_node *found = catalog_view_node(&g.view, name);

    if (found == NULL && given.len == 0) {
        own.address = render_address(r);
        found = &own;
    }
    *ret = make_node_services(&g.m, &g.view, found);
    return g.m.ok;
}

const struct function functions_catalog[] = {
    {"service", "s.", service, 0},
    {"services", "s.", services, 0},
    {"node", "s.", node, 0},
    {"nodes", "s.", nodes, 0},
    {0},
};
