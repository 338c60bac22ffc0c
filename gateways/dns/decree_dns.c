/* decree-dns: names for the instances of the catalog, and for SkyDNS's records. */
#include <errno.h>

#include "dns_catalog.h"
#include "skydns.h"

static const struct gateway_option options[] = {
    {"listen", "ADDRESSES", "127.0.0.1:8053", "HOST:PORT for UDP and TCP, several with commas"},
    {"catalog-domains", "NAMES", "", "domains for the catalog: web.service.NAME"},
    {"datacenter", "NAME", "dc1", "optional label of such names: web.service.dc1.NAME"},
    DNS_CATALOG_KEEP_SILENT_OPTION,
    {"domains", "NAMES", "", "domains for the records of SkyDNS below --prefix"},
    {"prefix", "PREFIX", "/skydns", "web.site.internal has the key PREFIX/internal/site/web"},
    {0},
};

struct names {
    struct dns_server *server; /* owned */
    struct skydns skydns;
    struct dns_catalog catalog;
};

static int start(struct gateway *g, struct err *reterr)
{
    struct names *n = g->data;

    n->server = dns_server_new();
    if (skydns_start(&n->skydns, g, n->server, reterr) < 0 ||
        dns_catalog_start(&n->catalog, g, n->server, reterr) < 0) {
        return -EINVAL;
    }
    if (n->skydns.feed.mirror == NULL && n->catalog.feed.mirror == NULL) {
        return err_set(reterr, -EINVAL,
            "name a domain: --catalog-domains for announced services, or --domains for the "
            "records of SkyDNS");
    }
    return dns_server_listen(n->server, g, "listen", reterr);
}

static void stop(struct gateway *g)
{
    struct names *n = g->data;

    dns_server_close(n->server);
    skydns_stop(&n->skydns);
    dns_catalog_stop(&n->catalog);
    dns_server_free(n->server);
}

static const char *trouble(struct gateway *g)
{
    const struct names *n = g->data;

    return n->skydns.feed.trouble != NULL ? n->skydns.feed.trouble : n->catalog.feed.trouble;
}

static void metrics(struct gateway *g, struct strbuf *out)
{
    const struct names *n = g->data;
    const struct skydns_records *r = &n->skydns.records;

    dns_server_metrics(n->server, out);
    dns_catalog_metrics(&n->catalog, out);
    gateway_metric(out, "decree_dns_records", "Intact records of SkyDNS.", r->n - r->n_broken);
    gateway_metric(out, "decree_dns_broken_records", "Records that are ignored.", r->n_broken);
}

int main(int argc, char **argv)
{
    static const struct gateway_program program = {
        "decree-dns", options, start, stop, trouble, metrics};
    struct names names = {0};

    return gateway_main(&program, &names, argc, argv);
}
