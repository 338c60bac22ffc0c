/* Ends the nodes that no lease can end: directories, and files with less than the shortest TTL of a
 * lease. As in etcd 2, the leader's clock decides, twice in a second. The V2_DUE keys are sorted by
 * time, and survive any restart.
 *
 *     pause --this member leads--> find a key that is due --> read its node --> delete
 *                                     ^-------------------------------------------'
 *
 * After any error, and if nothing is due, the next pause begins. */
#include "clock.h"
#include "v2_impl.h"

enum { PAUSE_MS = 500 };
enum state { PAUSING, FINDING, READING, DELETING };
enum { AT_KEY, AT_FILE, AT_DIR, READS };

struct v2_expiry {
    struct api *api;
    enum state state; /* except in PAUSING, `call` is in the store */
    struct deadline pause;
    struct store_call call;
    struct arena arena; /* for one node */
    struct bytes due, path;
    struct compare unchanged[READS];
    struct txn_op ops[V2_DELETE_OPS_MAX + 1];
};

static void step(struct store_call *call, int status, const struct store_reply *reply);

static void submit(struct v2_expiry *x, enum state state, const struct store_call *call)
{
    const struct auth *a = store_auth(x->api->store);

    x->state = state;
    x->call = *call;
    x->call.cb = step;
    if (auth_is_enabled(a)) { /* the user who set the TTL had the right to delete */
        x->call.by = (struct requester){
            .user = "(ttl)", .auth_revision = auth_revision(a), .is_checked = true};
    }
    store_submit(x->api->store, &x->call);
}

static void find_due(struct v2_expiry *x)
{
    arena_reset(&x->arena);
    submit(x, FINDING,
        &(struct store_call){.kind = STORE_RANGE,
            .range = {.key = BYTES_LITERAL(V2_DUE),
                .range_end = v2_due_key(&x->arena, clock_wall_ms(), (struct bytes){0}),
                .limit = 1,
                .serializable = true}});
}

static void read_node(struct v2_expiry *x, struct bytes due)
{
    x->due = arena_copy(&x->arena, due);
    x->path = bytes_skip(x->due, MIN(due.len - 1, strlen(V2_DUE) + V2_DIGITS));
    x->unchanged[AT_KEY].key = x->path;
    x->unchanged[AT_FILE].key = v2_key(&x->arena, V2_FILES, x->path, "");
    x->unchanged[AT_DIR].key = v2_key(&x->arena, V2_DIRS, x->path, "/");
    for (size_t i = 0; i < READS; i++) {
        x->ops[i] = (struct txn_op){
            .kind = OP_RANGE, .range = {.key = x->unchanged[i].key, .serializable = true}};
    }
    submit(x, READING,
        &(struct store_call){.kind = STORE_TXN, .txn = {.success = x->ops, .n_success = READS}});
}

/* The node may be gone, or have another TTL. Then only its V2_DUE key goes. */
static void delete_node(struct v2_expiry *x, const struct store_reply *reply)
{
    struct txn_request txn = {.compares = x->unchanged, .n_compares = READS, .success = x->ops};
    struct v2_node nodes[] = {v2_file(v2_found(reply, AT_KEY), v2_found(reply, AT_FILE)),
        v2_dir(x->path, v2_found(reply, AT_DIR))};

    for (size_t i = 0; i < READS; i++) {
        const struct kv *kv = v2_found(reply, i);

        x->unchanged[i].target = COMPARE_MOD;
        x->unchanged[i].number = kv != NULL ? kv->mod_revision : 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(nodes) && txn.n_success == 0 && v2_is_path(x->path); i++) {
        nodes[i].path = x->path;
        if (nodes[i].end_ms != 0 &&
            bytes_eq(x->due, v2_due_key(&x->arena, nodes[i].end_ms, x->path))) {
            v2_add_delete(x->api->store, &x->arena, &txn, &nodes[i], V2_EXPIRE);
        }
    }
    txn.success[txn.n_success++] = (struct txn_op){.kind = OP_DELETE, .del = {.key = x->due}};
    submit(x, DELETING, &(struct store_call){.kind = STORE_TXN, .txn = txn});
}

static void step(struct store_call *call, int status, const struct store_reply *reply)
{
    struct v2_expiry *x = container_of(call, struct v2_expiry, call);
    enum state done = status == 0 ? x->state : PAUSING;

    if (done == DELETING) {
        find_due(x);
    } else if (done == FINDING && reply->range.n_kvs != 0) {
        read_node(x, reply->range.kvs[0].key);
    } else if (done == READING) {
        delete_node(x, reply);
    } else {
        x->state = PAUSING;
        deadline_set(&x->api->deadlines, &x->pause, PAUSE_MS);
    }
}

static void on_pause_over(struct deadline *pause)
{
    struct v2_expiry *x = container_of(pause, struct v2_expiry, pause);
    struct store_header header = store_header(x->api->store);

    if (header.leader == header.member_id) {
        find_due(x);
    } else {
        deadline_set(&x->api->deadlines, pause, PAUSE_MS);
    }
}

struct v2_expiry *v2_expiry_new(struct v2 *v2)
{
    struct v2_expiry *x = xcalloc(1, sizeof(*x));

    x->api = v2->api;
    deadline_init(&x->pause, on_pause_over);
    deadline_set(&x->api->deadlines, &x->pause, PAUSE_MS);
    return x;
}

struct v2_expiry *v2_expiry_free(struct v2_expiry *x)
{
    if (x->state != PAUSING) {
        store_cancel(x->api->store, &x->call);
    }
    deadline_drop(&x->pause);
    arena_deinit(&x->arena);
    free(x);
    return NULL;
}
