/* decree-consul: what Consul's agent is on each host. It takes registrations, runs their checks,
 * answers DNS from a mirror of the catalog, and passes all other requests on to a member. */
#include <errno.h>

#include "dns_catalog.h"
#include "local_call.h"

enum { BODY_BYTES_MAX = 4 << 20 }; /* the store's largest request, in base64 */

static const struct gateway_option options[] = {
    {"listen", "ADDRESSES", "127.0.0.1:8500", "HOST:PORT for HTTP, several with commas"},
    {"listen-dns", "ADDRESSES", "127.0.0.1:8600", "the same for DNS; may be empty"},
    {"node", "NAME", "", "name of this host, unique in the catalog [its host name]"},
    {"address", "ADDRESS", "", "where other hosts reach its services [an address of this host]"},
    {"catalog-domains", "NAMES", "consul", "domains for DNS: web.service.NAME"},
    {"datacenter", "NAME", "dc1", "as --consul-datacenter of the members"},
    DNS_CATALOG_KEEP_SILENT_OPTION,
    {"check-any-host", "yes|no", "no",
        "checks may aim at any host; whoever registers can then read pages through this host"},
    {.help = "SIGTERM takes the services of this host out of the catalog, and ends its sessions.\n"
             "SIGUSR2 ends it for a restart: both stay if it is back within 8 seconds."},
};

struct consul_gateway {
    struct local_api api;
    struct gateway_http *server; /* owned */
    struct dns_server *dns;      /* owned */
    struct dns_catalog catalog;
};

static void on_key(void *data, struct bytes key, const struct mirror_entry *entry)
{
    struct consul_gateway *c = data;

    if (entry != NULL && c->catalog.feed.was_read) {
        local_host_sweep(&c->api.host, c->catalog.feed.mirror, key);
    }
}

static int start_dns(struct consul_gateway *c, struct gateway *g, struct err *reterr)
{
    c->catalog = (struct dns_catalog){.on_key = on_key, .data = c};
    if (dns_catalog_start(&c->catalog, g, c->dns, reterr) < 0) {
        return -EINVAL;
    }
    if (c->catalog.feed.mirror == NULL) {
        (void)err_set(reterr, -EINVAL, "name a domain; an empty --listen-dns switches DNS off");
        return gateway_option_blame(g->options, "catalog-domains", reterr);
    }
    return dns_server_listen(c->dns, g, "listen-dns", reterr);
}

static int start(struct gateway *g, struct err *reterr)
{
    struct consul_gateway *c = g->data;
    const struct gateway_http_spec spec = {
        local_api_on_request, &c->api, CALLERS_MAX, BODY_BYTES_MAX};
    int rc = gateway_option_boolean(g->options, "check-any-host", reterr);
    struct gateway_sockets sockets;

    c->dns = dns_server_new();
    c->api = (struct local_api){.gateway = g,
        .permits = json_object(),
        .writing = LIST_EMPTY_AT(c->api.writing),
        .host.allows_any_host = rc == 1};
    upstreams_init(&c->api.upstreams, g);
    if (rc >= 0 && strstr(g->login->endpoints, "unix:/") != NULL) {
        (void)err_set(reterr, -EINVAL,
            "all users of this host would reach the unix socket: name http:// or https:// URLs");
        return gateway_option_blame(g->options, "endpoints", reterr);
    }
    if (rc < 0) {
        return rc;
    }
    rc = start_dns(c, g, reterr);
    if (rc < 0) {
        return rc;
    }
    rc = gateway_sockets_open(g->options, "listen", SOCK_STREAM, &sockets, reterr);
    if (rc < 0) {
        return rc;
    }
    c->server = gateway_http_new(g->loop, &sockets, &spec);
    return local_host_start(&c->api.host, g, local_api_on_written, &c->api, reterr);
}

static void stop(struct gateway *g)
{
    struct consul_gateway *c = g->data;

    gateway_http_free(c->server);
    dns_server_close(c->dns);
    dns_catalog_stop(&c->catalog);
    dns_server_free(c->dns);
    local_host_stop(&c->api.host, g->is_restarting);
    upstreams_deinit(&c->api.upstreams);
    json_decref(c->api.permits);
}

static const char *trouble(struct gateway *g)
{
    const struct consul_gateway *c = g->data;

    return c->catalog.feed.trouble != NULL ? c->catalog.feed.trouble
                                           : catalog_writer_trouble(c->api.host.writer);
}

static void metrics(struct gateway *g, struct strbuf *out)
{
    const struct consul_gateway *c = g->data;
    const struct local_host *h = &c->api.host;
    size_t n_critical = 0;

    for (struct hmap_node *it = NULL; (it = hmap_iter(&h->checks.by_id, it)) != NULL;) {
        n_critical += container_of(it, struct local_check, node)->status == CATALOG_CRITICAL;
    }
    dns_server_metrics(c->dns, out);
    dns_catalog_metrics(&c->catalog, out);
    gateway_metric(out, "decree_consul_requests_total", "Requests over HTTP.", c->api.n_requests);
    gateway_metric(
        out, "decree_consul_passed_on_total", "Requests for a member.", c->api.n_passed_on);
    gateway_metric(out, "decree_consul_services", "Services of this host.",
        json_object_size(h->registry.services));
    gateway_metric(
        out, "decree_consul_critical_checks", "Critical checks of this host.", n_critical);
}

int main(int argc, char **argv)
{
    static const struct gateway_program program = {
        "decree-consul", options, start, stop, trouble, metrics};
    struct consul_gateway c = {0};

    return gateway_main(&program, &c, argc, argv);
}
