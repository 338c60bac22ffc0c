/* The applies of the site, for the commands that show them: the live version, a running apply, and
 * the version of each host. Reads have the outcomes of rpc_call. */
#ifndef DECREE_CLI_SITE_STATE_H
#define DECREE_CLI_SITE_STATE_H

#include "rpc.h"
#include "site_timeline.h"

/* Begin with the first member. All owned. After a failed read, it is a site without entries. */
struct site_state {
    bool is_linearizable; /* else a single member answers, also without a majority */

    struct site_timeline timeline;
    bool is_public; /* the user may read only the public records, and so no diff */
    struct operator_hold freeze;

    /* Private. */
    json_t *changed_at; /* {GROUP: the revision of its last version} */
    json_t *testers;    /* {HOST: true}: it has the version of the running apply */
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
    return s->timeline.live != NULL && s->timeline.live->record.signer[0] != '\0';
}

struct host_version {
    int64_t number;  /* the newest version from which the host lacks nothing; 0: unknown */
    bool is_testing; /* it has the next version, which is not yet written */
};

struct host_version site_state_host_version(
    const struct site_state *s, const struct host_record *host);

#endif
