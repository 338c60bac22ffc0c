/* Ends the nodes that no lease can end: directories, and files with less than the shortest TTL of a
 * lease. As in etcd 2, the leader's clock decides, twice in a second. The V2_DUE keys are sorted by
 * time, and survive any restart. It also revokes the leases of files in deleted directories.
 *
 *     pause --this member leads--> find keys that are due --> a job for each key, and for leases
 *                                     ^------------- all jobs have ended -------------'
 *
 * The job of a key reads its node, and deletes it. The next search begins behind the last key, so a
 * job that fails holds up no other. It is tried again after the next pause. */
#include "clock.h"
#include "codec.h"
#include "v2_impl.h"

enum {
    JOBS_MAX = 128,             /* of each kind; they share a write of the log */
    JOBS_BYTES_MAX = 32 * 1024, /* of their paths; a job has many copies of its path */
    DUE_KEY_BYTES_MAX = sizeof(V2_DUE) + V2_DIGITS + V2_PATH_BYTES_MAX,
};
enum { AT_KEY, AT_FILE, AT_DIR, READS };

struct v2_expiry {
    struct api_env *env;
    struct deadline pause;
    struct list jobs;     /* owned; empty during the pause */
    struct strbuf from;   /* the next search begins at this key */
    struct strbuf leases; /* ids to revoke; fewer than the leases in the quota */
};

/* Its call is in the store. */
struct expiry_call {
    struct v2_expiry *x;
    struct list link;
    struct store_call call;
    struct arena arena;
    struct bytes due, path;
    struct compare unchanged[READS];
    struct txn_op ops[V2_DELETE_OPS_MAX + 1];
};

static void find_due(struct v2_expiry *x);

static bool leads(const struct v2_expiry *x)
{
    struct store_header header = store_header(x->env->store);

    return header.leader == header.member_id;
}

/* ---- jobs ---- */

static struct expiry_call *job_new(struct v2_expiry *x)
{
    struct expiry_call *j = xcalloc(1, sizeof(*j));

    j->x = x;
    list_add_tail(&x->jobs, &j->link);
    return j;
}

static void job_free(struct expiry_call *j)
{
    list_del(&j->link);
    arena_deinit(&j->arena);
    free(j);
}

static void submit(struct expiry_call *j, const struct store_call *call)
{
    const struct auth *a = store_auth(j->x->env->store);

    j->call = *call;
    if (auth_is_enabled(a)) { /* the user who set the TTL had the right to delete */
        j->call.by = (struct requester){
            .user = "(ttl)", .auth_revision = auth_revision(a), .is_checked = true};
    }
    store_submit(j->x->env->store, &j->call);
}

static void on_job_done(
    struct store_call *call, int status _unused_, const struct store_reply *reply _unused_)
{
    struct expiry_call *j = container_of(call, struct expiry_call, call);
    struct v2_expiry *x = j->x;

    job_free(j);
    if (list_empty(&x->jobs)) {
        find_due(x);
    }
}

/* The node may be gone, or have another TTL. Then only its V2_DUE key goes. */
static void on_node(struct store_call *call, int status, const struct store_reply *reply)
{
    struct expiry_call *j = container_of(call, struct expiry_call, call);
    struct txn_request txn = {.compares = j->unchanged, .n_compares = READS, .success = j->ops};
    struct v2_node nodes[2];

    if (status < 0) {
        on_job_done(call, status, NULL);
        return;
    }
    nodes[0] = v2_file(v2_found(reply, AT_KEY), v2_found(reply, AT_FILE));
    nodes[1] = v2_dir(j->path, v2_found(reply, AT_DIR));
    for (size_t i = 0; i < READS; i++) {
        const struct kv *kv = v2_found(reply, i);

        j->unchanged[i].target = COMPARE_MOD;
        j->unchanged[i].number = kv != NULL ? kv->mod_revision : 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(nodes) && txn.n_success == 0 && v2_is_path(j->path); i++) {
        nodes[i].path = j->path;
        if (nodes[i].end_ms != 0 &&
            bytes_eq(j->due, v2_due_key(&j->arena, nodes[i].end_ms, j->path))) {
            v2_add_delete(&j->arena, &txn, &nodes[i], V2_EXPIRE,
                store_alarm_is_active(j->x->env->store, STORE_ALARM_NOSPACE));
        }
    }
    txn.success[txn.n_success++] = (struct txn_op){.kind = OP_DELETE, .del = {.key = j->due}};
    submit(j, &(struct store_call){.kind = STORE_TXN, .txn = txn, .cb = on_job_done});
}

static void read_node(struct expiry_call *j, struct bytes due)
{
    j->due = arena_copy(&j->arena, due);
    j->path = bytes_skip(j->due, MIN(due.len - 1, strlen(V2_DUE) + V2_DIGITS));
    j->unchanged[AT_KEY].key = j->path;
    j->unchanged[AT_FILE].key = v2_key(&j->arena, V2_FILES, j->path, "");
    j->unchanged[AT_DIR].key = v2_key(&j->arena, V2_DIRS, j->path, "/");
    for (size_t i = 0; i < READS; i++) {
        j->ops[i] = (struct txn_op){
            .kind = OP_RANGE, .range = {.key = j->unchanged[i].key, .serializable = true}};
    }
    submit(j,
        &(struct store_call){
            .kind = STORE_TXN, .txn = {.success = j->ops, .n_success = READS}, .cb = on_node});
}

static void drop_leases(struct v2_expiry *x)
{
    for (size_t i = 0; i < JOBS_MAX && x->leases.len != 0; i++) {
        x->leases.len -= sizeof(uint64_t);
        submit(job_new(x),
            &(struct store_call){.kind = STORE_LEASE_REVOKE,
                .lease_id = {.id = (int64_t)get_u64(x->leases.data + x->leases.len),
                    .if_empty = true},
                .cb = on_job_done});
    }
    if (x->leases.len == 0) {
        strbuf_deinit(&x->leases);
    }
}

void v2_expiry_drop_lease(struct v2_expiry *x, int64_t lease)
{
    if (leads(x)) {
        enc_u64(&x->leases, (uint64_t)lease);
    }
}

/* ---- the search ---- */

static void on_found(struct store_call *call, int status, const struct store_reply *reply)
{
    struct expiry_call *search = container_of(call, struct expiry_call, call);
    struct v2_expiry *x = search->x;
    size_t n = 0;

    for (size_t bytes = 0; status == 0 && n < reply->range.n_kvs && bytes < JOBS_BYTES_MAX; n++) {
        struct bytes due = reply->range.kvs[n].key;

        if (due.len <= DUE_KEY_BYTES_MAX) { /* v2 writes no longer key */
            read_node(job_new(x), due);
            bytes += due.len;
        }
    }
    if (n != 0) {
        strbuf_clear(&x->from);
        strbuf_append_bytes(&x->from, reply->range.kvs[n - 1].key);
        strbuf_append_char(&x->from, '\0');
    }
    if (status == 0 && store_has_leader(x->env->store)) {
        drop_leases(x);
    }
    if (n != 0 || x->jobs.prev != &search->link) {
        on_job_done(call, status, NULL);
        return;
    }
    job_free(search);
    deadline_set(&x->env->http.deadlines, &x->pause, V2_EXPIRY_PAUSE_MS);
}

static void find_due(struct v2_expiry *x)
{
    struct expiry_call *j = job_new(x);
    /* A former leader only finishes its leases. */
    uint64_t now_ms = leads(x) ? clock_wall_ms() : 0;

    submit(j,
        &(struct store_call){.kind = STORE_RANGE,
            .range = {.key = strbuf_bytes(&x->from),
                .range_end = v2_due_key(&j->arena, now_ms, (struct bytes){0}),
                .limit = JOBS_MAX,
                .serializable = true},
            .cb = on_found});
}

static void on_pause_over(struct deadline *pause)
{
    struct v2_expiry *x = container_of(pause, struct v2_expiry, pause);

    if (leads(x) || x->leases.len != 0) {
        strbuf_clear(&x->from);
        strbuf_append_str(&x->from, V2_DUE);
        find_due(x);
    } else {
        deadline_set(&x->env->http.deadlines, pause, V2_EXPIRY_PAUSE_MS);
    }
}

struct v2_expiry *v2_expiry_new(struct v2 *v2)
{
    struct v2_expiry *x = xcalloc(1, sizeof(*x));

    x->env = v2->env;
    list_init(&x->jobs);
    deadline_init(&x->pause, on_pause_over);
    deadline_set(&x->env->http.deadlines, &x->pause, V2_EXPIRY_PAUSE_MS);
    return x;
}

struct v2_expiry *v2_expiry_free(struct v2_expiry *x)
{
    list_for_each_safe (it, &x->jobs) {
        struct expiry_call *j = list_entry(it, struct expiry_call, link);

        store_cancel(x->env->store, &j->call);
        job_free(j);
    }
    deadline_drop(&x->pause);
    strbuf_deinit(&x->from);
    strbuf_deinit(&x->leases);
    free(x);
    return NULL;
}
