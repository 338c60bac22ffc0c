/* The lock has a lease, so a killed command holds it for some seconds at most. */
#include "site_lock.h"

enum {
    BRIEF_MS = 40 * 1000,
    /* How long a rollback waits for the lock after it has ended an apply. The command of this apply
     * needs some time to take its permissions back. But it may hang, and a rollback is urgent. */
    GIVE_WAY_MS = 3000,
};

static enum lock_step overtake(const struct lock_facts *f)
{
    if (f->runs_apply) {
        return LOCK_END_APPLY;
    }
    if (!f->is_locked) {
        return LOCK_TAKE;
    }
    return f->waited_ms >= GIVE_WAY_MS ? LOCK_BREAK : LOCK_WAIT;
}

enum lock_step site_lock_next(const struct lock_facts *f)
{
    const bool has_rivals = f->is_locked || f->runs_apply || f->n_ahead > 0;

    if (!has_rivals) {
        return LOCK_TAKE;
    }
    if (f->manner == LOCK_WAITS_BRIEFLY) {
        return f->waited_ms >= BRIEF_MS ? LOCK_GIVE_UP : LOCK_WAIT;
    }
    if (!f->has_ticket) {
        return LOCK_TAKE_TICKET;
    }
    return f->manner == LOCK_OVERTAKES ? overtake(f) : LOCK_WAIT;
}
