/* Reads the hosts page by page, in the order of their names. Works without a majority. */
#ifndef DECREE_CLI_FLEET_PAGES_H
#define DECREE_CLI_FLEET_PAGES_H

#include "brief_hosts.h"
#include "command_line.h"
#include "fleet.h"
#include "key_pages.h"

struct fleet_pages {
    const char *pattern; /* borrowed */
    bool keeps_others;   /* the caller may set it: the pages also have the unselected hosts */
    bool is_brief;       /* likewise: it needs no times, so summaries will do (brief_hosts.h) */
    bool has_majority;
    bool is_done; /* the last page has been read */

    /* Private. */
    struct key_pages records;
    struct brief_hosts brief;
    struct fleet *to;
};

/* Adds the reads of the first page to a serializable list. */
void fleet_pages_want(struct read_list *reads, const char *pattern, bool is_brief);
/* Selects the hosts with a name that matches the pattern, or equals it; all for NULL. First
 * looks for a member with a majority, unless the caller has just seen a healthy store. */
struct fleet_pages fleet_pages_begin(struct cli *cli, const char *pattern, bool is_store_healthy);
/* Takes the rows of rpc_statuses. */
bool fleet_pages_all_healthy(const json_t *statuses);
/* Selects all hosts, with is_brief. It stays at the member of the last call. */
struct fleet_pages fleet_pages_begin_brief(struct rpc *rpc);
/* Appends the selected hosts of the next page to `to`. Outcomes as rpc_call. */
int fleet_pages_next(struct fleet_pages *p, struct fleet *to, struct err *reterr);
void fleet_pages_deinit(struct fleet_pages *p);
#define _cleanup_fleet_pages_ _cleanup_(fleet_pages_deinit)

/* Reads all pages. Outcomes as rpc_call; *ret is the caller's in each case. */
int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr);
/* The same with fleet_pages_begin_brief. */
int fleet_read_brief(struct rpc *rpc, struct fleet *ret, struct err *reterr);
/* The same, for a caller that has sent brief_hosts_request. first_reply may be NULL. */
int fleet_read_brief_from(
    struct rpc *rpc, json_t *first_reply, struct fleet *ret, struct err *reterr);
/* Returns {NAME: ADDRESS} of the hosts below FLEET_DENIED that match the pattern, the caller's. It
 * is empty without the right to read them. */
json_t *fleet_read_denied(struct cli *cli, const char *pattern);

/* Whether the pattern is a plain name. Without keeps_others, only this host is read. */
bool fleet_is_single(const char *pattern);
/* Whether the pattern selects this name. */
bool fleet_selects(const char *pattern, const char *name);

#endif
