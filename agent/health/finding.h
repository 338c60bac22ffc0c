/* A state of a service with its own copy of the reason. Begin with {0}. */
#ifndef DECREE_AGENT_FINDING_H
#define DECREE_AGENT_FINDING_H

#include "reason.h"
#include "service_state.h"

struct finding {
    enum service_state state;
    struct reason reason; /* `cause` is NULL until it is set */
    struct arena memory;
};

/* reason may be NULL, or a part of f. */
void finding_set(struct finding *f, enum service_state state, const struct reason *reason);
/* The same with a new cause. The other facts come from `like`, which may be NULL. */
_printf_(4, 5) void finding_setf(struct finding *f, enum service_state state,
    const struct reason *like, const char *format, ...);
void finding_clear(struct finding *f);

static inline bool finding_is_set(const struct finding *f)
{
    return f->reason.cause != NULL;
}

bool finding_has_cause(const struct finding *f, const char *cause);

#endif
