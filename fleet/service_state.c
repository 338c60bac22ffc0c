/* Lookups in the table of states. */
#include "service_state.h"

#include "bytes.h"
#include "macros.h"

const char *const host_state_names[HOST_STATES] = {
    "ok", "behind", "edited", "held", "paused", "down", "refused", "silent"};

static const struct {
    const char *name;
    enum host_state coarse;
    unsigned traits;
} states[] = {
#define X(id, name, coarse, traits) {name, coarse, traits},
    SERVICE_STATES(X)
#undef X
};

const char *service_state_name(enum service_state state)
{
    return states[state].name;
}

enum service_state service_state_find(const char *name)
{
    enum service_state state = 0;

    while (state < SERVICE_UNKNOWN && strcmp(states[state].name, name) != 0) {
        state++;
    }
    return state;
}

enum host_state service_state_coarse(enum service_state state)
{
    return states[state].coarse;
}

bool service_state_has(enum service_state state, enum service_trait trait)
{
    return (states[state].traits & trait) != 0;
}
