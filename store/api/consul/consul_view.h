/* Reads the part of the catalog that a request needs. The members of the store appear in it as
 * nodes, and as instances of the service `consul`. */
#ifndef DECREE_STORE_API_CONSUL_VIEW_H
#define DECREE_STORE_API_CONSUL_VIEW_H

#include "catalog.h"
#include "consul_request.h"

#define CONSUL_OWN_SERVICE "consul"

struct consul_member {
    const char *name, *host; /* host and port are those of its first peer URL */
    uint16_t port;
    uint64_t id;
    bool is_voter, is_self, is_leader;
    bool is_reachable; /* from this member */
};

/* For the step after STORE_MEMBER_LIST. The list lies in r->scratch. */
const struct consul_member *consul_members(struct consul_request *r, size_t *ret_n);

struct consul_view {
    const char *service, *node; /* NULL: all */
    /* May be NULL. Runs when the members are known. It replaces the usual scan and `done`. */
    consul_step scan;
    consul_step done;
    /* For a handler with a larger state, which begins with the view; else 0 and NULL. */
    size_t state_size;
    void (*state_deinit)(void *state);

    struct catalog_view catalog;
    const struct consul_member *members;
    size_t n_members;
};

/* Checks the rights, waits if the query blocks, and reads. In wanted->done, r->state is a copy of
 * `wanted` with the catalog, and r->reply.index is set. */
void consul_view_read(struct consul_request *r, const struct consul_view *wanted);

/* After a scan: the index of the reply. */
int64_t consul_view_index(struct consul_request *r);

#endif
