/* A fence makes the late copy of a write harmless. Pure.
 *
 * A write that gets no reply may still be on its way, in the kernel or in a proxy. It can arrive a
 * minute later, and replace what its writer has written since. So each fenced write has one more
 * condition: a certain key of the writer, the fence, has the revision that the writer knows. After
 * a write without a reply, the writer first moves the fence: it rewrites this key. From then on the
 * store turns the old copy back. If the copy lands before the move, the newer write replaces it.
 *
 * Anybody else may change the key too. That only turns a write back, and the writer sends it again
 * with the revision from the reply. */
#ifndef DECREE_CLIENT_FENCE_H
#define DECREE_CLIENT_FENCE_H

#include <jansson.h>
#include <stdint.h>

/* Begin with the first three members. The texts are borrowed. */
struct fence {
    const char *key; /* the writer must be allowed to read and write it; NULL: no condition */
    /* A move creates a missing key with this value and lease. Without a value, the fence cannot
     * move until the key exists. */
    const char *value;
    int64_t lease;

    int64_t revision; /* of the key, as far as the writer knows; 0: it is missing */
    bool is_doubted;  /* a write that compares this revision may still be on its way */
};

/* A single request on behalf of a write. */
struct fence_attempt {
    enum fence_step {
        FENCE_UNGUARDED, /* the write alone, since the fence has no key */
        FENCE_WRITES,
        FENCE_MOVES,
    } step;
    int64_t revision; /* the request compares it */
};

/* The store's reply to an attempt. */
struct fence_reply {
    bool has_held;    /* the condition */
    int64_t revision; /* of the key, after the request */
};

struct fence_attempt fence_begin(const struct fence *f);
/* The writer gives up waiting for the reply. */
void fence_abandon(struct fence *f, struct fence_attempt attempt);
/* Returns whether the write is done. If not, begin another attempt at once. */
bool fence_end(struct fence *f, struct fence_attempt attempt, struct fence_reply reply);

/* ---- fence_txn.c ---- */

/* The body of "/kv/txn" for an attempt to send `txn`; the caller's. The failure branch of `txn`
 * also runs when the fence turns the write back, so it may only read. */
json_t *fence_txn_make(const struct fence *f, struct fence_attempt attempt, json_t *txn);
/* Takes the fence's part out of the reply, which leaves the reply to `txn`. Returns false if the
 * body is no reply to such a request. */
bool fence_txn_take(json_t *body, struct fence_attempt attempt, struct fence_reply *ret);

#endif
