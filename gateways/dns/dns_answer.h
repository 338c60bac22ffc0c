/* A question, and the records that a source finds for it. Pure. */
#ifndef DECREE_DNS_ANSWER_H
#define DECREE_DNS_ANSWER_H

#include <arpa/inet.h>
#include <stdbool.h> /* or ldns defines a bool of its own */

#include <ldns/ldns.h>

#include "arena.h"
#include "dns_name.h"
#include "hmap.h"

enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL, DNS_SECTION_END };

struct dns_record {
    struct bytes owner;
    uint16_t type;
    uint32_t ttl;
    struct bytes data;
    struct bytes target; /* a name behind the data, or empty */
};

struct dns_records {
    struct dns_record *at; /* owned */
    size_t n;
};

/* Begin with the question, and zeros. */
struct dns_answer {
    struct bytes name; /* in lower case */
    uint16_t type;
    struct bytes domain; /* of the name */

    unsigned rcode;
    struct dns_records sections[DNS_SECTION_END];
    struct hmap notes;
    struct arena arena;
};

void dns_answer_deinit(struct dns_answer *a);

static inline uint16_t dns_address_type(const struct dns_address *address)
{
    return address->len == sizeof(struct in_addr) ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA;
}

/* Borrows the address. */
struct dns_record dns_address_record(
    struct bytes owner, uint32_t ttl, const struct dns_address *address);
/* Numbers as the data of a record. It lives as long as the answer. */
struct bytes dns_answer_numbers(struct dns_answer *a, const uint16_t *numbers, size_t n);
/* Copies the record, unless the section has an equal record. */
void dns_answer_add(struct dns_answer *a, enum dns_section section, struct dns_record r);
/* A counter for a source's own use, 0 at first. The name may be empty. */
uint64_t *dns_answer_counter(struct dns_answer *a, struct bytes name, uint16_t number);

struct dns_soa {
    const char *server; /* its labels before the domain */
    uint32_t serial, ttl;
};

/* After a source's records, with NOERROR or NXDOMAIN. Answers SOA and ANY, adds the SOA to an empty
 * answer, and gives the records of an owner and a type their smallest TTL (RFC 2181 5.2). */
void dns_answer_finish(struct dns_answer *a, const struct dns_soa *soa);

#endif
