/* SkyDNS's records, in the order of their keys. The path of a record is its key behind the prefix:
 * "internal/site/web" for web.site.internal. Pure. */
#ifndef DECREE_SKYDNS_RECORDS_H
#define DECREE_SKYDNS_RECORDS_H

#include "dns_answer.h"
#include "err.h"

enum { SKYDNS_VALUE_BYTES_MAX = 32 * 1024 }; /* its text must fit into a reply */

struct skydns_record {
    struct bytes path;
    uint64_t value_hash;
    bool is_broken; /* counts as absent; kept so that it is reported only once */
    bool is_mail, has_srv;
    uint8_t depth, strip;
    uint16_t port, priority;
    uint32_t weight, ttl;
    const uint32_t *lease_ttl; /* lowers the TTL; or NULL */
    struct dns_address address;
    struct bytes name;  /* of the path */
    struct bytes alias; /* the host, if it is a name */
    struct bytes text;  /* as the data of a TXT record */
    struct bytes group;
    uint8_t memory[];
};

struct skydns_records {
    struct skydns_record **at; /* owned */
    size_t n, cap, n_broken;
};

/* Adds or replaces a record. Fills reterr if the value is new and broken. */
struct skydns_record *skydns_records_put(
    struct skydns_records *all, struct bytes path, struct bytes value, struct err *reterr);
void skydns_records_delete(struct skydns_records *all, struct bytes path);
void skydns_records_deinit(struct skydns_records *all);
/* NULL if there is none. */
struct skydns_record *skydns_records_get(const struct skydns_records *all, struct bytes path);
/* The index of the first record that is not before path. */
size_t skydns_records_seek(const struct skydns_records *all, struct bytes path);

/* Answers as decree-dns(8) says. */
void skydns_answer(
    const struct skydns_records *all, int64_t revision, uint32_t ttl_max, struct dns_answer *a);

#endif
