/* The store's side of the txn in client/fence_txn.c: it compares the revision, and may move it. */
#include "late_writer.h"

void late_writer_start(struct late_writer *w)
{
    w->fence = (struct fence){.key = "fence", .revision = ++w->stored_revision};
}

bool late_writer_lets_land(const struct late_writer *w, struct fence_attempt copy)
{
    return copy.step == FENCE_UNGUARDED || copy.revision == w->stored_revision;
}

/* Returns whether the write is done. */
static bool try(struct late_writer *w, struct fence_attempt attempt)
{
    const bool has_held = late_writer_lets_land(w, attempt);

    if (has_held && attempt.step == FENCE_MOVES) {
        w->stored_revision++;
    }
    return fence_end(&w->fence, attempt, (struct fence_reply){has_held, w->stored_revision});
}

struct fence_attempt late_writer_abandon(struct late_writer *w)
{
    struct fence_attempt attempt;

    while ((attempt = fence_begin(&w->fence)).step == FENCE_MOVES) {
        (void)try(w, attempt);
    }
    fence_abandon(&w->fence, attempt);
    return attempt;
}

void late_writer_send(struct late_writer *w)
{
    while (!try(w, fence_begin(&w->fence))) {}
}
