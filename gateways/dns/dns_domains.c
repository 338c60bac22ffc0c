/* A source knows only its own names. Clients such as glibc and nginx do not ask again for the
 * target of an alias, so the server asks the target's source for them. */
#include "dns_domains.h"

enum {
    ALIASES_MAX = 8,
    TARGETS_MAX = 32, /* of SRV and MX; a client asks for the addresses of further targets */
};

const struct dns_domain *dns_domains_find(const struct dns_domains *all, struct bytes name)
{
    const struct dns_domain *best = NULL;

    for (size_t i = 0; i < all->n; i++) {
        const struct dns_domain *d = &all->at[i];

        if (dns_name_is_within(name, dns_name_bytes(&d->name)) &&
            (best == NULL || d->name.len > best->name.len)) {
            best = d;
        }
    }
    return best;
}

static void ask_source(const struct dns_domains *all, struct dns_answer *a)
{
    const struct dns_domain *d = dns_domains_find(all, a->name);

    if (d == NULL) {
        a->rcode = LDNS_RCODE_REFUSED;
    } else {
        a->domain = dns_name_bytes(&d->name);
        d->source(d->data, a);
    }
}

/* The additional section takes no alias: HAProxy would drop the reply. */
static void add_from(const struct dns_domains *all, struct dns_answer *a, enum dns_section section,
    struct bytes name, uint16_t type)
{
    _cleanup_(dns_answer_deinit) struct dns_answer inner = {.name = name, .type = type};
    const struct dns_records *found = &inner.sections[DNS_ANSWER];

    ask_source(all, &inner);
    for (size_t i = 0; inner.rcode == LDNS_RCODE_NOERROR && i < found->n; i++) {
        if (section == DNS_ANSWER ||
            (found->at[i].type == type && bytes_eq(found->at[i].owner, name))) {
            dns_answer_add(a, section, found->at[i]);
        }
    }
}

/* A circle ends, since an answer takes no record twice. */
static void follow_aliases(const struct dns_domains *all, struct dns_answer *a)
{
    const struct dns_records *answer = &a->sections[DNS_ANSWER];
    size_t n_followed = 0;

    while (answer->n > n_followed && answer->n <= ALIASES_MAX &&
        answer->at[answer->n - 1].type == LDNS_RR_TYPE_CNAME) {
        n_followed = answer->n;
        add_from(all, a, DNS_ANSWER, answer->at[answer->n - 1].target, a->type);
    }
}

static void resolve_targets(const struct dns_domains *all, struct dns_answer *a)
{
    const struct dns_records *answer = &a->sections[DNS_ANSWER];
    _cleanup_(dns_answer_deinit) struct dns_answer seen = {0}; /* only for its counters */
    size_t n_asked = 0;

    for (size_t i = 0; i < a->sections[DNS_ADDITIONAL].n; i++) {
        ++*dns_answer_counter(&seen, a->sections[DNS_ADDITIONAL].at[i].owner, 0);
    }
    for (size_t i = 0; i < answer->n && n_asked < TARGETS_MAX; i++) {
        struct bytes target = answer->at[i].target;

        if ((*dns_answer_counter(&seen, target, 0))++ == 0) {
            add_from(all, a, DNS_ADDITIONAL, target, LDNS_RR_TYPE_A);
            add_from(all, a, DNS_ADDITIONAL, target, LDNS_RR_TYPE_AAAA);
            n_asked++;
        }
    }
}

void dns_domains_answer(const struct dns_domains *all, struct dns_answer *a)
{
    ask_source(all, a);
    if (a->rcode != LDNS_RCODE_NOERROR) {
        return;
    }
    if (a->type == LDNS_RR_TYPE_A || a->type == LDNS_RR_TYPE_AAAA) {
        follow_aliases(all, a);
    } else if (a->type == LDNS_RR_TYPE_SRV || a->type == LDNS_RR_TYPE_MX) {
        resolve_targets(all, a);
    }
}
