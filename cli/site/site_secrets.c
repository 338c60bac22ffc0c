/* Reads --secrets, and compares them with the site, for each command that takes the flag. Finds
 * empty secrets, which a mask would hide, mistyped marks, which would print a secret, and values in
 * the way of a secret. */
#include <errno.h>

#include "diagnostic.h"
#include "shape.h"
#include "site.h"
#include "suggest.h"
#include "table.h"
#include "tree_files.h"

/* ---- reading ---- */

/* Passwords have digits, so a number stays a text. Without the shape of a map, a secret can still
 * be a field of an item in the site's list. */
static void reduce_shapes(const struct tree *all, struct tree *ret)
{
    for (size_t i = 0; i < all->n; i++) {
        struct shape shape = shape_of(&all->entries[i]);

        if (shape.kind == SHAPE_NULL) {
            continue;
        }
        if (shape.kind == SHAPE_MAP && shape.n_slashes == 0) {
            continue;
        }
        if (shape.kind != SHAPE_BOOL && !shape_is_list(shape) && !shape_is_map(shape)) {
            shape.kind = SHAPE_TEXT;
        }
        shapes_add(ret, all->entries[i], shape);
    }
}

static bool has_list(const struct tree *shapes)
{
    for (size_t i = 0; i < shapes->n; i++) {
        if (shape_is_list(shape_of(&shapes->entries[i]))) {
            return true;
        }
    }
    return false;
}

static void drop_hidden_names(struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        struct tree_entry *e = &t->entries[i];

        e->is_deleted = e->is_skipped || bytes_starts_with(e->key, BYTES_LITERAL("/."));
    }
    (void)tree_sort(t);
}

int site_secrets_read(struct shaped *ret, const char *path, struct err *reterr)
{
    const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
    _cleanup_shaped_ struct shaped read = {0};
    _cleanup_tree_ struct tree shapes = {0};

    if (tree_files_read_shaped(&read.values, path, &shapes, reterr) < 0) {
        return -EINVAL;
    }
    if (read.values.n > SITE_SECRETS_MAX) {
        return err_at(reterr, -EINVAL, AT_FILE(name),
            "--secrets takes at most %d values; store further secrets with decree import",
            SITE_SECRETS_MAX);
    }
    for (size_t i = 0; i < shapes.n; i++) {
        if (shape_of(&shapes.entries[i]).kind == SHAPE_TEMPLATE) {
            return err_at(reterr, -EINVAL, AT_LINE(name, shapes.entries[i].line),
                "a secret is never rendered. Put the value with !template into the site, "
                "and "
                "let it refer to the secret");
        }
    }
    reduce_shapes(&shapes, &read.shapes);
    if (read.values.n == 0 && !has_list(&read.shapes)) { /* as after a failed command in a pipe */
        return err_set(reterr, -EINVAL, "--secrets: %s has no values", path);
    }
    site_add_to_layer(ret, "/", name, &read);
    drop_hidden_names(&ret->values);
    drop_hidden_names(&ret->shapes);
    return 0;
}

/* ---- the secrets and the site ---- */

static int check_secret(
    const struct site *s, const struct tree_entry *e, struct bytes marks, struct err *reterr)
{
    const struct tree_entry *given = site_find_given(s, e->key);

    if (!secret_is_marked(marks, e->key) || site_is_reserved(layered_key_parse(e->key).setting)) {
        return text_refuse_key(reterr, e->key,
            "--secrets has this key, but it is not marked as secret; add a line \"secret = "
            "PREFIX\" to " SITE_CONF_FILE);
    }
    if (given == NULL) {
        return 0;
    }
    (void)text_refuse_key(reterr, e->key,
        "both the site and --secrets have this key; remove one of them, or move the site's value "
        "into " SITE_DEFAULTS_DIRECTORY "/");
    err_locate(reterr, AT_LINE(given->source, given->line));
    return -EINVAL;
}

int site_check_secrets(
    const struct site *s, struct shaped *secrets, struct bytes marks, struct err *reterr)
{
    for (size_t i = 0; i < secrets->values.n; i++) {
        if (check_secret(s, &secrets->values.entries[i], marks, reterr) < 0) {
            return -EINVAL;
        }
    }
    for (size_t i = 0; i < secrets->shapes.n; i++) {
        struct tree_entry *e = &secrets->shapes.entries[i];

        e->is_deleted = shape_is_keyless(shape_of(e)) && !secret_is_marked(marks, e->key);
    }
    (void)tree_sort(&secrets->shapes);
    return site_check_blanks(&secrets->values, marks, reterr);
}

/* Whether the layer of the value comes before the layer of the secret, or is the same. The order of
 * two groups is known only for a host. */
static bool comes_first(struct layered_key value, struct layered_key secret)
{
    if (secret.host.len > 0) {
        return bytes_eq(value.host, secret.host);
    }
    return value.host.len > 0 || secret.group.len == 0 || bytes_eq(value.group, secret.group);
}

static bool is_same_layer(struct layered_key a, struct layered_key b)
{
    return bytes_eq(a.host, b.host) && bytes_eq(a.group, b.group);
}

/* by_setting: each key is the setting of a secret, a NUL, and the key of the secret. Returns the
 * key of a secret among the keys that begin with `start`, if the entry of the site hides it; or
 * NULL. */
static const char *find_hidden(const struct tree *by_setting, struct bytes start,
    const struct tree_entry *e, bool hides_own_layer)
{
    const struct layered_key value = layered_key_parse(e->key);

    for (size_t i = tree_seek(by_setting, start);
        i < by_setting->n && bytes_starts_with(by_setting->entries[i].key, start); i++) {
        const char *setting = (const char *)by_setting->entries[i].key.data;
        const struct layered_key secret =
            layered_key_parse(bytes_str(setting + strlen(setting) + 1));

        if (comes_first(value, secret) && (hides_own_layer || !is_same_layer(value, secret))) {
            return setting + strlen(setting) + 1;
        }
    }
    return NULL;
}

/* Within a layer, a key wins against a shape, and an empty text gives way to the keys below it. */
static const char *find_hidden_by(
    const struct tree *by_setting, const struct tree_entry *e, bool is_text)
{
    const struct bytes setting = layered_key_parse(e->key).setting;
    _cleanup_free_ char *below = xasprintf("%s/", (const char *)setting.data);
    const char *secret =
        find_hidden(by_setting, bytes_make(setting.data, setting.len + 1), e, false);

    return secret != NULL ? secret : find_hidden(by_setting, bytes_str(below), e, is_text);
}

bool site_key_hides(struct bytes key, struct bytes secret)
{
    const struct layered_key a = layered_key_parse(key), b = layered_key_parse(secret);

    return bytes_eq(a.setting, b.setting) && comes_first(a, b) && !is_same_layer(a, b);
}

struct diagnostic site_describe_placeholder(const struct tree_entry *value, const char *secret)
{
    struct diagnostic d = diagnostic_make(AT_LINE(value->source, value->line),
        "this value hides the secret %s, so its hosts do not get the secret", secret);

    diagnostic_set_remedy_sentence(&d,
        "Remove the value, or move it into " SITE_DEFAULTS_DIRECTORY
        "/. A group's own secret belongs below /_group/GROUP/ in --secrets");
    return d;
}

void site_find_hidden_secrets(const struct site *s,
    void (*visit)(void *data, const struct tree_entry *value, const char *secret), void *data)
{
    _cleanup_tree_ struct tree by_setting = {0};
    _cleanup_strbuf_ struct strbuf key = {0};

    for (size_t i = 0; i < s->secrets.values.n; i++) {
        strbuf_clear(&key);
        strbuf_append_bytes(&key, layered_key_parse(s->secrets.values.entries[i].key).setting);
        strbuf_append_char(&key, '\0');
        strbuf_append_bytes(&key, s->secrets.values.entries[i].key);
        tree_add(&by_setting, (struct tree_entry){.key = strbuf_bytes(&key)});
    }
    (void)tree_sort(&by_setting);
    for (size_t i = 0; i < s->values.n && by_setting.n > 0; i++) {
        const struct tree_entry *e = &s->values.entries[i];
        const char *secret = find_hidden_by(&by_setting, e, e->value.len > 0);

        if (secret != NULL) {
            visit(data, e, secret);
        }
    }
    for (size_t i = 0; i < s->shapes.n && by_setting.n > 0; i++) {
        const struct tree_entry *e = &s->shapes.entries[i];
        const bool may_hide = shape_of(e).kind == SHAPE_NULL || shape_is_list(shape_of(e));
        const char *secret = may_hide ? find_hidden_by(&by_setting, e, false) : NULL;

        if (secret != NULL) {
            visit(data, e, secret);
        }
    }
}

/* ---- marks ---- */

static bool marks_any(struct bytes mark, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (secret_is_marked(mark, t->entries[i].key)) {
            return true;
        }
    }
    return false;
}

/* Compares the mark with as many parts of the key. Returns these parts, the caller's, or NULL. */
static char *near_miss(const char *mark, struct bytes setting)
{
    enum { DISTANCE_MAX = 1 };
    _cleanup_free_ char *parts = NULL;
    struct suggestion near = {0};
    size_t n_slashes = 0, end = 0;

    for (const char *c = mark; c[0] != '\0' && c[1] != '\0'; c++) {
        n_slashes += *c == '/';
    }
    while (end < setting.len && (setting.data[end] != '/' || n_slashes-- > 0)) {
        end++;
    }
    parts = xstrndup(
        (const char *)setting.data, end + (end < setting.len && mark[strlen(mark) - 1] == '/'));
    suggestion_offer(&near, mark, parts);
    return strcasecmp(mark, parts) == 0 || (near.best != NULL && near.distance <= DISTANCE_MAX)
        ? TAKE_PTR(parts)
        : NULL;
}

int site_check_marks(
    const struct site *s, const struct tree *secrets, struct bytes known, struct err *reterr)
{
    struct bytes rest = strbuf_bytes(&s->marks);

    for (size_t i = 0; i < s->n_marks; i++) {
        const struct bytes mark = bytes_cut(&rest, '\n');
        _cleanup_free_ char *text = xstrndup((const char *)mark.data, mark.len);
        const bool is_idle = !secret_is_marked(known, mark) && !marks_any(mark, &s->values) &&
            !marks_any(mark, secrets);

        for (const struct tree_entry *e = s->values.entries;
            is_idle && e < s->values.entries + s->values.n; e++) {
            _cleanup_free_ char *meant = near_miss(text, layered_key_parse(e->key).setting);

            if (meant != NULL && !secret_is_marked(known, e->key) &&
                !secret_is_marked(strbuf_bytes(&s->marks), e->key)) {
                return err_at(reterr, -EINVAL, AT_LINE(SITE_CONF_FILE, s->mark_lines[i]),
                    "%s marks no value, but %s has %s, which would be printed. "
                    "Correct the mark; or give its values with --secrets",
                    text, e->source, meant);
            }
        }
    }
    return 0;
}

int site_check_blanks(const struct tree *values, struct bytes marks, struct err *reterr)
{
    for (const struct tree_entry *e = values->entries; e < values->entries + values->n; e++) {
        if (e->is_blank && !site_is_default(e) && secret_is_marked(marks, e->key)) {
            /* YAML takes a password in braces for the name of an empty key. */
            return err_at(reterr, -EINVAL, AT_LINE(e->source, e->line),
                "this secret is empty. Put quotes around a value that begins with # or {, "
                "or write \"\" if you mean it");
        }
    }
    return 0;
}
