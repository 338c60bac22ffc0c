/* Fields have the order of consul-template's structs, which toJSON shows. The life of a node
 * appears as Consul's check serfHealth. */
#include "catalog_values.h"

#include "query.h"

static struct value text(struct maker *m, const char *s)
{
    struct value v = value_string(BYTES_LITERAL(""));

    m->ok = m->ok && (s[0] == 0 || return_copy(m->r, bytes_str(s), &v));
    return v;
}

static struct value record(
    struct maker *m, const char *name, const struct value_map_entry *fields, size_t n)
{
    struct value v = value_none();

    m->ok = m->ok && render_steps_left(m->r, n) && return_record(m->r, name, fields, n, &v);
    return v;
}

struct value make_list(struct maker *m, enum value_type type)
{
    struct value v = value_none();

    m->ok = m->ok && return_list(m->r, type, 0, &v);
    return v;
}

void make_append(struct maker *m, struct value list, struct value item)
{
    m->ok = m->ok && list_append(m->r, list.u.list, item);
}

static struct value pairs(struct maker *m, const struct catalog_pair *all, size_t n)
{
    struct value map = value_none();

    m->ok = m->ok && return_map(m->r, VALUE_STRING, &map);
    for (size_t i = 0; i < n; i++) {
        struct value key = text(m, all[i].key), value = text(m, all[i].value);

        m->ok = m->ok && map_put(m->r, map.u.map, key.u.s, value);
    }
    return map;
}

static struct value addresses(struct maker *m, const struct catalog_node *node)
{
    const struct catalog_pair all[] = {{"lan", node->address}, {"wan", node->address}};

    return pairs(m, all, ARRAY_SIZE(all));
}

/* Of n instances: sorted, and each tag once. */
static struct value tags(struct maker *m, const struct catalog_instance *x, size_t n)
{
    struct value set = pairs(m, NULL, 0), list = make_list(m, VALUE_STRINGS);

    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < x[i].n_tags; k++) {
            m->ok = m->ok && map_put(m->r, set.u.map, bytes_str(x[i].tags[k]), value_bool(true));
        }
    }
    for (size_t i = 0; m->ok && i < set.u.map->len; i++) {
        make_append(m, list, text(m, (const char *)set.u.map->entries[i].key.data));
    }
    return list;
}

/* ---- health ---- */

static bool has_check(const struct catalog_check *all, size_t n, const char *id_prefix)
{
    for (size_t i = 0; i < n; i++) {
        if (bytes_starts_with(bytes_str(all[i].id), bytes_str(id_prefix))) {
            return true;
        }
    }
    return false;
}

const char *instance_status(const struct catalog_instance *x)
{
    return catalog_instance_is_in_maintenance(x) ? "maintenance" : catalog_status_name(x->health);
}

static struct value check(struct maker *m, const struct catalog_instance *x,
    const struct catalog_check *c, bool is_of_node)
{
    const struct value_map_entry fields[] = {
        FIELD("Node", text(m, x->node)),
        FIELD("CheckID", text(m, c->id)),
        FIELD("Name", text(m, c->name)),
        FIELD("Status", text(m, catalog_status_name(c->status))),
        FIELD("Notes", text(m, c->notes)),
        FIELD("Output", text(m, c->output)),
        FIELD("ServiceID", text(m, is_of_node ? "" : x->id)),
        FIELD("ServiceName", text(m, is_of_node ? "" : x->service)),
        FIELD("Type", text(m, c->type)),
    };

    return record(m, "a check", fields, ARRAY_SIZE(fields));
}

static struct value checks(struct maker *m, const struct catalog_instance *x)
{
    const struct catalog_check life = {.id = "serfHealth",
        .name = "Serf Health Status",
        .type = "",
        .notes = "",
        .output = "",
        .status = x->is_leased || x->host->is_alive ? CATALOG_PASSING : CATALOG_CRITICAL};
    struct value list = make_list(m, VALUE_ANYS);

    if (!has_check(x->host->checks, x->host->n_checks, life.id) &&
        !has_check(x->checks, x->n_checks, life.id)) {
        make_append(m, list, check(m, x, &life, true));
    }
    for (size_t i = 0; i < x->host->n_checks; i++) {
        make_append(m, list, check(m, x, &x->host->checks[i], true));
    }
    for (size_t i = 0; i < x->n_checks; i++) {
        make_append(m, list, check(m, x, &x->checks[i], false));
    }
    return list;
}

/* ---- services and nodes ---- */

/* consul-template has no AddressPort, so toJSON does not show it. */
struct value make_instance(struct maker *m, const struct catalog_instance *x)
{
    _cleanup_free_ char *address_port = catalog_instance_address_port(x);
    const struct value_map_entry weights[] = {FIELD("Passing", value_int(x->weight_passing)),
        FIELD("Warning", value_int(x->weight_warning))};
    const struct value_map_entry fields[] = {
        FIELD("Node", text(m, x->node)),
        FIELD("NodeID", text(m, x->host->id)),
        FIELD("NodeAddress", text(m, x->host->address)),
        FIELD("NodeTaggedAddresses", addresses(m, x->host)),
        FIELD("NodeMeta", pairs(m, x->host->meta, x->host->n_meta)),
        FIELD("ServiceMeta", pairs(m, x->meta, x->n_meta)),
        FIELD("Address", text(m, catalog_instance_address(x))),
        FIELD("ID", text(m, x->id)),
        FIELD("Name", text(m, x->service)),
        FIELD("Tags", tags(m, x, 1)),
        FIELD("Checks", checks(m, x)),
        FIELD("Status", text(m, instance_status(x))),
        FIELD("Port", value_int(x->port)),
        FIELD("Weights", record(m, ".Weights", weights, ARRAY_SIZE(weights))),
        FIELD("AddressPort", text(m, address_port)),
    };
    const struct value v = record(m, "an instance", fields, ARRAY_SIZE(fields));

    if (m->ok) {
        v.u.map->len -= v.u.map->n_hidden = 1;
    }
    return v;
}

struct value make_service(struct maker *m, const struct catalog_instance *x, size_t n)
{
    const struct value_map_entry fields[] = {
        FIELD("Name", text(m, x->service)), FIELD("Tags", tags(m, x, n))};

    return record(m, "a service", fields, ARRAY_SIZE(fields));
}

struct value make_node(struct maker *m, const struct catalog_node *node)
{
    const struct value_map_entry fields[] = {
        FIELD("ID", text(m, node->id)),
        FIELD("Node", text(m, node->name)),
        FIELD("Address", text(m, node->address)),
        FIELD("Datacenter", text(m, query_own_datacenter(m->r))),
        FIELD("TaggedAddresses", addresses(m, node)),
        FIELD("Meta", pairs(m, node->meta, node->n_meta)),
    };

    return record(m, "a node", fields, ARRAY_SIZE(fields));
}

static struct value node_service(struct maker *m, const struct catalog_instance *x)
{
    const struct value_map_entry fields[] = {
        FIELD("ID", text(m, x->id)),
        FIELD("Service", text(m, x->service)),
        FIELD("Tags", tags(m, x, 1)),
        FIELD("Meta", pairs(m, x->meta, x->n_meta)),
        FIELD("Port", value_int(x->port)),
        FIELD("Address", text(m, x->address)),
        FIELD("EnableTagOverride", value_bool(x->tag_override)),
    };

    return record(m, "a service of a node", fields, ARRAY_SIZE(fields));
}

struct value make_node_services(
    struct maker *m, const struct catalog_view *v, const struct catalog_node *node)
{
    const struct value list = make_list(m, VALUE_ANYS), nil = {.type = VALUE_NIL};
    const struct value_map_entry fields[] = {
        FIELD("Node", node != NULL ? make_node(m, node) : nil), FIELD("Services", list)};

    for (size_t i = 0; i < v->n_instances; i++) {
        if (v->instances[i].host == node) {
            make_append(m, list, node_service(m, &v->instances[i]));
        }
    }
    return record(m, "the result of node", fields, ARRAY_SIZE(fields));
}
