/* DNS messages (RFC 1035, and RFC 6891 for EDNS), by ldns. Pure. */
#ifndef DECREE_DNS_WIRE_H
#define DECREE_DNS_WIRE_H

#include "dns_answer.h"

enum {
    DNS_QUERY_BYTES_MAX = 1232, /* our size in EDNS; a longer query gets FORMERR */
    DNS_UDP_BYTES_MAX = 8192,   /* of a reply; HAProxy asks for so much, and never uses TCP */
    DNS_TCP_BYTES_MAX = 65535,
    DNS_RCODE_BADVERS = 16,
};

/* All that decides about a reply. */
struct dns_question {
    uint16_t type, class, reply_bytes_max;
    bool has_edns, wants_dnssec;
    struct dns_name name; /* in lower case; empty if the query has no readable question */
};

struct dns_query {
    struct dns_question question;
    const uint8_t *header; /* borrowed from the message */
    uint8_t spelling[DNS_NAME_BYTES_MAX];
    unsigned rcode; /* if it is not NOERROR, it is the whole answer */
};

/* A finished reply for all queries with the same question. */
struct dns_reply {
    struct hmap_node node;
    size_t len;
    /* The addresses of the answer section are records of equal size in a row. */
    size_t addresses_at, address_bytes, n_addresses;
    size_t n_pool, pool_item_bytes; /* all addresses of the answer, also those that do not fit */
    unsigned rcode;
    size_t key_len;
    uint8_t data[]; /* the message, then dns_question_key, then the pool */
};

static inline struct bytes dns_question_key(const struct dns_question *q)
{
    return bytes_make(q, offsetof(struct dns_question, name.data) + q->name.len);
}

/* Reads untrusted bytes. Returns false if they deserve no reply. */
bool dns_query_read(struct bytes message, bool is_tcp, struct dns_query *ret);
/* Has as much of the answer as fits. The caller frees it. */
struct dns_reply *dns_reply_new(const struct dns_question *q, const struct dns_answer *a);
/* Appends the reply with the id, the flags and the capitals of the query. `chance` chooses the
 * first address, and so the addresses of a truncated reply. */
void dns_reply_append(
    const struct dns_reply *r, const struct dns_query *query, uint32_t chance, struct strbuf *out);

#endif
