/* A list has the readers of its keys, as the shapes in site_derived.c do. So a group's list has its
 * layer and the shared keys that its services name, and a host's list has the rest.
 *
 * Only the store knows the groups of a host, and may lie. So each bundle has the digest of each
 * host's list. */
#include "site_lists.h"

#include "cert.h"
#include "replace.h"
#include "scope.h"
#include "services_config.h"
#include "shape.h"
#include "site_derived.h"
#include "tree_pack.h"

#define SEALED_SHAPES "shapes"
#define SEALED_HOSTS "hosts" /* with a list; the next version may have to delete it */

enum { BUCKETS = 256 };

/* ---- secrets ---- */

void sealed_deinit(struct sealed *s)
{
    shaped_deinit(&s->secrets);
}

static struct tree unpack_file(const struct site *s, const char *path)
{
    const struct tree_entry *file = tree_find(&s->files, bytes_str(path));
    struct tree t = {0};

    if (file != NULL) {
        (void)tree_unpack(&t, file->value);
    }
    return t;
}

struct sealed sealed_read(const struct site *s, struct digest new_salt)
{
    _cleanup_tree_ struct tree all = unpack_file(s, SITE_SEALED_FILE);
    struct sealed ret = {.salt = new_salt};

    for (size_t i = 0; i < all.n; i++) {
        const struct tree_entry *e = &all.entries[i];

        if (bytes_is(e->key, VALUE_LIST_SALT)) {
            memcpy(ret.salt.data, e->value.data, MIN(e->value.len, (size_t)DIGEST_BYTES));
        } else if (bytes_is(e->key, SEALED_SHAPES)) {
            (void)shapes_unpack(&ret.secrets.shapes, e->value, (char *const[]){(char[]){"/"}}, 1);
        } else if (e->key.data[0] == '/') {
            tree_add(&ret.secrets.values, *e);
        }
    }
    (void)tree_sort(&ret.secrets.shapes);
    return ret;
}

static void add_digest(const struct sealed *s, const struct tree_entry *secret, struct tree *ret)
{
    const struct digest salt = value_list_salt(digest_bytes(&s->salt), secret->key);
    const struct secret_entry e =
        value_list_secret(&salt, value_list_prehash(secret->key, secret->value));

    tree_add(ret, (struct tree_entry){.key = secret->key, .value = bytes_make(&e, sizeof(e))});
}

void sealed_add(struct sealed *s, const struct tree_entry *secret)
{
    add_digest(s, secret, &s->secrets.values);
}

/* ---- making lists ---- */

/* Its trees are owned. */
struct making {
    struct site *site;
    const struct sealed *sealed;
    struct bytes marks;
    struct tree entries;  /* of all signed keys */
    struct tree of_hosts; /* by the host's name, a NUL, and the key */
    struct tree digests;  /* of the hosts' lists, by their names */
    struct tree files;
};

static void add_text(struct tree *t, const char *key, struct bytes value)
{
    tree_add(t, (struct tree_entry){.key = bytes_str(key), .value = value});
}

/* Returns the packed bytes, which lie in `ret`. */
static struct bytes add_packed(struct tree *ret, const char *key, struct tree *contents)
{
    _cleanup_strbuf_ struct strbuf packed = {0};

    (void)tree_sort(contents);
    tree_pack(contents, &packed);
    add_text(ret, key, strbuf_bytes(&packed));
    return ret->entries[ret->n - 1].value;
}

static struct bytes add_list(
    const struct making *m, struct tree *ret, const char *key, struct tree *list)
{
    const struct digest salt = value_list_salt(digest_bytes(&m->sealed->salt), bytes_str(key));

    add_text(list, VALUE_LIST_SALT, digest_bytes(&salt));
    return add_packed(ret, key, list);
}

static void add_values(struct making *m, const struct tree *values)
{
    _cleanup_strbuf_ struct strbuf entry = {0};

    for (size_t i = 0; i < values->n; i++) {
        if (!site_is_unsigned_key(m->site, values->entries[i].key)) {
            strbuf_clear(&entry);
            strbuf_append_char(&entry, VALUE_LIST_TEXT);
            strbuf_append_bytes(&entry, values->entries[i].value);
            tree_add(&m->entries,
                (struct tree_entry){.key = values->entries[i].key, .value = strbuf_bytes(&entry)});
        }
    }
}

static void add_to_host(struct making *m, struct bytes host, const struct tree_entry *e)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_append_bytes(&key, host);
    strbuf_append_char(&key, '\0');
    strbuf_append_bytes(&key, e->key);
    tree_add(&m->of_hosts, (struct tree_entry){.key = strbuf_bytes(&key), .value = e->value});
}

static void add_scope(struct making *m, const char *for_any_host, struct tree *list)
{
    _cleanup_free_ char *scope = text_replace(for_any_host, SITE_ANY_HOST, SITE_HOST_WORD);
    const struct bytes start =
        bytes_make(scope, bytes_find(bytes_str(scope), BYTES_LITERAL(SITE_HOST_WORD), 0));
    const bool is_of_hosts = start.len < strlen(scope);

    for (size_t i = tree_seek(&m->entries, start);
        i < m->entries.n && bytes_starts_with(m->entries.entries[i].key, start); i++) {
        const struct tree_entry *e = &m->entries.entries[i];
        const bool is_shared = layered_key_parse(e->key).setting.len == e->key.len;
        _cleanup_free_ char *host =
            is_of_hosts && is_shared ? site_host_of_key(scope, (const char *)e->key.data) : NULL;

        if (host != NULL) {
            add_to_host(m, bytes_str(host), e);
        } else if (!is_of_hosts && scope_covers(start, e->key)) {
            tree_add(list, *e);
        }
    }
}

static struct str_list scopes_of(const struct site_group *g)
{
    struct str_list all = {0};

    for (size_t i = 0; i < g->config->n; i++) {
        const struct service_scopes *fixed = &g->config->services[i]->parts.fixed;

        for (size_t k = 0; k < fixed->n; k++) {
            str_list_put(&all, fixed->scopes[k]);
        }
    }
    return all;
}

static void make_group_list(struct making *m, const struct site_group *g)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GROUP_LIST, g->name);
    _cleanup_free_ char *layer = xasprintf(SITE_GROUP_VALUES "%s/", g->name);
    _cleanup_str_list_ struct str_list scopes = scopes_of(g);
    _cleanup_tree_ struct tree list = {0};

    add_scope(m, layer, &list);
    for (size_t i = 0; i < scopes.n; i++) {
        add_scope(m, scopes.items[i], &list);
    }
    add_text(&list, VALUE_LIST_UNSIGNED, strbuf_bytes(&m->site->unsigned_scopes));
    (void)add_list(m, &m->files, path, &list);
}

static void add_host_layers(struct making *m)
{
    for (size_t i = 0; i < m->entries.n; i++) {
        const struct tree_entry *e = &m->entries.entries[i];
        const struct layered_key k = layered_key_parse(e->key);

        if (k.host.len > 0) {
            add_to_host(m, k.host, e);
        }
    }
    (void)tree_sort(&m->of_hosts);
}

/* No mark hides such a key from the journal and from exports, so it has no text of a marked value.
 * Returns the position of the next host. */
static size_t make_host_list(struct making *m, size_t at, struct tree *derived)
{
    const char *host = (const char *)m->of_hosts.entries[at].key.data;
    _cleanup_free_ char *key = xasprintf(SITE_HOST_VALUES "%s" SITE_HOST_LIST, host);
    _cleanup_tree_ struct tree list = {0};
    struct digest digest;

    for (; at < m->of_hosts.n && strcmp(host, (const char *)m->of_hosts.entries[at].key.data) == 0;
        at++) {
        struct tree_entry e = m->of_hosts.entries[at];

        e.key = bytes_skip(e.key, strlen(host) + 1);
        if (e.value.data[0] == VALUE_LIST_TEXT && secret_is_marked(m->marks, e.key)) {
            e.value = bytes_skip(e.value, 1);
            add_digest(m->sealed, &e, &list);
        } else {
            tree_add(&list, e);
        }
    }
    digest = cert_digest(add_list(m, derived, key, &list));
    add_text(&m->digests, host, digest_bytes(&digest));
    return at;
}

static void make_digest_files(struct making *m)
{
    struct tree buckets[BUCKETS] = {0};

    for (size_t i = 0; i < m->digests.n; i++) {
        tree_add(&buckets[value_list_bucket(m->digests.entries[i].key)], m->digests.entries[i]);
    }
    for (unsigned i = 0; i < BUCKETS; i++) {
        for (size_t g = 0; g < m->site->n_groups && buckets[i].n > 0; g++) {
            _cleanup_free_ char *path =
                xasprintf("%s/" SITE_HOST_DIGESTS "%02x", m->site->groups[g].name, i);

            (void)add_packed(&m->files, path, &buckets[i]);
        }
        tree_deinit(&buckets[i]);
    }
}

static void make_sealed_file(struct making *m)
{
    _cleanup_strbuf_ struct strbuf shapes = {0}, hosts = {0};
    _cleanup_tree_ struct tree all = {0};

    for (size_t i = 0; i < m->digests.n; i++) {
        strbuf_printf(&hosts, "%s\n", (const char *)m->digests.entries[i].key.data);
    }
    shapes_pack(&m->site->secrets.shapes, &shapes);
    tree_add_all(&all, &m->sealed->secrets.values);
    add_text(&all, VALUE_LIST_SALT, digest_bytes(&m->sealed->salt));
    add_text(&all, SEALED_SHAPES, strbuf_bytes(&shapes));
    add_text(&all, SEALED_HOSTS, strbuf_bytes(&hosts));
    (void)add_packed(&m->files, SITE_SEALED_FILE, &all);
}

void site_add_lists(
    struct site *s, const struct sealed *sealed, struct bytes marks, struct tree *derived)
{
    struct making m = {s, sealed, .marks = marks};

    add_values(&m, &s->values);
    add_values(&m, derived);
    tree_add_all(&m.entries, &sealed->secrets.values);
    for (size_t i = 0; i < s->n_groups; i++) {
        make_group_list(&m, &s->groups[i]);
    }
    add_host_layers(&m);
    for (size_t at = 0; at < m.of_hosts.n;) {
        at = make_host_list(&m, at, derived);
    }
    make_digest_files(&m);
    make_sealed_file(&m);
    (void)tree_sort(derived);
    tree_add_all(&s->files, &m.files);
    site_repack(s);
    tree_deinit(&m.entries);
    tree_deinit(&m.of_hosts);
    tree_deinit(&m.digests);
    tree_deinit(&m.files);
}

/* ---- the lists of a version ---- */

void site_drop_lists(struct site *s)
{
    for (size_t i = 0; i < s->files.n; i++) {
        s->files.entries[i].is_deleted =
            site_is_list_file((const char *)s->files.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
    site_repack(s);
}

void site_name_host_lists(const struct site *s, struct tree *ret)
{
    _cleanup_tree_ struct tree all = unpack_file(s, SITE_SEALED_FILE);
    const struct tree_entry *hosts = tree_find(&all, BYTES_LITERAL(SEALED_HOSTS));

    for (struct bytes rest = hosts != NULL ? hosts->value : (struct bytes){0}; rest.len > 0;) {
        const struct bytes host = bytes_cut(&rest, '\n');
        _cleanup_free_ char *key = xasprintf(
            SITE_HOST_VALUES "%.*s" SITE_HOST_LIST, (int)host.len, (const char *)host.data);

        add_text(ret, key, (struct bytes){0});
    }
}

void site_listed_value(const struct site *s, struct bytes key, struct strbuf *ret)
{
    const struct bytes group = layered_key_parse(key).group;
    _cleanup_free_ char *path =
        xasprintf("%.*s/" SITE_GROUP_LIST, (int)group.len, (const char *)group.data);
    _cleanup_tree_ struct tree list = unpack_file(s, path);
    const struct tree_entry *e = tree_find(&list, key);

    if (e != NULL && e->value.len > 0) {
        strbuf_append_bytes(ret, bytes_skip(e->value, 1));
    }
}
