/* The commands that tell a service of a change. A file may have a reload of its own, which takes
 * the place of the service's reload for this file. */
#ifndef DECREE_AGENT_RELOADS_H
#define DECREE_AGENT_RELOADS_H

#include "change.h"

struct reload {
    const struct command *command; /* borrowed from a definition */
    bool may_fail;
};

/* Begin with {0}. Each command stands once, and the service's reload comes last. The list
 * is empty if only other files have reloads. */
struct reloads {
    struct reload *list; /* owned */
    size_t n, next;
};

/* judge: the definition whose commands count. It is c->s, or the former definition for a rollback.
 */
void reloads_choose(struct reloads *r, const struct change *c, const struct service *judge);
void reloads_deinit(struct reloads *r);

#endif
