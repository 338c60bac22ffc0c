/* The mirror names keys before it changes them, and names none when it is loaded. So the keys are
 * collected, and handed to the source when the mirror has settled. */
#include "dns_feed.h"

#include <errno.h>

#include "file.h"
#include "log.h"
#include "saver.h"
#include "sync.h"

static void on_lease(void *data, struct bytes key, int64_t lease)
{
    struct dns_feed *f = data;

    if (f->on_key != NULL) {
        (void)json_object_setn_new_nocheck(
            f->changed, (const char *)key.data, key.len, json_integer(lease));
    }
}

static void on_changed(void *data, _unused_ size_t group, struct bytes key)
{
    struct dns_feed *f = data;

    if (json_object_getn(f->changed, (const char *)key.data, key.len) == NULL) {
        on_lease(f, key, 0);
    }
}

static bool collect(void *data, const struct mirror_entry *e)
{
    on_changed(data, 0, mirror_key(e));
    return true;
}

static void collect_all(struct dns_feed *f)
{
    mirror_walk_exact(f->mirror, mirror_region_start(f->mirror, 0), collect, f);
}

static void on_loaded(void *data)
{
    struct dns_feed *f = data;

    collect_all(f);
    if (f->was_read && f->trouble != NULL) {
        log_info("follows the store again");
    }
    free(TAKE_PTR(f->trouble));
    f->was_read = true;
    saver_hurry(f->saver);
}

static void hand_over(struct dns_feed *f)
{
    const char *text;
    json_t *lease;
    size_t len;

    json_object_keylen_foreach(f->changed, text, len, lease)
    {
        struct bytes key = bytes_make(text, len);

        f->on_key(f->data, key, mirror_get_exact(f->mirror, key), json_integer_value(lease));
    }
    json_decref(f->changed);
    f->changed = json_object();
    if (f->on_settled != NULL) {
        f->on_settled(f->data);
    }
    dns_server_forget(f->server);
}

static void on_settled(void *data)
{
    struct dns_feed *f = data;

    hand_over(f);
    saver_wake(f->saver);
}

static void set_trouble(struct dns_feed *f, char *text_consume)
{
    if (f->trouble == NULL || strcmp(f->trouble, text_consume) != 0) {
        log_warn("%s; DNS answers %s", text_consume,
            dns_feed_revision(f) != 0 ? "from the last known keys" : "SERVFAIL");
    }
    free(f->trouble);
    f->trouble = text_consume;
}

static void on_contact(void *data, enum sync_contact contact, const char *error)
{
    if (contact == SYNC_REFUSED) {
        set_trouble(data,
            xasprintf("the store wants a valid login (--join, --cert or --username): %s", error));
    } else if (contact != SYNC_ONLINE) {
        set_trouble(data, xasprintf("the store does not answer: %s", error));
    }
}

static void on_denied(void *data)
{
    struct dns_feed *f = data;
    struct bytes prefix = mirror_region_start(f->mirror, 0);

    set_trouble(f,
        xasprintf("a permission is missing: decree role grant-permission ROLE read %.*s --prefix",
            (int)prefix.len, prefix.data));
}

static enum mirror_reach reach(_unused_ const void *data, _unused_ const char *scope)
{
    return MIRROR_REACH_BELOW;
}

static void encode(void *data, struct strbuf *out)
{
    mirror_save(data, out);
}

static void restore(struct dns_feed *f, int state_fd, const char *file)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    int rc = file_read_at(state_fd, file, SAVER_BYTES_MAX, &saved, NULL);

    if (rc >= 0) {
        rc = mirror_restore(f->mirror, strbuf_bytes(&saved));
    }
    if (rc < 0 && rc != -ENOENT) {
        log_warn("cannot use the saved keys, and waits for the store: %s: %s", file, strerror(-rc));
    }
    collect_all(f);
    hand_over(f);
}

void dns_feed_start(struct dns_feed *f, struct gateway *g, const char *prefix, const char *file)
{
    static const struct sync_handler handler = {.on_settled = on_settled,
        .on_loaded = on_loaded,
        .on_contact = on_contact,
        .on_denied = on_denied,
        .on_lease = on_lease};
    _cleanup_free_ char *scope = xstrdup(prefix);

    for (size_t len = strlen(scope); len > 1 && scope[len - 1] == '/'; len--) {
        scope[len - 1] = '\0';
    }
    f->trouble = xstrdup("the store has not answered yet");
    f->changed = json_object();
    f->mirror = mirror_new(on_changed, f);
    mirror_set_reach(f->mirror, reach);
    (void)mirror_add_service(f->mirror, 1, &scope);
    mirror_build(f->mirror);
    restore(f, g->state_fd, file);
    f->saver = saver_new(g->loop, g->state_fd, file, encode, f->mirror);
    f->sync = sync_new(g->loop, g->client, f->mirror, &handler, f);
    sync_start(f->sync, true);
}

void dns_feed_stop(struct dns_feed *f)
{
    f->sync = sync_free(f->sync);
    f->saver = saver_free(f->saver);
    f->mirror = mirror_free(f->mirror);
    json_decref(TAKE_PTR(f->changed));
    free(TAKE_PTR(f->trouble));
}
