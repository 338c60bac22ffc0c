/* The reads of /v1/catalog and /v1/health. Each reads a view (consul_view.h), and then writes its
 * nodes or instances in slices. */
#include "consul_endpoints.h"
#include "consul_objects.h"
#include "consul_view.h"

static const struct catalog_view *catalog_of(const struct consul_request *r)
{
    return &((const struct consul_view *)r->state)->catalog;
}

static const char *name_of(const struct consul_request *r)
{
    return (const char *)r->rest.data;
}

static void end_list(struct consul_request *r)
{
    consul_out_close(&r->out, ']');
    consul_reply(r, 200);
}

static void end_maps(struct consul_request *r)
{
    while (r->out.depth != 0) {
        consul_out_close(&r->out, '}');
    }
    consul_reply(r, 200);
}

static void list(struct consul_request *r, size_t n, consul_item item)
{
    consul_out_open(&r->out, NULL, '[');
    consul_loop(r, n, item, end_list);
}

static bool has_wanted_tags(const struct consul_request *r, const struct catalog_instance *x)
{
    for (size_t i = 0; i < r->n_params; i++) {
        if (strcmp(r->params[i].name, "tag") == 0 &&
            !catalog_instance_has_tag(x, r->params[i].value)) {
            return false;
        }
    }
    return true;
}

/* ---- catalog/service/NAME ---- */

static void write_flat(struct consul_request *r, size_t i)
{
    if (has_wanted_tags(r, &catalog_of(r)->instances[i])) {
        consul_write_flat(r, &catalog_of(r)->instances[i]);
    }
}

static void list_flat(struct consul_request *r)
{
    list(r, catalog_of(r)->n_instances, write_flat);
}

void consul_catalog_service(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.service = name_of(r), .done = list_flat});
}

/* ---- catalog/nodes, catalog/node/NAME ---- */

static void write_node(struct consul_request *r, size_t i)
{
    consul_write_node(r, NULL, &catalog_of(r)->nodes[i]);
}

static void list_nodes(struct consul_request *r)
{
    list(r, catalog_of(r)->n_nodes, write_node);
}

void consul_catalog_nodes(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.done = list_nodes});
}

static void write_by_id(struct consul_request *r, size_t i)
{
    consul_write_service(r, catalog_of(r)->instances[i].id, &catalog_of(r)->instances[i]);
}

static void show_node(struct consul_request *r)
{
    if (catalog_of(r)->n_nodes == 0) {
        consul_out_literal(&r->out, NULL, "null");
        consul_reply(r, 200);
        return;
    }
    consul_out_open(&r->out, NULL, '{');
    consul_write_node(r, "Node", catalog_of(r)->nodes);
    consul_out_open(&r->out, "Services", '{');
    consul_loop(r, catalog_of(r)->n_instances, write_by_id, end_maps);
}

void consul_catalog_node(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.node = name_of(r), .done = show_node});
}

/* ---- health/service/NAME ---- */

/* 1 or 0, in the spellings of Go's ParseBool; else -1. */
static int wants_passing(const struct consul_request *r)
{
    static const char *const yes[] = {"", "1", "t", "T", "true", "True", "TRUE"};
    static const char *const no[] = {"0", "f", "F", "false", "False", "FALSE"};
    const char *text = consul_param(r, "passing");

    if (text == NULL || names_find(no, ARRAY_SIZE(no), text) >= 0) {
        return 0;
    }
    return names_find(yes, ARRAY_SIZE(yes), text) >= 0 ? 1 : -1;
}

static void write_health(struct consul_request *r, size_t i)
{
    const struct catalog_instance *x = &catalog_of(r)->instances[i];

    if (!has_wanted_tags(r, x) || (x->health != CATALOG_PASSING && wants_passing(r) == 1)) {
        return;
    }
    consul_out_open(&r->out, NULL, '{');
    consul_write_node(r, "Node", x->host);
    consul_write_service(r, "Service", x);
    consul_out_open(&r->out, "Checks", '[');
    consul_write_node_checks(r, x->host, x->is_leased || x->host->is_alive, "any");
    consul_write_service_checks(r, x, "any");
    consul_out_close(&r->out, ']');
    consul_out_close(&r->out, '}');
}

static void list_health(struct consul_request *r)
{
    list(r, catalog_of(r)->n_instances, write_health);
}

void consul_health_service(struct consul_request *r)
{
    if (wants_passing(r) < 0) {
        consul_error(r, 400, "Invalid value for ?passing");
    } else {
        consul_view_read(r, &(struct consul_view){.service = name_of(r), .done = list_health});
    }
}

/* ---- the checks of a service, of a node, or with a status ---- */

static void write_checks(struct consul_request *r, size_t i)
{
    const struct consul_view *v = r->state;
    const struct catalog_view *c = &v->catalog;
    const char *status = v->service == NULL && v->node == NULL ? name_of(r) : "any";

    if (i >= c->n_nodes) {
        consul_write_service_checks(r, &c->instances[i - c->n_nodes], status);
    } else if (v->service == NULL) {
        consul_write_node_checks(r, &c->nodes[i], c->nodes[i].is_alive, status);
    }
}

static void list_checks(struct consul_request *r)
{
    list(r, catalog_of(r)->n_nodes + catalog_of(r)->n_instances, write_checks);
}

void consul_health_checks(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.service = name_of(r), .done = list_checks});
}

void consul_health_node(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.node = name_of(r), .done = list_checks});
}

void consul_health_state(struct consul_request *r)
{
    consul_view_read(r, &(struct consul_view){.done = list_checks});
}
