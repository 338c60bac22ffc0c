/* A write is a txn. Its compares state the facts of the look on which the write depends. If one of
 * them has changed, the request looks again.
 *
 *     look --TTL--> grant a lease, look again
 *       |--refused--> look again with a quorum, since this member may be behind --> error
 *       `--> txn --done--> revoke the old lease, unless keys of v3 use it --> reply
 *
 * A set does not depend on the old value, so clients that set the same file never repeat. */
#include "clock.h"
#include "v2_impl.h"

enum { CAUSE_VALUE_BYTES_MAX = 8 * 1024 /* of each value in the error of a compare */ };

struct write {
    struct arena *arena;
    struct txn_request txn;
    struct v2_event event;
    size_t file_op; /* changes the key of a file; the operation before it changes the marker */
    int status;
};

/* ---- rules ---- */

static bool is_allowed(const struct v2_request *r, const struct v2_node *old)
{
    bool compares = r->action == V2_SWAP || r->action == V2_COMPARE_DELETE;
    bool makes_dir = r->form.dir && (r->action == V2_SET || r->action == V2_CREATE);
    unsigned needed = AUTH_WRITE | (compares || r->form.refresh ? AUTH_READ : 0);
    bool on_key = (r->on_key & needed) == needed, on_tree = (r->on_tree & needed) == needed;

    if (r->ex->verb == VERB_POST || old->kind == V2_DIR) {
        return on_tree;
    }
    if (makes_dir) { /* its TTL would delete all keys below it */
        return on_tree && (on_key || old->kind == V2_ABSENT);
    }
    return on_key || (old->kind == V2_ABSENT && r->action == V2_DELETE);
}

static enum v2_error compare(
    struct v2_request *r, const struct v2_node *old, struct bytes *ret_cause)
{
    const struct v2_form *f = &r->form;
    _cleanup_strbuf_ struct strbuf cause = {0};

    if (f->prev_value.len != 0 && !bytes_eq(f->prev_value, old->value)) {
        strbuf_append_char(&cause, '[');
        strbuf_append(
            &cause, f->prev_value.data, MIN(f->prev_value.len, (size_t)CAUSE_VALUE_BYTES_MAX));
        strbuf_append_str(&cause, " != ");
        strbuf_append(&cause, old->value.data, MIN(old->value.len, (size_t)CAUSE_VALUE_BYTES_MAX));
        strbuf_append_char(&cause, ']');
    }
    if (f->prev_index != 0 && f->prev_index != (uint64_t)old->modified) {
        strbuf_printf(&cause, "%s[%" PRIu64 " != %" PRId64 "]", cause.len != 0 ? " " : "",
            f->prev_index, old->modified);
    }
    if (cause.len == 0) {
        return V2_OK;
    }
    *ret_cause = arena_copy(&r->attempt, strbuf_bytes(&cause));
    return V2_COMPARE_FAILED;
}

static enum v2_error judge(
    struct v2_request *r, const struct v2_look *look, struct bytes *ret_cause)
{
    const struct v2_node *old = &look->node;
    const struct v2_form *f = &r->form;
    bool creates = r->action == V2_CREATE || (r->action == V2_SET && !f->refresh);

    *ret_cause = old->path;
    if (old->path.len == 0 && r->action != V2_COMPARE_DELETE) {
        *ret_cause = BYTES_LITERAL("/");
        return V2_ROOT_READ_ONLY;
    }
    if (old->kind == V2_ABSENT) {
        return creates && look->file_above.len == 0 ? V2_OK : v2_look_error(look, ret_cause);
    }
    if (r->action == V2_CREATE) {
        return V2_EXISTS;
    }
    if (old->kind == V2_FILE) {
        return compare(r, old, ret_cause);
    }
    if (r->action == V2_DELETE && (f->dir || f->recursive)) {
        return f->recursive || look->is_empty ? V2_OK : V2_NOT_EMPTY;
    }
    return r->action == V2_UPDATE && f->value.len == 0 ? V2_OK : V2_NOT_FILE;
}

/* ---- the txn ---- */

static void expect(struct write *w, struct bytes key, enum compare_result result, int64_t revision)
{
    w->txn.compares[w->txn.n_compares++] =
        (struct compare){.result = result, .target = COMPARE_MOD, .key = key, .number = revision};
}

static void expect_none(struct write *w, struct bytes key, struct bytes range_end)
{
    expect(w, key, COMPARE_EQUAL, 0);
    w->txn.compares[w->txn.n_compares - 1].range_end = range_end;
}

static void add_put(struct txn_request *txn, struct bytes key, struct bytes value, int64_t lease)
{
    txn->success[txn->n_success++] =
        (struct txn_op){.kind = OP_PUT, .put = {.key = key, .value = value, .lease = lease}};
}

static void add_delete(struct txn_request *txn, struct bytes key)
{
    txn->success[txn->n_success++] = (struct txn_op){.kind = OP_DELETE, .del = {.key = key}};
}

static void ask_for_prev(struct txn_op *op)
{
    *(op->kind == OP_PUT ? &op->put.prev_kv : &op->del.prev_kv) = true;
}

static const struct kv *prev_of(const struct txn_op_reply *op)
{
    if (op->kind == OP_PUT) {
        return op->put.has_prev ? &op->put.prev : NULL;
    }
    return op->del.n_prevs != 0 ? op->del.prevs : NULL;
}

void v2_add_delete(struct arena *arena, struct txn_request *txn, const struct v2_node *node,
    enum v2_action action, bool is_full)
{
    static const char *const spaces[] = {V2_DIRS, V2_FILES, ""};
    struct v2_marker cause = {
        .action = action, .path = node->kind == V2_DIR ? node->path : (struct bytes){0}};

    if ((node->kind == V2_DIR || action != V2_DELETE) && !is_full) {
        add_put(txn, BYTES_LITERAL(V2_CAUSE), v2_marker_encode(arena, &cause), 0);
    }
    if (node->kind == V2_FILE) {
        add_delete(txn, v2_key(arena, V2_FILES, node->path, ""));
        add_delete(txn, node->path);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(spaces); i++) {
        struct range_request below = v2_below(arena, spaces[i], node->path);

        add_delete(txn, below.key);
        txn->success[txn->n_success - 1].del.range_end = below.range_end;
    }
}

static void expect_node(struct write *w, const struct v2_request *r, const struct v2_look *look)
{
    const struct v2_node *old = &look->node;
    bool is_blind =
        (r->action == V2_SET && !r->form.refresh && !r->form.dir) || r->action == V2_DELETE;
    struct range_request keys, dirs;

    if (old->kind == V2_FILE) {
        expect(
            w, old->path, is_blind ? COMPARE_GREATER : COMPARE_EQUAL, is_blind ? 0 : old->modified);
        return;
    }
    keys = v2_below(w->arena, "", old->path);
    dirs = v2_below(w->arena, V2_DIRS, old->path);
    expect(w, old->path, COMPARE_EQUAL, 0);
    expect(w, dirs.key, COMPARE_EQUAL, look->dir_revision);
    if (old->kind == V2_ABSENT || (r->action == V2_DELETE && !r->form.recursive)) {
        expect_none(w, keys.key, keys.range_end);
        /* With its NUL, the marker's key is the first key behind the marker. */
        expect_none(w, bytes_make(dirs.key.data, dirs.key.len + 1), dirs.range_end);
    }
}

static void add_parents(struct write *w, const struct v2_look *look)
{
    const struct v2_marker marker = {.action = V2_SET, .is_silent = true};
    uint64_t marked = look->marked_parents;

    for (struct bytes p = v2_parent(look->node.path); p.len != 0; p = v2_parent(p), marked >>= 1) {
        struct bytes key = v2_key(w->arena, V2_DIRS, p, "/");

        expect(w, p, COMPARE_EQUAL, 0);
        expect(w, key, (marked & 1) != 0 ? COMPARE_GREATER : COMPARE_EQUAL, 0);
        if ((marked & 1) == 0) {
            add_put(&w->txn, key, v2_marker_encode(w->arena, &marker), 0);
        }
    }
}

static void add_node(struct write *w, struct v2_request *r, const struct v2_node *old)
{
    const struct v2_form *f = &r->form;
    struct v2_node *n = &w->event.node;
    struct v2_marker marker = {
        .action = r->action, .is_silent = f->refresh && r->action != V2_CREATE};
    struct bytes file_key = v2_key(w->arena, V2_FILES, n->path, "");

    n->value = f->refresh ? v2_keep_value(r, old) : f->value;
    n->created = marker.created = r->action == V2_SET ? 0 : old->created;
    n->end_ms = marker.end_ms = f->has_ttl ? clock_wall_ms() + f->ttl_s * 1000 : 0;
    if (n->kind == V2_DIR) {
        add_put(&w->txn, v2_key(w->arena, V2_DIRS, n->path, "/"),
            v2_marker_encode(w->arena, &marker), 0);
        add_delete(&w->txn, file_key);
        add_delete(&w->txn, n->path);
    } else {
        if (r->action == V2_SET && !f->has_ttl) {
            add_delete(&w->txn, file_key);
        } else {
            add_put(&w->txn, file_key, v2_marker_encode(w->arena, &marker), r->lease);
        }
        add_put(&w->txn, n->path, n->value, r->lease);
    }
}

static void add_due(struct write *w, const struct v2_request *r, const struct v2_node *old)
{
    const struct v2_node *n = &w->event.node;

    if (n->end_ms != 0 && (n->kind == V2_DIR || (uint64_t)r->lease_ttl_s > r->form.ttl_s)) {
        add_put(&w->txn, v2_due_key(w->arena, n->end_ms, n->path), (struct bytes){0}, 0);
    }
    if (old->end_ms != 0 && old->end_ms != n->end_ms) {
        add_delete(&w->txn, v2_due_key(w->arena, old->end_ms, old->path));
    }
}

/* etcd names an in-order key by its index, which is unknown before the write. So the name is the
 * expected index, and the txn expects that no greater name exists: names rise with the index. */
static void look_at_next_child(struct write *w, struct v2_request *r, struct v2_look *look)
{
    struct v2 *v2 = r->v2;
    uint64_t number = MAX((uint64_t)r->index, look->last_number) + 1;

    v2->n_numbered += !r->is_numbered;
    r->is_numbered = true;
    if (v2->n_numbered > 1 && v2->last_number < (uint64_t)r->index + V2_NUMBERS_AHEAD_MAX) {
        number = MAX(number, v2->last_number + 1);
    }
    v2->last_number = number;
    expect_none(w, v2_numbered(r, "", number), v2_numbered(r, "", r->numbers_end));
    expect_none(w, v2_numbered(r, V2_DIRS, number), v2_numbered(r, V2_DIRS, r->numbers_end));
    *look = (struct v2_look){.node = {.path = v2_numbered(r, "", number)},
        .file_above = look->node.kind == V2_FILE ? look->node.path : look->file_above,
        .marked_parents = look->marked_parents << 1 | (look->dir_revision != 0)};
}

/* ---- the steps, from the last to the first ---- */

/* The write is done, whatever has become of the old lease. */
static void finish(struct v2_request *r, int code _unused_)
{
    v2_reply(r, ((struct write *)r->work)->status, (struct bytes){0});
}

static void on_revoked(struct v2_request *r, const struct store_reply *reply _unused_)
{
    finish(r, 0);
}

static void look_again(struct v2_request *r)
{
    r->needs_quorum = true;
    v2_begin(r);
}

/* The reply refers to a large value in the keyspace, which has just got it. */
static void share_written(struct v2_request *r, struct v2_node *n)
{
    const struct kv *kv;

    if (n->kind == V2_FILE && n->value.len >= SHARED_VALUE_BYTES &&
        store_peek(api_store(r->ex), n->path, &r->attempt, &kv) && kv != NULL &&
        kv->mod_revision == n->modified) {
        n->value = kv->value;
        n->shared = kv->shared;
    }
}

static void on_written(struct v2_request *r, const struct store_reply *reply)
{
    struct write *w = r->work;
    struct v2_event *e = &w->event;
    uint64_t now_ms = clock_wall_ms();
    int64_t old_lease = 0;

    if (!reply->txn.succeeded && r->needs_quorum && reply->header.revision == r->index) {
        v2_error(r, V2_EXISTS, e->node.path); /* nothing has changed, so another look is futile */
        return;
    }
    if (!reply->txn.succeeded) {
        look_again(r);
        return;
    }
    e->node.modified = r->index = reply->header.revision;
    if (e->prev.kind == V2_FILE) {
        e->prev =
            v2_file(prev_of(&reply->txn.ops[w->file_op]), prev_of(&reply->txn.ops[w->file_op - 1]));
        old_lease = v2_lease_lasts(e->prev.end_ms, now_ms) ? e->prev.lease : 0;
    }
    w->status = e->prev.kind == V2_ABSENT ? 201 : 200;
    if (v2_action_deletes(e->action)) {
        e->node.created = e->prev.created;
    } else if (r->form.no_value) {
        e->node.kind = e->prev.kind = V2_ABSENT;
    } else if (e->node.created == 0) {
        e->node.created = r->index;
    }
    if (e->prev.kind == V2_FILE && (r->on_key & AUTH_READ) == 0) {
        e->prev.kind = V2_ABSENT;
    }
    share_written(r, &e->node);
    v2_json_event(&r->ex->out, e, now_ms);
    if (old_lease == 0) {
        finish(r, 0);
        return;
    }
    r->refused = finish;
    v2_call(r,
        &(struct store_call){
            .kind = STORE_LEASE_REVOKE, .lease_id = {.id = old_lease, .if_empty = true}},
        true, on_revoked);
}

static void submit(struct write *w, struct v2_request *r, const struct v2_look *look)
{
    const struct v2_node *old = &look->node;
    struct txn_request *txn = &w->txn;

    expect_node(w, r, look);
    if (v2_action_deletes(r->action)) {
        v2_add_delete(w->arena, txn, old, r->action, r->is_full);
    } else {
        add_node(w, r, old);
    }
    if (old->kind == V2_ABSENT) {
        add_parents(w, look);
    } else if (old->kind == V2_FILE) { /* for prevNode: the file may have changed since the look */
        w->file_op = txn->n_success - 1;
        ask_for_prev(&txn->success[w->file_op]);
        ask_for_prev(&txn->success[w->file_op - 1]);
    }
    add_due(w, r, old);
    r->work = w;
    v2_call(r, &(struct store_call){.kind = STORE_TXN, .txn = *txn}, true, on_written);
}

static void on_granted(struct v2_request *r, const struct store_reply *reply)
{
    r->lease = reply->lease.id;
    r->lease_ttl_s = reply->lease.ttl;
    v2_begin(r);
}

static struct write *write_new(struct v2_request *r, const struct v2_node *old)
{
    enum { OWN_COMPARES = 6, OWN_OPS = 5 }; /* besides those for the parents */
    struct write *w = arena_calloc(&r->attempt, 1, sizeof(*w));
    bool changes_file = old->kind == V2_FILE && r->ex->verb != VERB_POST;
    size_t depth = 0;

    for (struct bytes p = r->form.path; p.len != 0 && !changes_file; p = v2_parent(p)) {
        depth++;
    }
    w->arena = &r->attempt;
    w->txn.compares = arena_alloc(
        w->arena, (changes_file ? 1 : OWN_COMPARES + 2 * depth) * sizeof(struct compare));
    w->txn.success = arena_alloc(w->arena, (OWN_OPS + depth) * sizeof(struct txn_op));
    return w;
}

void v2_write(struct v2_request *r, const struct v2_look *look)
{
    struct write *w = write_new(r, &look->node);
    struct v2_look target = *look;
    enum v2_kind kind = look->node.kind;
    struct bytes cause;
    enum v2_error error;

    if (!is_allowed(r, &look->node)) {
        v2_deny(r, DECREE_EPERMISSION_DENIED);
        return;
    }
    if (r->ex->verb == VERB_POST) {
        look_at_next_child(w, r, &target);
    }
    if (r->action == V2_SET || r->action == V2_CREATE) {
        kind = r->form.dir ? V2_DIR : V2_FILE;
    }
    w->event = (struct v2_event){r->action, {.kind = kind, .path = target.node.path}, target.node};
    error = judge(r, &target, &cause);
    if (error != V2_OK && !r->needs_quorum) {
        look_again(r);
    } else if (error != V2_OK) {
        v2_error(r, error, cause);
    } else if (r->is_numbered && !v2_is_path(target.node.path)) {
        v2_error(r, V2_INVALID_FIELD, BYTES_LITERAL(V2_PATH_RULE));
    } else if (kind == V2_FILE && r->form.has_ttl && r->lease == 0 &&
        !v2_action_deletes(r->action)) {
        /* The store gives a host no long lease. It can apply its rules only to users. */
        v2_call(r,
            &(struct store_call){
                .kind = STORE_LEASE_GRANT, .lease_grant = {.ttl = (int64_t)r->form.ttl_s}},
            r->login.is_guest, on_granted);
    } else {
        submit(w, r, &target);
    }
}
