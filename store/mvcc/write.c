/* Writes: puts and deletes as changes of one revision. Callers check beforehand everything that can
 * fail. */
#include "work.h"

#include "err.h"

struct write write_begin(struct mvcc *m, bool in_txn)
{
    decree_assert(m->working || !in_txn);
    return (struct write){.m = m, .revision = m->revision + 1, .in_txn = in_txn};
}

void write_end(struct write *w)
{
    decree_assert(w->revision == w->m->revision + 1);
    if (w->changes != 0) {
        w->m->revision = w->revision;
    }
    keyspace_check(w->m);
}

int write_check_lease(const struct mvcc *m, int64_t lease)
{
    decree_assert(!m->delivering); /* callbacks of watchers may not write */
    return lease == 0 || lease_find(&m->leases, lease) != NULL ? 0 : DECREE_ELEASE_NOT_FOUND;
}

int write_check_ignored(const struct mvcc *m, const struct put_request *r)
{
    bool needs_key = r->ignore_value || r->ignore_lease;

    decree_assert(r->key.len != 0);
    return !needs_key || find_live(m, r->key) != NULL ? 0 : DECREE_EKEY_NOT_FOUND;
}

void mvcc_observe(
    struct mvcc *m, void (*changed)(void *data, const struct mvcc_change *c), void *data)
{
    decree_assert(!m->delivering);
    m->changed = changed;
    m->changed_data = data;
}

/* Makes v the newest version of its key, as the next change of this write. */
static void apply(struct write *w, struct version *v)
{
    struct mvcc *m = w->m;
    struct version *old = index_put(&m->index, v);
    bool was_live = old != NULL && !version_is_tombstone(old);

    decree_assert(!m->delivering && (old == NULL || old->mod <= w->revision));
    decree_assert(was_live || !version_is_tombstone(v));
    v->mod = w->revision;
    v->sub = w->changes++;
    v->prev = old;
    if (was_live) {
        m->live_bytes -= version_cost(old);
        lease_detach(&m->leases, old);
    }
    if (!version_is_tombstone(v)) {
        v->create = w->revision;
        v->version = 1;
        /* No `?:` here: gcc 14.2 turns `c ? p->n + 1 : 1` into a product, and reads through NULL.
         */
        if (was_live) {
            v->create = old->create;
            v->version = old->version + 1;
        }
        m->live_bytes += version_cost(v);
        lease_attach(&m->leases, v);
    }
    if (old != NULL) {
        old->superseded = 1;
    }
    m->bytes += version_cost(v);
    history_push(&m->history, v);
    if (m->changed != NULL) {
        m->changed(m->changed_data,
            &(struct mvcc_change){.revision = v->mod,
                .existed = was_live,
                .exists = !version_is_tombstone(v),
                .key = version_key(v),
                .old_value = was_live ? version_value(old) : (struct bytes){0},
                .value = version_value(v)});
    }
}

size_t write_put(struct write *w, const struct put_request *r, struct put_reply *ret)
{
    bool looks = r->ignore_value || r->ignore_lease;
    struct version *old = looks ? find_live(w->m, r->key) : NULL, *v;
    _cleanup_buf_ struct buf *part =
        r->value.len >= SHARED_VALUE_BYTES ? buf_main_part(r->whole, r->value) : NULL;
    struct kv from = {.value = r->value, .shared = part};
    int64_t lease = r->lease;

    decree_assert(w->changes == 0 || w->in_txn);
    /* An earlier delete "from this key on" in the same txn may have removed the key
     * (txn_request_check allows that). Then there is no value or lease to keep. */
    if (r->ignore_value) {
        from = old != NULL ? version_kv(old) : (struct kv){0};
    }
    if (r->ignore_lease) {
        lease = old != NULL ? version_lease_id(old) : 0;
    }
    w->m->counts.puts++;
    v = version_new(
        r->key, from.value, from.shared, lease, w->in_txn ? MVCC_ACTION_TXN_PUT : MVCC_ACTION_PUT);
    apply(w, v);
    ret->has_prev = r->prev_kv && v->prev != NULL && !version_is_tombstone(v->prev);
    ret->prev = ret->has_prev ? version_kv(v->prev) : (struct kv){0};
    ret->in_parts = false;
    return version_bytes(v);
}

void write_delete_key(struct write *w, struct bytes key, enum mvcc_action action)
{
    decree_assert(action_is_delete(action) && w->m->working);
    apply(w, version_new(key, (struct bytes){0}, NULL, 0, action));
}

/* ---- deletes ---- */

/* An observer copies the beginning of each old value. */
static size_t observed_bytes(const struct mvcc *m, const struct version *v)
{
    decree_assert(!version_is_tombstone(v));
    return m->changed != NULL ? MIN(version_kv(v).value.len, (size_t)1024) / 2 : 0;
}

/* Collects the next live keys, at most as many as a part may hold. *ret_bytes: for their tombstones
 * and their previous values. */
static size_t collect(const struct mvcc_work *w, const struct key_range *range, bool prevs,
    size_t max, struct version *found[static WORK_PART_KEYS], size_t *ret_bytes)
{
    const struct deletion *d = &w->deletion;
    struct index_cursor c =
        index_seek(&w->m->index, d->last != NULL ? version_key(d->last) : range->start);
    size_t n = 0;

    for (*ret_bytes = 0; n < MIN(max, (size_t)WORK_PART_KEYS); n++) {
        struct version *v = index_cursor_next_live(&w->m->index, &c);
        size_t bytes;

        decree_assert(v != NULL); /* the index has counted it */
        bytes = prevs ? version_bytes(v) : version_key(v).len + observed_bytes(w->m, v);
        if (n > 0 && *ret_bytes + bytes > WORK_PART_BYTES) {
            break;
        }
        found[n] = v;
        *ret_bytes += bytes;
    }
    return n;
}

/* Does the reply itself have room for the values of all n keys? */
static bool takes_prevs(struct mvcc_work *w, const struct key_range *range, size_t n)
{
    struct version *found[WORK_PART_KEYS];
    size_t bytes;

    decree_assert(n > 0);
    return w->answer.part == NULL ||
        (n <= w->own_left && collect(w, range, true, n, found, &bytes) == n &&
            work_take_own(w, n, bytes));
}

static void begin_delete(struct mvcc_work *w, const struct delete_request *r,
    const struct key_range *range, struct delete_reply *ret)
{
    size_t n = (size_t)index_count(&w->m->index, range);

    decree_assert(!w->deletion.begun);
    w->m->counts.deletes++;
    w->deletion = (struct deletion){.begun = true, .left = n};
    *ret = (struct delete_reply){.deleted = (int64_t)n};
    if (!r->prev_kv || n == 0 || w->answer.unwanted) {
        return;
    }
    if (takes_prevs(w, range, n)) {
        ret->prevs = arena_alloc(w->arena, n * sizeof(*ret->prevs));
        decree_assert(ret->prevs != NULL); /* the arena of writes has no ceiling */
        return;
    }
    ret->in_parts = true;
    w->n_parted++;
    w->about = MAX(w->about, n); /* a txn has already set the sum of all its replies */
}

static void keep_prevs(
    struct mvcc_work *w, struct version *const *found, size_t n, struct delete_reply *ret)
{
    struct kv *to = ret->in_parts ? work_kvs(w) : ret->prevs + ret->n_prevs;

    decree_assert(ret->n_prevs + n <= (size_t)ret->deleted);
    for (size_t i = 0; i < n; i++) {
        to[i] = version_kv(found[i]);
    }
    if (ret->in_parts) {
        work_give(w, n, true);
    } else {
        ret->n_prevs += n;
    }
}

int work_delete(struct mvcc_work *w, const struct delete_request *r, struct delete_reply *ret)
{
    struct key_range range = key_range_parse(r->key, r->range_end);
    struct deletion *d = &w->deletion;
    bool in_txn = w->write.in_txn;

    if (!d->begun) {
        work_spend(w, range.kind == KEY_SINGLE ? 1 : 3); /* a count searches both ends */
        begin_delete(w, r, &range, ret);
    }
    while (d->left > 0) {
        struct version *found[WORK_PART_KEYS];
        bool prevs = ret->in_parts || ret->prevs != NULL;
        size_t n, bytes;

        if (w->steps == 0) {
            return 1;
        }
        n = collect(w, &range, prevs, MIN((size_t)d->left, w->steps), found, &bytes);
        decree_assert(n > 0 && n <= d->left);
        if (prevs) {
            keep_prevs(w, found, n, ret);
        }
        for (size_t i = 0; i < n; i++) {
            write_delete_key(&w->write, version_key(found[i]),
                in_txn ? MVCC_ACTION_TXN_DELETE : MVCC_ACTION_DELETE);
        }
        d->last = found[n - 1];
        d->left -= n;
        work_spend(w, n + bytes / WORK_COPY_BYTES);
    }
    d->begun = false;
    return 0;
}

/* ---- a single put ---- */

int mvcc_put(struct mvcc *m, const struct put_request *r, struct put_reply *ret)
{
    int err = write_check_lease(m, r->lease);
    struct write w;

    decree_assert(!m->working);
    if (err == 0) {
        err = write_check_ignored(m, r);
    }
    if (err < 0) {
        return err;
    }
    w = write_begin(m, false);
    (void)write_put(&w, r, ret);
    write_end(&w);
    return 0;
}
