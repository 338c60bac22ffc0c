/* The list of `decree log`. */
#ifndef DECREE_CLI_SITE_HISTORY_H
#define DECREE_CLI_SITE_HISTORY_H

#include "reboot_log.h"
#include "site_state.h"

/* Prints a row for each entry, with its changes, and for each reboot. Times are in the user's time
 * zone. */
void site_history_print(const struct site_state *s, const struct reboot_log *reboots);

#endif
