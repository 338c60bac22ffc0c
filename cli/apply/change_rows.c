/* Makes the rows of a change set: first the files, then the values, and then the permissions. */
#include "change_rows.h"

#include "catalog_keys.h"
#include "escape.h"
#include "list_diff.h"
#include "scope.h"
#include "shape.h"
#include "site_diff.h"
#include "value_origins.h"

static struct bytes marks_of(const struct changeset *c)
{
    return bytes_make(c->marks.data, c->marks.len);
}

/* ---- groups and files ---- */

static void add_empty_rosters(
    const struct changeset *c, const struct site_group *g, struct strbuf *text)
{
    const json_t *unused;
    const char *name;

    json_object_foreach(g->listed, name, unused)
    {
        if (!snapshot_group(c->store, name)->has_hosts) {
            strbuf_printf(text, "The group %s has no host, so groupHosts lists none for %s.\n",
                name, g->name);
        }
    }
}

/* Shows the signer the group's list of given-up files (given_up.h) if no trusted version has this
 * list. The new version copies its lines, and the store could have forged them. */
static void add_adopted_rules(
    const struct changeset *c, const struct site_group *g, struct strbuf *text)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GIVEN_UP, g->name);
    const struct tree_entry *last = tree_find(&c->store->last.files, bytes_str(path));
    const struct site *site = c->signing.base == &c->signing.older ? c->signing.base : NULL;
    const struct tree_entry *base = site != NULL ? tree_find(&site->files, bytes_str(path)) : NULL;

    if (last != NULL && !same_value(last, base)) {
        strbuf_printf(text,
            "adopt    group %s: the store's rules for removing files; off means: only where its "
            "`when` is false",
            g->name);
        site_diff_lines(base != NULL ? base->value : (struct bytes){0}, last->value, text);
        strbuf_append_char(text, '\n');
    }
}

static void add_given_up(const struct file_change *f, struct apply_result *to)
{
    static const char *const remarks[] = {[FILE_REMOVED] = "",
        [FILE_KEPT] = "",
        [FILE_KEPT_UNASKED] = ", unless you add --remove-files",
        [FILE_KEPT_AS_BEFORE] = ", as it was in that version"};
    const char *action = f->fate == FILE_REMOVED ? "remove" : "keep";

    json_array_append_new(to->given_up,
        json_pack("{s:s, s:s, s:s}", "action", action, "group", f->group, "dest", f->dest));
    if (!f->keeps_all_files) {
        strbuf_printf(
            &to->text, "%-8s group %s: %s%s\n", action, f->group, f->dest, remarks[f->fate]);
    }
}

static void add_files(const struct changeset *c, struct apply_result *to)
{
    const struct site *site = &c->site;

    for (size_t i = 0; i < site->n_groups; i++) {
        add_empty_rosters(c, &site->groups[i], &to->text);
    }
    for (size_t i = 0; i < site->n_groups && c->signing.is_on && !c->signing.trusts_last; i++) {
        add_adopted_rules(c, &site->groups[i], &to->text);
    }
    site_diff_files(&c->store->last, site, true, to->files, &to->text);
    for (size_t i = 0; i < c->n_files; i++) {
        add_given_up(&c->files[i], to);
    }
    for (size_t i = 0; i < c->kept_services.n; i++) {
        strbuf_printf(&to->text,
            "keep     service %s, with its values: it has left the directory, and --prune removes "
            "it\n",
            c->kept_services.items[i]);
    }
}

/* ---- values ---- */

/* The changes within a long list share their rows. */
static void add_value(struct value_origins *origins, struct key_change k, const char *action,
    struct list_diff *lists, json_t *rows)
{
    const struct changeset *c = origins->c;
    _cleanup_strbuf_ struct strbuf row = {0};
    const struct site *site = k.after != NULL ? &c->site : &c->store->last;
    const bool is_plain = action == NULL && !secret_is_marked(marks_of(c), k.key);
    const struct bytes list =
        is_plain ? shapes_list_around(&site->shapes, k.key) : (struct bytes){0};

    if (!bytes_starts_with(k.key, lists->list)) {
        list_diff_end(lists);
    }
    site_diff_value(k, action, marks_of(c), rows, &row);
    value_origins_add(origins, k, strbuf_bytes(&row),
        json_array_get(rows, json_array_size(rows) - 1), list_diff_row(lists, list));
}

static void add_secret(
    const struct changeset *c, const struct value_change *v, struct apply_result *to)
{
    _cleanup_free_ char *name = text_escaped(v->k.key);

    if (v->action == VALUE_SECRET_ADOPTED) {
        strbuf_printf(
            &to->text, "adopt    %s  " SECRET_MASK ", which the store has already\n", name);
    } else if (v->action == VALUE_SECRET_RETYPED) {
        site_diff_value(v->k, NULL, v->k.key, to->values, &to->text);
        strbuf_append_str(&to->text,
            shapes_find(&c->site.secrets.shapes, v->k.key).kind == SHAPE_BOOL
                ? "    a text becomes a boolean\n"
                : "    a boolean becomes a text\n");
    } else {
        site_diff_value(v->k, "keep", v->k.key, to->values, &to->text);
    }
}

static void add_roster(const struct value_change *v, struct strbuf *text)
{
    const struct layered_key k = layered_key_parse(v->k.key);

    strbuf_printf(text, "change   group %.*s: the hosts of %s", (int)k.group.len,
        (const char *)k.group.data, (const char *)k.setting.data + strlen(SITE_ROSTERS));
    site_diff_lines(v->earlier, v->k.after->value, text);
    strbuf_append_char(text, '\n');
}

static void add_derived(const struct value_change *v, struct strbuf *text)
{
    const struct layered_key k = layered_key_parse(v->k.key);
    const struct bytes name = k.host.len > 0 ? k.host : k.group;

    strbuf_printf(text, "change   %s %.*s: %s\n", k.host.len > 0 ? "host" : "group", (int)name.len,
        (const char *)name.data,
        bytes_is(k.setting, SITE_SHAPES) ? "the types of values, or empty lists and maps"
                                         : "the signed list of its values");
}

static void add_values(const struct changeset *c, enum row_form form, struct apply_result *to)
{
    struct value_origins origins = {c, .form = form};
    _cleanup_strbuf_ struct strbuf derived = {0};
    struct list_diff lists = {.before = &c->store->keys.values,
        .after = &c->site.values,
        .marks = marks_of(c),
        .out = &to->text};

    for (const struct value_change *v = c->values; v < c->values + c->n_values; v++) {
        switch (v->action) {
        case VALUE_WRITTEN:
            add_value(&origins, v->k, NULL, &lists, to->values);
            break;
        case VALUE_CONFLICT:
        case VALUE_KEPT:
            add_value(
                &origins, v->k, v->action == VALUE_KEPT ? "keep" : "conflict", &lists, to->values);
            break;
        case VALUE_ROSTER:
            add_roster(v, &to->text);
            break;
        case VALUE_DERIVED:
            add_derived(v, &derived);
            break;
        default:
            add_secret(c, v, to);
        }
    }
    list_diff_end(&lists);
    /* Show derived keys only if there is no other row, since other rows mostly explain them. */
    if (to->text.len == 0) {
        strbuf_append_bytes(&to->text, strbuf_bytes(&derived));
    }
}

/* ---- permissions ---- */

/* Returns whether this permission gets a row of its own. A key has none if the list also has the
 * prefix below it. */
static bool has_row(struct texts keys, const char *key)
{
    _cleanup_free_ char *below = scope_below(key);

    return permission_is_prefix(key) || !texts_have(keys, below);
}

static bool announces(const char *key)
{
    return bytes_starts_with(bytes_str(key), BYTES_LITERAL(CATALOG_ANNOUNCE));
}

/* Returns the key, or the name of the catalog service for a permission to announce. The caller
 * frees it. */
static char *subject_of(const char *key)
{
    if (!announces(key)) {
        return xstrdup(key);
    }
    return xstrndup(key + strlen(CATALOG_ANNOUNCE), strlen(key) - strlen(CATALOG_ANNOUNCE "/"));
}

static void add_permissions(
    const char *action, const char *group, struct texts keys, struct apply_result *to)
{
    for (size_t i = 0; i < keys.n; i++) {
        const char *right = announces(keys.items[i]) ? "announce" : "read";
        _cleanup_free_ char *subject = subject_of(keys.items[i]);

        if (has_row(keys, keys.items[i])) {
            json_array_append_new(to->rights,
                json_pack("{s:s, s:s, s:s}", "action", action, "group", group, right, subject));
            strbuf_printf(&to->text, "%-8s group %s: the permission to %s %s\n", action, group,
                right, subject);
        }
    }
}

void change_rows_explain_grants(const struct role_change *change, struct strbuf *text)
{
    for (size_t i = 0; i < change->grants.n; i++) {
        const char *key = change->grants.items[i];
        _cleanup_free_ char *subject = subject_of(key);

        if (has_row(change->grants, key)) {
            strbuf_printf(text, "The hosts of the group %s need to %s %s.\n", change->group,
                announces(key) ? "announce" : "read the values in", subject);
        }
    }
}

void change_rows_add(const struct changeset *c, enum row_form form, struct apply_result *to)
{
    for (size_t i = 0; i < c->kept_services.n; i++) {
        json_array_append_new(to->kept_services, text_json(c->kept_services.items[i]));
    }
    if (c->has_site) {
        add_files(c, to);
        add_values(c, form, to);
    }
    for (const struct role_change *r = c->roles.all; r < c->roles.all + c->roles.n; r++) {
        add_permissions("grant", r->group, r->grants, to);
        add_permissions("revoke", r->group, r->revocations, to);
    }
}
