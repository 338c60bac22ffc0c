/* A program reads its files only when it starts or reloads. So a forgotten edit may harm nobody
 * until a boot keeps the program from starting. This runs all checks of the host on its present
 * files, one at a time. */
#ifndef DECREE_AGENT_LIVE_CHECKS_H
#define DECREE_AGENT_LIVE_CHECKS_H

#include "other_checks_list.h"
#include "service_set.h"

/* Begin with {}. */
struct live_checks {
    bool is_done;
    char *failure; /* owned; why the first failing check has failed, or nullptr */

    /* Private. */
    struct other_checks_list list;
    struct service_command command;
    size_t at;
    bool is_running;
};

/* Does nothing while checks run. Afterwards, poll `is_done`. */
void live_checks_start(struct live_checks *c, const struct service_set *set);
/* Forgets the result, and leaves a running check to itself. */
void live_checks_reset(struct live_checks *c);

#endif
