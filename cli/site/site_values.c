/* Each file of values is a layer of keys (site_keys.h):
 *
 *     values.yaml: /      web/values.yaml: /_group/web/      hosts/web3.yaml: /_host/web3/ */
#include <errno.h>
#include <fnmatch.h>

#include "plan_keys.h"
#include "selection.h"
#include "site.h"
#include "table.h"
#include "tree_files.h"
#include "tree_text.h"

/* Returns the caller's prefix of the keys in this file, or NULL for another kind of file. */
static char *layer_of(const char *path)
{
    if (fnmatch("hosts/?*.yaml", path, FNM_PATHNAME) == 0) {
        return xasprintf(SITE_HOST_VALUES "%.*s/", (int)(strlen(path) - strlen("hosts/.yaml")),
            path + strlen("hosts/"));
    }
    if (fnmatch("*/" SITE_VALUES_FILE, path, FNM_PATHNAME) == 0) {
        return xasprintf(SITE_GROUP_VALUES "%.*s/", (int)strcspn(path, "/"), path);
    }
    return strcmp(path, SITE_VALUES_FILE) == 0 ? xstrdup("/") : NULL;
}

static char *file_of(struct bytes key)
{
    struct layered_key k = layered_key_parse(key);

    return k.host.len > 0 ? xasprintf("hosts/%.*s.yaml", (int)k.host.len, k.host.data)
        : k.group.len > 0 ? xasprintf("%.*s/" SITE_VALUES_FILE, (int)k.group.len, k.group.data)
                          : xstrdup(SITE_VALUES_FILE);
}

bool site_is_values_file(const char *path)
{
    _cleanup_free_ char *layer = layer_of(path);

    return layer != NULL;
}

static bool is_reserved(struct bytes setting)
{
    return bytes_is(setting, SITE_NOTICE) || bytes_is(setting, SITE_SUPPLIED_OWN) ||
        bytes_starts_with(setting, BYTES_LITERAL(SITE_HOST_VALUES)) ||
        bytes_starts_with(setting, BYTES_LITERAL(SITE_GROUP_VALUES));
}

static int parse_file(
    struct site *s, const char *path, const char *layer, struct bytes text, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};
    _cleanup_strbuf_ struct strbuf key = {0};

    if (tree_text_read(&t, text, path, reterr) < 0 || tree_text_place(&t, "/", path, reterr) < 0) {
        return -EINVAL;
    }
    if (s->values.n + t.n > SITE_VALUES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s: a site has at most %d values; store the rest with decree import", path,
            SITE_VALUES_MAX);
    }
    for (size_t i = 0; i < t.n; i++) {
        struct tree_entry e = t.entries[i];

        e.key = selection_join((struct selection){layer, true}, e.key, &key);
        if (is_reserved(bytes_skip(e.key, strlen(layer) - 1))) {
            return err_set(reterr, -EINVAL,
                "%s:%u: Decree keeps this name for itself; values for some hosts belong into "
                "GROUP/" SITE_VALUES_FILE " or hosts/NAME.yaml",
                path, e.line);
        }
        tree_add(&s->values, e);
    }
    return 0;
}

int site_values_parse(struct site *s, struct err *reterr)
{
    int rc = 0;

    for (size_t i = 0; i < s->files.n && rc == 0; i++) {
        const char *path = (const char *)s->files.entries[i].key.data;
        _cleanup_free_ char *layer = layer_of(path);

        rc = layer != NULL ? parse_file(s, path, layer, s->files.entries[i].value, reterr) : 0;
    }
    (void)tree_sort(&s->values);
    return rc;
}

static void write_file(struct site *s, const char *path)
{
    _cleanup_free_ char *layer = layer_of(path);
    _cleanup_tree_ struct tree t = {0};
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; layer != NULL && i < s->values.n; i++) {
        struct tree_entry e = s->values.entries[i];

        if (bytes_starts_with(e.key, bytes_str(layer)) &&
            !is_reserved(bytes_skip(e.key, strlen(layer) - 1))) {
            e.key = bytes_skip(e.key, strlen(layer));
            tree_add(&t, e);
        }
    }
    tree_text_yaml(&t, &text);
    tree_add(&s->files, (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&text)});
}

void site_values_edit(struct site *s, const struct tree *edits)
{
    _cleanup_tree_ struct tree paths = {0};

    for (size_t i = 0; i < edits->n; i++) {
        _cleanup_free_ char *path = file_of(edits->entries[i].key);

        tree_add(&s->values, edits->entries[i]);
        tree_add(&paths, (struct tree_entry){.key = bytes_str(path)});
    }
    (void)tree_sort(&s->values);
    (void)tree_sort(&paths);
    for (size_t i = 0; i < paths.n; i++) {
        write_file(s, (const char *)paths.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
}

int site_secrets_read(struct tree *ret, const char *path, struct bytes marks, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};
    _cleanup_strbuf_ struct strbuf key = {0};

    if (tree_files_read(&t, "/", path, reterr) < 0) {
        return -EINVAL;
    }
    if (t.n == 0) { /* as after a failed command in a pipe */
        return err_set(reterr, -EINVAL, "--secrets: %s has no values", path);
    }
    for (size_t i = 0; i < t.n; i++) {
        struct tree_entry e = t.entries[i];

        if (e.is_skipped || bytes_starts_with(e.key, BYTES_LITERAL("."))) {
            continue;
        }
        e.key = selection_join((struct selection){"/", true}, e.key, &key);
        if (!secret_is_marked(marks, e.key) || is_reserved(layered_key_parse(e.key).setting)) {
            return text_refuse_key(reterr, e.key,
                "--secrets has this key, but it is not marked as secret; add a line \"secret = "
                "PREFIX\" to " SITE_CONF_FILE);
        }
        tree_add(ret, e);
    }
    (void)tree_sort(ret);
    return 0;
}
