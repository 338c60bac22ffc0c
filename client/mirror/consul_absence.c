/* Consul denies the read of a key with 403, but leaves the same key out of a list in silence. So a
 * key that a template misses is read once by itself. The proof lasts until the key appears, or
 * until the token may have changed.
 *
 * Below a denied list (consul_narrow.c), a longer prefix is asked for in the same way. There an
 * allowed read starts a query, and the askers wait for its first answer.
 *
 * A read that fails is repeated while somebody waits for it. The name may be computed from another
 * key, so each change of a key releases the askers; they ask again if they still need it. */
#include "backoff.h"
#include "consul_impl.h"
#include "mirror_impl.h"

enum {
    RUNNING_MAX = 4,
    KEYS_MAX = 100 * 1000, /* computed names come and go; then all proofs are dropped */
    SILENT_FAILURES = 3,   /* Consul may lack a connection for a moment */
};

struct absence {
    struct hmap_node node;
    struct list link; /* in `open`, until the proof */
    struct consul *c;
    char *key;    /* owned */
    bool is_list; /* of all keys with the prefix `key` */
    bool awaits_query;
    struct str_list askers;
    struct v3_http_request *request;
    uint64_t due_ms;
    unsigned failures;
    bool is_told; /* as a failure */
    bool was_seen;
};

static struct consul_path path_of(const struct absence *a)
{
    return (struct consul_path){a->key, !a->is_list};
}

static struct absence *find(const struct consul *c, struct bytes key, bool is_list)
{
    for (struct hmap_node *it = hmap_first(&c->absences.by_key, bytes_hash(key)); it != NULL;
        it = hmap_next_same(it)) {
        struct absence *a = container_of(it, struct absence, node);

        if (bytes_is(key, a->key) && a->is_list == is_list) {
            return a;
        }
    }
    return NULL;
}

static void release_askers(struct absence *a)
{
    struct mirror *m = a->c->mirror;
    const struct mirror_region *region = m != NULL ? mirror_region_of(m, bytes_str(a->key)) : NULL;

    if (region != NULL && a->askers.n > 0) {
        m->changed(m->data, region->group, bytes_str(a->key));
        a->c->absences.has_news = true;
    }
    str_list_deinit(&a->askers);
    a->askers = (struct str_list){0};
}

static void forget(struct absence *a)
{
    if (a->request != NULL) {
        v3_http_abort(a->request);
        a->c->absences.n_running--;
    }
    release_askers(a);
    hmap_remove(&a->c->absences.by_key, &a->node);
    list_del(&a->link);
    free(a->key);
    free(a);
}

/* ---- the owner's questions ---- */

static bool has_proof(const struct mirror *m, struct bytes key, bool is_list, const char *asker)
{
    struct consul *c = m->consul;
    const struct mirror_region *region = mirror_region_of(m, key);
    struct absence *a;

    if (region == NULL || !c->groups[region->group].is_loaded) {
        return true;
    }
    a = find(c, key, is_list);
    if (a == NULL) {
        if (c->absences.by_key.count >= KEYS_MAX && list_empty(&c->absences.open)) {
            consul_absences_clear(c);
        }
        a = xmalloc(sizeof(*a));
        *a = (struct absence){
            .c = c, .key = xstrndup((const char *)key.data, key.len), .is_list = is_list};
        hmap_insert(&c->absences.by_key, &a->node, bytes_hash(key));
        list_add_tail(&c->absences.open, &a->link);
        consul_step_soon(c);
    }
    if (!list_empty(&a->link) && names_find(a->askers.items, a->askers.n, asker) < 0) {
        LIST_ADD(a->askers.items, a->askers.n) = xstrdup(asker);
    }
    return list_empty(&a->link);
}

bool consul_proves_absence(const struct mirror *m, struct bytes key, const char *asker)
{
    return m->consul != NULL ? has_proof(m, key, false, asker) : !m->is_foreign;
}

bool consul_proves_list(const struct mirror *m, struct bytes prefix, const char *asker)
{
    _cleanup_free_ char *text = NULL;

    if (m->consul == NULL) {
        return true;
    }
    text = xstrndup((const char *)prefix.data, prefix.len);
    return !consul_narrow_lacks(m->consul, (struct consul_path){text, false}) ||
        has_proof(m, prefix, true, asker);
}

bool consul_is_asked_by(const struct mirror *m, const char *asker)
{
    if (m == NULL || m->consul == NULL) {
        return false;
    }
    list_for_each (it, &m->consul->absences.open) {
        const struct str_list *askers = &list_entry(it, struct absence, link)->askers;

        if (names_find(askers->items, askers->n, asker) >= 0) {
            return true;
        }
    }
    return false;
}

/* ---- the reads ---- */

/* A new permission wakes no waiting list. A query after a failure does not wait. */
static void list_again(struct absence *a)
{
    for (size_t i = 0; i < a->c->n_queries; i++) {
        struct query *q = a->c->queries[i];

        if (bytes_starts_with(bytes_str(a->key), bytes_str(q->prefix))) {
            consul_abort(q);
            q->failures++;
        }
    }
}

/* Consul redirects a name such as a//b, which no key has. */
static void on_answer(void *data, const struct v3_http_result *r)
{
    static const struct backoff again = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};
    struct absence *a = data;
    struct consul *c = a->c;

    a->request = NULL;
    c->absences.n_running--;
    if (r->error == NULL && (r->status == 200 || r->status == 404) &&
        consul_narrow_lacks(c, path_of(a))) {
        a->awaits_query = consul_narrow_add(c, path_of(a));
        a->due_ms = uv_now(c->timer.loop) + SYNC_BACKOFF_MAX_MS;
        a->is_told = !a->awaits_query;
        if (a->is_told) {
            consul_tell_failure(c, a->key,
                &(struct v3_http_result){
                    .error = "too many single keys; let the token list their directory"});
        }
    } else if (r->error == NULL && (r->status == 404 || r->status == 301 || r->status == 400)) {
        list_del(&a->link);
        release_askers(a);
        consul_tell_success(c);
    } else if (r->status == 200 && !a->was_seen) {
        a->was_seen = true;
        a->due_ms = uv_now(c->timer.loop) + SYNC_BACKOFF_MAX_MS;
        list_again(a);
    } else {
        a->due_ms = uv_now(c->timer.loop) + backoff_ms(&again, ++a->failures);
        a->is_told =
            a->is_told || r->status == 401 || r->status == 403 || a->failures > SILENT_FAILURES;
        if (a->is_told) {
            consul_tell_failure(c, a->key, r);
        }
    }
    consul_step(c);
}

static void ask(struct absence *a)
{
    _cleanup_free_ char *url = consul_link_key_url(&a->c->link, path_of(a));
    struct v3_http_spec spec = a->c->link.spec;

    spec.url = url;
    spec.on_done = on_answer;
    spec.data = a;
    a->c->absences.n_running++;
    a->request = v3_http_start(a->c->http, &spec);
}

/* After a new query has answered, a key that is still missing is asked for again. */
static bool is_settled(const struct absence *a)
{
    if (a->is_list || a->awaits_query) {
        return !consul_narrow_lacks(a->c, path_of(a));
    }
    return mirror_get_exact(a->c->mirror, bytes_str(a->key)) != NULL;
}

uint64_t consul_absences_step(struct consul *c, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;
    bool has_forgotten = false;

    list_for_each_safe (it, &c->absences.open) {
        struct absence *a = list_entry(it, struct absence, link);

        if (a->request != NULL) {
            continue;
        }
        if (is_settled(a) || (a->due_ms <= now_ms && a->askers.n == 0)) {
            forget(a);
            has_forgotten = true;
        } else if (a->due_ms > now_ms) {
            next_ms = MIN(next_ms, a->due_ms);
        } else if (c->absences.n_running < RUNNING_MAX) {
            ask(a);
        }
    }
    if (has_forgotten) {
        consul_tell_success(c);
    }
    return has_forgotten ? now_ms : next_ms; /* the next step tells the askers */
}

void consul_absences_note(struct consul *c, struct bytes key)
{
    struct absence *same = find(c, key, false);

    if (same != NULL) {
        forget(same);
    }
    list_for_each (it, &c->absences.open) {
        struct absence *a = list_entry(it, struct absence, link);

        if (a->is_told) {
            release_askers(a);
        }
    }
}

bool consul_absences_have_failure(const struct consul *c)
{
    list_for_each (it, &c->absences.open) {
        if (list_entry(it, struct absence, link)->is_told) {
            return true;
        }
    }
    return false;
}

void consul_absences_clear(struct consul *c)
{
    for (struct hmap_node *it; (it = hmap_any(&c->absences.by_key)) != NULL;) {
        forget(container_of(it, struct absence, node));
    }
    hmap_deinit(&c->absences.by_key);
    c->absences.by_key = (struct hmap){0};
}
