/* The last reboots, for `decree log`. Each host writes the status of its reboot to
 *
 *     LOCK_GROUPS GROUP LOCK_REBOOT_LOG TIME-HOST
 *
 * since it may write there already, and each user who may look at the hosts may read there. A group
 * keeps its last 20 reboots. */
#ifndef DECREE_CLI_REBOOT_LOG_H
#define DECREE_CLI_REBOOT_LOG_H

#include "reboot_record.h"
#include "rpc.h"

struct reboot_entry {
    const char *host;
    struct reboot_status status;
};

/* Begin with {}. */
struct reboot_log {
    struct reboot_entry *entries; /* the newest first */
    size_t n;
    struct arena memory;
};

/* Adds or replaces the entry of this reboot. The log only informs, so a failure is silent. */
void reboot_log_write(
    struct rpc *rpc, const char *group, const char *host, const struct reboot_status *status);
/* A user without the permission gets an empty log. */
void reboot_log_read(struct rpc *rpc, struct reboot_log *ret);
void reboot_log_deinit(struct reboot_log *log);
/* Returns the entries as an array, which the caller frees. */
json_t *reboot_log_json(const struct reboot_log *log);

#endif
