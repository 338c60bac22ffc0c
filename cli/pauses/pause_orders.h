/* During an incident, an operator can stop changes in two ways. A pause keeps the agents of some
 * hosts from changing any file (agent/source/host_pause.h). A freeze makes the commands refuse each
 * apply (site_freeze.h). This header brings a pause, or its end, to the agents: through the disk of
 * this host, or through the store. Both functions print their results, and return the exit code. */
#ifndef DECREE_CLI_PAUSE_ORDERS_H
#define DECREE_CLI_PAUSE_ORDERS_H

#include "command_line.h"
#include "operator_hold.h"

struct pause_request {
    struct operator_hold order;
    uint64_t wait_ms; /* for the agents */
};

/* Needs no store. */
int pause_this_host(const struct cli *cli, const char *state_dir, struct pause_request q);
/* hosts: {HOST: [GROUP, …]} */
int pause_hosts(struct cli *cli, json_t *hosts, struct pause_request q);

/* Returns whether an agent runs with this state directory. */
bool state_dir_has_agent(int dir_fd);
/* `taken` is the order as the host has carried it out. Returns why the host has not done what the
 * operator wants, which the caller frees; or NULL. */
char *pause_order_explain_failure(
    const struct operator_hold *order, const struct operator_hold *taken);

static inline const char *pause_order_word(const struct operator_hold *order)
{
    if (order->drains) {
        return "paused and drained";
    }
    return order->is_set ? "paused" : "unpaused";
}

/* The newest order wins, and clocks differ. So an order always follows the known order. */
static inline struct operator_hold pause_order_after(struct operator_hold order, int64_t known_ms)
{
    order.since_ms = MAX(order.since_ms, known_ms + 1);
    return order;
}

#endif
