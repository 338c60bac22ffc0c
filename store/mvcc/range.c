/* Reads ranges, in one go or in slices.
 *
 *     COUNT --(only at an older revision)--> WALK --in the order of keys--> DONE
 *                                             `--else--> SORT --> SORTED --> DONE
 *
 * Without filters, a read of the newest versions costs only the keys it returns: the index knows
 * the count. A read at an older revision walks the whole range twice, and for each key back to its
 * version at that revision. A key may have a million newer versions, so that way can take several
 * slices too.
 *
 * A reader keeps its revision, no matter how many writes come between its slices. The index may
 * change meanwhile, so each slice seeks the key after the last one. Compaction stops at the oldest
 * revision in use by a reader: up to there it only frees versions that newer versions hide from the
 * reader. So a version that a reader has reached stays, and readers that follow each other delay
 * compaction no longer than the slowest of them alone. */
#include "alloc.h"
#include "err.h"
#include "keyspace.h"
#include "version_sort.h"
#include "work.h"

enum stage { STAGE_COUNT, STAGE_WALK, STAGE_SORT, STAGE_SORTED, STAGE_DONE };

struct mvcc_reader {
    struct list link; /* in m->readers */
    const struct mvcc *m;
    struct range_request request;
    struct key_range range;
    int64_t revision; /* 0: the newest versions, even uncommitted versions of a write under way */
    int64_t lease;    /* not 0: a filter, and `limit` is the number of keys that pass it */
    enum stage stage;
    struct strbuf after;  /* start of the next slice; empty: the start of the range */
    struct version *back; /* the way back in the versions of the last key; NULL: arrived */
    uint64_t count;       /* keys in the range */
    uint64_t counting;    /* visits that were spent on `count` */
    uint64_t left;        /* keys of them still ahead of the walk */
    uint64_t limit, sent; /* most keys in the reply; keys returned so far */
    bool more, sorts;
    bool sliced; /* only runs between writes: the newest versions are then of m->revision */
    struct version_sort sort; /* if sorts */
};

int range_check_revision(const struct mvcc *m, int64_t revision)
{
    decree_assert(m->compacted <= m->revision);
    if (revision > m->revision) {
        return DECREE_EFUTURE_REV;
    }
    return revision > 0 && revision < m->compacted ? DECREE_ECOMPACTED : 0;
}

/* ---- walking a range at a revision ---- */

/* The walk of one slice. */
struct walk {
    struct index_cursor cursor;
    struct mvcc_reader *x;
    const struct version *last; /* last key looked at, or NULL */
    bool newest;   /* reads the newest versions, so the index's count of live keys holds */
    size_t visits; /* left in this slice */
};

static bool is_newest(const struct mvcc_reader *x)
{
    decree_assert(x->revision >= 0 && x->revision <= x->m->revision);
    return x->revision == 0 || (x->sliced && x->revision == x->m->revision);
}

static struct walk walk_begin(struct mvcc_reader *x, size_t visits)
{
    struct walk w = {.x = x, .visits = visits};

    w.newest = is_newest(x);
    w.cursor =
        index_seek(&x->m->index, x->after.len != 0 ? strbuf_bytes(&x->after) : x->range.start);
    decree_assert(x->after.len == 0 || bytes_cmp(x->range.start, strbuf_bytes(&x->after)) < 0);
    return w;
}

/* Goes from a key's newest version back to the reader's revision. Returns NULL if the key did not
 * exist then, and when the visits are used up: then x->back is set. */
static struct version *walk_back(struct walk *w, struct version *v)
{
    struct mvcc_reader *x = w->x;

    decree_assert(!w->newest);
    for (; v != NULL && v->mod > x->revision; v = v->prev) {
        if (w->visits == 0) {
            x->back = v;
            return NULL;
        }
        w->visits--;
    }
    x->back = NULL;
    return v;
}

/* Returns NULL at the end of the range, and when the visits are used up. */
static struct version *walk_next(struct walk *w, uint64_t *left)
{
    while (*left > 0 && w->visits > 0) {
        struct version *v = w->x->back;

        if (v == NULL) {
            v = w->newest ? index_cursor_next_live(&w->x->m->index, &w->cursor)
                          : index_cursor_next(&w->cursor);
            w->visits--;
            decree_assert(v != NULL || !w->newest); /* the index has counted it */
            if (v == NULL || (!w->newest && !key_range_contains(&w->x->range, version_key(v)))) {
                *left = 0;
                return NULL;
            }
            w->last = v;
        }
        if (!w->newest) {
            size_t compared = MIN(w->x->range.end.len, (size_t)v->key_len) +
                MIN(w->x->range.start.len, (size_t)v->key_len);

            v = walk_back(w, v);
            w->visits -= MIN(w->visits, compared / SORT_COMPARED_BYTES); /* with the bounds */
        }
        if (v != NULL && !version_is_tombstone(v)) {
            (*left)--;
            return v;
        }
    }
    return NULL;
}

/* Notes where the next walk begins. Returns the visits that are left after the copy of that key. */
static size_t walk_end(const struct walk *w)
{
    struct strbuf *after = &w->x->after;

    decree_assert(w->last == NULL || key_range_contains(&w->x->range, version_key(w->last)));
    if (w->last == NULL) {
        return w->visits;
    }
    strbuf_clear(after);
    (void)strbuf_reserve(after, w->last->key_len + 1u); /* a long key is copied only once */
    strbuf_append_bytes(after, version_key(w->last));
    strbuf_append_char(after, '\0'); /* the next possible key */
    return w->visits - MIN(w->visits, after->len / WORK_STEP_BYTES);
}

/* ---- filters ---- */

static bool has_filters(const struct range_request *r)
{
    decree_assert(r->key.len != 0); /* the request has passed its check */
    return r->min_mod_revision != 0 || r->max_mod_revision != 0 || r->min_create_revision != 0 ||
        r->max_create_revision != 0;
}

static bool passes_filters(const struct range_request *r, const struct version *v)
{
    decree_assert(!version_is_tombstone(v));
    return (r->min_mod_revision == 0 || v->mod >= r->min_mod_revision) &&
        (r->max_mod_revision == 0 || v->mod <= r->max_mod_revision) &&
        (r->min_create_revision == 0 || v->create >= r->min_create_revision) &&
        (r->max_create_revision == 0 || v->create <= r->max_create_revision);
}

/* ---- the stages ---- */

/* The budget of a slice, and its part of the reply. */
struct slice {
    size_t visits, bytes; /* left */
    struct kv *kvs;
    size_t n, max;
};

static void put(struct mvcc_reader *x, struct slice *s, const struct version *v)
{
    struct kv *kv = &s->kvs[s->n++];
    size_t bytes;

    decree_assert(s->n <= s->max && x->sent < x->limit);
    *kv = version_kv(v);
    if (x->request.keys_only) {
        kv_drop_value(kv);
    }
    bytes = kv->key.len + kv->value.len;
    s->bytes -= MIN(s->bytes, bytes);
    x->sent++;
}

static bool slice_has_room(const struct slice *s)
{
    decree_assert(s->n <= s->max);
    return s->visits > 0 && s->bytes > 0 && s->n < s->max;
}

/* The number of keys is now known: prepares the next stage. */
static void after_count(struct mvcc_reader *x)
{
    const struct range_request *r = &x->request;

    strbuf_clear(&x->after);
    x->left = x->count;
    x->limit = r->limit > 0 ? MIN((uint64_t)r->limit, x->count) : x->count;
    decree_assert(x->sent == 0 && x->limit <= x->count);
    x->stage = r->count_only || x->count == 0 ? STAGE_DONE : STAGE_WALK;
    x->sorts = r->sort_target != SORT_KEY || r->sort_order == SORT_DESCEND;
    if (!x->sorts) {
        return;
    }
    x->sort = (struct version_sort){.target = r->sort_target,
        .descend = r->sort_order == SORT_DESCEND,
        .reverse = r->sort_target == SORT_KEY,
        .max = (size_t)x->limit};
    /* etcd takes a sort target without an order as ascending, but reads only limit + 1 keys before
     * it sorts. */
    if (r->sort_order == SORT_NONE && !has_filters(r) && x->limit < x->count) {
        x->left = x->limit + 1;
    }
}

static void step_count(struct mvcc_reader *x, struct slice *s)
{
    struct walk w = walk_begin(x, s->visits);
    struct version *v, *only = NULL;

    decree_assert(!w.newest); /* the index knows the count */
    while ((v = walk_next(&w, &x->left)) != NULL) {
        x->count++;
        if (x->range.kind == KEY_SINGLE) {
            only = v;
            x->left = 0;
        }
    }
    x->counting += s->visits - w.visits;
    s->visits = walk_end(&w);
    if (x->left == 0) {
        after_count(x);
        x->back = only; /* saves the second way back */
    }
}

/* The order of keys is the order of the reply, so keys are returned as they are found. When the
 * limit is reached, `left` only tells whether more keys follow. */
static void step_walk(struct mvcc_reader *x, struct slice *s)
{
    bool filters = has_filters(&x->request);
    struct walk w = walk_begin(x, s->visits);
    const struct version *v;

    decree_assert(!x->sorts && x->sent <= x->limit);
    while (!x->more && slice_has_room(s) && (v = walk_next(&w, &x->left)) != NULL) {
        if ((filters && !passes_filters(&x->request, v)) ||
            (x->lease != 0 && version_lease_id(v) != x->lease)) {
            continue;
        }
        if (x->sent == x->limit) {
            x->more = true;
            break;
        }
        put(x, s, v);
        s->visits = w.visits;
        if (x->sent == x->limit && !filters) {
            x->more = x->left > 0;
            x->left = 0;
        }
    }
    s->visits = w.visits;
    if (x->left == 0 || x->more) {
        x->stage = STAGE_DONE;
    } else {
        s->visits = walk_end(&w);
    }
}

/* In keys that are skipped in the same time: a version enters the heap, and leaves it. */
enum { GATHER_STEP = 2, SORT_STEP = 12 };

static void step_gather(struct mvcc_reader *x, struct slice *s)
{
    struct walk w = walk_begin(x, s->visits);
    const struct version *v = NULL;

    while (w.visits > 0 && (x->sort.moving != NULL || (v = walk_next(&w, &x->left)) != NULL)) {
        if (x->sort.moving != NULL || passes_filters(&x->request, v)) {
            size_t steps = x->sort.moving != NULL ? version_sort_move(&x->sort)
                                                  : version_sort_add(&x->sort, v);

            w.visits -= MIN(w.visits, SORT_STEP * steps + GATHER_STEP);
        }
    }
    s->visits = walk_end(&w);
    if (x->left == 0) {
        x->more = x->sort.n < x->sort.seen;
        x->stage = STAGE_SORT;
    }
    decree_assert(x->sort.n <= x->limit);
}

static void step_sorted(struct mvcc_reader *x, struct slice *s)
{
    decree_assert(x->sent <= x->sort.n && x->sort.n <= x->limit);
    while (x->sent < x->sort.n && slice_has_room(s)) {
        s->visits--;
        put(x, s, version_sort_at(&x->sort, (size_t)x->sent));
    }
    if (x->sent == x->sort.n) {
        x->stage = STAGE_DONE;
    }
}

static void step(struct mvcc_reader *x, struct slice *s)
{
    size_t sort_steps = s->visits / SORT_STEP + 1;

    decree_assert(x->stage != STAGE_DONE && s->visits > 0);
    switch (x->stage) {
    case STAGE_COUNT:
        step_count(x, s);
        break;
    case STAGE_WALK:
        if (x->sorts) {
            step_gather(x, s);
        } else {
            step_walk(x, s);
        }
        break;
    case STAGE_SORT:
        if (version_sort_step(&x->sort, &sort_steps)) {
            s->visits = 0;
        } else {
            x->stage = STAGE_SORTED;
        }
        break;
    case STAGE_SORTED:
        step_sorted(x, s);
        break;
    case STAGE_DONE:
        break;
    }
}

/* ---- in slices ---- */

/* The caller has set m, request, revision and sliced. */
static void reader_begin(struct mvcc_reader *x)
{
    decree_assert(x->stage == STAGE_COUNT && x->count == 0);
    x->range = key_range_parse(x->request.key, x->request.range_end);
    list_init(&x->link);
    if (key_range_is_empty(&x->range)) {
        after_count(x);
    } else if (is_newest(x)) {
        x->count = index_count(&x->m->index, &x->range);
        after_count(x);
    } else {
        x->left = UINT64_MAX; /* up to the end of the range */
    }
}

static void reader_deinit(struct mvcc_reader *x)
{
    decree_assert(list_empty(&x->link));
    strbuf_deinit(&x->after);
    version_sort_deinit(&x->sort);
}

int mvcc_reader_open(struct mvcc *m, const struct range_request *r, struct mvcc_reader **ret)
{
    int err = range_check_revision(m, r->revision);

    decree_assert(!m->working);
    m->counts.ranges++;
    if (err < 0) {
        return err;
    }
    *ret = xmalloc(sizeof(**ret));
    **ret = (struct mvcc_reader){.m = m,
        .request = *r,
        .revision = r->revision > 0 ? r->revision : m->revision,
        .sliced = true};
    reader_begin(*ret);
    list_add_tail(&m->readers, &(*ret)->link);
    return 0;
}

/* Walks from the lease's first key until it has found all keys of the lease. The request borrows
 * the first key from a version that the reader keeps from compaction. */
struct mvcc_reader *mvcc_reader_open_lease(struct mvcc *m, int64_t id)
{
    const struct range_request r = {.key = mvcc_lease_key_from(m, id, (struct bytes){0}),
        .range_end = BYTES_LITERAL("\0"),
        .limit = (int64_t)mvcc_lease_key_count(m, id),
        .keys_only = true};
    struct mvcc_reader *x = NULL;
    int err = mvcc_reader_open(m, &r, &x);

    decree_assert(err == 0 && r.limit > 0);
    x->lease = id;
    x->count = x->limit;
    return x;
}

bool mvcc_reader_next(
    struct mvcc_reader *x, size_t *visits, size_t bytes, struct kv *kvs, struct range_reply *ret)
{
    struct slice s = {
        .visits = *visits, .bytes = MAX(bytes, (size_t)1), .kvs = kvs, .max = *visits};

    decree_assert(*visits > 0 && !(x->sliced && x->m->working));
    while (x->stage != STAGE_DONE && slice_has_room(&s)) {
        step(x, &s);
    }
    *visits = s.visits;
    *ret =
        (struct range_reply){.kvs = kvs, .n_kvs = s.n, .more = x->more, .count = (int64_t)x->count};
    return x->stage != STAGE_DONE;
}

struct mvcc_reader *mvcc_reader_close(struct mvcc_reader *x)
{
    decree_assert(x == NULL || x->sent <= x->limit);
    if (x != NULL) {
        list_del(&x->link);
        reader_deinit(x);
        free(x);
    }
    return NULL;
}

int64_t range_readers_floor(const struct mvcc *m)
{
    int64_t floor = INT64_MAX;

    list_for_each (it, &m->readers) {
        floor = MIN(floor, list_entry(it, struct mvcc_reader, link)->revision);
    }
    decree_assert(floor == INT64_MAX || floor <= m->revision);
    return floor;
}

/* ---- in one go ---- */

/* A short cut for the most frequent reads. */
static int read_single(const struct mvcc *m, const struct range_request *r, int64_t revision,
    struct arena *arena, struct range_reply *ret)
{
    struct version *v = index_find(&m->index, r->key);
    const struct version *found = revision != 0 ? version_at(v, revision) : v;

    decree_assert(r->range_end.len == 0);
    if (found == NULL || version_is_tombstone(found)) {
        return 0;
    }
    ret->count = 1;
    if (r->count_only || !passes_filters(r, found)) {
        return 0;
    }
    ret->kvs = arena_alloc(arena, sizeof(*ret->kvs));
    if (ret->kvs == NULL) {
        return DECREE_ETOO_LARGE;
    }
    ret->n_kvs = 1;
    *ret->kvs = version_kv(found);
    if (r->keys_only) {
        kv_drop_value(ret->kvs);
    }
    return 0;
}

/* Runs the stages without output first. Then the reply's size is known, and the others fill it. */
static int read_all(struct mvcc_reader *x, struct arena *arena, struct range_reply *ret)
{
    struct slice s = {.visits = SIZE_MAX, .bytes = SIZE_MAX};

    while (
        x->stage == STAGE_COUNT || x->stage == STAGE_SORT || (x->stage == STAGE_WALK && x->sorts)) {
        s.visits = SIZE_MAX;
        step(x, &s);
    }
    ret->count = (int64_t)x->count;
    if (x->stage == STAGE_DONE) {
        return 0;
    }
    s.max = x->stage == STAGE_SORTED ? x->sort.n : (size_t)x->limit;
    s.kvs = arena_alloc(arena, s.max * sizeof(*s.kvs));
    if (s.kvs == NULL) {
        return DECREE_ETOO_LARGE;
    }
    s.visits = SIZE_MAX;
    s.max++; /* never reached: the walk goes on and sees whether more keys follow */
    while (x->stage != STAGE_DONE) {
        step(x, &s);
    }
    decree_assert(s.n == x->sent && s.n < s.max);
    ret->kvs = s.kvs;
    ret->n_kvs = s.n;
    ret->more = x->more;
    return 0;
}

/* 0 for a read at the current revision: it takes the newest versions, even from a write under
 * way. */
static int64_t revision_to_read(const struct range_request *r, int64_t now)
{
    decree_assert(now >= 1 && r->revision <= now); /* range_check_revision */
    return r->revision > 0 && r->revision < now ? r->revision : 0;
}

struct mvcc_reader *range_open(const struct mvcc *m, const struct range_request *r, int64_t now)
{
    struct mvcc_reader *x = xmalloc(sizeof(*x));

    decree_assert(m->working);
    *x = (struct mvcc_reader){.m = m, .request = *r, .revision = revision_to_read(r, now)};
    reader_begin(x);
    return x;
}

uint64_t range_expected(const struct mvcc *m, const struct range_request *r)
{
    struct key_range range = key_range_parse(r->key, r->range_end);
    uint64_t n = r->count_only ? 0 : range.kind == KEY_SINGLE ? 1 : index_count(&m->index, &range);

    decree_assert(n <= MAX(m->index.live, 1u));
    return r->limit > 0 ? MIN(n, (uint64_t)r->limit) : n;
}

enum { SORT_VISITS_MAX = 45000 }; /* a txn can afford two such sorts */

struct mvcc_visits range_visits(const struct mvcc *m, const struct range_request *r)
{
    struct key_range range = key_range_parse(r->key, r->range_end);
    bool sorts = r->sort_target != SORT_KEY || r->sort_order == SORT_DESCEND;
    bool is_old = r->revision > 0; /* the current revision can be old when the read begins */
    struct mvcc_visits ret = {.present = 1};
    struct index_span span;
    uint64_t n, weight;

    if (is_old) {
        ret.history = m->history.end - history_find(&m->history, MIN(r->revision, m->revision) + 1);
        ret.history += range.kind == KEY_SINGLE ? 0 : m->index.keys - m->index.live;
    }
    if (range.kind == KEY_SINGLE || (r->count_only && !is_old)) {
        return ret;
    }
    span = index_span(&m->index, &range);
    n = span.n;
    decree_assert(n <= m->index.live && m->index.live <= m->index.keys);
    if (r->limit > 0 && !sorts && !has_filters(r)) {
        n = MIN(n, (uint64_t)r->limit);
    }
    weight = index_weight(&m->index, span.first + n) - index_weight(&m->index, span.first);
    /* A sort may compare long equal values, or the long keys of history: assume the worst. */
    if (is_old ? r->sort_target != SORT_KEY : r->sort_target == SORT_VALUE && n > 1) {
        uint64_t bytes = is_old ? m->bytes : MIN(n * REQUEST_BYTES_MAX, m->bytes);
        uint64_t worst = MIN(bytes / WORK_STEP_BYTES, (uint64_t)SORT_VISITS_MAX);

        weight = MAX(weight, worst);
    }
    ret.present = (is_old ? span.n : n) + weight; /* an old range is counted key by key */
    return ret;
}

uint64_t range_counting_visits(const struct mvcc_reader *x)
{
    decree_assert(x->counting == 0 || x->revision != 0);
    return x->counting;
}

uint64_t mvcc_all_visits(const struct mvcc *m)
{
    decree_assert(m->index.live <= m->index.keys);
    return mvcc_keys(m) + index_weight(&m->index, m->index.live);
}

int range_read(const struct mvcc *m, const struct range_request *r, int64_t now,
    struct arena *arena, struct range_reply *ret)
{
    int64_t revision = revision_to_read(r, now);
    struct mvcc_reader x;
    int err;

    decree_assert(now >= m->revision);
    *ret = (struct range_reply){0};
    if (r->range_end.len == 0) {
        return read_single(m, r, revision, arena, ret);
    }
    x = (struct mvcc_reader){.m = m, .request = *r, .revision = revision};
    reader_begin(&x);
    err = read_all(&x, arena, ret);
    reader_deinit(&x);
    return err;
}

int mvcc_range(
    struct mvcc *m, const struct range_request *r, struct arena *arena, struct range_reply *ret)
{
    int err = range_check_revision(m, r->revision);

    decree_assert(!m->working);
    m->counts.ranges++;
    return err < 0 ? err : range_read(m, r, m->revision, arena, ret);
}
