/* The rules of fence.h. Several attempts may be under way at once, and their replies may overtake
 * each other. tests/fleet runs these rules against a network that delivers writes late. */
#include "fence.h"

static bool can_move(const struct fence *f)
{
    return f->revision != 0 || f->value != NULL;
}

struct fence_attempt fence_begin(const struct fence *f)
{
    if (f->key == NULL) {
        return (struct fence_attempt){.step = FENCE_UNGUARDED};
    }
    if (f->is_doubted && can_move(f)) {
        return (struct fence_attempt){FENCE_MOVES, f->revision};
    }
    return (struct fence_attempt){FENCE_WRITES, f->revision};
}

void fence_abandon(struct fence *f, struct fence_attempt attempt)
{
    /* If the key has changed since the attempt, the store turns its copy back anyway. */
    if (attempt.step == FENCE_WRITES && attempt.revision == f->revision) {
        f->is_doubted = true;
    }
}

/* A lower revision means that the key was deleted, or that the store has gone back. But it may also
 * come from an overtaken reply. So it counts only if nothing was learned since the attempt. */
static bool is_news(const struct fence *f, struct fence_attempt attempt, struct fence_reply reply)
{
    if (reply.revision < f->revision) {
        return attempt.revision == f->revision;
    }
    return reply.revision > f->revision;
}

bool fence_end(struct fence *f, struct fence_attempt attempt, struct fence_reply reply)
{
    if (attempt.step == FENCE_UNGUARDED) {
        return true;
    }
    if (is_news(f, attempt, reply)) {
        f->revision = reply.revision;
        f->is_doubted = false;
    }
    return attempt.step == FENCE_WRITES && reply.has_held;
}
