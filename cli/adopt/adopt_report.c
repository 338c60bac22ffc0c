/* Prints the shared, differing and omitted files, and then the next command.
 * Each function adds its part to the text and to the JSON. */
#include "adopt_state.h"
#include "progress.h"
#include "table.h"

enum { SHARED_LINES_MAX = 20, LACKING_LINES_MAX = 20 };

struct report {
    const struct adopt *a;
    json_t *json;
    struct strbuf text;
};

/* ---- paths ---- */

/* by_host: {HOST: a text}. Returns {TEXT: [HOST, …]}, the caller's. */
static json_t *hosts_by_text(json_t *by_host)
{
    json_t *by_text = json_object();
    const json_t *text;
    const char *host;

    json_object_foreach(by_host, host, text)
    {
        names_add(by_text, json_string_value(text), host);
    }
    return by_text;
}

/* The adoption has named the empty directories, so a later fetch does not repeat them. */
static bool is_old_news(const struct report *r, const char *reason)
{
    return r->a->owner.service != NULL && strcmp(reason, ORIGINALS_EMPTY_DIRECTORY) == 0;
}

/* names_all: also if it holds for each surveyed host. */
static void add_row(struct report *r, const char *label, const char *path, json_t *by_host,
    bool names_all, json_t *rows)
{
    json_auto_t *by_text = hosts_by_text(by_host);
    _cleanup_free_ char *escaped = text_escaped(bytes_str(path));
    const char *reason;
    json_t *hosts;

    json_object_foreach(by_text, reason, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts);

        json_array_append_new(
            rows, json_pack("{s:s, s:O, s:s}", "path", escaped, "hosts", hosts, "reason", reason));
        if (label == NULL || is_old_news(r, reason)) {
            continue;
        }
        strbuf_printf(&r->text, "%-8s %s", label, escaped);
        if (names_all || json_array_size(hosts) < r->a->x.n_servers) {
            strbuf_printf(&r->text, "  on %s", names);
        }
        strbuf_printf(&r->text, "%s%s\n", reason[0] != '\0' ? ": " : "", reason);
    }
}

/* paths: {PATH: {HOST: a text}}. label NULL: only in the JSON. */
static void add_rows(
    struct report *r, const char *label, const char *field, json_t *paths, bool names_all)
{
    json_t *rows = json_array(), *by_host;
    const char *path;

    json_object_foreach(paths, path, by_host)
    {
        add_row(r, label, path, by_host, names_all, rows);
    }
    (void)json_object_set_new(r->json, field, rows);
}

static void name_shared(struct report *r, const struct adoption *a)
{
    json_t *paths = a->paths[ADOPTED_SHARED];
    const json_t *unused;
    const char *path;
    size_t n = 0;

    json_object_foreach(paths, path, unused)
    {
        if (n++ < SHARED_LINES_MAX) {
            strbuf_append_str(&r->text, "shared   ");
            text_escape(&r->text, bytes_str(path));
            strbuf_append_char(&r->text, '\n');
        }
    }
    if (n > SHARED_LINES_MAX) {
        strbuf_printf(&r->text, "shared   %zu more in %s/\n", n - SHARED_LINES_MAX, a->source_path);
    }
    add_rows(r, NULL, "shared", paths, false);
}

/* Adds the reasons of a server to paths, which is {PATH: {HOST: a text}}. */
static void add_reasons(json_t *paths, const struct server *s, struct tree *reasons)
{
    (void)tree_sort(reasons);
    for (size_t i = 0; i < reasons->n && s->why_skipped == NULL; i++) {
        const char *path = (const char *)reasons->entries[i].key.data;

        if (json_object_get(paths, path) == NULL) {
            (void)json_object_set_new_nocheck(paths, path, json_object());
        }
        field_set_text(json_object_get(paths, path), s->survey.host,
            (const char *)reasons->entries[i].value.data);
    }
}

static void name_left_out(struct report *r, const struct adoption *a)
{
    const size_t n_shipped = json_object_size(a->paths[ADOPTED_SHIPPED]);
    json_auto_t *paths = json_object();

    for (struct server *s = r->a->x.servers; s < r->a->x.servers + r->a->x.n_servers; s++) {
        add_reasons(paths, s, &s->survey.originals.left_out);
    }
    add_rows(r, "left out", "left_out", paths, false);
    add_rows(r, NULL, "shipped", a->paths[ADOPTED_SHIPPED], false);
    if (n_shipped > 0) {
        strbuf_printf(&r->text, "left out %zu file%s as packages ship %s\n", n_shipped,
            n_shipped == 1 ? "" : "s", n_shipped == 1 ? "it" : "them");
    }
}

/* ---- a new host ---- */

static void name_own_paths(struct report *r, const struct adoption *a)
{
    json_auto_t *paths = json_array();
    _cleanup_free_ char *names = NULL;
    const json_t *unused;
    const char *path;

    json_object_foreach(a->paths[ADOPTED_OWN], path, unused)
    {
        _cleanup_free_ char *escaped = text_escaped(bytes_str(path));

        json_array_append_new(paths, json_string(escaped));
    }
    names = names_brief(paths);
    if (json_array_size(paths) > 0) {
        strbuf_printf(&r->text, "A new host would lack %s.\n", names);
    }
}

static void name_outside_paths(struct report *r)
{
    json_auto_t *paths = json_object();
    json_t *by_host;
    const char *path;
    size_t n = 0;

    for (struct server *s = r->a->x.servers; s < r->a->x.servers + r->a->x.n_servers; s++) {
        add_reasons(paths, s, &s->survey.lacking);
    }
    add_rows(r, NULL, "lacking", paths, false);
    json_object_foreach(paths, path, by_host)
    {
        const json_t *first = json_object_iter_value(json_object_iter(by_host));
        _cleanup_free_ char *escaped = text_escaped(bytes_str(path));
        _cleanup_free_ char *what =
            text_escaped(bytes_str(first != NULL ? json_string_value(first) : ""));

        if (n++ < LACKING_LINES_MAX) {
            strbuf_printf(&r->text, "A new host would lack %s, %s.\n", escaped, what);
        }
    }
    if (n > LACKING_LINES_MAX) {
        strbuf_printf(
            &r->text, "It would lack %zu more paths; -o json lists them.\n", n - LACKING_LINES_MAX);
    }
    strbuf_append_str(&r->text, n > 0 ? "Create such a path in a setup, or adopt it too.\n" : "");
}

static void suggest_lines(struct report *r, const struct server *first)
{
    const struct adopted_program *p = &first->survey.program;
    const bool has_unit = adopted_program_needs_unit(p);

    if (!first->adoption.has_units && (p->setup != NULL || has_unit)) {
        strbuf_append_str(&r->text, "For a new host, remove the # before ");
        strbuf_append_str(&r->text, p->setup != NULL ? "setup" : "");
        if (has_unit) {
            strbuf_printf(&r->text, "%s[unit %s]", p->setup != NULL ? " and " : "", p->unit);
        }
        strbuf_printf(&r->text, " in %s.\n", first->adoption.conf_path);
    }
    strbuf_append_str(&r->text, "Adoption takes no users, and nothing outside its path.\n");
}

static void name_paths(struct report *r, struct adoption *a)
{
    name_shared(r, a);
    add_rows(r, "differs", "differs", a->paths[ADOPTED_DIFFERS], true);
    add_rows(r, "own", "own", a->paths[ADOPTED_OWN], true);
    add_rows(r, "secret", "private", a->paths[ADOPTED_SECRET], false);
    add_rows(r, "removed", "removed", a->paths[ADOPTED_REMOVED], false);
    name_left_out(r, a);
    add_rows(r, "conflict", "conflicts", a->paths[ADOPTED_UNAPPLIED], true);
    if (json_object_size(a->paths[ADOPTED_UNAPPLIED]) > 0) {
        strbuf_append_str(&r->text,
            "A file with a conflict is not fetched, since the site has an edit of it that is not\n"
            "applied yet. Copy the host's change into the site, or undo your edit and fetch "
            "again.\n");
    }
    init_report_other_owners(a, r->json, &r->text);
    name_own_paths(r, a);
    if (a->n_files > 0) {
        name_outside_paths(r);
    }
}

/* ---- hosts ---- */

static void name_hosts(struct report *r)
{
    const struct init *x = &r->a->x;
    json_t *read = json_array(), *skipped = json_array();

    for (const struct server *s = x->servers; s < x->servers + x->n_servers; s++) {
        if (s->why_skipped != NULL) {
            strbuf_printf(&r->text, "skipped  %s: %s\n", s->survey.host, s->why_skipped);
            json_array_append_new(
                skipped, json_pack("{s:s, s:s}", "host", s->survey.host, "reason", s->why_skipped));
        } else {
            json_array_append_new(read, json_string(s->survey.host));
        }
    }
    (void)json_object_set_new(r->json, "hosts", read);
    (void)json_object_set_new(r->json, "skipped", skipped);
}

static void name_unread(struct report *r)
{
    const struct adopt *a = r->a;
    const struct texts unread = {(char *const *)a->unread.items, a->unread.n};
    _cleanup_free_ char *names = texts_brief(unread);

    if (a->store_error.code != 0) {
        strbuf_printf(&r->text,
            "No cluster answers, so look yourself for further hosts of the group %s.\n",
            a->x.request.group);
        return;
    }
    (void)json_object_set_new(r->json, "unread", texts_json(unread));
    if (unread.n > 0 && a->owner.service == NULL) {
        strbuf_printf(&r->text,
            "warning: the group %s also has %s, which would get the shared files.\n"
            "To keep their files too, repeat this command with all hosts.\n",
            a->x.request.group, names);
    } else if (unread.n > 0) {
        strbuf_printf(
            &r->text, "The shared files stay as they are, since the group also has %s.\n", names);
    }
}

/* ---- the whole ---- */

static void name_files(struct report *r)
{
    struct server *first = r->a->x.servers;

    field_set_text(r->json, "service", first->adoption.service);
    field_set_text(r->json, "path", r->a->path);
    (void)json_object_set_new(r->json, "files", json_integer((json_int_t)first->adoption.n_files));
    name_paths(r, &first->adoption);
    if (r->a->owner.service == NULL) {
        if (r->a->x.n_servers > 1) { /* a file with the name of its host differs anyway */
            tree_deinit(&first->survey.of_host);
        }
        init_report_own_names(&first->survey, r->json, &r->text);
        init_report_service(first, r->json, &r->text);
        suggest_lines(r, first);
    }
    name_unread(r);
}

static void name_crontabs(struct report *r)
{
    const struct init *x = &r->a->x;
    json_t *all = json_array();

    for (const struct server *s = x->servers; s < x->servers + x->n_servers; s++) {
        json_t *crontab;

        if (s->why_skipped != NULL) {
            continue;
        }
        crontab = json_object();
        strbuf_printf(&r->text, "On %s:\n", s->survey.host);
        field_set_text(crontab, "service", s->move.n_jobs > 0 ? s->adoption.service : NULL);
        init_report_jobs(s, crontab, &r->text);
        json_array_append_new(all, crontab);
    }
    (void)json_object_set_new(r->json, "crontabs", all);
    if (x->files.n > 0) {
        init_report_job_rules(&r->text);
    }
}

int adopt_report(struct cli *cli, struct adopt *a)
{
    struct report r = {.a = a, .json = json_pack("{s:s}", "group", a->x.request.group)};
    const bool has_written = a->x.files.n + a->x.new_secrets.n > 0;
    int code;

    name_hosts(&r);
    if (a->x.request.wants_jobs) {
        name_crontabs(&r);
    } else {
        name_files(&r);
    }
    (void)json_object_set_new(r.json, "written", json_boolean(has_written));
    if (has_written) {
        init_report_privacy(&a->x, r.json, &r.text);
        strbuf_append_str(&r.text, "Next, read the site's changes, and see the plan:");
        init_report_plan(cli, &a->x, &r.text);
    } else {
        strbuf_append_str(&r.text, "The site stays as it is.");
    }
    code = cmd_say(cli, r.json, "%s\n", strbuf_cstr(&r.text));
    strbuf_deinit(&r.text);
    return code;
}
