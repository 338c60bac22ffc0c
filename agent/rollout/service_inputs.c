/* A live key is live even within an own scope. A version counts the own keys within shared scopes
 * too, since the other hosts take them for shared keys. */
#include "service_inputs.h"

#include <inttypes.h>

#include "crc32c.h"
#include "rollout_change.h"
#include "scope.h"
#include "secret_keys.h"

/* The rollouts of services without a fixed scope. Rights for rollouts follow a prefix. */
#define KEYLESS_PREFIX "/_service/"

static bool covers(const struct service_scopes *list, struct bytes key)
{
    return scopes_cover(list->scopes, list->n, key);
}

static bool is_own(const struct service *s, struct bytes key)
{
    return covers(&s->own, key) || (s->layers.n > 0 && covers(&s->own, service_setting_of(s, key)));
}

static bool may_see(const struct service *s, struct bytes key)
{
    return s->parts.grows || covers(&s->parts.fixed, service_setting_of(s, key)) ||
        covers(&s->parts.values, key);
}

enum input_kind service_kind_of(const struct service *s, struct bytes key)
{
    if (covers(&s->live, service_setting_of(s, key))) {
        return INPUT_LIVE;
    }
    return is_own(s, key) || !may_see(s, key) ? INPUT_OWN : INPUT_SHARED;
}

bool service_is_extra(const struct service *s, struct bytes key)
{
    if (s->group != NULL) {
        struct bytes group = layered_key_parse(key).group;

        return group.len > 0 && !bytes_is(group, s->group);
    }
    return s->parts.grows && !covers(&s->parts.fixed, key);
}

static void classify(const struct service *s, struct input *input)
{
    input->kind = service_kind_of(s, input->key);
    input->is_extra = input->kind == INPUT_SHARED && service_is_extra(s, input->key);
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
    int64_t keys = rollout_hash(digest_shared(s, s->parts.fixed.scopes, s->parts.fixed.n),
        digest_shared(s, s->live.scopes, s->live.n));

    /* The digest of a group's service has its keys as they are written. */
    return rollout_hash(s->group != NULL ? 0 : keys, s->templates_digest) & UINT32_MAX;
}

char *service_group_prefix(const struct service *s)
{
    const struct service_scopes *all = &s->parts.fixed;

    if (s->group != NULL) {
        return xasprintf(SITE_GROUP_VALUES "%s/", s->group);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (!is_own(s, bytes_str(all->scopes[i]))) {
            return scope_below(all->scopes[i]);
        }
    }
    return scope_below(all->n > 0 ? all->scopes[0] : KEYLESS_PREFIX);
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
        classify(w->s, &input);
        inputs_add(w->all, input);
        if (input.kind != INPUT_LIVE && !is_own(w->s, w->scope) &&
            !service_is_extra(w->s, input.key)) {
            version->newest = MAX(version->newest, e->mod_revision);
            version->n_keys++;
        }
    }
    return true;
}

static void add_scopes(
    struct walk *w, const struct mirror *m, const struct service_scopes *list, bool is_exact)
{
    for (size_t i = 0; i < list->n; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};

        w->scope = bytes_str(list->scopes[i]);
        scope_end(w->scope, &end);
        mirror_walk_as(m, is_exact, w->scope, strbuf_bytes(&end), add_entry, w);
    }
}

static struct inputs *stored_inputs(
    const struct service *s, const struct mirror *m, int64_t revision)
{
    struct walk w = {.s = s, .all = inputs_new(NULL)};

    w.all->version.revision = revision;
    w.all->definition = service_definition(s);
    w.all->extras = 1 + (int64_t)digest_shared(s, s->scopes, s->n_scopes);
    add_scopes(&w, m, &s->parts.values, s->parts.has_folders);
    add_scopes(&w, m, &s->parts.catalog, true);
    inputs_sort(w.all);
    return w.all;
}

struct gated service_gate(const struct service *s, const struct mirror *m)
{
    _cleanup_inputs_ struct inputs *stored = stored_inputs(s, m, 0);

    return value_gate_pass(s, stored);
}

struct inputs *service_inputs(const struct service *s, const struct mirror *m, int64_t revision)
{
    _cleanup_gated_ struct gated g = {0};

    if (s->signed_values == NULL) {
        return stored_inputs(s, m, revision);
    }
    g = service_gate(s, m);
    g.values->version.revision = revision;
    for (size_t i = 0; i < g.values->n; i++) {
        classify(s, &g.values->list[i]);
    }
    return TAKE_PTR(g.values);
}

struct inputs *service_adopt_inputs(const struct service *s, const struct inputs *all)
{
    struct inputs *copy = inputs_new(all);

    for (size_t i = 0; i < all->n; i++) {
        struct input input = all->list[i];

        classify(s, &input);
        if (may_see(s, input.key) || covers(&s->parts.catalog, input.key)) {
            inputs_add(copy, input);
        }
    }
    return copy;
}

struct mirror *service_mirror(const struct service *s, const struct inputs *all)
{
    struct mirror *m = mirror_new(NULL, NULL);
    size_t service;

    if (s->n_scopes == 0) {
        return m;
    }
    service = mirror_add_service(m, s->n_scopes, s->scopes);
    mirror_build(m);
    mirror_load_begin(m);
    for (size_t i = 0; i < all->n; i++) {
        mirror_load_add(m, all->list[i].key, all->list[i].value, all->list[i].mod_revision);
    }
    mirror_load_commit(m, mirror_group_of(m, service), 1);
    return m;
}
