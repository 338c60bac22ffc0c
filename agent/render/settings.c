/* A walk keeps the next entry of each layer, and takes the smallest.
 *
 * The scope "/a-b" lies between the key "/a" and the keys below "/a/". So a walk takes such scopes
 * together, as one range. */
#include "settings.h"

#include "scope.h"

struct walk {
    struct settings all; /* with the scopes of one range */
    struct strbuf end;
    bool (*visit)(void *arg, struct bytes setting, const struct mirror_entry *e);
    void *arg;
    bool is_stopped;
};

struct head {
    const struct mirror_entry *passed, *next;
    struct bytes setting; /* of next */
};

struct bytes settings_key(
    const struct service *s, size_t layer, struct bytes setting, struct strbuf *out)
{
    strbuf_clear(out);
    if (layer < s->layers.n) {
        strbuf_append(out, s->layers.scopes[layer], strlen(s->layers.scopes[layer]) - 1);
    }
    strbuf_append_bytes(out, setting);
    return strbuf_bytes(out);
}

const struct mirror_entry *settings_get(const struct settings *all, struct bytes setting)
{
    _cleanup_strbuf_ struct strbuf room = {0};
    const struct mirror_entry *e = NULL;

    if (!scopes_cover(all->scopes.scopes, all->scopes.n, setting)) {
        return NULL;
    }
    for (size_t i = 0; i <= all->s->layers.n && e == NULL; i++) {
        struct bytes key = i < all->s->layers.n ? settings_key(all->s, i, setting, &room) : setting;

        e = (all->is_exact ? mirror_get_exact : mirror_get)(all->m, key);
    }
    return e;
}

static bool offer(void *arg, const struct mirror_entry *e)
{
    struct walk *w = arg;
    struct bytes setting = service_setting_of(w->all.s, mirror_key(e));

    w->is_stopped = scopes_cover(w->all.scopes.scopes, w->all.scopes.n, setting) &&
        !w->visit(w->arg, setting, e);
    return !w->is_stopped;
}

static bool take_next(void *arg, const struct mirror_entry *e)
{
    struct head *h = arg;

    h->next = e != h->passed ? e : NULL;
    return h->next == NULL;
}

static void advance(const struct walk *w, size_t layer, struct bytes from, struct head *h)
{
    _cleanup_strbuf_ struct strbuf start = {0}, end = {0};
    const struct service *s = w->all.s;

    *h = (struct head){.passed = h->next};
    mirror_walk_as(w->all.m, w->all.is_exact, settings_key(s, layer, from, &start),
        settings_key(s, layer, strbuf_bytes(&w->end), &end), take_next, h);
    if (h->next != NULL) {
        h->setting = bytes_skip(mirror_key(h->next), start.len - from.len);
    }
}

static void merge(struct walk *w, struct bytes from)
{
    size_t n = w->all.s->layers.n + 1;
    _cleanup_free_ struct head *heads = xcalloc(n, sizeof(*heads));

    for (size_t i = 0; i < n; i++) {
        advance(w, i, from, &heads[i]);
    }
    for (;;) {
        struct head first = {0};

        for (size_t i = 0; i < n; i++) {
            if (heads[i].next != NULL &&
                (first.next == NULL || bytes_cmp(heads[i].setting, first.setting) < 0)) {
                first = heads[i];
            }
        }
        if (first.next == NULL || !offer(w, first.next)) {
            return;
        }
        for (size_t i = 0; i < n; i++) {
            if (heads[i].next != NULL && bytes_eq(heads[i].setting, first.setting)) {
                advance(w, i, first.setting, &heads[i]);
            }
        }
    }
}

void settings_walk(const struct settings *all, struct bytes from,
    bool (*visit)(void *arg, struct bytes setting, const struct mirror_entry *e), void *arg)
{
    struct walk w = {.all = *all, .visit = visit, .arg = arg};

    for (size_t i = 0; i < all->scopes.n && !w.is_stopped;) {
        struct bytes start = bytes_str(all->scopes.scopes[i]);

        strbuf_clear(&w.end);
        scope_end(start, &w.end);
        w.all.scopes = (struct service_scopes){&all->scopes.scopes[i], 0};
        for (; i < all->scopes.n &&
            bytes_cmp(bytes_str(all->scopes.scopes[i]), strbuf_bytes(&w.end)) < 0;
            i++) {
            w.all.scopes.n++;
        }
        start = bytes_cmp(start, from) < 0 ? from : start;
        if (bytes_cmp(start, strbuf_bytes(&w.end)) >= 0) {
            continue;
        }
        if (all->s->layers.n > 0) {
            merge(&w, start);
        } else {
            mirror_walk_as(all->m, all->is_exact, start, strbuf_bytes(&w.end), offer, &w);
        }
    }
    strbuf_deinit(&w.end);
}
