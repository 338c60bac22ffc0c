/* What clients ask about the cluster itself, and the question of a gateway about its caller. */
#include <inttypes.h>

#include "consul_endpoints.h"
#include "consul_view.h"
#include "release.h"

/* Nomad asks for at least this release. Tests compare the API with 1.7.3. */
#define CONSUL_VERSION "1.8.0"

enum { SERF_ALIVE = 1, SERF_FAILED = 4 };

static void ask_members(struct consul_request *r, consul_step next)
{
    consul_call(r, &(struct store_call){.kind = STORE_MEMBER_LIST}, next);
}

static void write_address(struct consul_request *r, const struct consul_member *m)
{
    _cleanup_free_ char *text =
        xasprintf(strchr(m->host, ':') != NULL ? "[%s]:%u" : "%s:%u", m->host, m->port);

    consul_out_text(&r->out, NULL, text);
}

static void show_leader(struct consul_request *r)
{
    size_t n, i = 0;
    const struct consul_member *members = consul_members(r, &n);

    while (i < n && !members[i].is_leader) {
        i++;
    }
    if (i < n) {
        write_address(r, &members[i]);
    } else {
        consul_out_text(&r->out, NULL, "");
    }
    consul_reply(r, 200);
}

void consul_status_leader(struct consul_request *r)
{
    ask_members(r, show_leader);
}

static void show_peers(struct consul_request *r)
{
    size_t n;
    const struct consul_member *members = consul_members(r, &n);

    consul_out_open(&r->out, NULL, '[');
    for (size_t i = 0; i < n; i++) {
        if (members[i].is_voter) {
            write_address(r, &members[i]);
        }
    }
    consul_out_close(&r->out, ']');
    consul_reply(r, 200);
}

void consul_status_peers(struct consul_request *r)
{
    ask_members(r, show_peers);
}

void consul_datacenters(struct consul_request *r)
{
    consul_out_open(&r->out, NULL, '[');
    consul_out_text(&r->out, NULL, r->consul->datacenter);
    consul_out_close(&r->out, ']');
    consul_reply(r, 200);
}

/* A host that is no member has the id 0. */
static void write_member(struct consul_request *r, const char *name, const struct consul_member *m)
{
    struct consul_out *o = &r->out;

    consul_out_open(o, name, '{');
    consul_out_text(o, "Name", m->name);
    consul_out_text(o, "Addr", m->host);
    consul_out_number(o, "Port", m->port);
    consul_out_open(o, "Tags", '{');
    consul_out_text(o, "role", m->id != 0 ? "consul" : "node");
    consul_out_text(o, "dc", r->consul->datacenter);
    consul_out_text(o, "build", CONSUL_VERSION ":decree");
    consul_out_text(o, "vsn", "2");
    consul_out_close(o, '}');
    consul_out_number(o, "Status", m->is_reachable ? SERF_ALIVE : SERF_FAILED);
    consul_out_close(o, '}');
}

static void write_config(struct consul_request *r, const struct consul_member *self)
{
    _cleanup_free_ char *id = xasprintf("00000000-0000-0000-%04" PRIx64 "-%012" PRIx64,
        self->id >> 48, self->id & (UINT64_MAX >> 16));

    consul_out_open(&r->out, "Config", '{');
    consul_out_text(&r->out, "Datacenter", r->consul->datacenter);
    consul_out_text(&r->out, "NodeName", self->name);
    consul_out_text(&r->out, "NodeID", id);
    consul_out_text(&r->out, "Revision", release_title);
    consul_out_literal(&r->out, "Server", "true");
    consul_out_text(&r->out, "Version", CONSUL_VERSION);
    consul_out_close(&r->out, '}');
}

static void show_self(struct consul_request *r)
{
    size_t n;
    const struct consul_member *members = consul_members(r, &n);

    consul_out_open(&r->out, NULL, '{');
    for (size_t i = 0; i < n; i++) {
        if (members[i].is_self) {
            write_config(r, &members[i]);
            write_member(r, "Member", &members[i]);
        }
    }
    consul_out_literal(&r->out, "Meta", "{}");
    consul_out_close(&r->out, '}');
    consul_reply(r, 200);
}

void consul_agent_self(struct consul_request *r)
{
    ask_members(r, show_self);
}

static void write_host(struct consul_request *r, size_t i)
{
    const struct consul_view *v = r->state;
    const struct catalog_node *node = &v->catalog.nodes[i];
    struct consul_member host = {
        .name = node->name, .host = node->address, .is_reachable = node->is_alive};

    for (size_t m = 0; m < v->n_members; m++) {
        if (strcmp(v->members[m].name, node->name) == 0) {
            host = v->members[m];
        }
    }
    write_member(r, NULL, &host);
}

static void end_hosts(struct consul_request *r)
{
    consul_out_close(&r->out, ']');
    consul_reply(r, 200);
}

static void list_hosts(struct consul_request *r)
{
    consul_out_open(&r->out, NULL, '[');
    consul_loop(r, ((const struct consul_view *)r->state)->catalog.n_nodes, write_host, end_hosts);
}

void consul_agent_members(struct consul_request *r)
{
    r->is_stale = true;
    consul_view_read(r, &(struct consul_view){.done = list_hosts});
}

/* A gateway writes with its host's rights, so it asks first whether its caller could write the
 * instances of a service, or without a service the record of ?node. */
void consul_may_register(struct consul_request *r)
{
    _cleanup_free_ char *prefix = catalog_service_prefix((const char *)r->rest.data);
    const char *node = consul_param(r, "node");
    const struct range_request keys = r->rest.len != 0
        ? consul_below(r, prefix, (struct bytes){0})
        : (struct range_request){
              .key = consul_key(r, CATALOG_NODES, node != NULL ? bytes_str(node) : r->node)};

    if (consul_may_all(&r->caller, AUTH_WRITE, keys)) {
        consul_reply_bool(r, true);
    } else {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
    }
}
