/* The rows of `decree hosts`: each host with the worst state of its services, the reason for this
 * state, and the notes of its services. A note changes neither the state nor the exit code. */
#ifndef DECREE_CLI_HOST_ROWS_H
#define DECREE_CLI_HOST_ROWS_H

#include "command_line.h"
#include "service_state.h"
#include "site_state.h"

#define HOST_ROWS_CA_REMEDY                                                                        \
    "as after a restore from before the last CA: restore a newer backup, or let it join with a "   \
    "new token (decree token create --agent)"

/* All owned. A row keeps no record, so a large fleet fits into little memory. */
struct host_row {
    char *name;
    enum host_state state;
    struct host_version version;
    bool takes_site;
    bool is_ahead;    /* it runs, and has a newer site than the store */
    bool is_unpinned; /* although the site is signed */
    bool has_unpinned_groups;
    bool has_absence; /* it is out of its balancers, or waits to leave them */
    bool rejects_ca;  /* the cause of its silence */
    char *release;
    char *groups;
    char *services;   /* such as "3 of 3 ok, from lb, web" */
    char *trouble;    /* of its worst service, without a remedy; or NULL */
    int64_t since_ms; /* of this trouble; 0: unknown */
    char *reason;
    json_t *notes; /* NULL if there are none */
    char *json;    /* with -o json: the whole host */
};

/* For a user who may read only this record. The row has a state, a reason, notes, services and
 * JSON, but no version. */
struct host_row host_row_of_record(const struct host_record *host);
void host_row_deinit(struct host_row *row);

/* Begin with the first block. */
struct host_rows {
    const char *pattern;   /* of names; NULL: all */
    unsigned states;       /* a bit for each wanted state */
    bool is_store_healthy; /* see fleet_pages_begin */
    json_t *members;       /* borrowed; gets the names of the hosts by their groups. Or NULL */

    struct host_row *rows; /* owned; by name, and then the denied hosts without a record */
    size_t n, counts[HOST_STATES];
    size_t n_ok_but_absent;
    bool has_majority;
    bool has_match; /* the pattern selects some host, in any state */
    json_t
        *ca_refusals; /* owned; {ADDRESS: whether a silent host has it}; NULL without such hosts */
    json_t *ignored_keys;   /* an array, for all hosts; may be NULL */
    struct site_state site; /* without entries, unless the user may read them */
};

/* Optional: sends the first reads of host_rows_read, so they travel with other requests. */
void host_rows_read_ahead(struct cli *cli, const char *pattern);
/* Outcomes as rpc_call. */
int host_rows_read(struct host_rows *all, struct cli *cli, struct err *reterr);
/* Within a state, hosts with a reason or a note come first, and then the names decide. */
void host_rows_sort_worst_first(struct host_rows *all);
void host_rows_deinit(struct host_rows *all);

#endif
