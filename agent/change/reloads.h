/* The commands that tell a service of a change. A file may have a reload of its own, which takes
 * the place of the service's reload for this file. */
#ifndef DECREE_AGENT_RELOADS_H
#define DECREE_AGENT_RELOADS_H

#include "amount.h"
#include "change.h"

#define RELOADS_RESTART_PACE ((struct amount){25, true})

struct reload {
    const struct command *command; /* borrowed from a definition */
    bool may_fail;
    const char *dest; /* borrowed from the change, if the command names SERVICE_DEST; else NULL */
};

/* Begin with {0}. Each command stands once, or once for each of its files. The service's reload
 * comes last. The list is empty if only other files have reloads. */
struct reloads {
    struct reload *list; /* owned */
    size_t n, next;
    uint64_t took_ms;
    bool is_back;
    bool has_other_files; /* the service owns units, and a file that is no unit has changed */
    bool restarts_units;  /* another file has changed, and the service has no reload for it */
    bool found_stopped;   /* by the last command of the service */
    bool has_run;         /* a command may have reached a running program */
    bool is_live;         /* as in struct cycle_action */
};

/* judge: the definition whose commands count. It is c->s, or the former definition for a rollback.
 * is_back: the previous files are in their places again. */
void reloads_choose(
    struct reloads *r, const struct change *c, const struct service *judge, bool is_back);
/* Whether the change or its rollback restarts a program. previous may be NULL. */
bool reloads_restart(const struct change *c, const struct service *previous);
/* So many hosts take a version of the service at a time; 0: all. */
struct amount reloads_pace(const struct service *s, bool restarts);
/* For people; the caller's. */
char *reloads_describe(const struct reloads *r);
void reloads_deinit(struct reloads *r);

#endif
