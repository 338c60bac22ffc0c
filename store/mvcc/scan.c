/* Scans: every kept version as of one revision, in slices. A scan counts among m->scans, and
 * nothing is freed while there is one, so each version that it has reached stays. The index may
 * grow between two slices, so each slice looks its key up again. A key may have a million versions
 * newer than the revision, so a call goes back by a single version. */
#include "keyspace.h"

void scan_open(struct scan *s, struct mvcc *m, int64_t revision)
{
    decree_assert(revision >= m->compacted && revision <= m->revision);
    *s = (struct scan){.m = m, .revision = revision, .compacted = m->compacted};
    m->scans++;
}

void scan_close(struct scan *s)
{
    decree_assert(s->m->scans > 0);
    s->m->scans--;
}

struct index_cursor scan_resume(const struct scan *s)
{
    struct bytes key = s->head != NULL ? version_key(s->head) : (struct bytes){0};
    struct index_cursor c = index_seek(&s->m->index, key);

    if (s->head != NULL) {
        const struct version *current = index_cursor_next(&c);

        decree_assert(current != NULL && bytes_eq(version_key(current), key));
    }
    return c;
}

/* After compaction a key keeps all versions from the compacted revision on. If there is none at
 * that revision itself, it also keeps the newest older version, unless that is a tombstone. This
 * rule does not depend on how far this member has freed memory, so the result is equal on all
 * members. */
static const struct version *kept(const struct scan *s, const struct version *v, int64_t newer_mod)
{
    decree_assert(v == NULL || v->mod <= MIN(newer_mod, s->revision));
    if (v == NULL || v->mod >= s->compacted) {
        return v;
    }
    return version_is_tombstone(v) || newer_mod <= s->compacted ? NULL : v;
}

const struct version *scan_next(struct scan *s, struct index_cursor *c, bool *ret_new_key)
{
    decree_assert(!s->ended);
    *ret_new_key = s->last == NULL;
    if (s->last != NULL) {
        s->last = kept(s, s->last->prev, s->last->mod);
        return s->last;
    }
    if (s->back == NULL) {
        s->head = s->back = index_cursor_next(c);
        s->ended = s->back == NULL;
        index_cursor_prefetch(c);
    } else {
        s->back = s->back->prev;
    }
    if (s->back == NULL || s->back->mod > s->revision) {
        return NULL;
    }
    s->last = kept(s, s->back, INT64_MAX);
    s->back = NULL;
    return s->last;
}
