/* Lists and maps are never null. The check serfHealth is in no record: it follows from the node's
 * lease. */
#include "consul_objects.h"

#include "consul_session.h"

static void write_meta(
    struct consul_out *o, const char *name, const struct catalog_pair *meta, size_t n)
{
    consul_out_open(o, name, '{');
    for (size_t i = 0; i < n; i++) {
        consul_out_text(o, meta[i].key, meta[i].value);
    }
    consul_out_close(o, '}');
}

static void write_tags(struct consul_out *o, const char *name, const struct catalog_instance *x)
{
    consul_out_open(o, name, '[');
    for (size_t i = 0; i < x->n_tags; i++) {
        consul_out_text(o, NULL, x->tags[i]);
    }
    consul_out_close(o, ']');
}

static void write_node_fields(
    struct consul_request *r, const struct catalog_node *n, const char *meta)
{
    const struct catalog_pair addresses[] = {{"lan", n->address}, {"wan", n->address}};

    consul_out_text(&r->out, "ID", n->id);
    consul_out_text(&r->out, "Node", n->name);
    consul_out_text(&r->out, "Address", n->address);
    consul_out_text(&r->out, "Datacenter", r->consul->datacenter);
    write_meta(&r->out, "TaggedAddresses", addresses, ARRAY_SIZE(addresses));
    write_meta(&r->out, meta, n->meta, n->n_meta);
}

void consul_write_node(struct consul_request *r, const char *name, const struct catalog_node *n)
{
    consul_out_open(&r->out, name, '{');
    write_node_fields(r, n, "Meta");
    consul_out_indexes(&r->out, n->revisions.create, n->revisions.mod);
    consul_out_close(&r->out, '}');
}

static void write_addresses(
    struct consul_out *o, const char *name, const struct catalog_instance *x)
{
    consul_out_open(o, name, '{');
    for (size_t i = 0; i < x->n_addresses; i++) {
        consul_out_open(o, x->addresses[i].tag, '{');
        consul_out_text(o, "Address", x->addresses[i].address);
        consul_out_number(o, "Port", x->addresses[i].port);
        consul_out_close(o, '}');
    }
    consul_out_close(o, '}');
}

static void write_service_fields(
    struct consul_out *o, const struct catalog_instance *x, bool is_flat)
{
    consul_out_text(o, is_flat ? "ServiceID" : "ID", x->id);
    consul_out_text(o, is_flat ? "ServiceName" : "Service", x->service);
    write_tags(o, is_flat ? "ServiceTags" : "Tags", x);
    consul_out_text(o, is_flat ? "ServiceAddress" : "Address", x->address);
    if (x->n_addresses > 0) {
        write_addresses(o, is_flat ? "ServiceTaggedAddresses" : "TaggedAddresses", x);
    }
    write_meta(o, is_flat ? "ServiceMeta" : "Meta", x->meta, x->n_meta);
    consul_out_number(o, is_flat ? "ServicePort" : "Port", x->port);
    consul_out_open(o, is_flat ? "ServiceWeights" : "Weights", '{');
    consul_out_number(o, "Passing", x->weight_passing);
    consul_out_number(o, "Warning", x->weight_warning);
    consul_out_close(o, '}');
    consul_out_literal(o, is_flat ? "ServiceEnableTagOverride" : "EnableTagOverride",
        x->tag_override ? "true" : "false");
    consul_out_indexes(o, x->revisions.create, x->revisions.mod);
}

void consul_write_service(
    struct consul_request *r, const char *name, const struct catalog_instance *x)
{
    consul_out_open(&r->out, name, '{');
    write_service_fields(&r->out, x, false);
    consul_out_close(&r->out, '}');
}

void consul_write_flat(struct consul_request *r, const struct catalog_instance *x)
{
    consul_out_open(&r->out, NULL, '{');
    write_node_fields(r, x->host, "NodeMeta");
    write_service_fields(&r->out, x, true);
    consul_out_close(&r->out, '}');
}

void consul_write_service_checks(
    struct consul_request *r, const struct catalog_instance *x, const char *status)
{
    struct consul_out *o = &r->out;

    for (size_t i = 0; i < x->n_checks; i++) {
        const struct catalog_check *c = &x->checks[i];

        if (strcmp(status, "any") != 0 && catalog_status_parse(status) != (int)c->status) {
            continue;
        }
        consul_out_open(o, NULL, '{');
        consul_out_text(o, "Node", x->node);
        consul_out_text(o, "CheckID", c->id);
        consul_out_text(o, "Name", c->name);
        consul_out_text(o, "Status", catalog_status_name(c->status));
        consul_out_text(o, "Notes", c->notes);
        consul_out_text(o, "Output", c->output);
        consul_out_text(o, "ServiceID", x->id);
        consul_out_text(o, "ServiceName", x->service);
        write_tags(o, "ServiceTags", x);
        consul_out_text(o, "Type", c->type);
        consul_out_indexes(o, x->revisions.create, x->revisions.mod);
        consul_out_close(o, '}');
    }
}

void consul_write_node_checks(
    struct consul_request *r, const struct catalog_node *n, bool is_alive, const char *status)
{
    const struct catalog_check serf = {.id = CONSUL_SERF_CHECK,
        .name = "Serf Health Status",
        .type = "",
        .notes = "",
        .output = is_alive ? "Agent alive and reachable" : "Agent not live or unreachable",
        .status = is_alive ? CATALOG_PASSING : CATALOG_CRITICAL};
    struct catalog_instance nameless = {.service = "",
        .node = n->name,
        .id = "",
        .checks = n->checks,
        .n_checks = n->n_checks,
        .revisions = n->revisions};

    consul_write_service_checks(r, &nameless, status);
    nameless.checks = &serf;
    nameless.n_checks = 1;
    consul_write_service_checks(r, &nameless, status);
}
