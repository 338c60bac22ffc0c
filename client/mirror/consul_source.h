/* Keeps a mirror equal to a Consul, by blocking queries. Consul's key app/a becomes /app/a, and its
 * catalog becomes the records of catalog_keys.h. Other regions stay empty.
 *
 * The keys of a group are of one moment, if they lie below at most CONSUL_TXN_MAX prefixes. Keys
 * and services have no common moment. Revisions are this module's own; they begin with the wall
 * time, so they also rise from one process to the next. */
#ifndef DECREE_CLIENT_CONSUL_SOURCE_H
#define DECREE_CLIENT_CONSUL_SOURCE_H

#include "address.h"
#include "sync.h"

#define CONSUL_ADDRESS "127.0.0.1:8500"

enum {
    /* Consul takes 200 connections from an address, and a waiting query holds one. More queries
     * take turns of CONSUL_TURN_MS. */
    CONSUL_CONNECTIONS_MAX = 128,
    CONSUL_TURN_MS = 1000,
    CONSUL_PREFIXES_MAX = 100, /* more prefixes are joined into shorter prefixes */
    CONSUL_TXN_MAX = 64,       /* Consul's limit */
    CONSUL_WAIT_MS = 60 * 1000,
    CONSUL_ANSWER_BYTES_MAX = 256 << 20,
};

/* NULL stands for none. */
struct consul_options {
    const char *address; /* [SCHEME://]HOST[:PORT] or unix:///PATH */
    bool uses_tls;       /* for an address without a scheme */
    struct tls_files tls;
    const char *ca_dir, *server_name;
    const char *token, *token_file; /* the file wins */
    const char *user, *password;
    const char *name_space;
    uint64_t wait_ms; /* of a query; 0: CONSUL_WAIT_MS */
};

struct consul;

/* Calls on_loaded, on_settled and on_contact, never inside a call of these functions. */
struct consul *consul_new(uv_loop_t *loop, const struct sync_handler *handler, void *data);
/* Copies o. After a failure, the previous options stay. */
int consul_configure(struct consul *c, const struct consul_options *o, struct err *reterr);
/* For a program that ends soon: queries are repeated, and never wait in Consul. Consul would count
 * a waiting query among the connections of the address, also after the program's end. */
void consul_be_brief(struct consul *c);
/* For templates that ask for the proofs below: the keys of a denied list are read singly. */
void consul_allow_single_keys(struct consul *c);
/* Fills this built mirror from now on. Queries that the previous mirror needed too go on. */
void consul_follow(struct consul *c, struct mirror *m);
/* Has Consul told its name? If not, on_contact follows when it has. */
bool consul_want_facts(struct consul *c);
/* "NodeName" or "Datacenter" of the asked Consul, known by the first on_loaded. NULL if it does not
 * tell. */
const char *consul_fact(const struct consul *c, const char *name);

/* These four accept any mirror. Does a Consul fill it? Its catalog is foreign then (catalog.h). */
bool consul_fills_mirror(const struct mirror *m);
/* The mirror lacks this key. A list of Consul hides keys that the token may not read, so only a
 * read of the key itself proves that it is absent. Returns false until then; a denial goes to
 * on_contact. */
bool consul_proves_absence(const struct mirror *m, struct bytes key, const char *asker);
/* The same for a list: has the mirror all keys with this prefix? */
bool consul_proves_list(const struct mirror *m, struct bytes prefix, const char *asker);
/* Does this asker wait for such a proof? When that ends, the mirror tells that the key has
 * changed, and on_settled follows. */
bool consul_is_asked_by(const struct mirror *m, const char *asker);

/* For messages. */
const char *consul_url(const struct consul *c);
/* Before the end of its mirror. The loop must run once more. NULL is accepted; returns NULL. */
struct consul *consul_free(struct consul *c);

#endif
