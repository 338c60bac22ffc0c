/* The records of the catalog (catalog_keys.h), and the health of an instance. Pure.
 *
 * Instances reach each proxy without a canary, and any host may write any bytes into its own keys.
 * So readers validate as writers do, and leave out a record that fails:
 *
 *     service, node, meta key   letters, digits and _ . -
 *     id, id of a check         also : / @ + = , and for a check any text on one line
 *     address                   an IP address or a host name
 *     tag, meta value           UTF-8 without control characters
 *
 * Records that this process has made of a real Consul's answers are "foreign", and have no rules.
 *
 * Writers may leave optional texts NULL. Decoded texts are never NULL. */
#ifndef DECREE_BASE_CATALOG_H
#define DECREE_BASE_CATALOG_H

#include "arena.h"
#include "buf.h"
#include "catalog_keys.h"
#include "err.h"

enum {
    CATALOG_NAME_BYTES_MAX = 253,        /* of names, ids and addresses, as in DNS */
    CATALOG_TEXT_BYTES_MAX = 4096,       /* of a tag, a meta value, notes and output */
    CATALOG_LIST_MAX = 256,              /* tags, meta pairs or checks in a record */
    CATALOG_RECORD_BYTES_MAX = 64 << 10, /* each reader decodes a record in one piece */
};

enum catalog_status { CATALOG_PASSING, CATALOG_WARNING, CATALOG_CRITICAL }; /* the worst is last */

const char *catalog_status_name(enum catalog_status status);
/* An enum catalog_status, or -1. */
int catalog_status_parse(const char *name);

struct catalog_check {
    const char *id;
    const char *name, *type, *notes, *output; /* optional; type: "ttl", "http", "tcp", "grpc" */
    enum catalog_status status;
};

struct catalog_pair {
    const char *key, *value;
};

/* A further address of an instance: one of Consul's TaggedAddresses. */
struct catalog_address {
    const char *tag, *address;
    uint16_t port;
};

/* Of the record's key. Only a view sets them. */
struct catalog_revisions {
    int64_t create, mod;
};

struct catalog_node {
    const char *name, *address;
    const char *id; /* optional: a UUID */
    const struct catalog_pair *meta;
    size_t n_meta;
    const struct catalog_check *checks;
    size_t n_checks;
    bool is_foreign;

    /* ---- set by a view ---- */
    struct catalog_revisions revisions;
    bool is_alive;
};

struct catalog_instance {
    const char *service, *node, *id;
    const char *address; /* optional unless is_leased: the node's address counts then */
    uint16_t port;
    uint16_t weight_passing, weight_warning; /* both 0 are written as 1 and 1 */
    bool is_leased;     /* the key has a lease, so the instance lives without CATALOG_ALIVE */
    bool tag_override;  /* Consul's EnableTagOverride */
    bool says_farewell; /* its writer leaves by catalog_farewell, so a plain end is a silence */
    bool has_left;      /* the record is such a farewell */
    bool is_foreign;
    const struct catalog_address *addresses;
    size_t n_addresses;
    const char *const *tags;
    size_t n_tags;
    const struct catalog_pair *meta;
    size_t n_meta;
    const struct catalog_check *checks;
    size_t n_checks;

    /* ---- set by a view ---- */
    struct catalog_revisions revisions;
    const struct catalog_node *host; /* never NULL */
    enum catalog_status health;      /* the worst check of instance and node; critical if dead */
};

/* Of a service or a node. */
bool catalog_name_is_valid(const char *name);
bool catalog_address_is_valid(const char *address);

/* "CATALOG_SERVICES name/", and the key of an instance. The caller's. */
char *catalog_service_prefix(const char *service);
char *catalog_instance_key(const struct catalog_instance *x);

/* Append the record. Or return -EINVAL and a message that names the field and its rule. */
int catalog_instance_encode(
    const struct catalog_instance *x, struct strbuf *out, struct err *reterr);
int catalog_node_encode(const struct catalog_node *x, struct strbuf *out, struct err *reterr);

/* Readers cannot tell a deleted key from an expired key. So a leased instance that leaves on
 * purpose replaces its record by this text, for CATALOG_FAREWELL_TTL_S. The caller's. */
char *catalog_farewell(const char *key);
enum { CATALOG_FAREWELL_TTL_S = 60 };
#define CATALOG_LAST_INSTANCE_TEXT "it is the last healthy instance"

/* Read untrusted bytes into an arena without a limit. Return 0 or -EINVAL. */
int catalog_instance_decode(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_instance *ret, struct err *reterr);
int catalog_node_decode(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_node *ret, struct err *reterr);

/* In any case. */
bool catalog_instance_has_tag(const struct catalog_instance *x, const char *tag);
/* For an instance of a view: its own address, or else the address of its node. */
const char *catalog_instance_address(const struct catalog_instance *x);
/* The same with the port: 10.0.0.1:80, or [2001:db8::1]:80. The caller's. */
char *catalog_instance_address_port(const struct catalog_instance *x);
/* Has an operator taken the instance or its node out, by Consul's maintenance mode? */
bool catalog_instance_is_in_maintenance(const struct catalog_instance *x);
/* A deep copy of an instance of a view, with its node. */
struct catalog_instance catalog_instance_copy(
    const struct catalog_instance *x, struct arena *arena);

/* ---- a view: instances joined with their nodes ----
 *
 * Begin with {0}. Add the keys of the wanted services and of their nodes (CATALOG_NODES and
 * CATALOG_ALIVE) in any order, then finish. The view copies all that it needs. Decoded
 * records may also be added to the three lists directly; the view borrows their texts. */
struct catalog_view {
    bool is_foreign; /* set it first, and only if the keys come from consul_source.h */
    struct catalog_instance *instances; /* by service in any case, then node, then id */
    size_t n_instances;
    struct catalog_node *nodes; /* by name; also nodes that only leased instances name */
    size_t n_nodes;
    struct catalog_instance *departed; /* the farewells, in the order of the instances */
    size_t n_departed;

    const char **alive_;
    size_t n_alive_;
    struct arena arena_;
};

/* Returns -EINVAL for a record that it leaves out. Ignores keys outside the catalog. */
int catalog_view_add(struct catalog_view *v, struct bytes key, struct bytes value,
    struct catalog_revisions revisions, struct err *reterr);
/* Call it once. It drops each instance that has neither a lease nor a node. */
void catalog_view_finish(struct catalog_view *v);
/* NULL if there is none. */
const struct catalog_node *catalog_view_node(const struct catalog_view *v, const char *name);
void catalog_view_deinit(struct catalog_view *v);

#endif
