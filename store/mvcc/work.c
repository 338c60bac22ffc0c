/* The life of a work: opening, steps, closing, and the parts of its reply. Its three kinds are in
 * write.c (delete), txn.c and lease.c (revoke). */
#include "work.h"

#include "alloc.h"

static struct mvcc_work *work_new(struct mvcc *m, int (*step)(struct mvcc_work *w), bool in_txn)
{
    struct mvcc_work *w = xmalloc(sizeof(*w));

    decree_assert(!m->working);
    m->working = true;
    *w = (struct mvcc_work){.m = m, .step = step, .write = write_begin(m, in_txn)};
    return w;
}

static void set_answer(struct mvcc_work *w, const struct mvcc_answer *answer, struct arena *arena)
{
    decree_assert(w->arena == NULL && w->write.changes == 0);
    w->answer = *answer;
    w->own_left = answer->own;
    w->arena = arena;
}

static int step_delete(struct mvcc_work *w)
{
    decree_assert(!w->write.in_txn && w->del.request != NULL);
    return work_delete(w, w->del.request, w->del.reply);
}

struct mvcc_work *mvcc_work_delete(struct mvcc *m, const struct delete_request *r,
    struct arena *arena, const struct mvcc_answer *answer, struct delete_reply *ret)
{
    struct mvcc_work *w = work_new(m, step_delete, false);

    decree_assert(r->key.len != 0);
    set_answer(w, answer, arena);
    w->del.request = r;
    w->del.reply = ret;
    return w;
}

struct mvcc_work *mvcc_work_txn(struct mvcc *m, const struct txn_request *t, struct arena *arena,
    const struct mvcc_answer *answer, struct txn_reply *ret)
{
    struct mvcc_work *w = work_new(m, work_txn, true);

    set_answer(w, answer, arena);
    txn_enter(&w->txn, t, ret);
    decree_assert(w->txn.depth == 1 && !w->txn.running);
    return w;
}

struct mvcc_work *mvcc_work_revoke(struct mvcc *m, int64_t id, bool expired)
{
    struct mvcc_work *w = work_new(m, work_revoke, false);
    struct lease *l = lease_find(&m->leases, id);

    decree_assert(l == NULL || l->id == id);
    w->revoke = (struct lease_end){.lease = l, .expired = expired};
    return w;
}

int mvcc_work_step(struct mvcc_work *w, size_t *steps)
{
    int r;

    decree_assert(w->m->working && *steps > 0);
    w->steps = *steps;
    r = w->step(w);
    *steps = w->steps;
    if (r <= 0) {
        decree_assert(r == 0 || w->write.changes == 0);
        write_end(&w->write);
        w->m->working = false;
    }
    return r;
}

struct mvcc_work *mvcc_work_close(struct mvcc_work *w)
{
    decree_assert(w == NULL || w->own_left <= w->answer.own);
    if (w != NULL) {
        /* Given up after its first change, the keyspace stays between two states. */
        w->m->working = w->m->working && w->write.changes != 0;
        mvcc_reader_close(w->txn.reader);
        free(w->kvs);
        free(w);
    }
    return NULL;
}

/* ---- the reply ---- */

struct kv *work_kvs(struct mvcc_work *w)
{
    decree_assert(w->answer.part != NULL);
    if (w->kvs == NULL) {
        w->kvs = xreallocarray(NULL, WORK_PART_KEYS, sizeof(*w->kvs));
    }
    return w->kvs;
}

bool work_take_own(struct mvcc_work *w, size_t n, size_t bytes)
{
    decree_assert(w->own_left <= w->answer.own);
    n = MAX(n, bytes / WORK_COPY_BYTES);
    if (w->answer.part == NULL) {
        return true;
    }
    if (n > w->own_left) {
        return false;
    }
    w->own_left -= n;
    return true;
}

void work_give(struct mvcc_work *w, size_t n, bool prevs)
{
    decree_assert(w->n_parted > 0 && n > 0 && n <= WORK_PART_KEYS);
    w->answer.part(w->answer.data,
        &(struct store_part){.kvs = w->kvs,
            .n = n,
            .prevs = prevs,
            .op = w->n_parted - 1,
            .about = (size_t)MAX(w->about, UINT64_C(1))});
}
