/* The log in memory: one array with free room on both sides. Appending and cutting work at its end,
 * compaction only moves its beginning. Entries are contiguous, so a persist batch and an append
 * message are slices of the array and nothing is copied. The room before the beginning is reclaimed
 * when it is at least as large as the rest, so each entry moves O(1) times. */
#include "raft_internal.h"

enum { LOG_SLOTS_MIN = 64 };

void raft_log_init(struct raft_log *l, struct raft_entry_id before)
{
    decree_assert((before.index == 0) == (before.term == 0));
    *l = (struct raft_log){.before = before};
}

static void release(struct raft_log *l, size_t from, size_t to)
{
    decree_assert(l->dead <= from && from <= to && to <= l->head + l->n);
    for (size_t i = from; i < to; i++) {
        buf_unref(l->slots[i].payload);
    }
}

void raft_log_deinit(struct raft_log *l)
{
    decree_assert((l->slots == NULL) == (l->cap == 0));
    release(l, l->dead, l->head + l->n);
    free(l->slots);
    *l = (struct raft_log){0};
}

uint64_t raft_log_term(const struct raft_log *l, uint64_t index)
{
    const struct raft_entry *e;

    if (index == l->before.index) {
        return l->before.term;
    }
    if (index < l->before.index || index > raft_log_last(l)) {
        return 0;
    }
    e = raft_log_at(l, index);
    decree_assert(e->id.index == index);
    return e->id.term;
}

struct raft_entry_id raft_log_last_id(const struct raft_log *l)
{
    decree_assert(l->n == 0 || l->slots[l->head + l->n - 1].id.index == raft_log_last(l));
    return l->n != 0 ? l->slots[l->head + l->n - 1].id : l->before;
}

bool raft_log_has(const struct raft_log *l, struct raft_entry_id id)
{
    decree_assert(l->n == 0 || l->slots[l->head].id.index == raft_log_first(l));
    return id.index >= l->before.index && id.index <= raft_log_last(l) &&
        raft_log_term(l, id.index) == id.term;
}

void raft_log_append(struct raft_log *l, const struct raft_entry *e)
{
    decree_assert(e->id.index == raft_log_last(l) + 1);
    decree_assert(e->id.term >= raft_log_last_id(l).term);
    l->slots = xgrow(l->slots, l->head + l->n, &l->cap, sizeof(*l->slots));
    l->slots[l->head + l->n] = *e;
    buf_ref(e->payload);
    l->n++;
}

void raft_log_truncate(struct raft_log *l, uint64_t index)
{
    size_t keep = (size_t)(index - raft_log_first(l));

    decree_assert(index > l->before.index && index <= raft_log_last(l));
    release(l, l->head + keep, l->head + l->n);
    l->n = keep;
}

void raft_log_compact(struct raft_log *l, uint64_t keep_from)
{
    size_t gone = (size_t)(keep_from - raft_log_first(l));

    decree_assert(keep_from > l->before.index && keep_from <= raft_log_last(l) + 1);
    if (gone != 0) {
        l->before = raft_log_at(l, keep_from - 1)->id;
        l->head += gone;
        l->n -= gone;
    }
}

void raft_log_reap(struct raft_log *l)
{
    decree_assert(l->dead <= l->head);
    if (l->dead == l->head) {
        return;
    }
    release(l, l->dead, l->head);
    l->dead = l->head;
    if (l->head < MAX(l->n, (size_t)LOG_SLOTS_MIN)) {
        return;
    }
    memmove(l->slots, l->slots + l->head, l->n * sizeof(*l->slots));
    l->dead = l->head = 0;
    if (l->cap > LOG_SLOTS_MIN && l->n < l->cap / 4) {
        l->cap /= 2;
        l->slots = xreallocarray(l->slots, l->cap, sizeof(*l->slots));
    }
}

void raft_log_reset(struct raft_log *l, struct raft_entry_id before)
{
    decree_assert(before.index > l->before.index); /* the log never goes back */
    release(l, l->dead, l->head + l->n);
    l->dead = l->head = l->n = 0;
    l->before = before;
}

struct raft_entry_id raft_log_find(const struct raft_log *l, struct raft_entry_id id)
{
    uint64_t low = l->before.index; /* the answer is not below */
    uint64_t high = MIN(id.index, raft_log_last(l));

    /* Terms never fall along the log, so a binary search finds the last small enough term. */
    while (low < high) {
        uint64_t mid = low + (high - low + 1) / 2;

        if (raft_log_term(l, mid) <= id.term) {
            low = mid;
        } else {
            high = mid - 1;
        }
    }
    decree_assert(low == l->before.index || raft_log_term(l, low) <= id.term);
    return (struct raft_entry_id){.term = raft_log_term(l, low), .index = low};
}
