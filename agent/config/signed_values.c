/* A service keeps the lists of its own version, so they follow it through each rollback. Only the
 * entries within its scopes count in its digests, so a value redefines no other service. */
#include "signed_values.h"

#include "crc32c.h"
#include "scope.h"
#include "secret_keys.h"
#include "tree_pack.h"

struct signed_values *signed_values_new(void)
{
    struct signed_values *v = xmalloc(sizeof(*v));

    *v = (struct signed_values){.known_secrets = json_object(), .n_refs = 1};
    return v;
}

struct signed_values *signed_values_unref(struct signed_values *v)
{
    if (v != NULL && --v->n_refs == 0) {
        tree_deinit(&v->entries);
        json_decref(v->known_secrets);
        free(v->host_list);
        free(v);
    }
    return NULL;
}

/* ---- loading ---- */

static const struct config_text *find_file(const struct config_bundle *b, const char *path)
{
    for (size_t i = 0; i < b->n; i++) {
        if (strcmp(b->files[i].path, path) == 0) {
            return &b->files[i];
        }
    }
    return NULL;
}

static void unpack(struct signed_values *v, const struct config_text *file, struct tree *ret)
{
    if (file != NULL && !tree_unpack(ret, file->text)) {
        v->is_unusable = true;
    }
}

static void find_host_list(struct signed_values *v, const struct config_bundle *b, const char *host)
{
    _cleanup_free_ char *path =
        xasprintf(SITE_HOST_DIGESTS "%02x", value_list_bucket(bytes_str(host)));
    _cleanup_tree_ struct tree digests = {0};
    const struct tree_entry *e;

    unpack(v, find_file(b, path), &digests);
    e = tree_find(&digests, bytes_str(host));
    if (e != NULL) {
        v->host_list = xasprintf(SITE_HOST_VALUES "%s" SITE_HOST_LIST, host);
        memcpy(v->host_digest.data, e->value.data, MIN(e->value.len, (size_t)DIGEST_BYTES));
    }
}

struct signed_values *signed_values_load(
    const struct config_sources *from, const struct config_bundle *b)
{
    const struct tree_entry *scopes;
    struct signed_values *v;

    if (find_file(b, SITE_GROUP_LIST) == NULL) {
        return NULL;
    }
    v = signed_values_new();
    for (size_t i = 0; i < from->n_bundles; i++) {
        unpack(v, find_file(&from->bundles[i], SITE_GROUP_LIST), &v->entries);
    }
    scopes = tree_find(&v->entries, BYTES_LITERAL(VALUE_LIST_UNSIGNED));
    v->unsigned_scopes = scopes != NULL ? scopes->value : BYTES_LITERAL("");
    find_host_list(v, b, from->host.name);
    return v;
}

/* ---- services ---- */

static bool is_equal_on_all_hosts(const struct service *s, struct bytes key)
{
    const struct layered_key k = layered_key_parse(key);

    return (k.group.len == 0 || bytes_is(k.group, s->group)) &&
        !scopes_cover(s->own.scopes, s->own.n, k.setting);
}

void signed_values_attach(struct signed_values *v, struct service *s)
{
    const struct service_scopes *scopes = &s->parts.values;

    v->n_refs++;
    s->signed_values = v;
    s->parts.has_folders = true; /* a list has the exact keys */
    s->digest += bytes_hash(digest_bytes(&v->host_digest)) + bytes_hash(v->unsigned_scopes);
    for (size_t i = 0; i < v->entries.n; i++) {
        const struct tree_entry *e = &v->entries.entries[i];

        if (!scopes_cover(scopes->scopes, scopes->n, e->key)) {
            continue;
        }
        s->digest = (s->digest * 31 + bytes_hash(e->key)) * 31 + bytes_hash(e->value);
        if (is_equal_on_all_hosts(s, e->key)) {
            s->templates_digest = crc32c(s->templates_digest, e->key.data, e->key.len + 1);
            s->templates_digest = crc32c(s->templates_digest, e->value.data, e->value.len + 1);
        }
    }
}

void signed_values_set_taken(const struct services_config *c, struct taken_values taken)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->services[i]->signed_values != NULL) {
            c->services[i]->signed_values->taken = taken;
        }
    }
}

bool signed_values_match(
    struct signed_values *v, const struct tree_entry *entry, struct bytes value)
{
    struct digest prehash;

    if (entry->value.data[0] == VALUE_LIST_TEXT) {
        return bytes_eq(bytes_skip(entry->value, 1), value);
    }
    prehash = value_list_prehash(entry->key, value);
    if (json_object_getn(v->known_secrets, (const char *)prehash.data, DIGEST_BYTES) != NULL) {
        return true;
    }
    if (!value_list_has_secret(entry->value, prehash)) {
        return false;
    }
    (void)json_object_setn_new_nocheck(
        v->known_secrets, (const char *)prehash.data, DIGEST_BYTES, json_true());
    return true;
}
