/* Delivers the replies of fake_store.c in parts, as the real store does with large replies. */
#ifndef DECREE_TESTS_FAKE_PARTS_H
#define DECREE_TESTS_FAKE_PARTS_H

#include "store.h"

struct fake_parts {
    size_t kvs;          /* longer lists are cut into parts of this length; 0: no parts */
    struct list pending; /* replies under way */
};

/* Takes over a reply and delivers it in the next iterations. Returns false if its lists are short:
 * the caller delivers it at once. Copies keys and values, and takes the arena. */
bool fake_parts_take(struct fake_parts *p, struct store_call *c, struct arena *arena,
    const struct store_reply *reply);
/* Delivers the next part of each reply, or the reply itself after its last part. Returns the number
 * of delivered replies. */
size_t fake_parts_step(struct fake_parts *p);
/* Returns false if no reply to this call is under way. */
bool fake_parts_cancel(struct fake_parts *p, const struct store_call *call);

#endif
