/* A question decodes only the keys that it needs from the mirror; the server keeps the reply. All
 * TTLs are 0, since health changes at any time. */
#include "dns_catalog.h"

#include <errno.h>
#include <strings.h>

#include "catalog.h"

enum { SRV_PRIORITY = 1 };

struct lookup {
    const struct dns_catalog *catalog;
    struct dns_answer *answer;
    struct catalog_view view;
    const char *node; /* that a walk looks for */
};

static void lookup_deinit(struct lookup *l)
{
    catalog_view_deinit(&l->view);
}

/* ---- reading the mirror ---- */

static bool take(void *data, const struct mirror_entry *e)
{
    struct lookup *l = data;

    (void)catalog_view_add(
        &l->view, mirror_key(e), mirror_value(e), (struct catalog_revisions){0}, NULL);
    return true;
}

static void take_key(struct lookup *l, const char *prefix, const char *node)
{
    _cleanup_free_ char *key = xasprintf("%s%s", prefix, node);
    const struct mirror_entry *e = mirror_get_exact(l->catalog->feed.mirror, bytes_str(key));

    if (e != NULL) {
        (void)take(l, e);
    }
}

static void read_service(struct lookup *l, const char *service)
{
    _cleanup_free_ char *prefix = catalog_service_prefix(service);

    mirror_walk_exact(l->catalog->feed.mirror, bytes_str(prefix), take, l);
    for (size_t i = 0; i < l->view.n_instances; i++) {
        const char *node = l->view.instances[i].node;

        if (i == 0 || strcmp(node, l->view.instances[i - 1].node) != 0) {
            take_key(l, CATALOG_NODES, node);
            take_key(l, CATALOG_ALIVE, node);
        }
    }
    catalog_view_finish(&l->view);
}

/* A host without a record of its own is known by its instances. */
static bool take_if_of_node(void *data, const struct mirror_entry *e)
{
    struct lookup *l = data;
    struct bytes node = catalog_key_node(mirror_key(e));

    if (node.len == strlen(l->node) &&
        strncasecmp((const char *)node.data, l->node, node.len) == 0) {
        (void)take(l, e);
    }
    return l->view.n_nodes == 0;
}

/* ---- records ---- */

static struct bytes datacenter_of(const struct dns_catalog *c)
{
    return bytes_make(c->datacenter.data + 1, c->datacenter.data[0]);
}

/* FIRST.KIND.DC.DOMAIN */
static bool make_name(
    const struct lookup *l, const char *first, const char *kind, struct dns_name *ret)
{
    return dns_name_join(datacenter_of(l->catalog), l->answer->domain, ret) &&
        dns_name_join(bytes_str(kind), dns_name_bytes(ret), ret) &&
        dns_name_join(bytes_str(first), dns_name_bytes(ret), ret);
}

/* Returns whether the text is an IP address. */
static bool add_address(struct dns_answer *a, const char *text)
{
    struct dns_address address = dns_address_parse(text);

    if (address.len > 0 && a->type == dns_address_type(&address)) {
        dns_answer_add(a, DNS_ANSWER, dns_address_record(a->name, 0, &address));
    }
    return address.len > 0;
}

static void add_alias(struct dns_answer *a, const char *host)
{
    struct dns_name name;

    if ((a->type == LDNS_RR_TYPE_A || a->type == LDNS_RR_TYPE_AAAA ||
            a->type == LDNS_RR_TYPE_CNAME) &&
        dns_name_parse(bytes_str(host), &name)) {
        dns_answer_add(a, DNS_ANSWER,
            (struct dns_record){a->name, LDNS_RR_TYPE_CNAME, .target = dns_name_bytes(&name)});
    }
}

static void add_srv(struct lookup *l, const struct catalog_instance *x)
{
    const uint16_t numbers[] = {SRV_PRIORITY,
        x->health == CATALOG_PASSING ? x->weight_passing : x->weight_warning, x->port};
    struct dns_address address = dns_address_parse(catalog_instance_address(x));
    struct dns_answer *a = l->answer;
    _cleanup_strbuf_ struct strbuf hex = {0};
    struct dns_name target;
    bool has_target;

    for (size_t i = 0; i < address.len; i++) {
        strbuf_printf(&hex, "%02x", address.data[i]);
    }
    if (address.len == 0) {
        has_target = dns_name_parse(bytes_str(catalog_instance_address(x)), &target);
    } else {
        has_target = (x->address[0] == '\0' && make_name(l, x->node, "node", &target)) ||
            make_name(l, strbuf_cstr(&hex), "addr", &target);
    }
    if (has_target) {
        dns_answer_add(a, DNS_ANSWER,
            (struct dns_record){a->name, a->type, 0,
                dns_answer_numbers(a, numbers, ARRAY_SIZE(numbers)), dns_name_bytes(&target)});
    }
    if (has_target && address.len > 0) {
        dns_answer_add(a, DNS_ADDITIONAL, dns_address_record(dns_name_bytes(&target), 0, &address));
    }
}

/* ---- the kinds of names; each function returns whether the name exists ---- */

static bool find_instances(struct lookup *l, const char *service, const char *tag)
{
    const struct catalog_instance *first = NULL;
    bool has_address = false;

    if (catalog_name_is_valid(service)) {
        read_service(l, service);
    }
    for (size_t i = 0; i < l->view.n_instances; i++) {
        const struct catalog_instance *x = &l->view.instances[i];

        if (x->health != CATALOG_CRITICAL && (tag == NULL || catalog_instance_has_tag(x, tag))) {
            first = first != NULL ? first : x;
            has_address |= add_address(l->answer, catalog_instance_address(x));
            if (l->answer->type == LDNS_RR_TYPE_SRV) {
                add_srv(l, x);
            }
        }
    }
    if (first != NULL && !has_address) { /* a CNAME may not stand beside other records */
        add_alias(l->answer, catalog_instance_address(first));
    }
    return first != NULL;
}

static bool find_service(struct lookup *l, char *text)
{
    char *last = strrchr(text, '.');

    if (last == NULL) {
        return find_instances(l, text, NULL) || text[0] == '_';
    }
    *last++ = '\0';
    if (text[0] == '_' && last[0] == '_') {
        return find_instances(l, text + 1, strcmp(last, "_tcp") == 0 ? NULL : last + 1);
    }
    return find_instances(l, last, text);
}

static bool find_node(struct lookup *l, const char *name)
{
    l->node = name;
    mirror_walk_exact(l->catalog->feed.mirror, BYTES_LITERAL(CATALOG_KEYS), take_if_of_node, l);
    catalog_view_finish(&l->view);
    if (l->view.n_nodes > 0 && !add_address(l->answer, l->view.nodes[0].address)) {
        add_alias(l->answer, l->view.nodes[0].address);
    }
    return l->view.n_nodes > 0;
}

static bool find_address(struct dns_answer *a, const char *hex)
{
    size_t digits = strspn(hex, "0123456789abcdef");
    struct dns_address address = {.len = (uint8_t)(digits / 2)};

    if (hex[digits] != '\0' ||
        (digits != 2 * sizeof(struct in_addr) && digits != 2 * sizeof(struct in6_addr))) {
        return false;
    }
    (void)ldns_hexstring_to_data(address.data, hex);
    if (a->type == dns_address_type(&address)) {
        dns_answer_add(a, DNS_ANSWER, dns_address_record(a->name, 0, &address));
    }
    return true;
}

/* The names above all instances exist too: NXDOMAIN would deny the names below (RFC 8020). */
static bool find(struct lookup *l)
{
    struct dns_answer *a = l->answer;
    struct bytes labels[DNS_LABELS_MAX], kind;
    size_t n = dns_name_labels(bytes_make(a->name.data, a->name.len - a->domain.len + 1), labels);
    _cleanup_strbuf_ struct strbuf first = {0};

    n -= n > 0 && bytes_eq(labels[n - 1], datacenter_of(l->catalog));
    if (n == 0) {
        return true;
    }
    kind = labels[n - 1].data[0] == '_' ? BYTES_LITERAL("service") : labels[--n];
    for (size_t i = 0; i < n; i++) {
        strbuf_append_str(&first, i > 0 ? "." : "");
        strbuf_append_bytes(&first, labels[i]);
    }
    if (strlen(strbuf_cstr(&first)) != first.len) {
        return false;
    }
    if (bytes_is(kind, "service")) {
        return n == 0 || find_service(l, (char *)first.data);
    }
    if (bytes_is(kind, "node")) {
        return n == 0 || find_node(l, strbuf_cstr(&first));
    }
    return bytes_is(kind, "addr") && (n == 0 || find_address(a, strbuf_cstr(&first)));
}

void dns_catalog_answer(void *data, struct dns_answer *a)
{
    _cleanup_(lookup_deinit) struct lookup l = {.catalog = data, .answer = a};
    int64_t revision = dns_feed_revision(&l.catalog->feed);

    if (revision == 0) {
        a->rcode = LDNS_RCODE_SERVFAIL;
        return;
    }
    a->rcode = find(&l) ? LDNS_RCODE_NOERROR : LDNS_RCODE_NXDOMAIN;
    dns_answer_finish(a, &(struct dns_soa){.server = "ns", .serial = (uint32_t)revision});
}

/* ---- PTR ---- */

static bool is_reverse_of(struct bytes name, const char *text)
{
    struct dns_address address = dns_address_parse(text);
    bool is_short = address.len == sizeof(struct in_addr);
    _cleanup_strbuf_ struct strbuf labels = {0};
    struct dns_name reverse;

    for (size_t i = address.len; i-- > 0;) {
        if (is_short) {
            strbuf_printf(&labels, "%d.", address.data[i]);
        } else {
            strbuf_printf(&labels, "%x.%x.", address.data[i] % 16U, address.data[i] / 16U);
        }
    }
    strbuf_append_str(&labels, is_short ? "in-addr.arpa" : "ip6.arpa");
    return address.len > 0 && dns_name_parse(strbuf_bytes(&labels), &reverse) &&
        bytes_eq(dns_name_bytes(&reverse), name);
}

/* Gets all names outside of the server's domains. */
static void answer_reverse(void *data, struct dns_answer *a)
{
    _cleanup_(lookup_deinit) struct lookup l = {.catalog = data, .answer = a};
    struct dns_name target;

    a->domain = dns_name_bytes(&l.catalog->first_domain);
    if (a->type == LDNS_RR_TYPE_PTR) {
        mirror_walk_exact(l.catalog->feed.mirror, BYTES_LITERAL(CATALOG_NODES), take, &l);
    }
    for (size_t i = 0; i < l.view.n_nodes; i++) {
        if (is_reverse_of(a->name, l.view.nodes[i].address) &&
            make_name(&l, l.view.nodes[i].name, "node", &target)) {
            dns_answer_add(a, DNS_ANSWER,
                (struct dns_record){a->name, a->type, .target = dns_name_bytes(&target)});
        }
    }
    a->rcode = a->sections[DNS_ANSWER].n > 0 ? LDNS_RCODE_NOERROR : LDNS_RCODE_REFUSED;
}

int dns_catalog_start(
    struct dns_catalog *c, struct gateway *g, struct dns_server *server, struct err *reterr)
{
    const struct gateway_options *o = g->options;
    _cleanup_str_list_ struct str_list domains =
        str_list_split(gateway_option(o, "catalog-domains"));
    const char *datacenter = gateway_option(o, "datacenter");

    if (strchr(datacenter, '.') != NULL || !dns_name_parse(bytes_str(datacenter), &c->datacenter)) {
        (void)err_set(reterr, -EINVAL, "\"%s\" is no single word, as dc1", datacenter);
        return gateway_option_blame(o, "datacenter", reterr);
    }
    if (dns_server_add_option(server, o, "catalog-domains", dns_catalog_answer, c, reterr) < 0) {
        return -EINVAL;
    }
    if (domains.n > 0) {
        (void)dns_name_parse(bytes_str(domains.items[0]), &c->first_domain);
        dns_server_add(server, DNS_ROOT, answer_reverse, c);
        c->feed.server = server;
        dns_feed_start(&c->feed, g, CATALOG_KEYS, "catalog");
    }
    return 0;
}
