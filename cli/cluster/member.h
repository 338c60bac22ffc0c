/* Functions for commands about members: the list of members, and searches in it. */
#ifndef DECREE_CLI_MEMBER_H
#define DECREE_CLI_MEMBER_H

#include "commands.h"

/* Gets the members as the quorum knows them, an array. It is the caller's. Outcomes as rpc_call. */
int member_list(struct rpc *rpc, json_t **ret, struct err *reterr);
const json_t *member_by_id(const json_t *members, uint64_t id);
/* Finds a member by its name or its hexadecimal id, except `without`, which may be NULL. Returns
 * -EINVAL when there is none or when several have the name. */
int member_resolve(const json_t *members, const char *word, const json_t *without,
    const json_t **ret, struct err *reterr);
/* field: "peerURLs" or "clientURLs". */
bool member_has_url(const json_t *member, const char *field, const json_t *url);
/* Finds a member by any of these peer URLs, or returns NULL. */
const json_t *member_by_urls(const json_t *members, const json_t *urls);
static inline bool member_is_relay(const json_t *member)
{
    return v3_bool(member, "isRelay");
}

/* True for a relay too. */
static inline bool member_is_learner(const json_t *member)
{
    return v3_bool(member, "isLearner");
}
static inline bool member_is_started(const json_t *member)
{
    return v3_text(member, "name")[0] != 0;
}

/* Does the same as cmd_fail, and prints advice for known refusals. */
int member_fail(int outcome, const struct err *e);
/* Splits --peer-urls into an array, the caller's also after a failure. -EINVAL when the flag is
 * missing. */
int member_urls(const struct args *args, json_t **ret, struct err *reterr);

struct member_start {
    const char *name;
    const char *predecessor; /* its groups and its consent to services pass on; may be `name` */
    const json_t *urls;
    const json_t *members; /* the present list */
    const json_t *old; /* the predecessor in this list, for its options; or NULL */
};
/* Prints the environment and the command line that start the new member. */
void member_print_start(struct cli *cli, struct member_start s, FILE *out);

#endif
