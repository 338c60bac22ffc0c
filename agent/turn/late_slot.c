/* Each late host puts a key, and the revisions of these keys give the order of the queue. A host
 * puts the keys for all its groups in one transaction, so all queues have the same order, and no
 * two hosts wait for each other. The keys have the host's lease, so a dead host leaves the queue by
 * itself. */
#include "late_slot.h"

#include <inttypes.h>

#include "fleet_keys.h"
#include "late_rules.h"

enum { RETRY_MS = 1000 };

static char *own_key(const struct late_slot *s, const struct late_group *g)
{
    return xasprintf("%s" FLEET_LATE_HOSTS "%s", g->prefix, s->host);
}

static struct bytes own_order(const struct late_slot *s)
{
    return bytes_str(s->order != NULL ? s->order : FLEET_LAST_ORDER);
}

/* ---- requests ---- */

static void send_leave(struct late_slot *s);

static void on_timer(uv_timer_t *timer)
{
    struct late_slot *s = timer->data;

    send_leave(s);
    s->view.on_news(s->view.data);
}

static void go_on(struct late_slot *s, const struct v3_reply *reply)
{
    s->request = NULL;
    (void)uv_timer_start(&s->timer, on_timer, reply->outcome == V3_OK ? 0 : RETRY_MS, 0);
}

static void post(struct late_slot *s, json_t *operations, v3_reply_cb on_reply)
{
    s->request = v3_post(source_client(s->view.source), V3_FENCED, "/kv/txn",
        json_pack("{s:O}", "success", operations), on_reply, s);
}

/* Removes the puts from the transaction before a retry. Their lease may have expired, which
 * would fail the deletions too. */
static void drop_puts(json_t *operations)
{
    for (size_t i = json_array_size(operations); i-- > 0;) {
        if (json_object_get(json_array_get(operations, i), "request_put") != NULL) {
            (void)json_array_remove(operations, i);
        }
    }
}

static void on_left(void *data, const struct v3_reply *reply)
{
    struct late_slot *s = data;

    drop_puts(s->leave);
    if (reply->outcome == V3_OK || reply->code == DECREE_EPERMISSION_DENIED) {
        json_decref(TAKE_PTR(s->leave));
    }
    go_on(s, reply);
}

static void send_leave(struct late_slot *s)
{
    if (s->leave != NULL && s->request == NULL) {
        post(s, s->leave, on_left);
    }
}

static void on_queued(void *data, const struct v3_reply *reply)
{
    struct late_slot *s = data;

    if (s->host != NULL && reply->outcome == V3_OK) {
        s->put_revision = v3_revision(reply->body);
    }
    go_on(s, reply);
}

static void queue(struct late_slot *s, struct standing standing)
{
    json_auto_t *puts = json_array();

    if (s->request != NULL || s->leave != NULL || uv_is_active((uv_handle_t *)&s->timer)) {
        return;
    }
    if (s->host == NULL) {
        s->host = xstrdup(standing.name);
    }
    for (size_t i = 0; i < s->n_groups; i++) {
        _cleanup_free_ char *key = own_key(s, &s->groups[i]);

        (void)json_array_append_new(
            puts, v3_put_operation(bytes_str(key), own_order(s), standing.lease));
    }
    post(s, puts, on_queued);
}

/* ---- the line ---- */

struct line {
    int64_t own_revision;
    size_t n_before;
    bool has_own;
    /* The key FLEET_LATE_ORDER, with the highest `order` label that may go now; or NULL. */
    const struct mirror_entry *released;
};

static bool is_released(const struct line *line, struct bytes order)
{
    return line->released == NULL || bytes_cmp(order, mirror_value(line->released)) <= 0;
}

static bool count_host(void *data, const struct mirror_entry *e)
{
    struct line *line = data;

    line->n_before += e->mod_revision < line->own_revision && is_released(line, mirror_value(e));
    line->has_own = line->has_own || e->mod_revision == line->own_revision;
    return true;
}

static struct line line_of(const struct late_slot *s, const struct late_group *g)
{
    _cleanup_free_ char *prefix = xasprintf("%s" FLEET_LATE_HOSTS, g->prefix);
    _cleanup_free_ char *order = xasprintf("%s" FLEET_LATE_ORDER, g->prefix);
    struct line line = {.own_revision = s->put_revision,
        .released = mirror_get_exact(s->view.mirror, bytes_str(order))};

    mirror_walk_exact(s->view.mirror, bytes_str(prefix), count_host, &line);
    return line;
}

static size_t width_of(const struct late_slot *s, const struct late_group *g)
{
    _cleanup_free_ char *key = xasprintf("%s" FLEET_LATE_PASSED, g->prefix);
    _cleanup_free_ char *revision = xasprintf("%" PRId64, g->revision);
    const struct mirror_entry *passed = mirror_get_exact(s->view.mirror, bytes_str(key));
    const bool has_one_passed = passed != NULL && bytes_is(mirror_value(passed), revision);

    return late_width(g->pace, g->n_hosts, has_one_passed || g->is_forced);
}

/* Returns whether this group's queue lets the host take the version. If any number of hosts may go
 * at once, the host need not join the queue. The exception is a rollback that releases the hosts by
 * their `order` labels, since the command must then see each host in the queue. */
static bool has_turn(const struct late_slot *s, const struct line *line, size_t width)
{
    if (width == SIZE_MAX && line->released == NULL) {
        return true;
    }
    return line->has_own && line->n_before < width && is_released(line, own_order(s));
}

void late_slot_heed_order(struct late_slot *s, const char *order)
{
    if (order != NULL && bytes_cmp(bytes_str(order), own_order(s)) < 0) {
        free(s->order);
        s->order = xstrdup(order);
    }
}

void late_slot_want(
    struct late_slot *s, const char *group, const struct version_proof *proof, struct amount pace)
{
    _cleanup_free_ char *prefix = xasprintf(FLEET_TURNS SITE_GROUP_VALUES "%s" FLEET_LATE, group);
    struct late_group *g = s->groups;

    while (g < s->groups + s->n_groups && strcmp(g->prefix, prefix) != 0) {
        g++;
    }
    if (g == s->groups + s->n_groups) {
        *g = (struct late_group){
            TAKE_PTR(prefix), proof->revision, (size_t)proof->n_hosts, pace, proof->is_forced};
        s->n_groups++;
        (void)key_view_add(&s->view, 1, &g->prefix);
    } else if (late_width(pace, g->n_hosts, true) < late_width(g->pace, g->n_hosts, true)) {
        g->pace = pace;
    }
}

bool late_slot_step(struct late_slot *s, struct standing standing)
{
    bool may_go = true;

    if (s->view.sync == NULL) {
        key_view_start(&s->view, 0);
    }
    /* A host that may write no keys must still get the version. */
    if (s->view.has_failed || (standing.is_displaced && standing.name == NULL)) {
        return true;
    }
    if (!s->view.is_loaded || standing.name == NULL || standing.lease == 0) {
        return false;
    }
    for (size_t i = 0; i < s->n_groups; i++) {
        const size_t width = width_of(s, &s->groups[i]);
        const struct line line = line_of(s, &s->groups[i]);

        if (has_turn(s, &line, width)) {
            continue;
        }
        if (!line.has_own && key_view_revision(&s->view, i) >= s->put_revision) {
            queue(s, standing);
        }
        may_go = false;
    }
    return may_go;
}

static void add_leave(struct late_slot *s, const struct late_group *g, int64_t lease)
{
    _cleanup_free_ char *own = own_key(s, g),
                        *passed = xasprintf("%s" FLEET_LATE_PASSED, g->prefix);
    _cleanup_free_ char *revision = xasprintf("%" PRId64, g->revision);

    s->leave = s->leave != NULL ? s->leave : json_array();
    (void)json_array_append_new(s->leave,
        json_pack("{s:o}", "request_delete_range", v3_keys(bytes_str(own), (struct bytes){0})));
    if (lease != 0) {
        (void)json_array_append_new(
            s->leave, v3_put_operation(bytes_str(passed), bytes_str(revision), lease));
    }
}

void late_slot_leave(struct late_slot *s, int64_t lease)
{
    key_view_stop(&s->view);
    for (size_t i = 0; i < s->n_groups; i++) {
        if (s->host != NULL) {
            add_leave(s, &s->groups[i], lease);
        }
        free(s->groups[i].prefix);
    }
    s->n_groups = 0;
    s->put_revision = 0;
    free(TAKE_PTR(s->order));
    if (s->host != NULL) {
        free(TAKE_PTR(s->host));
        send_leave(s);
    }
}

/* ---- life ---- */

void late_slot_init(
    struct late_slot *s, const struct source *source, void (*on_news)(void *data), void *data)
{
    *s = (struct late_slot){.view = {source, on_news, .data = data}};
    (void)uv_timer_init(source_loop(source), &s->timer);
    s->timer.data = s;
}

void late_slot_close(struct late_slot *s)
{
    free(TAKE_PTR(s->host)); /* the end of the lease removes its keys */
    late_slot_leave(s, 0);
    s->request = v3_cancel(s->request);
    json_decref(TAKE_PTR(s->leave));
    uv_close((uv_handle_t *)&s->timer, NULL);
}
