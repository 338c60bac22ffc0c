/* `site diff --rendered` renders each host from both sites, and compares its files.
 *
 * Hosts share a difference if the same lines change in the same section. The lines around them may
 * name the host, so they do not count, and come from the first host. A diff is made first, and
 * masked afterwards: so the line of a changed secret shows. */
#include "diagnostic_map.h"
#include "escape.h"
#include "host_files.h"
#include "made_up_catalog.h"
#include "replace.h"
#include "scope.h"
#include "service_diff.h"
#include "v3.h"

struct comparison {
    struct offline older, newer;
    struct strbuf marks;
    json_t *diffs;    /* borrowed */
    json_t *distinct; /* the same rows, by what makes them distinct */
    struct diagnostic_map mistakes, warnings;
    size_t n_files;

    /* Of the current host. */
    const struct host_facts *host;
    struct host_files before, after;
    struct mask mask;
    bool has_mask;
};

static const char *name_of(const struct comparison *c)
{
    return c->newer.has_roster ? c->host->name : c->host->groups[0];
}

/* ---- failures ---- */

static void add_warning(struct comparison *c, const char *context, const struct diagnostic *error)
{
    _cleanup_diagnostic_ struct diagnostic warning = diagnostic_copy(error);

    diagnostic_add_context(&warning, context);
    diagnostic_map_add(&c->warnings, &warning, name_of(c));
}

/* A group alone may lack the values that each of its hosts has in a file of its own. */
static bool may_lack_values(const struct offline *o)
{
    return !o->has_roster &&
        tree_has_at_or_below(&o->site.files, BYTES_LITERAL(SITE_HOSTS_DIRECTORY));
}

static void report_failures(struct comparison *c)
{
    const struct tree *before = &c->before.failed, *after = &c->after.failed;

    for (size_t i = 0; i < before->n; i++) {
        add_warning(c, "in the old site", &c->before.errors.all[before->entries[i].revision]);
    }
    for (size_t i = 0; i < after->n; i++) {
        const struct diagnostic *error = &c->after.errors.all[after->entries[i].revision];

        if (after->entries[i].is_skipped || may_lack_values(&c->newer)) {
            add_warning(c, "not compared", error);
        } else {
            diagnostic_map_add(&c->mistakes, error, name_of(c));
        }
    }
    for (size_t i = 0; i < c->after.config.n_faults; i++) {
        diagnostic_map_add(&c->mistakes, &c->after.config.faults[i].parts, name_of(c));
    }
}

/* ---- rows ---- */

/* The length of the diff's own signs at the start of a line. */
static size_t sign_bytes(struct bytes line)
{
    return line.len > 0 && strchr("@#\\", line.data[0]) == NULL ? 1 : line.len;
}

/* A file may have a secret that another service of the host reads. */
static void apply_mask(struct comparison *c, struct bytes text, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf contents = {0}, masked = {0};
    struct bytes rest;

    if (!c->has_mask && c->mask.marks.len > 0) {
        host_files_fill_mask(&c->before, &c->mask);
        host_files_fill_mask(&c->after, &c->mask);
    }
    c->has_mask = true;
    for (rest = text; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        strbuf_append_bytes(&contents, bytes_skip(line, sign_bytes(line)));
        strbuf_append_char(&contents, '\n');
    }
    mask_apply(&c->mask, strbuf_bytes(&contents), &masked);
    for (rest = strbuf_bytes(&masked); text.len > 0;) {
        const struct bytes line = bytes_cut(&text, '\n');

        strbuf_append(out, line.data, sign_bytes(line));
        strbuf_append_bytes(out, bytes_cut(&rest, '\n'));
        strbuf_append_char(out, '\n');
    }
}

static json_t *text_of(struct bytes text)
{
    _cleanup_strbuf_ struct strbuf escaped = {0};
    json_t *plain = json_stringn(text.len > 0 ? (const char *)text.data : "", text.len);

    while (plain == NULL && text.len > 0) { /* it is not UTF-8 */
        text_escape(&escaped, bytes_cut(&text, '\n'));
        strbuf_append_char(&escaped, '\n');
    }
    return plain != NULL ? plain : json_string(strbuf_cstr(&escaped));
}

/* Returns the dest as its section has it, with SITE_HOST_WORD; or NULL if it has no such word. The
 * name of the host may also stand elsewhere in the path. The caller frees the result. */
static char *written_dest(const json_t *dests, const char *dest, const char *host)
{
    const char *at = strstr(dest, host);
    _cleanup_free_ char *written = at != NULL ? text_replace(dest, host, SITE_HOST_WORD) : NULL;

    while (written != NULL && json_object_get(dests, written) == NULL) {
        free(TAKE_PTR(written));
        if (at != NULL) {
            written =
                xasprintf("%.*s" SITE_HOST_WORD "%s", (int)(at - dest), dest, at + strlen(host));
            at = strstr(at + 1, host);
        }
    }
    return TAKE_PTR(written);
}

/* Returns the path under which hosts can share the file. The caller frees it. */
static char *shared_dest(const struct comparison *c, const struct site *site, struct host_file v)
{
    _cleanup_free_ char *written =
        written_dest(site_find_group(site, v.s->group)->dests, v.f->file->dest, c->host->name);

    if (written == NULL) {
        return xstrdup(v.f->dest);
    }
    return text_replace(written, SERVICE_SET_NAME, v.f->member != NULL ? v.f->member : "");
}

static void add_row(struct comparison *c, const struct site *site, struct host_file v,
    const char *action, struct bytes diff)
{
    _cleanup_free_ char *dest = shared_dest(c, site, v);
    _cleanup_strbuf_ struct strbuf id = {0};
    json_t *row;

    strbuf_printf(&id, "%s/%s\n%s\n", v.s->group, v.s->name, dest);
    for (struct bytes rest = diff; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (line.len > 0 && line.data[0] != ' ' && line.data[0] != '@') {
            strbuf_printf(&id, "%.*s\n", (int)line.len, (const char *)line.data);
        }
    }
    row = json_object_get(c->distinct, strbuf_cstr(&id));
    if (row == NULL) {
        row = json_pack("{s:s, s:o, s:o, s:[], s:[], s:o}", "action", action, "dest",
            text_of(bytes_str(dest)), "service", json_sprintf("%s/%s", v.s->group, v.s->name),
            "hosts", "groups", "diff", text_of(diff));
        (void)json_array_append(c->diffs, row);
        (void)json_object_set_new_nocheck(c->distinct, strbuf_cstr(&id), row);
    }
    json_array_append_new(
        json_object_get(row, c->newer.has_roster ? "hosts" : "groups"), json_string(name_of(c)));
}

static void compare_file(struct comparison *c, struct bytes dest)
{
    const struct host_file before = host_files_find(&c->before, dest);
    const struct host_file after = host_files_find(&c->after, dest);
    _cleanup_strbuf_ struct strbuf diff = {0}, masked = {0};

    if (after.f == NULL && tree_find(&c->after.failed, bytes_str(before.s->name)) != NULL) {
        return;
    }
    if (after.f != NULL && after.f->is_left_out) {
        return;
    }
    c->n_files++;
    host_file_diff(before, after, &diff);
    if (diff.len == 0) {
        return;
    }
    apply_mask(c, strbuf_bytes(&diff), &masked);
    if (after.f == NULL) {
        add_row(c, &c->older.site, before, "drop", strbuf_bytes(&masked));
    } else {
        add_row(
            c, &c->newer.site, after, before.f == NULL ? "add" : "change", strbuf_bytes(&masked));
    }
}

/* ---- hosts ---- */

static void compare_host(struct comparison *c, const struct host_facts *host)
{
    _cleanup_tree_ struct tree dests = {0};

    c->host = host;
    c->mask = (struct mask){.marks = strbuf_bytes(&c->marks)};
    c->has_mask = false;
    host_files_init(&c->before, &c->older, host);
    host_files_init(&c->after, &c->newer, host);
    report_failures(c);
    tree_add_all(&dests, &c->before.dests);
    tree_add_all(&dests, &c->after.dests);
    for (size_t i = 0; i < dests.n; i++) {
        compare_file(c, dests.entries[i].key);
    }
    host_files_deinit(&c->before);
    host_files_deinit(&c->after);
    mask_deinit(&c->mask);
}

static void compare_listed(struct comparison *c, const json_t *listed)
{
    const char *groups[SITE_HOST_GROUPS_MAX];
    struct host_facts host = {.name = v3_text(listed, "host"),
        .address = v3_text(listed, "address"),
        .labels = v3_text(listed, "labels"),
        .groups = groups};

    v3_for_each (group, json_object_get(listed, "groups")) {
        if (json_is_string(group) && host.n_groups < ARRAY_SIZE(groups)) {
            groups[host.n_groups++] = json_string_value(group);
        }
    }
    if (host.n_groups > 0 && host.name[0] != '\0') {
        compare_host(c, &host);
    }
}

/* skipped: its groups have been compared; or NULL. */
static void compare_groups(
    struct comparison *c, const struct site *site, const struct site *skipped)
{
    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        const char *groups[] = {g->name};

        if (skipped == NULL || site_find_group(skipped, g->name) == NULL) {
            compare_host(
                c, &(struct host_facts){.name = SITE_ANY_HOST, .groups = groups, .n_groups = 1});
        }
    }
}

/* Without the hosts, nobody knows which services get the values or copies of a host, or the values
 * of a group without services. */
static void name_unplaced_files(
    const struct site *site, const struct site *other, struct findings *f)
{
    for (size_t i = 0; i < site->files.n; i++) {
        const struct tree_entry *e = &site->files.entries[i],
                                *same = tree_find(&other->files, e->key);
        const char *path = (const char *)e->key.data;
        _cleanup_free_ char *top = xstrndup(path, strcspn(path, "/"));
        _cleanup_free_ char *hidden = site_shared_path(path);
        const struct site_group *g = site_find_group(site, top);

        if (same != NULL && bytes_eq(same->value, e->value)) {
            continue;
        }
        if (g != NULL ? g->config->n == 0 || hidden != NULL
                      : strcmp(top, SITE_HOSTS_DIRECTORY) == 0) {
            (void)diagnostics_add(
                &f->warnings, NOWHERE, "%s has changed; to see its effect, add --hosts", path);
        }
    }
}

static bool has_permission(const struct site_group *g, const char *key)
{
    const json_t *scopes;
    const char *service;

    json_object_foreach(g != NULL ? g->keys : NULL, service, scopes)
    {
        v3_for_each (scope, scopes) {
            if (scope_covers(bytes_str(json_string_value(scope)), bytes_str(key))) {
                return true;
            }
        }
    }
    return false;
}

/* A deployer's apply would fail only after the merge. */
static void note_new_permissions(struct comparison *c, const struct site_group *g)
{
    const struct site_group *older = site_find_group(&c->older.site, g->name);

    for (size_t i = 0; i < g->config->n; i++) {
        const struct service *s = g->config->services[i];
        bool is_new = older == NULL;

        v3_for_each (key, json_object_get(g->keys, s->name)) {
            is_new = is_new || !has_permission(older, json_string_value(key));
        }
        if (is_new) {
            offline_note(
                &c->newer, s, "whether root must apply this version, to grant new permissions");
        }
    }
}

/* Otherwise only stand-ins reach the files, and the renders for the masks are needless. */
static bool has_secrets(const struct offline *o, struct bytes marks)
{
    for (size_t i = 0; i < o->site.values.n; i++) {
        if (secret_is_marked(marks, o->site.values.entries[i].key)) {
            return true;
        }
    }
    return o->has_secrets;
}

static void compare_all(struct comparison *c, const json_t *hosts, struct findings *f)
{
    strbuf_append_bytes(&c->marks, strbuf_bytes(&c->older.site.marks));
    strbuf_append_bytes(&c->marks, strbuf_bytes(&c->newer.site.marks));
    if (!has_secrets(&c->older, strbuf_bytes(&c->marks)) &&
        !has_secrets(&c->newer, strbuf_bytes(&c->marks))) {
        strbuf_clear(&c->marks);
    }
    v3_for_each (host, json_object_get(hosts, "hosts")) {
        compare_listed(c, host);
    }
    if (hosts == NULL) {
        compare_groups(c, &c->newer.site, NULL);
        compare_groups(c, &c->older.site, &c->newer.site);
        name_unplaced_files(&c->newer.site, &c->older.site, f);
        name_unplaced_files(&c->older.site, &c->newer.site, f);
    }
    for (size_t i = 0; i < c->newer.site.n_groups; i++) {
        note_new_permissions(c, &c->newer.site.groups[i]);
    }
    diagnostic_map_list(&c->mistakes, "", &f->mistakes);
    diagnostic_map_list(&c->warnings, "", &f->warnings);
    f->n_files = c->n_files;
}

struct findings site_diff_rendered(
    const char *older, const struct site_input *input, json_t *ret_diffs, json_t *ret_services)
{
    json_auto_t *distinct = json_object();
    struct comparison c = {.older.hides_time = true,
        .newer.hides_time = true,
        .diffs = ret_diffs,
        .distinct = distinct};
    struct findings f = {};
    const struct site_input older_input = {older, input->secrets, input->hosts, input->cluster};
    _cleanup_err_ struct err e = {0};

    if (offline_read(&c.newer, input, true, &e) < 0) {
        (void)diagnostics_add_copy(&f.mistakes, e.parts);
    } else if (offline_read_older(&c.older, &older_input, &c.newer, &e) < 0) {
        err_prefix(&e, "in the old site");
        (void)diagnostics_add_copy(&f.mistakes, e.parts);
    } else if (c.newer.site.faults.n > 0) {
        diagnostics_add_all(&f.mistakes, &c.newer.site.faults);
    } else {
        made_up_catalog_add(&c.older, input->hosts);
        made_up_catalog_add(&c.newer, input->hosts);
        compare_all(&c, input->hosts, &f);
        service_diff_add(&c.older.site, &c.newer.site, ret_services);
    }
    f.unknown = json_incref(c.newer.unknown);
    findings_locate(&f, &c.newer.site, input->directory);
    offline_deinit(&c.older);
    offline_deinit(&c.newer);
    strbuf_deinit(&c.marks);
    diagnostic_map_deinit(&c.mistakes);
    diagnostic_map_deinit(&c.warnings);
    return f;
}
