/* The applies of the site, for the commands that show them: the live version, a running apply, and
 * the version of each host. Reads have the outcomes of rpc_call. */
#ifndef DECREE_CLI_SITE_STATE_H
#define DECREE_CLI_SITE_STATE_H

#include "apply_report.h"
#include "rpc.h"
#include "version_record.h"

/* A version, an apply without a write, or a restart. */
struct site_entry {
    struct version_record record;
    struct apply_report report; /* without rows if its command was older than 0.3.0 */
    int64_t revision;           /* of its first record */
    bool is_running;
};

/* Begin with the first member. All owned. After a failed read, it is a site without entries. */
struct site_state {
    bool is_linearizable; /* else a single member answers, also without a majority */

    struct site_entry *entries; /* the newest first */
    size_t n;
    const struct site_entry *live, *running; /* or NULL */
    const struct site_entry *failed; /* the last apply or restart, if it has failed; or NULL */
    struct operator_hold freeze;

    /* Private. */
    json_t *changed_at; /* {GROUP: the revision of its last version} */
    json_t *testers;    /* {HOST: true}: it has the version of the running apply */
    struct arena memory;
};

/* Has only the reports of `running` and `failed`. */
int site_state_read(struct rpc *rpc, struct site_state *ret, struct err *reterr);
int site_state_read_reports(struct rpc *rpc, struct site_state *s, struct err *reterr);
/* For site_state_host_version. */
int site_state_read_groups(struct rpc *rpc, struct site_state *s, struct err *reterr);
/* Adds the ranges of site_state_read. */
void site_state_want(struct read_list *reads);
void site_state_deinit(struct site_state *s);
#define _cleanup_site_state_ _cleanup_(site_state_deinit)

static inline bool site_state_is_signed(const struct site_state *s)
{
    return s->live != NULL && s->live->record.signer[0] != '\0';
}

/* The number that the entry has, or would have had. 0 for a restart. */
int64_t site_entry_number(const struct site_entry *e);
/* The written version with this number, or NULL. */
const struct site_entry *site_state_find(const struct site_state *s, int64_t number);

struct host_version {
    int64_t number;  /* the newest version from which the host lacks nothing; 0: unknown */
    bool is_testing; /* it has the next version, which is not yet written */
};

struct host_version site_state_host_version(
    const struct site_state *s, const struct host_record *host);

#endif
