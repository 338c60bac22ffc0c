/* A live key is live even within an own scope. A version counts the own keys within shared scopes
 * too, since the other hosts take them for shared keys. */
#include "service_inputs.h"

#include <inttypes.h>

#include "crc32c.h"
#include "rollout_change.h"
#include "scope.h"

static bool is_own(const struct service *s, struct bytes key)
{
    return scopes_cover(s->own.scopes, s->own.n, key);
}

enum input_kind service_kind_of(const struct service *s, struct bytes key)
{
    if (scopes_cover(s->live.scopes, s->live.n, key)) {
        return INPUT_LIVE;
    }
    return is_own(s, key) || !scopes_cover(s->scopes, s->n_scopes, key) ? INPUT_OWN : INPUT_SHARED;
}

static uint32_t digest_shared(const struct service *s, char *const *scopes, size_t n)
{
    uint32_t digest = 0;

    for (size_t i = 0; i < n; i++) {
        if (!is_own(s, bytes_str(scopes[i]))) {
            digest = crc32c(digest, scopes[i], strlen(scopes[i]) + 1);
        }
    }
    return digest;
}

int64_t service_definition(const struct service *s)
{
    int64_t keys = rollout_hash(
        digest_shared(s, s->scopes, s->n_scopes), digest_shared(s, s->live.scopes, s->live.n));

    return rollout_hash(keys, s->templates_digest) & UINT32_MAX;
}

char *service_group_prefix(const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        if (!is_own(s, bytes_str(s->scopes[i]))) {
            return scope_below(s->scopes[i]);
        }
    }
    return scope_below(s->scopes[0]);
}

char *service_group(const struct service *s)
{
    _cleanup_free_ char *prefix = service_group_prefix(s);

    return xasprintf("%s%s@%08" PRIx64, prefix, s->name, (uint64_t)service_definition(s));
}

struct walk {
    const struct service *s;
    struct bytes scope;
    struct inputs *all;
};

static bool add_entry(void *arg, const struct mirror_entry *e)
{
    struct walk *w = arg;
    struct rollout_version *version = &w->all->version;
    struct input input = {
        .key = mirror_key(e), .value = mirror_value(e), .mod_revision = e->mod_revision};

    if (scope_covers(w->scope, input.key)) {
        input.kind = service_kind_of(w->s, input.key);
        inputs_add(w->all, input);
        if (input.kind != INPUT_LIVE && !is_own(w->s, w->scope)) {
            version->newest = MAX(version->newest, e->mod_revision);
            version->n_keys++;
        }
    }
    return true;
}

struct inputs *service_inputs(const struct service *s, const struct mirror *m, int64_t revision)
{
    struct walk w = {.s = s, .all = inputs_new(NULL)};

    w.all->version.revision = revision;
    w.all->definition = service_definition(s);
    for (size_t i = 0; i < s->n_scopes; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};

        w.scope = bytes_str(s->scopes[i]);
        scope_end(w.scope, &end);
        mirror_walk(m, w.scope, strbuf_bytes(&end), add_entry, &w);
    }
    inputs_sort(w.all);
    return w.all;
}

struct inputs *service_adopt_inputs(const struct service *s, const struct inputs *all)
{
    struct inputs *copy = inputs_new(all);

    for (size_t i = 0; i < all->n; i++) {
        struct input input = all->list[i];

        input.kind = service_kind_of(s, input.key);
        if (scopes_cover(s->scopes, s->n_scopes, input.key)) {
            inputs_add(copy, input);
        }
    }
    return copy;
}

struct mirror *service_mirror(const struct service *s, const struct inputs *all)
{
    struct mirror *m = mirror_new(NULL, NULL);
    size_t service = mirror_add_service(m, s->n_scopes, s->scopes);

    mirror_build(m);
    mirror_load_begin(m);
    for (size_t i = 0; i < all->n; i++) {
        mirror_load_add(m, all->list[i].key, all->list[i].value, all->list[i].mod_revision);
    }
    mirror_load_commit(m, mirror_group_of(m, service), 1);
    return m;
}
