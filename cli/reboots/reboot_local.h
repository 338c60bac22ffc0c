/* Runs the routine of a reboot (fleet/reboot_routine.h) on this host, as root, and prints its
 * steps. Each function returns the exit code. */
#ifndef DECREE_CLI_REBOOT_LOCAL_H
#define DECREE_CLI_REBOOT_LOCAL_H

#include "reboot_tests.h"

/* Ends with the shutdown. A signal before the shutdown cancels the reboot. */
int reboot_local_run(struct reboot_host *h, struct reboot_order order);
/* The same for the order that this group has for the host. The end of its lease cancels it too. */
int reboot_local_obey(struct reboot_host *h, const char *group);
/* Goes on after the boot, until the host has passed. */
int reboot_local_resume(struct reboot_host *h);
/* Lets a host in that fails after its boot, and frees its locks. */
int reboot_local_overrule(struct reboot_host *h);

#endif
