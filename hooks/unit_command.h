/* What a command does to the units of systemd. Pure. It knows `systemd:VERB UNIT`, `systemctl VERB
 * UNIT…` and `service NAME VERB`, also behind sudo and within the script of a shell. It does not
 * look into other programs. */
#ifndef DECREE_HOOKS_UNIT_COMMAND_H
#define DECREE_HOOKS_UNIT_COMMAND_H

#include <stdbool.h>

#include "str_list.h"

enum unit_verb { UNIT_USES = 1, UNIT_STARTS = 2, UNIT_RELOADS = 4, UNIT_RESTARTS = 8 };

/* The only rule for restarts: `restart` or `try-restart` of anything but a timer. In all functions
 * argv may be NULL. */
bool unit_command_restarts(char *const *argv);
/* Whether the command names service units, but has no verb which would start a stopped unit. */
bool unit_command_leaves_stopped(char *const *argv);
/* Appends the full name of each service unit that the command starts, reloads or asks for. */
void unit_command_list_services(char *const *argv, struct str_list *units);
/* Likewise, but only for a set of verbs. `reload-or-restart` counts as a reload. */
void unit_command_list_by_verb(char *const *argv, unsigned verbs, struct str_list *units);

#endif
