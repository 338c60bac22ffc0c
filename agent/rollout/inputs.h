/* The keys of a service with their values: what its templates are rendered from. Unlike a mirror,
 * inputs never change, and may blend several revisions. Pure. */
#ifndef DECREE_AGENT_INPUTS_H
#define DECREE_AGENT_INPUTS_H

#include "arena.h"
#include "buf.h"
#include "rollout_record.h"

/* Bits. Only a change of shared keys needs a canary. */
enum input_kind { INPUT_SHARED = 1, INPUT_OWN = 2, INPUT_LIVE = 4, INPUT_ALL = 7 };

struct input {
    struct bytes key, value;
    int64_t mod_revision;
    enum input_kind kind;
    bool is_used;  /* shared: the files were made with this value */
    bool is_blind; /* ... but another value would have made the same files */
    bool is_extra; /* shared, but only some hosts of the rollout follow it; no version counts it */
};

struct inputs {
    struct input *list; /* owned, sorted by key */
    size_t n;
    struct rollout_version version; /* of the shared keys */
    int64_t definition;             /* the digest of templates and shared scopes */
    int64_t stamp;                  /* see rollout_change.h; 0 before a render */
    int64_t extras;                 /* a digest of the scopes with extra keys; not kept on disk */
    struct arena arena;
    unsigned n_refs;
};

/* Without keys. Version, definition and stamp come from `like`, which may be NULL. */
struct inputs *inputs_new(const struct inputs *like);
/* Copies key and value. inputs_sort follows the last key. */
void inputs_add(struct inputs *all, struct input input);
void inputs_sort(struct inputs *all);
/* Both accept NULL; inputs_unref returns NULL. */
struct inputs *inputs_ref(struct inputs *all);
struct inputs *inputs_unref(struct inputs *all);
void inputs_replace(struct inputs **slot, struct inputs *all_consume);
static inline void inputs_unrefp(struct inputs **all)
{
    (void)inputs_unref(*all);
}
#define _cleanup_inputs_ _cleanup_(inputs_unrefp)

/* A key on two sides; a side that lacks it is NULL. Begin with {0}. */
struct input_pair {
    const struct input *before, *after;
    size_t next_before, next_after;
};

/* Goes to the next key of either side. Returns false after the last key. `before` may be NULL. */
bool inputs_next(const struct inputs *before, const struct inputs *after, struct input_pair *pair);
static inline const struct input *input_of(const struct input_pair *pair)
{
    return pair->after != NULL ? pair->after : pair->before;
}
/* Compares values. NULL is an absent key. */
bool input_differs(const struct input *a, const struct input *b);

/* The kinds of keys with other values. */
unsigned inputs_differ(const struct inputs *before, const struct inputs *after);
/* Has a single transaction changed own keys and shared keys? Then they must not go live apart. */
bool inputs_are_tied(const struct inputs *before, const struct inputs *after);
/* The keys of these kinds from `chosen`, and all other keys from `rest`. */
struct inputs *inputs_blend(const struct inputs *chosen, unsigned kinds, const struct inputs *rest);
/* A copy of `kept` without the live keys that `newest` lacks. */
struct inputs *inputs_prune(const struct inputs *kept, const struct inputs *newest);

void inputs_encode(const struct inputs *all, struct strbuf *out);
/* NULL if the bytes are corrupt or of another format. All keys are INPUT_SHARED. */
struct inputs *inputs_decode(struct bytes bytes);

#endif
