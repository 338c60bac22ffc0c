/* Compares the service files line by line. They contain no value, and so no secret. */
#include "service_diff.h"

#include <fnmatch.h>

#include "diff.h"
#include "escape.h"
#include "fleet_json.h"
#include "scope.h"
#include "v3.h"

#define SERVICE_FILE "*/conf.d/*.conf"

static bool reads(
    const struct site *site, const char *group, const char *service, struct bytes mark)
{
    const struct site_group *g = site_find_group(site, group);

    v3_for_each (key, json_object_get(g != NULL ? g->keys : NULL, service)) {
        const struct bytes scope = bytes_str(json_string_value(key));

        if (scope_covers(scope, mark) || bytes_starts_with(scope, mark)) {
            return true;
        }
    }
    return false;
}

static void add_new_secrets(const struct site *before, const struct site *after, const char *group,
    const char *service, struct strbuf *out)
{
    for (struct bytes rest = strbuf_bytes(&after->marks); rest.len > 0;) {
        const struct bytes mark = bytes_cut(&rest, '\n');

        if (mark.len > 0 && reads(after, group, service, mark) &&
            !reads(before, group, service, mark)) {
            _cleanup_free_ char *name = text_escaped(mark);

            strbuf_printf(out, "# it begins to read the secret %s\n", name);
        }
    }
}

/* As the user has written it, without the lines `keys` that Decree infers. NULL if it is absent. */
static const struct tree_entry *find_file(const struct site *site, struct bytes path)
{
    const struct tree_entry *e = tree_find(&site->without_keys, path);

    return e != NULL ? e : tree_find(&site->files, path);
}

static const char *action_of(const struct tree_entry *old, const struct tree_entry *new)
{
    if (old == NULL) {
        return "add";
    }
    return new == NULL ? "drop" : "change";
}

static void append_hunks(
    const struct tree_entry *old, const struct tree_entry *new, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf diff = {0};
    struct bytes lines;

    diff_unified((struct diff_side){"", old != NULL ? old->value : (struct bytes){0}},
        (struct diff_side){"", new != NULL ? new->value : (struct bytes){0}}, &diff);
    lines = strbuf_bytes(&diff);
    (void)bytes_cut(&lines, '\n'); /* the labels */
    (void)bytes_cut(&lines, '\n');
    strbuf_append_bytes(out, lines);
}

static void compare(
    const struct site *before, const struct site *after, struct bytes path, json_t *rows)
{
    const struct tree_entry *old = find_file(before, path), *new = find_file(after, path);
    const char *text = (const char *)path.data, *file = strrchr(text, '/') + 1;
    _cleanup_free_ char *group = xstrndup(text, strcspn(text, "/"));
    _cleanup_free_ char *service = xstrndup(file, strlen(file) - strlen(".conf"));
    _cleanup_strbuf_ struct strbuf diff = {0};

    append_hunks(old, new, &diff);
    add_new_secrets(before, after, group, service, &diff);
    if (diff.len > 0) {
        (void)json_array_append_new(rows,
            json_pack("{s:s, s:o, s:o}", "action", action_of(old, new), "service",
                json_sprintf("%s/%s", group, service), "diff", text_json(strbuf_cstr(&diff))));
    }
}

void service_diff_add(const struct site *before, const struct site *after, json_t *rows)
{
    _cleanup_tree_ struct tree paths = {0};
    const struct site *const sites[] = {before, after};

    for (size_t k = 0; k < ARRAY_SIZE(sites); k++) {
        for (size_t i = 0; i < sites[k]->files.n; i++) {
            const struct bytes path = sites[k]->files.entries[i].key;

            if (fnmatch(SERVICE_FILE, (const char *)path.data, FNM_PATHNAME) == 0) {
                tree_add(&paths, (struct tree_entry){.key = path});
            }
        }
    }
    (void)tree_sort(&paths);
    for (size_t i = 0; i < paths.n; i++) {
        compare(before, after, paths.entries[i].key, rows);
    }
}
