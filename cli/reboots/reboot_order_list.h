/* Decides in which order `decree reboot` takes its hosts, and what a host's record says about the
 * order that it has got. Pure. */
#ifndef DECREE_CLI_REBOOT_ORDER_LIST_H
#define DECREE_CLI_REBOOT_ORDER_LIST_H

#include "host_record.h"

/* An order ends so soon after a command that has been killed. */
constexpr int REBOOT_ORDER_TTL_S = 20;

struct reboot_target {
    const char *name;
    const char *group; /* its first group, which gets the key of the order */
    bool is_holder;    /* it holds a lock from an earlier reboot, so no other host could begin */
    bool has_member;
    bool is_own; /* the command runs on it, and ends with its reboot */
};

/* Sorts holders first, then hosts without a member, then members, and the own host last. A bad
 * upgrade should not meet a member first. */
void reboot_order_sort(struct reboot_target *targets, size_t n);
/* Returns the groups that have no other host than this. `all` is {HOST: [GROUP, …]}. */
struct texts reboot_order_lone_groups(json_t *all, const char *host, struct arena *a);

enum [[nodiscard]] order_fate {
    FATE_OF_ORDER_UNSEEN, /* the host has not begun it */
    FATE_OF_ORDER_RUNS,
    FATE_OF_ORDER_PASSED,  /* the host has rebooted and passed, or has needed no reboot */
    FATE_OF_ORDER_STOPPED, /* the host has not rebooted, and serves as before */
    FATE_OF_ORDER_FAILED,  /* the host fails after a boot, and holds the locks */
};

/* Sets *ret_status to the status of this order, or to nullptr if the head has none. */
enum order_fate reboot_order_judge(
    const struct host_head *head, int64_t order_ms, const struct reboot_status **ret_status);

#endif
