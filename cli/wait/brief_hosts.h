/* Reads the hosts page by page, in the order of their names, and healthy hosts only by their
 * summaries. So the lines of a record may lack their times (host_models.h). */
#ifndef DECREE_CLI_BRIEF_HOSTS_H
#define DECREE_CLI_BRIEF_HOSTS_H

#include "host_models.h"
#include "rpc.h"

/* Begin with the first block. */
struct brief_hosts {
    struct rpc *rpc;
    bool is_serializable;
    /* record_consume is NULL if the key has no record. */
    void (*on_host)(void *data, const char *name, struct host_record *record_consume);
    void *data;
    json_t *first_reply; /* borrowed; to brief_hosts_request, or NULL */

    size_t n_pages;
    int64_t revision; /* of the first page */
    bool is_done;
    char *last; /* owned; the name at the end of the last page */
    struct host_models models;
};

/* Reads the next page, and sets is_done after the last. Outcomes as rpc_call. */
int brief_hosts_next(struct brief_hosts *b, struct err *reterr);
/* The txn of the first page, the caller's. */
json_t *brief_hosts_request(void);
/* Adds the reads of the first page. */
void brief_hosts_want(struct read_list *reads);
void brief_hosts_deinit(struct brief_hosts *b);
#define _cleanup_brief_hosts_ _cleanup_(brief_hosts_deinit)

#endif
