/* What a command does to the units of systemd. Pure. It knows `systemd:VERB UNIT`, `systemctl VERB
 * UNIT…` and `service NAME VERB`, also behind sudo and within the script of a shell. It does not
 * look into other programs. */
#ifndef DECREE_HOOKS_UNIT_COMMAND_H
#define DECREE_HOOKS_UNIT_COMMAND_H

#include "str_list.h"

enum unit_verb {
    UNIT_USES = 1 << 0,
    UNIT_STARTS = 1 << 1,
    UNIT_RELOADS = 1 << 2,
    UNIT_RELOADS_OR_RESTARTS = 1 << 3, /* only systemd knows which */
    UNIT_RESTARTS = 1 << 4,

    UNIT_MAY_RELOAD = UNIT_RELOADS | UNIT_RELOADS_OR_RESTARTS,
    UNIT_MAY_RESTART = UNIT_RESTARTS | UNIT_RELOADS_OR_RESTARTS,
    UNIT_GETS_JOB = UNIT_STARTS | UNIT_MAY_RELOAD | UNIT_RESTARTS,
    UNIT_ANY_VERB = UNIT_USES | UNIT_GETS_JOB,
};

struct unit_use {
    char *unit; /* owned; with its suffix */
    enum unit_verb verb;
};

/* {0} is right for no command. */
struct unit_command {
    struct unit_use *uses; /* owned */
    size_t n;
    bool restarts;       /* `restart` or `try-restart` of anything but a timer */
    bool leaves_stopped; /* it names service units, and would start none of them */
    bool does_more; /* than to start, reload, restart or ask these services and their sockets */
    /* A generous guess, for systemd's start limit alone: a wrong guess only delays the fifth reload
     * within ten seconds. */
    bool may_use_start;
};

/* argv may be NULL. */
struct unit_command unit_command_read(char *const *argv);
void unit_command_deinit(struct unit_command *c);
/* Appends the service units that have one of these verbs. */
void unit_command_list(const struct unit_command *c, unsigned verbs, struct str_list *units);

#endif
