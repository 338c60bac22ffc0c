/* A GET that takes several calls: of a directory, or of a file with a lease of v3.
 *
 * Three ranges at the revision of the look build a tree: the keys, the markers of directories, the
 * markers of files. Keys cannot be written as they come, since v2 has another order: the directory
 * /a comes before /a-b, but the key /a/x after it. So the tree has the order of the keys, and a
 * directory gets that of v2 just before it is written. Reading and writing both go in slices. */
#include "clock.h"
#include "v2_impl.h"

enum {
    SLICE_BYTES = 128 * 1024, /* of JSON in a turn */
    LEASES_MAX = 1000,        /* each costs a question to the leader; further files show no TTL */
    LANDMARK_GAP = 128,       /* children of a directory between two landmarks, in each pass */
    ORDER_STEPS = 4000,       /* moves of children in a turn */
};

enum pass { PASS_KEYS, PASS_DIRS, PASS_FILES, PASSES };
static const char *const spaces[PASSES] = {"", V2_DIRS, V2_FILES};

/* Some children of a large directory, in order. They shorten the first search of a pass. */
struct landmarks {
    size_t n, cap;
    struct list *links[];
};

struct entry {
    struct v2_node node;
    struct entry *parent;
    struct list link, children;
    struct list *cursor;         /* the child that was found last; the next search begins there */
    struct landmarks *landmarks; /* NULL: few children */
    uint32_t n_children;
    uint32_t path_json; /* the length of its path in JSON */
    bool needs_order;   /* v2 has another order for its children */
};

struct listing {
    struct entry top;
    enum pass pass;
    struct entry *next;          /* to write */
    struct list moving, ordered; /* the children of `next`, while they get the order of v2 */
    int64_t lease;               /* the last that was asked for */
    uint64_t lease_end_ms;
    size_t n_leases;
    /* At least. Each level repeats the path, so the JSON may be 240 times as long as the keys. */
    size_t json_bytes;
};

static struct entry *entry_of(struct list *link)
{
    return list_entry(link, struct entry, link);
}

/* The entry borrows the path. */
static void entry_init(
    struct entry *e, struct entry *parent, const struct v2_node *node, struct v2_request *r)
{
    *e = (struct entry){.node = *node, .parent = parent, .cursor = &e->children};
    e->node.value = v2_keep_value(r, node);
    list_init(&e->children);
}

/* The byte at i of the node's keys, which have a slash behind the path of a directory. */
static int key_byte(const struct v2_node *n, size_t i)
{
    return i < n->path.len ? n->path.data[i] : n->kind == V2_DIR ? '/' : -1;
}

static int order(struct list *link, const struct v2_node *b)
{
    const struct v2_node *a = &entry_of(link)->node;
    size_t from = entry_of(link)->parent->node.path.len, common = MIN(a->path.len, b->path.len);
    int c = memcmp(a->path.data + from, b->path.data + from, common - from);

    return c != 0 ? c : key_byte(a, common) - key_byte(b, common);
}

/* Does the name of the sibling begin with the name of the directory, and go on? */
static bool extends(struct list *sibling, struct list *dir)
{
    struct bytes name = entry_of(dir)->node.path, other = entry_of(sibling)->node.path;

    return other.len > name.len && bytes_starts_with(other, name);
}

/* The number of landmarks that do not come after the node. */
static size_t landmarks_up_to(const struct landmarks *l, const struct v2_node *node)
{
    size_t low = 0, high = l != NULL ? l->n : 0;

    if (high > 0 && order(l->links[high - 1], node) <= 0) {
        return high; /* as in the whole first pass */
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (order(l->links[middle], node) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void add_landmark(struct arena *arena, struct entry *dir, struct entry *child)
{
    struct landmarks *l = dir->landmarks;
    size_t i = landmarks_up_to(l, &child->node), n = l != NULL ? l->n : 0;

    if (l == NULL || n == l->cap) {
        size_t cap = 2 * n + 4;

        dir->landmarks = arena_alloc(arena, sizeof(*l) + cap * sizeof(struct list *));
        if (l != NULL) {
            memcpy(dir->landmarks->links, l->links, n * sizeof(struct list *));
        }
        l = dir->landmarks;
        l->cap = cap;
    }
    memmove(l->links + i + 1, l->links + i, (n - i) * sizeof(struct list *));
    l->links[i] = &child->link;
    l->n = n + 1;
}

/* Finds the child, or the place for it: behind dir->cursor. The search begins at the cursor or at a
 * landmark, whichever is nearer before it. */
static struct entry *find_child(struct entry *dir, const struct v2_node *node)
{
    size_t n = landmarks_up_to(dir->landmarks, node);
    struct list *head = &dir->children, *at = n > 0 ? dir->landmarks->links[n - 1] : head;

    if (dir->cursor != head && order(dir->cursor, node) <= 0 &&
        (at == head || order(at, &entry_of(dir->cursor)->node) < 0)) {
        at = dir->cursor;
    }
    while (at->next != head && order(at->next, node) <= 0) {
        at = at->next;
    }
    dir->cursor = at;
    return at != head && order(at, node) == 0 ? entry_of(at) : NULL;
}

static struct entry *add_child(struct v2_request *r, struct entry *dir, const struct v2_node *node)
{
    struct list *head = &dir->children, *at = dir->cursor;
    struct entry *e = arena_alloc(&r->attempt, sizeof(*e));

    entry_init(e, dir, node, r);
    e->path_json =
        dir->path_json + (uint32_t)json_text_len(bytes_skip(node->path, dir->node.path.len));
    ((struct listing *)r->work)->json_bytes += e->path_json + node->value.len;
    list_add_head(at, &e->link);
    if (++dir->n_children % LANDMARK_GAP == 0) {
        add_landmark(&r->attempt, dir, e);
    }
    dir->needs_order = dir->needs_order || (at != head && extends(at, &e->link)) ||
        (e->link.next != head && extends(&e->link, e->link.next));
    return e;
}

static void add(struct v2_request *r, const struct kv *kv)
{
    struct listing *l = r->work;
    struct bytes path = bytes_skip(kv->key, strlen(spaces[l->pass]));
    struct entry *e = &l->top;
    bool is_copied = false; /* the new entries of a key share its path */

    path.len -= l->pass == PASS_DIRS;
    if (!v2_is_path(path)) {
        return;
    }
    while (e->node.path.len < path.len) {
        struct bytes rest = bytes_skip(path, e->node.path.len + 1), name = bytes_cut(&rest, '/');
        struct v2_node node =
            rest.len == 0 && l->pass != PASS_DIRS ? v2_file(kv, NULL) : v2_dir(path, NULL);
        struct entry *found;

        if (name.data[0] == '_' || (e != &l->top && !r->form.recursive)) {
            return;
        }
        node.path = bytes_make(path.data, e->node.path.len + 1 + name.len);
        found = find_child(e, &node);
        if (found == NULL && l->pass == PASS_FILES) {
            return;
        }
        if (found == NULL && !is_copied) {
            path = arena_copy(&r->attempt, path);
            node.path.data = path.data;
            is_copied = true;
        }
        e = found != NULL ? found : add_child(r, e, &node);
    }
    if (l->pass == PASS_DIRS) {
        e->node = v2_dir(e->node.path, kv);
    } else if (l->pass == PASS_FILES) {
        v2_file_mark(&e->node, kv);
    }
}

/* ---- writing ---- */

/* Moves each directory in front of the siblings whose names begin with its name. Returns false if
 * the steps are used up. */
static bool order_children(struct listing *l, struct entry *dir, size_t *steps)
{
    for (; !list_empty(&dir->children) || !list_empty(&l->moving); --*steps) {
        struct list *last = dir->children.prev;
        bool has_arrived = !list_empty(&l->moving) &&
            (list_empty(&dir->children) || !extends(last, l->moving.next));
        struct list *next = has_arrived ? l->moving.next : last;

        if (*steps == 0) {
            return false;
        }
        list_del(next);
        list_add_head(
            !has_arrived && entry_of(next)->node.kind == V2_DIR ? &l->moving : &l->ordered, next);
    }
    list_splice_tail(&dir->children, &l->ordered);
    dir->needs_order = false;
    return true;
}

/* Writes the entry up to its first child, or else to its end. Returns the next entry. */
static struct entry *write_entry(
    struct segq *before, struct strbuf *out, struct entry *e, uint64_t now_ms)
{
    v2_json_open(before, out, &e->node, true, now_ms);
    if (!list_empty(&e->children)) {
        strbuf_append_str(out, ",\"nodes\":[");
        return entry_of(e->children.next);
    }
    for (;; e = e->parent) {
        v2_json_close(out, &e->node);
        if (e->parent == NULL) {
            return NULL;
        }
        if (e->link.next != &e->parent->children) {
            strbuf_append_char(out, ',');
            return entry_of(e->link.next);
        }
        strbuf_append_char(out, ']');
    }
}

static void write_slice(struct v2_request *r, const struct store_reply *reply);

static void on_lease(struct v2_request *r, const struct store_reply *reply)
{
    struct listing *l = r->work;
    int64_t ttl_s = MIN(reply->lease.ttl + 1, reply->lease.granted); /* v2 rounds up */

    l->lease_end_ms = clock_wall_ms() + (uint64_t)MAX(ttl_s, (int64_t)0) * 1000;
    write_slice(r, NULL);
}

static void write_slice(struct v2_request *r, const struct store_reply *reply _unused_)
{
    int64_t lease = 0; /* to ask for */
    struct listing *l = r->work;
    _cleanup_strbuf_ struct strbuf out = {0};
    uint64_t now_ms = clock_wall_ms();
    size_t end = r->ex->out.bytes + SLICE_BYTES, steps = ORDER_STEPS;

    while (l->next != NULL && r->ex->out.bytes + out.len < end) {
        struct v2_node *n = &l->next->node;
        bool needs_lease = v2_needs_lease(n, now_ms);

        if (l->next->needs_order && !order_children(l, l->next, &steps)) {
            break;
        }
        if (needs_lease && n->lease == l->lease) {
            n->end_ms = l->lease_end_ms;
        } else if (needs_lease && l->n_leases++ < LEASES_MAX &&
            store_has_leader(api_store(r->ex))) {
            lease = l->lease = n->lease;
            break;
        }
        l->next = write_entry(&r->ex->out, &out, l->next, now_ms);
    }
    segq_append(&r->ex->out, out.data, out.len);
    if (l->next == NULL) {
        v2_reply(r, 200, BYTES_LITERAL("}\n"));
    } else if (lease != 0) {
        v2_call(r, &(struct store_call){.kind = STORE_LEASE_TTL, .lease_ttl = {.id = lease}}, true,
            on_lease);
    } else {
        v2_yield(r, write_slice);
    }
}

/* ---- reading ---- */

static void read_pass(struct v2_request *r);

/* False: the list is too large, and the request has ended. */
static bool add_all(struct v2_request *r, const struct kv *kvs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        add(r, &kvs[i]);
    }
    if (((struct listing *)r->work)->json_bytes > LARGE_REPLY_BYTES_MAX) {
        v2_fail(r, DECREE_ETOO_LARGE);
        return false;
    }
    return v2_count(r);
}

static bool on_part(struct store_call *call, const struct store_part *part)
{
    return add_all(call->data, part->kvs, part->n);
}

static void on_pass(struct v2_request *r, const struct store_reply *reply)
{
    if (add_all(r, reply->range.kvs, reply->range.n_kvs)) {
        ((struct listing *)r->work)->pass++;
        read_pass(r);
    }
}

static void read_pass(struct v2_request *r)
{
    const struct listing *l = r->work;
    struct store_call call = {.kind = STORE_RANGE, .part = on_part};

    if (l->pass == PASSES || l->top.node.kind == V2_FILE) {
        segq_append_str(&r->ex->out, "{\"action\":\"get\",\"node\":");
        write_slice(r, NULL);
        return;
    }
    call.range = v2_below(&r->attempt, spaces[l->pass], r->form.path);
    call.range.revision = r->index;
    call.range.serializable = true;
    v2_call(r, &call, true, on_pass);
}

void v2_list(struct v2_request *r, const struct v2_node *top)
{
    struct listing *l = arena_calloc(&r->attempt, 1, sizeof(*l));

    entry_init(&l->top, NULL, top, r);
    l->top.node.path = r->form.path;
    l->top.path_json = (uint32_t)json_text_len(top->path);
    l->next = &l->top;
    list_init(&l->moving);
    list_init(&l->ordered);
    r->work = l;
    read_pass(r);
}
