/* The watches of a stream: requests, events, and progress messages.
 *
 * A stream may have 100,000 watches. Work on all of them is a sweep, a job that visits some watches
 * in each step: to check their rights, to prove progress, or to free them. */
#include "watch_stream.h"

#include "audit.h"
#include "auth_check.h"
#include "encode.h"
#include "event_pieces.h"
#include "hmap.h"
#include "login.h"
#include "rpc_impl.h"

enum {
    ID_NONE = -1,     /* the watch id of responses which concern no single watch */
    FEW_WATCHES = 32, /* they need no sweep */
    PROGRESS_STEP_STREAMS = 2000,
};

struct watch {
    struct hmap_node node; /* in stream->watches by id */
    struct list link;      /* in stream->swept or stream->unswept */
    struct list full;      /* without room: in stream->full, conn->full_watches or all->resuming */
    struct watch_stream *stream;
    struct watcher watcher;
    int64_t id;
    bool progress_notify, fragment;
    bool idle; /* no events since the last tick, so the next tick sends progress */
    struct deadline tick;
    struct event_pieces *pieces; /* owned; NULL between revisions */
    uint8_t keys[];              /* key, range_end */
};

struct watch_stream {
    struct api_env *env;
    struct watch_streams *all;
    struct exchange *ex; /* NULL: the stream has ended, and a sweep frees its watches */
    struct list link;    /* in all->streams or all->sweeping */
    struct hmap watches;
    struct list swept, unswept;
    int64_t next_id;
    struct list full;
    size_t usual_bytes, more_bytes; /* see count */
    uint64_t rights_seen;  /* the sweep checks the watches against these users and rights ... */
    bool rights_checked;   /* ... and has finished */
    bool has_old_output;   /* from before the change of rights */
    bool wants_progress;   /* a request waits for the sweep */
    int64_t held_revision; /* the progress that the sweep proves; later events wait. 0: none */
    struct list owing;     /* in all->progress_pending */
    int64_t awaited_id;    /* of many watches, the watch that lacks them */
    int64_t told_revision; /* the greatest in a response or a request; progress must not be less */
};

static struct watch *watch_of(struct watcher *w)
{
    return container_of(w, struct watch, watcher);
}

/* ---- responses ---- */

static void answer(struct watch_stream *s, struct watch_response r)
{
    struct pbw w;

    s->told_revision = MAX(s->told_revision, r.header.revision);
    pbw_init(&w, 0);
    encode_watch_response(&w, &r);
    rpc_send(s->ex, &w);
}

static struct watch_response response(struct watch_stream *s, int64_t id)
{
    return (struct watch_response){.header = store_header(s->env->store), .watch_id = id};
}

/* ---- rights ---- */

static int check(const struct watch *w)
{
    /* As in auth_reads_past_proposal. No host watches these keys. */
    if (auth_is_proposed(w->watcher.key, w->watcher.range_end)) {
        return login_check(w->stream->ex, RIGHT_ROOT);
    }
    return login_may_read(w->stream->ex, w->watcher.key, w->watcher.range_end);
}

/* The store may still call such a watch, also between the parts of a revision. */
static bool has_ended(const struct watch *w)
{
    return w->stream->ex == NULL;
}

/* Does the watch have to wait for a sweep, or end in a sweep? */
static bool is_held(const struct watch *w)
{
    const struct watch_stream *s = w->stream;

    return has_ended(w) || s->held_revision != 0 ||
        ((!s->rights_checked || s->rights_seen != api_rights(s->env)) && check(w) < 0);
}

/* ---- events ---- */

static void begin_events(struct watch *w, size_t bytes, int64_t revision, bool more)
{
    struct watch_response r = response(w->stream, w->id);
    struct pbw out;

    r.header.revision = revision;
    r.fragment = more;
    w->stream->told_revision = MAX(w->stream->told_revision, revision);
    pbw_init(&out, 0);
    encode_watch_response(&out, &r);
    rpc_begin_events(w->stream->ex, &out, bytes);
}

/* False if all streams of the connection together hold too much. */
static bool conn_has_room(const struct watch_stream *s)
{
    return s->ex->conn->room.events <= room_conn_high(s->ex->server);
}

/* If there is no room, puts the watch into the list of the limit it has reached. */
static bool on_ready(struct watcher *watcher)
{
    struct watch *w = watch_of(watcher);
    struct watch_stream *s = w->stream;

    list_del(&w->full);
    if (is_held(w) || s->ex->out.bytes > WATCH_OUTPUT_HIGH) {
        list_add_tail(&s->full, &w->full);
    } else if (!conn_has_room(s)) {
        list_add_tail(&s->ex->conn->full_watches, &w->full);
    } else {
        return true;
    }
    return false;
}

static bool on_takes(
    struct watcher *watcher, const struct watch_event *events, size_t n, bool is_part)
{
    struct watch *w = watch_of(watcher);
    size_t bytes = 0;

    for (size_t i = 0; i < n; i++) {
        bytes += backlog_weight(&events[i], watcher->prev_kv);
    }
    if (backlog_admits(w->stream->ex, is_part ? SIZE_MAX : bytes)) {
        return true;
    }
    list_add_tail(&w->stream->full, &w->full);
    return false;
}

static bool on_part(struct watcher *watcher, struct watch_event *const *events, size_t n)
{
    struct watch *w = watch_of(watcher);

    if (has_ended(w)) {
        return false;
    }
    if (w->pieces == NULL) {
        w->pieces = event_pieces_new(rpc_of(w->stream->ex)->json, watcher->prev_kv,
            w->fragment ? WATCH_FRAGMENT_BYTES : SIZE_MAX);
    }
    for (size_t i = 0; i < n; i++) {
        event_pieces_add(w->pieces, events[i]);
    }
    return true;
}

static void send_pieces(struct watch *w, int64_t revision)
{
    struct event_pieces *p = w->pieces;

    for (size_t i = 0; i < p->n_fragments; i++) {
        begin_events(w, p->fragments[i], revision, i + 1 < p->n_fragments);
        segq_splice(&w->stream->ex->out, &p->bytes, p->fragments[i]);
        rpc_end_events(w->stream->ex);
    }
    w->pieces = event_pieces_free(p);
}

/* The usual case needs no pieces. Returns false if a value or the response is too large for it. */
static bool send_small(
    struct watch *w, struct watch_event *const *events, size_t n, int64_t revision)
{
    struct exchange *ex = w->stream->ex;
    size_t bytes = 0;

    decree_assert(n > 0);
    for (size_t i = 0; i < n; i++) {
        if (event_is_large(events[i], w->watcher.prev_kv)) {
            return false;
        }
        bytes += event_encoded(events[i], rpc_of(ex)->json, w->watcher.prev_kv)->len;
    }
    if (w->fragment && bytes > WATCH_FRAGMENT_BYTES) {
        return false;
    }
    begin_events(w, bytes, revision, false);
    for (size_t i = 0; i < n; i++) {
        struct buf *event = event_encoded(events[i], rpc_of(ex)->json, w->watcher.prev_kv);

        if (i > 0 && rpc_of(ex)->json) {
            segq_append_str(&ex->out, ",");
        }
        segq_share_in_line(&ex->out, event);
    }
    rpc_end_events(ex);
    return true;
}

static bool on_events(
    struct watcher *watcher, struct watch_event *const *events, size_t n, int64_t revision)
{
    struct watch *w = watch_of(watcher);

    if (has_ended(w)) {
        return false;
    }
    if (w->pieces != NULL || !send_small(w, events, n, revision)) {
        (void)on_part(watcher, events, n);
        send_pieces(w, revision);
    }
    w->idle = false;
    return true; /* on_ready decides: there may be room again before the next event */
}

static void set_counted(struct watch_stream *s, size_t usual, size_t more)
{
    struct conn *c = s->ex->conn;

    budget_resize(s->env->http.budgets, c->budget_id, BUDGET_STREAMS, s->usual_bytes, usual);
    conn_hold(c, &c->room.keys, s->more_bytes, more);
    s->usual_bytes = usual;
    s->more_bytes = more;
}

/* Does it watch a single key, a prefix, or all keys? */
static bool has_usual_range(const struct watcher *w)
{
    struct bytes key = w->key, end = w->range_end;

    if (end.len == 0 || key.len != end.len) {
        return end.len == 0;
    }
    return memcmp(key.data, end.data, end.len - 1) == 0 &&
        (end.data[end.len - 1] == key.data[end.len - 1] + 1 ||
            (end.len == 1 && key.data[0] == 0 && end.data[0] == 0));
}

/* Counts an idle watch among the streams. Keys which are longer than usual count as memory that the
 * connection holds: some thousand watches of 64 KiB are no normal use. So do unusual ranges. A key
 * has few prefixes, but may lie in any number of other ranges, and all events wait while its change
 * visits them. */
static void count(struct watch *w, bool is_there)
{
    struct watch_stream *s = w->stream;
    size_t keys = w->watcher.key.len + w->watcher.range_end.len;
    size_t usual = MIN(keys, (size_t)WATCH_KEY_BYTES), more = keys - usual;

    usual = 2 * usual + sizeof(*w); /* the store copies the keys */
    if (has_usual_range(&w->watcher)) {
        usual += WATCHER_STORE_BYTES;
    } else {
        more += WATCHER_STORE_BYTES;
    }
    set_counted(s, is_there ? s->usual_bytes + usual : s->usual_bytes - usual,
        is_there ? s->more_bytes + more : s->more_bytes - more);
}

static void watch_free(struct watch *w)
{
    store_watch_remove(w->stream->env->store, &w->watcher);
    list_del(&w->link);
    list_del(&w->full);
    deadline_drop(&w->tick);
    event_pieces_free(w->pieces);
    free(w);
}

static void forget(struct watch *w)
{
    hmap_remove(&w->stream->watches, &w->node);
    hmap_shrink(&w->stream->watches); /* only watches count in the budget */
    count(w, false);
    watch_free(w);
}

static void on_end(struct watcher *watcher, enum watch_end why)
{
    struct watch *w = watch_of(watcher);
    struct watch_response r = response(w->stream, w->id);
    struct exchange *ex = w->stream->ex;
    int64_t oldest = store_compacted_revision(w->stream->env->store);
    _cleanup_free_ char *text =
        xasprintf("%s; the oldest revision left is %" PRId64, err_text(DECREE_ECOMPACTED), oldest);

    decree_assert(why == WATCH_COMPACTED);
    if (ex == NULL) {
        return;
    }
    r.header.revision = 0; /* as in etcd, which sends compact_revision instead */
    r.canceled = true;
    r.compact_revision = oldest;
    r.cancel_reason = text;
    answer(w->stream, r);
    forget(w);
    if (ex->in_done && ex->in.len == 0 && watch_stream_is_empty(rpc_of(ex)->watch)) {
        rpc_end(ex, GRPC_OK, NULL); /* the client has ended its side: no other watch can come */
    }
}

static const struct watch_ops ops = {
    .ready = on_ready, .takes = on_takes, .events = on_events, .part = on_part, .end = on_end};

/* ---- progress ---- */

/* As in etcd, a watch makes no progress before its start revision. */
static int64_t progress_of(struct watch *w)
{
    struct store *store = w->stream->env->store;

    return w->watcher.start_revision <= store_header(store).revision
        ? store_watch_progress(store, &w->watcher)
        : 0;
}

static bool is_synced(struct watch *w, int64_t revision)
{
    return w->watcher.start_revision <= revision &&
        progress_of(w) == store_header(w->stream->env->store).revision;
}

/* Adds up to a tenth of the interval, so watches do not all tick together after a restart. */
static void arm_tick(struct watch *w)
{
    struct api_env *env = w->stream->env;
    uint64_t interval = env->options.progress_interval_ms;
    uint64_t jitter = hmap_hash_u64(uv_hrtime() ^ (uint64_t)w->id) % (interval / 10 + 1);

    deadline_set(&env->http.deadlines, &w->tick, interval + jitter);
}

static void on_tick(struct deadline *tick)
{
    struct watch *w = container_of(tick, struct watch, tick);
    struct watch_response r = response(w->stream, w->id);

    if (w->idle && !is_held(w) && is_synced(w, r.header.revision) &&
        w->stream->ex->out.bytes <= WATCH_OUTPUT_HIGH) {
        answer(w->stream, r);
    }
    w->idle = true;
    arm_tick(w);
}

/* Visits all watches again, also if a sweep is under way. */
static void begin_sweep(struct watch_stream *s)
{
    list_splice_tail(&s->unswept, &s->swept);
    job_list_add(&s->all->sweeping, &s->link);
}

static void note_rights(struct watch_stream *s)
{
    if (s->rights_seen != api_rights(s->env)) {
        s->rights_seen = api_rights(s->env);
        s->rights_checked = false;
        s->has_old_output = s->ex->out.bytes != 0;
        begin_sweep(s);
    }
}

static void release_events(struct watch_stream *s)
{
    s->wants_progress = false;
    s->held_revision = 0;
    watch_stream_drained(s);
}

static int64_t least_progress(const struct list *watches, int64_t least)
{
    list_for_each (it, watches) {
        least = MIN(least, progress_of(list_entry(it, struct watch, link)));
    }
    return least;
}

static void owe_progress(struct watch_stream *s)
{
    list_del(&s->owing);
    list_add_tail(&s->all->progress_pending, &s->owing);
    job_defer(&s->env->http.jobs, &s->all->progress);
}

/* Progress must never overtake events. It waits for events that are on their way. If a watch of the
 * stream is behind, the answer is silence, and the client asks again. */
static void answer_progress(struct watch_stream *s)
{
    struct watch_response r = response(s, ID_NONE);

    list_del(&s->owing);
    if (s->watches.count > FEW_WATCHES) {
        s->wants_progress = true;
        begin_sweep(s);
        return;
    }
    r.header.revision = least_progress(&s->swept, least_progress(&s->unswept, r.header.revision));
    if (r.header.revision >= s->told_revision) {
        answer(s, r);
    } else if (r.header.revision != 0) {
        owe_progress(s);
    }
}

/* Requests that come while another request waits share its answer. */
static void progress(struct watch_stream *s)
{
    if (!s->wants_progress && list_empty(&s->owing)) {
        s->told_revision = store_header(s->env->store).revision;
        answer_progress(s);
    }
}

/* ---- create and cancel ---- */

static struct watch *find(const struct watch_stream *s, int64_t id)
{
    struct hmap_node *n = hmap_first(&s->watches, hmap_hash_u64((uint64_t)id));

    while (n != NULL && container_of(n, struct watch, node)->id != id) {
        n = hmap_next_same(n);
    }
    return n != NULL ? container_of(n, struct watch, node) : NULL;
}

static bool is_all(ProtobufCBinaryData end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* NULL if the watch may be created. */
static const char *refusal(const struct watch_stream *s, const Etcdserverpb__WatchCreateRequest *m)
{
    struct bytes key = bytes_make(m->key.data, m->key.len);
    struct bytes end = bytes_make(m->range_end.data, m->range_end.len);

    if (key.len == 0) {
        key = BYTES_LITERAL("\0");
    }
    if (end.len != 0 && !is_all(m->range_end) && bytes_cmp(key, end) >= 0) {
        return "mvcc: watcher range is empty";
    }
    if (m->watch_id != 0 && find(s, m->watch_id) != NULL) {
        return "mvcc: duplicate watch ID provided on the WatchStream";
    }
    if (m->start_revision < 0) {
        return err_text(DECREE_ECOMPACTED);
    }
    return NULL;
}

/* The reason as etcd's clients know it: with the code in front. */
static char *reason_text(int err)
{
    return xasprintf(
        "rpc error: code = %s desc = %s", grpc_statuses[err_grpc_status(err)].name, err_text(err));
}

static void end_forbidden(struct watch *w, int err)
{
    struct watch_stream *s = w->stream;
    struct watch_response r = response(s, w->id);
    _cleanup_free_ char *text = reason_text(err);

    forget(w);
    r.canceled = true;
    r.cancel_reason = text;
    answer(s, r);
}

/* Ids count up, as in etcd. But the client may have taken very many ids itself: random jumps find a
 * free id in a few tries. */
static int64_t pick_id(struct watch_stream *s)
{
    for (size_t tries = 0; find(s, s->next_id) != NULL; tries++) {
        s->next_id += tries < FEW_WATCHES
            ? 1
            : (int64_t)(hmap_hash_u64(uv_hrtime()) % (4 * s->watches.count));
    }
    return s->next_id++;
}

static struct watch *watch_new(struct watch_stream *s, const Etcdserverpb__WatchCreateRequest *m)
{
    struct bytes key = m->key.len != 0 ? bytes_make(m->key.data, m->key.len) : BYTES_LITERAL("\0");
    struct watch *w = xcalloc(1, sizeof(*w) + key.len + m->range_end.len);

    memcpy(w->keys, key.data, key.len);
    if (m->range_end.len != 0) {
        memcpy(w->keys + key.len, m->range_end.data, m->range_end.len);
    }
    w->watcher = (struct watcher){
        .key = bytes_make(w->keys, key.len),
        .range_end = bytes_make(w->keys + key.len, m->range_end.len),
        .start_revision = m->start_revision,
        .prev_kv = m->prev_kv,
        .ops = &ops,
    };
    for (size_t i = 0; i < m->n_filters; i++) {
        if (m->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT) {
            w->watcher.no_put = true;
        } else if (m->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE) {
            w->watcher.no_delete = true;
        } /* etcd ignores unknown filters */
    }
    w->stream = s;
    w->progress_notify = m->progress_notify;
    w->fragment = m->fragment;
    w->idle = true;
    list_init(&w->full);
    deadline_init(&w->tick, on_tick);
    return w;
}

static void refuse(struct watch_stream *s, const char *why)
{
    struct watch_response r = response(s, ID_NONE);

    r.created = r.canceled = true;
    r.cancel_reason = why;
    answer(s, r);
}

static void create(struct watch_stream *s, const Etcdserverpb__WatchCreateRequest *m)
{
    struct watch_response r = response(s, ID_NONE);
    const char *why = refusal(s, m);
    struct watch *w;
    int err;

    if (why != NULL) {
        refuse(s, why);
        return;
    }
    note_rights(s); /* rights_seen may come back: auth_enable keeps the revision */
    r.created = true;
    w = watch_new(s, m);
    err = check(w);
    if (err < 0) {
        _cleanup_free_ char *text = reason_text(err);

        audit_refusal(s->ex, err, w->watcher.key, w->watcher.range_end);
        free(w);
        refuse(s, text);
        return;
    }
    w->id = m->watch_id != 0 ? m->watch_id : pick_id(s);
    hmap_insert(&s->watches, &w->node, hmap_hash_u64((uint64_t)w->id));
    list_add_tail(&s->swept, &w->link);
    count(w, true);
    if (s->wants_progress) { /* progress must not go back behind this response */
        s->held_revision = 0;
        begin_sweep(s);
    }
    r.watch_id = w->id;
    answer(s, r); /* the response comes before all events */
    if (w->progress_notify) {
        arm_tick(w);
    }
    store_watch_add(s->env->store, &w->watcher);
}

static void cancel(struct watch_stream *s, int64_t id)
{
    struct watch *w = find(s, id);
    struct watch_response r = response(s, id);

    if (w == NULL) {
        return;
    }
    forget(w);
    r.canceled = true;
    answer(s, r);
}

void watch_stream_request(struct watch_stream *s, const Etcdserverpb__WatchRequest *m)
{
    s->ex->conn->turn_requests++;
    switch (m->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        create(s, m->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        cancel(s, m->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        progress(s);
        break;
    default: /* etcd ignores unknown requests */
        break;
    }
}

/* ---- the stream ---- */

struct watch_stream *watch_stream_new(struct exchange *ex)
{
    struct watch_stream *s = xcalloc(1, sizeof(*s));

    s->env = v3_of(ex)->env;
    s->all = &v3_of(ex)->watches;
    s->ex = ex;
    s->rights_seen = api_rights(s->env);
    s->rights_checked = true;
    list_init(&s->owing);
    list_init(&s->swept);
    list_init(&s->unswept);
    list_init(&s->full);
    list_add_tail(&s->all->streams, &s->link);
    return s;
}

bool watch_stream_is_empty(const struct watch_stream *s)
{
    return s->watches.count == 0;
}

void watch_stream_drained(struct watch_stream *s)
{
    if (s->held_revision == 0) {
        job_list_take(&s->all->resuming, &s->full);
    }
}

/* ---- sweeps ---- */

/* A watch whose later events are held is "full". */
static bool has_all_up_to(struct watch *w, int64_t revision)
{
    return is_synced(w, revision) ||
        (w->watcher.state == WATCHER_FULL && w->watcher.start_revision <= revision &&
            w->watcher.next_revision > revision);
}

/* Returns false if the stream has ended. */
static bool visit(struct watch *w)
{
    struct watch_stream *s = w->stream;
    int err = s->rights_checked ? 0 : check(w);

    list_del(&w->link);
    list_add_tail(&s->swept, &w->link);
    if (err < 0 && s->has_old_output) {
        rpc_cut_off(s->ex);
        return false;
    }
    if (err < 0) {
        end_forbidden(w, err);
    } else if (s->held_revision != 0 && !has_all_up_to(w, s->held_revision)) {
        release_events(s);
        if (progress_of(w) != 0) {
            s->awaited_id = w->id;
            owe_progress(s);
        }
    }
    return true;
}

static void end_sweep(struct watch_stream *s)
{
    if (s->held_revision != 0) {
        struct watch_response r = response(s, ID_NONE);

        r.header.revision = s->held_revision;
        answer(s, r);
    }
    release_events(s);
    s->rights_checked = true;
    list_del(&s->link);
    list_add_tail(&s->all->streams, &s->link);
}

/* Goes on with the sweep of a stream that has not ended. */
static void sweep(struct watch_stream *s)
{
    note_rights(s);
    s->has_old_output = s->has_old_output && s->ex->out.bytes != 0;
    if (!s->rights_checked && !list_empty(&s->unswept) && !login_prepare(s->ex)) {
        return;
    }
    if (s->wants_progress && s->held_revision == 0) {
        s->held_revision = store_header(s->env->store).revision;
    }
    for (size_t i = 0; i < FEW_WATCHES && !list_empty(&s->unswept); i++) {
        if (!visit(list_entry(s->unswept.next, struct watch, link))) {
            return;
        }
    }
    if (list_empty(&s->unswept)) {
        end_sweep(s);
    }
}

/* Frees some watches of a stream that has ended, and after the last watch the stream. */
static void sweep_ended(struct watch_stream *s)
{
    for (size_t i = 0; i < FEW_WATCHES && !list_empty(&s->unswept); i++) {
        watch_free(list_entry(s->unswept.next, struct watch, link));
    }
    if (list_empty(&s->unswept)) {
        list_del(&s->link);
        free(s);
    }
}

struct watch_stream *watch_stream_free(struct watch_stream *s)
{
    set_counted(s, 0, 0);
    hmap_deinit(&s->watches);
    s->ex = NULL;
    list_del(&s->owing);
    begin_sweep(s);
    sweep_ended(s);
    return NULL;
}

static bool pay_progress(struct job *job)
{
    struct watch_streams *all = container_of(job, struct watch_streams, progress);
    const struct list *last = all->progress_pending.prev;
    bool more = !list_empty(&all->progress_pending);

    for (size_t i = 0; more && i < PROGRESS_STEP_STREAMS; i++) {
        struct watch_stream *s = list_entry(all->progress_pending.next, struct watch_stream, owing);
        struct watch *w = s->watches.count > FEW_WATCHES ? find(s, s->awaited_id) : NULL;

        more = &s->owing != last;
        if (w != NULL && progress_of(w) != 0 &&
            progress_of(w) < store_header(s->env->store).revision) {
            owe_progress(s);
        } else {
            answer_progress(s);
        }
    }
    return more;
}

static void sweep_next(struct list *link)
{
    struct watch_stream *s = list_entry(link, struct watch_stream, link);

    job_list_add(&s->all->sweeping, link); /* until its sweep ends */
    if (s->ex != NULL) {
        sweep(s);
    } else {
        sweep_ended(s);
    }
}

static void resume(struct list *full)
{
    struct watch *w = list_entry(full, struct watch, full);

    store_watch_resume(w->stream->env->store, &w->watcher);
}

void watch_streams_init(struct watch_streams *all, struct jobs *jobs)
{
    list_init(&all->streams);
    list_init(&all->progress_pending);
    job_list_init(&all->sweeping, jobs, sweep_next);
    job_list_init(&all->resuming, jobs, resume);
    job_init(&all->progress, pay_progress);
}

void watch_streams_deinit(struct watch_streams *all)
{
    while (!list_empty(&all->sweeping.items)) {
        sweep_next(all->sweeping.items.next);
    }
    job_cancel(&all->sweeping.job);
    job_cancel(&all->resuming.job);
    job_cancel(&all->progress);
}
