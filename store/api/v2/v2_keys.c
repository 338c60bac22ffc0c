/* Each request to /v2/keys, except a wait, begins with a look: one txn reads the path, its markers
 * and its parents. A GET of a file is complete then. v2_list.c and v2_write.c go on with the rest.
 *
 * Most requests are for a file that exists. So a glance at the file and its marker comes first,
 * which needs no call. */
#include <stdio.h>

#include "clock.h"
#include "v2_impl.h"

/* The operations of a look: these for the path, then those for each parent, the nearest first. */
enum { AT_KEY, AT_FILE, AT_DIRS, AT_BELOW, AT_PARENTS };
enum { PARENT_KEY, PARENT_DIR, PARENT_BELOW, PARENT_OPS };
/* A POST also reads the last in-order file and directory. */
static const char *const numbered_spaces[] = {"", V2_DIRS};

struct bytes v2_numbered(struct v2_request *r, const char *space, uint64_t number)
{
    char name[V2_DIGITS + 2];

    (void)snprintf(name, sizeof(name), "/%0*" PRIu64, V2_DIGITS, number);
    return v2_key(&r->attempt, space, r->form.path, name);
}

enum v2_error v2_look_error(const struct v2_look *look, struct bytes *ret_cause)
{
    *ret_cause = look->file_above.len != 0 ? look->file_above : look->missing;
    return look->file_above.len != 0 ? V2_NOT_DIR : V2_NOT_FOUND;
}

static struct v2_look read_look(struct bytes path, const struct store_reply *reply)
{
    const struct txn_op_reply *ops = reply->txn.ops;
    const struct kv *dir = v2_found(reply, AT_DIRS);
    struct v2_look look = {.missing = path};
    size_t at = AT_PARENTS;

    if (dir != NULL && dir->key.len != strlen(V2_DIRS "/") + path.len) {
        dir = NULL; /* the marker of a child */
    }
    look.dir_revision = dir != NULL ? dir->mod_revision : 0;
    look.is_empty = ops[AT_BELOW].range.count == 0 && ops[AT_DIRS].range.count == (dir != NULL);
    if (path.len != 0 && v2_found(reply, AT_KEY) != NULL) {
        look.node = v2_file(v2_found(reply, AT_KEY), v2_found(reply, AT_FILE));
    } else if (path.len == 0 || dir != NULL || !look.is_empty) {
        look.node = v2_dir(path, dir);
    }
    look.node.path = path;
    for (struct bytes p = v2_parent(path); p.len != 0; p = v2_parent(p), at += PARENT_OPS) {
        if (ops[at + PARENT_DIR].range.count != 0) {
            look.marked_parents |= UINT64_C(1) << (at - AT_PARENTS) / PARENT_OPS;
        } else if (ops[at + PARENT_BELOW].range.count == 0) {
            look.missing = p;
        }
        if (ops[at + PARENT_KEY].range.count != 0) {
            look.file_above = p;
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(numbered_spaces) && at < reply->txn.n_ops; i++, at++) {
        const struct kv *last = v2_found(reply, at);
        size_t name = strlen(numbered_spaces[i]) + path.len + 1;
        uint64_t number;

        if (last != NULL && last->key.len >= name + V2_DIGITS &&
            url_number(bytes_make(last->key.data + name, V2_DIGITS), &number)) {
            look.last_number = MAX(look.last_number, number);
        }
    }
    return look;
}

static void answer_get(struct v2_request *r, const struct v2_look *look)
{
    const struct v2_node *node = &look->node;
    uint64_t now_ms = clock_wall_ms();

    if (node->kind == V2_ABSENT) {
        struct bytes cause;
        enum v2_error error = v2_look_error(look, &cause);

        v2_error(r, error, cause);
    } else if (((node->kind == V2_DIR ? r->on_tree : r->on_key) & AUTH_READ) == 0) {
        v2_deny(r, DECREE_EPERMISSION_DENIED);
    } else if (node->kind == V2_DIR || v2_needs_lease(node, now_ms)) {
        v2_list(r, node);
    } else {
        v2_json_event(&r->ex->out, &(struct v2_event){.action = V2_GET, .node = *node}, now_ms);
        v2_reply(r, 200, (struct bytes){0});
    }
}

static void use_look(struct v2_request *r, const struct v2_look *look, int64_t revision)
{
    r->index = revision;
    if (!room_take(r->ex, look->node.value.len)) {
        room_postpone(r->ex, look->node.value.len, false);
    } else if (r->action == V2_GET) {
        answer_get(r, look);
    } else {
        v2_write(r, look);
    }
}

static void on_look(struct v2_request *r, const struct store_reply *reply)
{
    struct v2_look look = read_look(r->form.path, reply);

    use_look(r, &look, reply->header.revision);
}

static struct range_request *add_read(
    const struct v2_request *r, struct txn_request *txn, struct range_request range)
{
    struct txn_op *op = &txn->success[txn->n_success++];

    *op = (struct txn_op){.kind = OP_RANGE, .range = range};
    op->range.serializable = !r->needs_quorum;
    return &op->range;
}

static void start_look(struct v2_request *r)
{
    struct store_call call = {.kind = STORE_TXN};
    struct txn_request *txn = &call.txn;
    struct arena *arena = &r->attempt;
    struct bytes path = r->form.path;
    size_t n = AT_PARENTS + ARRAY_SIZE(numbered_spaces);

    for (struct bytes p = v2_parent(path); p.len != 0; p = v2_parent(p)) {
        n += PARENT_OPS;
    }
    txn->success = arena_alloc(arena, n * sizeof(*txn->success));
    add_read(r, txn, (struct range_request){.key = path.len != 0 ? path : BYTES_LITERAL("/")});
    add_read(r, txn, (struct range_request){.key = v2_key(arena, V2_FILES, path, "")});
    add_read(r, txn, v2_below(arena, V2_DIRS, path))->limit = 1;
    add_read(r, txn, v2_below(arena, "", path))->count_only = true;
    for (struct bytes p = v2_parent(path); p.len != 0; p = v2_parent(p)) {
        add_read(r, txn, (struct range_request){.key = p});
        add_read(r, txn, (struct range_request){.key = v2_key(arena, V2_DIRS, p, "/")});
        add_read(r, txn, v2_below(arena, "", p))->count_only = true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(numbered_spaces) && r->ex->verb == VERB_POST; i++) {
        uint64_t revision = (uint64_t)store_header(api_store(r->ex)).revision;

        r->numbers_end = revision + 2 * (uint64_t)V2_NUMBERS_AHEAD_MAX;
        add_read(r, txn,
            (struct range_request){.key = v2_numbered(r, numbered_spaces[i], revision),
                .range_end = v2_numbered(r, numbered_spaces[i], r->numbers_end),
                .sort_order = SORT_DESCEND,
                .limit = 1});
    }
    v2_call(r, &call, true, on_look);
}

/* False: the request needs a look. */
static bool glance(struct v2_request *r)
{
    struct store *store = api_store(r->ex);
    struct arena *arena = &r->attempt;
    struct bytes path = r->form.path;
    const struct kv *key, *marker = NULL;
    struct v2_look look = {0};

    if (path.len == 0 || r->action == V2_CREATE || r->needs_quorum ||
        !store_peek(store, path, arena, &key) || key == NULL ||
        !room_fits(r->ex->conn, key->value.len)) {
        return false;
    }
    /* A set needs the marker only for the end of the old TTL. */
    if ((r->action != V2_SET || key->lease != 0) &&
        !store_peek(store, v2_key(arena, V2_FILES, path, ""), arena, &marker)) {
        return false;
    }
    look.node = v2_file(key, marker);
    look.node.path = path;
    use_look(r, &look, store_header(store).revision);
    return true;
}

static enum v2_action action_of(enum http_verb verb, const struct v2_form *f)
{
    bool compares = f->prev_index != 0 || f->prev_value.len != 0;

    switch (verb) {
    case VERB_POST:
        return V2_CREATE;
    case VERB_DELETE:
        return compares ? V2_COMPARE_DELETE : V2_DELETE;
    case VERB_PUT:
        if (f->has_prev_exist && !f->prev_exist) {
            return V2_CREATE;
        }
        return compares ? V2_SWAP : f->prev_exist ? V2_UPDATE : V2_SET;
    default:
        return V2_GET;
    }
}

/* Media types have no case, and may have parameters (RFC 9110, section 8.3.1). */
static bool is_form(struct bytes type)
{
    static const char form[] = "application/x-www-form-urlencoded";
    const size_t n = strlen(form);

    return type.len >= n && strncasecmp((const char *)type.data, form, n) == 0 &&
        (type.len == n || strchr("; \t", type.data[n]) != NULL);
}

struct reading {
    struct v2_form_text text;
    struct v2_form form;
    enum v2_error error;
    const char *cause;
};

/* Returns false if the form is wrong, and the request has ended. */
static bool take_form(struct v2_request *r, const struct reading *x)
{
    struct exchange *ex = r->ex;

    r->form = x->form;
    if (x->error != V2_OK) {
        v2_error(r, x->error, bytes_str(x->cause));
        return false;
    }
    exchange_take(ex, ex->in.len);
    r->is_parsed = true;
    r->action = action_of(ex->verb, &r->form);
    r->needs_quorum = r->form.quorum;
    return true;
}

static void read_in_thread(struct decode_job *job)
{
    struct reading *x = job->task;

    x->error = v2_form_read(&x->text, &job->arena, &x->form, &x->cause);
}

static void on_read(struct exchange *ex, void *reading)
{
    intake_set_phase(ex, PHASE_REPLYING);
    if (take_form(v2_request_of(ex), reading)) {
        v2_begin(v2_request_of(ex)); /* rights may have changed meanwhile */
    }
}

/* Returns false if the request has ended, or goes on later. */
static bool parse(struct v2_request *r)
{
    struct exchange *ex = r->ex;
    struct reading x = {
        .text = {.path = r->rest, .query = ex->query, .is_get = ex->verb == VERB_GET}};
    struct decode_job *job;

    if ((ex->verb == VERB_PUT || ex->verb == VERB_POST) && is_form(ex->content_type)) {
        x.text.body = strbuf_bytes(&ex->in);
    }
    if (x.text.body.len <= LOOP_FORM_BYTES) {
        x.error = v2_form_read(&x.text, &r->arena, &x.form, &x.cause);
        return take_form(r, &x);
    }
    job = decoder_new_job(ex, &r->arena, sizeof(x));
    x.text.path = arena_copy(&job->arena, x.text.path);
    x.text.query = arena_copy(&job->arena, x.text.query);
    *(struct reading *)job->task = x;
    decoder_start(job, read_in_thread, on_read);
    return false;
}

void v2_keys(struct v2_request *r)
{
    if (!r->is_parsed && !parse(r)) {
        return;
    }
    /* Only the look tells whether the path is a file or a directory. The exact check follows it. */
    if (!v2_prepare_rights(r) || !v2_find_rights(r, r->form.path)) {
        r->awaits_rights = true;
        exchange_recheck(r->ex);
    } else if (((r->on_key | r->on_tree) & (r->action == V2_GET ? AUTH_READ : AUTH_WRITE)) == 0) {
        v2_deny(r, DECREE_EPERMISSION_DENIED);
    } else if (!store_has_caught_up(api_store(r->ex))) {
        v2_catch_up(r);
    } else if (r->form.wait) {
        v2_wait_start(r);
    } else if (!glance(r)) {
        start_look(r);
    }
}
