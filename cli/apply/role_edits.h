/* Permissions cannot change in a txn, so an apply may fail halfway through its grants. This list
 * of edits records which of them have happened, so that they can be undone. For example, after a
 * failed plan, role_edits_add_undo turns the grant of /web/ to the group web into its
 * revocation. */
#ifndef DECREE_CLI_ROLE_EDITS_H
#define DECREE_CLI_ROLE_EDITS_H

#include "commands.h"
#include "fleet_json.h"

struct role_edit {
    const char *group, *key; /* borrowed; a prefix ends with a slash */
    bool revokes;
    enum edit_state { EDIT_OPEN, EDIT_DENIED, EDIT_UNSURE, EDIT_DONE } state;
};

/* Begin with {0}. */
struct role_edits {
    struct role_edit *all; /* owned */
    size_t n;
};

void role_edits_deinit(struct role_edits *e);
#define _cleanup_role_edits_ _cleanup_(role_edits_deinit)

void role_edits_add(struct role_edits *e, const char *group, struct texts keys, bool revokes);
/* Adds the opposite of each edit that may have happened, the last edit first. */
void role_edits_add_undo(struct role_edits *e, const struct role_edits *done);
/* A further result of role_edits_send: somebody else has changed a user or a role, so some edits
 * are still open. Send them again if they are still wanted. */
enum { ROLE_EDITS_OUTDATED = CMD_SAID_NO + 1 };

/* Sends the open edits in their order; a denial stops no other edit. Returns an outcome of
 * rpc_call, or ROLE_EDITS_OUTDATED. *auth_revision is the newest revision of the roles that the
 * command knows, and is updated. */
int role_edits_send(
    struct role_edits *e, uint64_t *auth_revision, struct rpc *rpc, struct err *reterr);

#endif
