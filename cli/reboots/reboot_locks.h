/* A host holds lasting locks (lasting_lock.h) from before its drain until it has passed after its
 * boot. So a host that fails, or never returns, stops all further reboots.
 *
 * A host has no permission for a lock of the whole cluster unless root has granted it. So it takes
 * the lock GROUP.reboot of each of its groups, and also REBOOT_LOCK if it may. It takes all of them
 * in one transaction, and waits in no queue.
 *
 * Functions that call the store have the outcomes of rpc_call. */
#ifndef DECREE_CLI_REBOOT_LOCKS_H
#define DECREE_CLI_REBOOT_LOCKS_H

#include "commands.h"
#include "fleet_json.h"

#define REBOOT_LOCK "reboot"
#define REBOOT_MEMBERS_LOCK "reboot-members" /* it always has a single holder */

struct reboot_lock_wish {
    const char *name; /* replaces the usual locks; or nullptr */
    int64_t n_holders;
    struct texts groups;
    bool has_member;
};

/* Returns the names of the host's locks, in the arena. */
struct texts reboot_locks_name(const struct reboot_lock_wish *wish, struct arena *a);
/* Tries once. Returns CMD_SAID_NO, with the holders in the text, while a lock is taken. */
int reboot_locks_take(
    const struct cli *cli, const struct reboot_lock_wish *wish, struct err *reterr);
/* Frees those of these locks that this host holds. */
int reboot_locks_free(const struct cli *cli, struct texts names, struct err *reterr);
/* Finds out whether this host holds the lock. */
int reboot_locks_has(const struct cli *cli, const char *name, bool *ret, struct err *reterr);
/* Lists the hosts of the cluster that hold any lock for a reboot, in the arena. */
int reboot_locks_list_holders(
    struct rpc *rpc, struct arena *a, struct texts *ret, struct err *reterr);

#endif
