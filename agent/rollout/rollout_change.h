/* What a host would change: the shared keys that its templates use, and that differ from the values
 * of its files. Other hosts read this description, so it has no values, and no digests of values:
 * a digest would let them guess secrets. Pure. */
#ifndef DECREE_AGENT_ROLLOUT_CHANGE_H
#define DECREE_AGENT_ROLLOUT_CHANGE_H

#include "inputs.h"

/* What is known of a finished render. */
struct rollout_render {
    bool (*reads)(void *data, struct bytes key);
    /* Do these other inputs give the same files? Only asked if is_personal. */
    bool (*is_same)(void *data, const struct inputs *other);
    void *data;
    int64_t trace;    /* a digest of the shared names that it has asked for, present or not */
    bool is_personal; /* it has read own or live keys, the environment or the like */
    /* It only lists keys, as for a hook. So it uses each key that this host does not override. */
    bool is_list;
    size_t n_bytes; /* that its templates have printed */
};

/* Describes the step from `kept` (NULL: unknown) to `wanted`. Returns the inputs to keep after this
 * step. A shared key that the render has not used keeps its old value there, so it needs a canary
 * when it comes into use. */
struct inputs *rollout_change_describe(const struct inputs *kept, const struct inputs *wanted,
    const struct rollout_render *render, struct rollout_change *ret);

/* A change without shared keys and templates concerns this host alone. */
static inline bool rollout_change_is_empty(const struct rollout_change *c)
{
    return c->n_keys == 0 && !c->has_new_templates;
}

/* Equal on all hosts. 48 bits, which any reader of JSON keeps exact. */
int64_t rollout_hash(int64_t a, int64_t b);
int64_t rollout_key_id(struct bytes key);
/* Finds the keys of the change in `all`, which may be NULL. An absent key gives NULL. */
void rollout_change_find(const struct rollout_change *c, const struct inputs *all,
    const struct input *ret[ROLLOUT_KEYS_MAX]);

#endif
