/* A view is a mirror, and a sync that fills it from the store. This sync logs nothing, since the
 * agent's main sync logs each problem with the store already. */
#include "key_view.h"

static enum mirror_reach reach(const void *data, const char *scope)
{
    return source_reach(((const struct key_view *)data)->source, scope);
}

static void ignore_key(void *data _unused_, size_t group _unused_, struct bytes key _unused_) {}

size_t key_view_add(struct key_view *v, size_t n, char *const *scopes)
{
    decree_assert(v->sync == NULL && n > 0);
    if (v->mirror == NULL) {
        v->mirror = mirror_new(ignore_key, v);
        mirror_set_reach(v->mirror, reach);
    }
    return mirror_add_service(v->mirror, n, scopes);
}

static void on_loaded(void *data)
{
    ((struct key_view *)data)->is_loaded = true;
}

static void on_settled(void *data)
{
    const struct key_view *v = data;

    v->on_news(v->data);
}

static void on_failure(void *data)
{
    struct key_view *v = data;

    v->has_failed = true;
    v->on_news(v->data);
}

static void on_contact(void *data, enum sync_contact contact, const char *error _unused_)
{
    if (contact != SYNC_ONLINE && ((struct key_view *)data)->is_past) {
        on_failure(data);
    }
}

void key_view_start(struct key_view *v, int64_t revision)
{
    static const struct sync_handler handler = {.on_settled = on_settled,
        .on_loaded = on_loaded,
        .on_contact = on_contact,
        .on_denied = on_failure};

    v->is_past = revision != 0;
    mirror_build(v->mirror);
    v->sync = sync_new(source_loop(v->source), source_client(v->source), v->mirror, &handler, v);
    if (revision != 0) {
        sync_start_at(v->sync, revision);
    } else {
        sync_start(v->sync, true);
    }
}

int64_t key_view_revision(const struct key_view *v, size_t number)
{
    return mirror_revision(v->mirror, mirror_group_of(v->mirror, number));
}

void key_view_stop(struct key_view *v)
{
    v->sync = sync_free(v->sync);
    v->mirror = mirror_free(v->mirror);
    v->is_loaded = v->has_failed = false;
}
