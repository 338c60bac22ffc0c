/* The answers of CoreDNS's etcd plugin, except where they break an RFC or a client. Above all, a
 * CNAME never stands beside other records of its owner (glibc loses addresses), and never in the
 * additional section (HAProxy drops the whole reply). */
#include "log.h"
#include "skydns_select.h"

enum { CHAIN_STEPS_MAX = 8, SOA_TTL_S = 30, WEIGHT_SUM = 100 };

struct lookup {
    struct skydns_search search;
    struct dns_answer *answer;
    uint32_t ttl_max;
    struct dns_records found; /* of a chain, which may yet end in nothing */
};

/* A name on the way along aliases. */
struct step {
    const struct step *previous;
    size_t number;
    struct bytes name;
    struct bytes owner; /* of its records: the name itself, unless a CNAME was not possible */
    uint32_t ttl_max;
};

static uint32_t ttl_of(const struct skydns_record *r, uint32_t ttl_max)
{
    return MIN(MIN(r->ttl, ttl_max), r->lease_ttl != NULL ? *r->lease_ttl : UINT32_MAX);
}

static bool is_inside(const struct lookup *l, struct bytes name)
{
    return dns_name_is_within(name, l->answer->domain);
}

/* ---- A, AAAA and TXT ---- */

static bool is_alias(const struct lookup *l, const struct skydns_record *r)
{
    return r->alias.len > 0 && (l->answer->type != LDNS_RR_TYPE_TXT || r->text.len == 0);
}

static bool may_follow(const struct step *at, struct bytes target)
{
    for (const struct step *s = at->previous; s != NULL; s = s->previous) {
        if (bytes_eq(s->name, target)) {
            return false;
        }
    }
    return at->number < CHAIN_STEPS_MAX && !dns_name_is_within(target, at->name);
}

/* The alias that stands for the whole name, or NULL. */
static const struct skydns_record *sole_alias(
    const struct lookup *l, struct bytes name, const struct skydns_selection *records)
{
    const struct skydns_record *first = NULL;

    for (size_t i = 0; i < records->n; i++) {
        const struct skydns_record *r = records->at[i];

        if (!is_alias(l, r)) {
            return NULL;
        }
        if (dns_name_is_within(r->alias, name)) {
            continue;
        }
        first = first != NULL ? first : r;
        if (!bytes_eq(r->alias, first->alias) &&
            (is_inside(l, r->alias) || is_inside(l, first->alias))) {
            return NULL;
        }
    }
    return first;
}

static struct skydns_selection select_for(struct lookup *l, struct bytes name, bool for_text)
{
    struct dns_name apex;

    if (!for_text && bytes_eq(name, l->answer->domain) &&
        dns_name_join(BYTES_LITERAL("apex.dns"), name, &apex) &&
        skydns_exists(&l->search, dns_name_bytes(&apex))) {
        name = dns_name_bytes(&apex);
    }
    return skydns_select(&l->search, name, for_text);
}

static void resolve(struct lookup *l, const struct step *at, bool may_alias);

static void follow_cname(struct lookup *l, const struct step *at, const struct skydns_record *r)
{
    size_t before = l->found.n;

    LIST_ADD(l->found.at, l->found.n) = (struct dns_record){
        at->name, LDNS_RR_TYPE_CNAME, ttl_of(r, l->ttl_max), .target = r->alias};
    if (is_inside(l, r->alias)) {
        resolve(l, &(struct step){at, at->number + 1, r->alias, r->alias, l->ttl_max}, true);
        if (l->found.n == before + 1) {
            l->found.n = before;
        }
    }
}

/* Finds texts for a question of TXT, and else addresses: for SRV and MX of both families. */
static void resolve(struct lookup *l, const struct step *at, bool may_alias)
{
    uint16_t type = l->answer->type;
    bool for_text = type == LDNS_RR_TYPE_TXT;
    bool is_additional = type == LDNS_RR_TYPE_SRV || type == LDNS_RR_TYPE_MX;
    _cleanup_selection_ struct skydns_selection records = select_for(l, at->name, for_text);
    const struct skydns_record *cname = may_alias ? sole_alias(l, at->name, &records) : NULL;

    if (cname != NULL && !is_additional && may_follow(at, cname->alias)) {
        follow_cname(l, at, cname);
    }
    for (size_t i = 0; cname == NULL && i < records.n; i++) {
        const struct skydns_record *r = records.at[i];
        uint32_t ttl = ttl_of(r, at->ttl_max);

        if (is_alias(l, r)) {
            if (is_inside(l, r->alias) && may_follow(at, r->alias)) {
                resolve(l, &(struct step){at, at->number + 1, r->alias, at->owner, ttl}, false);
            }
        } else if (for_text && r->text.len > 0) {
            LIST_ADD(l->found.at, l->found.n) =
                (struct dns_record){at->owner, type, ttl, .data = r->text};
        } else if (is_additional || dns_address_type(&r->address) == type) {
            LIST_ADD(l->found.at, l->found.n) = dns_address_record(at->owner, ttl, &r->address);
        }
    }
}

static void add_resolved(struct lookup *l, enum dns_section section, struct bytes name)
{
    resolve(l, &(struct step){.name = name, .owner = name, .ttl_max = l->ttl_max}, true);
    for (size_t i = 0; i < l->found.n; i++) {
        dns_answer_add(l->answer, section, l->found.at[i]);
    }
    free(l->found.at);
    l->found = (struct dns_records){0};
}

/* ---- SRV, MX and NS ---- */

/* Among addresses, the first record wins for a target and the last of the n numbers. */
static void add_target(
    struct lookup *l, const struct skydns_record *r, const uint16_t *numbers, size_t n)
{
    struct dns_answer *a = l->answer;
    struct bytes target = dns_name_strip(r->alias.len > 0 ? r->alias : r->name, r->strip);
    uint32_t ttl = ttl_of(r, l->ttl_max);

    if (r->alias.len > 0 || n == 0 || (*dns_answer_counter(a, target, numbers[n - 1]))++ == 0) {
        dns_answer_add(a, DNS_ANSWER,
            (struct dns_record){a->name, a->type, ttl, dns_answer_numbers(a, numbers, n), target});
    }
    if (r->address.len > 0) {
        dns_answer_add(a, DNS_ADDITIONAL, dns_address_record(target, ttl, &r->address));
    } else if (is_inside(l, target)) {
        add_resolved(l, DNS_ADDITIONAL, target);
    }
}

static uint64_t *sum_of_weights(struct lookup *l, uint16_t priority)
{
    return dns_answer_counter(l->answer, (struct bytes){0}, priority);
}

static void add_targets(struct lookup *l, struct bytes name)
{
    _cleanup_selection_ struct skydns_selection records = skydns_select(&l->search, name, false);
    uint16_t type = l->answer->type;

    for (size_t i = 0; i < records.n; i++) {
        *sum_of_weights(l, records.at[i]->priority) += records.at[i]->weight;
    }
    for (size_t i = 0; i < records.n; i++) {
        const struct skydns_record *r = records.at[i];

        if (type == LDNS_RR_TYPE_SRV && r->has_srv) {
            uint64_t share = WEIGHT_SUM * (uint64_t)r->weight / *sum_of_weights(l, r->priority);
            const uint16_t numbers[] = {r->priority, (uint16_t)MAX(share, 1U), r->port};

            add_target(l, r, numbers, ARRAY_SIZE(numbers));
        } else if (type == LDNS_RR_TYPE_MX && r->is_mail) {
            add_target(l, r, &r->priority, 1);
        } else if (type == LDNS_RR_TYPE_NS && r->address.len > 0) {
            add_target(l, r, NULL, 0);
        }
    }
}

/* ---- all types ---- */

static void add_records(struct lookup *l, const struct dns_soa *soa)
{
    struct dns_answer *a = l->answer;
    const struct skydns_record *r;
    struct dns_name servers;

    switch (a->type) {
    case LDNS_RR_TYPE_A:
    case LDNS_RR_TYPE_AAAA:
    case LDNS_RR_TYPE_TXT:
        add_resolved(l, DNS_ANSWER, a->name);
        break;
    case LDNS_RR_TYPE_SRV:
    case LDNS_RR_TYPE_MX:
        add_targets(l, a->name);
        break;
    case LDNS_RR_TYPE_NS:
        if (bytes_eq(a->name, a->domain) &&
            dns_name_join(bytes_str(soa->server), a->domain, &servers)) {
            add_targets(l, dns_name_bytes(&servers));
        }
        break;
    case LDNS_RR_TYPE_CNAME:
    case LDNS_RR_TYPE_PTR:
        r = skydns_select_one(&l->search, a->name);
        if (r != NULL && r->alias.len > 0) {
            dns_answer_add(a, DNS_ANSWER,
                (struct dns_record){a->name, a->type, ttl_of(r, l->ttl_max), .target = r->alias});
        }
        break;
    default:
        break;
    }
}

void skydns_answer(
    const struct skydns_records *all, int64_t revision, uint32_t ttl_max, struct dns_answer *a)
{
    const struct dns_soa soa = {"ns.dns", (uint32_t)revision, MIN((uint32_t)SOA_TTL_S, ttl_max)};
    struct lookup l = {
        .search = {.all = all, .domain = a->domain}, .answer = a, .ttl_max = ttl_max};

    if (skydns_exists(&l.search, a->name)) {
        add_records(&l, &soa);
    } else {
        a->rcode = LDNS_RCODE_NXDOMAIN;
    }
    if (l.search.work > SKYDNS_WORK_MAX) {
        log_warn("answers SERVFAIL to a question that leads to too many records");
        a->rcode = LDNS_RCODE_SERVFAIL;
    } else {
        dns_answer_finish(a, &soa);
    }
}
