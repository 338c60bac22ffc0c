/* A question reads decoded records (dns_index.h); the server keeps the reply. All TTLs are 0, since
 * health changes at any time. */
#include "dns_catalog.h"

#include <strings.h>

#define SERVER_LABEL "ns"
enum { SRV_PRIORITY = 1 };

struct lookup {
    const struct dns_catalog *catalog;
    struct dns_answer *answer;
};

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

/* Is `name` at or above `longer`? Such a name exists: NXDOMAIN would deny all below (RFC 8020). */
static bool is_end_of(const char *longer, const char *name)
{
    size_t skipped = strlen(longer) - MIN(strlen(name), strlen(longer));

    return strcasecmp(longer + skipped, name) == 0 && (skipped == 0 || longer[skipped - 1] == '.');
}

static bool find_instances(struct lookup *l, const char *service, const char *tag)
{
    const struct catalog_instance *first = NULL;
    bool has_address = false, exists = false;
    size_t n;
    const struct catalog_instance *all = dns_index_instances(&l->catalog->index, service, &n);

    for (size_t i = 0; i < n; i++) {
        const struct catalog_instance *x = &all[i];

        for (size_t t = 0; tag != NULL && t < x->n_tags; t++) {
            exists = exists || is_end_of(x->tags[t], tag);
        }
        if (tag == NULL || catalog_instance_has_tag(x, tag)) {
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
    return first != NULL || exists;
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

/* A host without a record of its own is known by its first leased instance. */
static bool find_node(struct lookup *l, const char *name)
{
    const struct dns_index_record *best = NULL;
    bool exists = false;

    for (const struct dns_index_record *r = NULL;
        (r = dns_index_next(&l->catalog->index, r)) != NULL;) {
        if (r->host != NULL && is_end_of(r->host, name)) {
            exists = true;
            if (strlen(r->host) == strlen(name) &&
                (best == NULL || bytes_cmp(r->key, best->key) < 0)) {
                best = r; /* the keys of nodes sort before the keys of instances */
            }
        }
    }
    if (best != NULL && !add_address(l->answer, best->host_address)) {
        add_alias(l->answer, best->host_address);
    }
    return exists;
}

static void add_server(struct lookup *l)
{
    struct dns_answer *a = l->answer;
    struct dns_name name;
    size_t n;
    const struct dns_address *own = dns_server_addresses(l->catalog->feed.server, &n);
    bool is_top = bytes_eq(a->name, a->domain);

    if ((is_top && a->type != LDNS_RR_TYPE_NS) ||
        !dns_name_join(BYTES_LITERAL(SERVER_LABEL), a->domain, &name)) {
        return;
    }
    if (is_top) {
        dns_answer_add(
            a, DNS_ANSWER, (struct dns_record){a->name, a->type, .target = dns_name_bytes(&name)});
    }
    for (size_t i = 0; i < n; i++) {
        if (is_top || a->type == dns_address_type(&own[i])) {
            dns_answer_add(a, is_top ? DNS_ADDITIONAL : DNS_ANSWER,
                dns_address_record(dns_name_bytes(&name), 0, &own[i]));
        }
    }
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

static bool find(struct lookup *l)
{
    struct dns_answer *a = l->answer;
    struct bytes labels[DNS_LABELS_MAX], kind;
    size_t n = dns_name_labels(bytes_make(a->name.data, a->name.len - a->domain.len + 1), labels);
    _cleanup_strbuf_ struct strbuf first = {0};

    if (n == 0 || (n == 1 && bytes_is(labels[0], SERVER_LABEL))) {
        add_server(l);
        return true;
    }
    n -= bytes_eq(labels[n - 1], datacenter_of(l->catalog));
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
    struct lookup l = {.catalog = data, .answer = a};
    int64_t revision = dns_feed_revision(&l.catalog->feed);

    if (revision == 0) {
        a->rcode = LDNS_RCODE_SERVFAIL;
        return;
    }
    a->rcode = find(&l) ? LDNS_RCODE_NOERROR : LDNS_RCODE_NXDOMAIN;
    dns_answer_finish(a, &(struct dns_soa){.server = SERVER_LABEL, .serial = (uint32_t)revision});
}

/* ---- PTR ---- */

/* The length is 0 unless the name is the usual reverse name of an address. */
static struct dns_address address_of_reverse(struct bytes name)
{
    struct bytes labels[DNS_LABELS_MAX];
    size_t n = dns_name_labels(name, labels);
    bool is_short = n == 4 + 2 && bytes_is(labels[4], "in-addr");
    _cleanup_strbuf_ struct strbuf text = {0};

    if (!(is_short || (n == 32 + 2 && bytes_is(labels[32], "ip6"))) ||
        !bytes_is(labels[n - 1], "arpa")) {
        return (struct dns_address){0};
    }
    for (size_t i = n - 2; i-- > 0;) {
        strbuf_append_bytes(&text, labels[i]);
        strbuf_append_str(&text, i == 0 ? "" : is_short ? "." : i % 4 == 0 ? ":" : "");
    }
    return dns_address_parse(strlen(strbuf_cstr(&text)) == text.len ? strbuf_cstr(&text) : "");
}

void dns_catalog_answer_reverse(void *data, struct dns_answer *a)
{
    struct lookup l = {.catalog = data, .answer = a};
    struct dns_address wanted = address_of_reverse(a->name);
    const struct dns_index_record *r = NULL;
    struct dns_name target;

    a->domain = dns_name_bytes(&l.catalog->first_domain);
    while (a->type == LDNS_RR_TYPE_PTR && wanted.len > 0 &&
        (r = dns_index_next(&l.catalog->index, r)) != NULL) {
        if (memcmp(&r->node_address, &wanted, 1U + wanted.len) == 0 &&
            make_name(&l, r->host, "node", &target)) {
            dns_answer_add(a, DNS_ANSWER,
                (struct dns_record){a->name, a->type, .target = dns_name_bytes(&target)});
        }
    }
    a->rcode = a->sections[DNS_ANSWER].n > 0 ? LDNS_RCODE_NOERROR : LDNS_RCODE_REFUSED;
}
