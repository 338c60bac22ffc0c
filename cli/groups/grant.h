/* A series of calls that change roles. Only etcd's calls are used, and each may be repeated. After
 * the first failure all functions do nothing, so a caller looks at the outcome once. */
#ifndef DECREE_CLI_GRANT_H
#define DECREE_CLI_GRANT_H

#include "command_line.h"
#include "rpc.h"

/* Begin with {.rpc = …}. */
struct grant {
    struct rpc *rpc;
    char *role;      /* owned; of the last grant_role */
    json_t *present; /* owned; this role before any change, or NULL if it is new */
    int outcome;     /* of the first call that failed */
    struct err err;
};

void grant_deinit(struct grant *g);
#define _cleanup_grant_ _cleanup_(grant_deinit)
/* Returns the outcome, with its text. */
int grant_outcome(const struct grant *g, struct err *reterr);

/* Returns whether the call has succeeded. The error `harmless` (0: none) stops nothing. */
bool grant_call(
    struct grant *g, const char *path, json_t *request_consume, int harmless, json_t **ret);

enum grant_extent { GRANT_KEY, GRANT_PREFIX };
/* {"key", "range_end"} for the text of top and rest together, the caller's. */
json_t *grant_keys(enum grant_extent extent, const char *top, const char *rest);

/* On etcd, a host reads the proposed values of a plan only with a second permission. Returns the
 * key of this twin, the caller's; or NULL if a permission to read `key` needs none. */
char *grant_twin_of(const struct rpc *rpc, const char *key);
/* The twin's {"key", "range_end"} for those of a permission, on any store; the caller's, or NULL.
 */
json_t *grant_twin_keys(const json_t *keys);
/* The permission for exactly these keys in a reply to "/auth/role/get"; borrowed, or NULL. */
const json_t *grant_find(const json_t *role, const json_t *keys);

/* Chooses the role for the next calls, and adds it if it is missing. */
void grant_role(struct grant *g, const char *role);
/* rights: "READ", "WRITE" or "READWRITE". Takes no right away, and skips a present right. Also
 * grants the twin. */
void grant_allow(struct grant *g, const char *rights, enum grant_extent extent, const char *top,
    const char *rest);

/* Returns the user of a host's agent, the caller's, or NULL. named: the value of --for, or NULL. */
char *grant_find_user(struct grant *g, struct cli *cli, const char *host, const char *named);
/* Chooses the role host:NAME, gives it to the user, and lets it report and answer plans. */
void grant_host_role(struct grant *g, const char *host, const char *user);
/* The same, and lets it read its groups and its own values. */
void grant_host_site(struct grant *g, const char *host, const char *user);

#endif
