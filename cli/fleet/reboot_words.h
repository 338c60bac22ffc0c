/* Tells an operator about reboots (fleet/reboot_record.h). */
#ifndef DECREE_CLI_REBOOT_WORDS_H
#define DECREE_CLI_REBOOT_WORDS_H

#include "command_line.h"
#include "fleet.h"

/* Returns a text such as "rebooted; ordered by ann at 2027-01-09 03:10:00: kernel", or "" for a
 * cleared status. The caller frees it. */
char *reboot_words_describe(const struct reboot_status *status);
/* Names each host of the fleet that fails after its reboot. Returns whether there is any. */
bool reboot_words_print_failed(const struct fleet *fleet);
/* The same for the holders of lasting locks, as far as the user may read them. */
void reboot_words_print_holders(struct cli *cli);

#endif
