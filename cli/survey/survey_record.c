/* A survey as JSON, from a server to the workstation. The server may be in wrong hands, and the
 * paths of its files become paths in the site. So the reader accepts only a proper tree: each entry
 * appears once, has a plain name, and lies in an earlier directory. Each other text
 * is escaped, so it can neither add a line to the service nor control a terminal. */
#include <errno.h>
#include <limits.h>

#include "escape.h"
#include "scope.h"
#include "server_survey.h"
#include "service.h"
#include "v3.h"

/* ---- writing ---- */

static json_t *write_entry(const char *path, const struct file_attrs *attrs)
{
    return json_pack("{s:o, s:I, s:I, s:I}", "path", bytes_json(bytes_str(path)), "mode",
        (json_int_t)attrs->mode, "uid", (json_int_t)attrs->uid, "gid", (json_int_t)attrs->gid);
}

static json_t *write_dirs(const struct originals *o)
{
    json_t *all = json_array();

    for (size_t i = 0; i < o->n_dirs; i++) {
        json_array_append_new(all, write_entry(o->dirs[i]->path, &o->dirs[i]->attrs));
    }
    return all;
}

static json_t *write_files(const struct originals *o)
{
    json_t *all = json_array();

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        json_t *entry = write_entry(f->path, &f->attrs);

        (void)json_object_set_new(entry, "contents", bytes_json(f->contents));
        field_set_flag(entry, "link", f->is_link);
        field_set_flag(entry, "secret", f->is_secret);
        field_set_flag(entry, "rules", f->has_access_rules);
        field_set_flag(entry, "shipped", f->is_shipped);
        json_array_append_new(all, entry);
    }
    return all;
}

static json_t *write_reasons(const struct tree *t)
{
    json_t *all = json_array();

    for (const struct tree_entry *e = t->entries; e < t->entries + t->n; e++) {
        json_array_append_new(all,
            json_pack("{s:o, s:o}", "path", bytes_json(e->key), "reason",
                text_json((const char *)e->value.data)));
    }
    return all;
}

static json_t *write_program(const struct adopted_program *p)
{
    json_t *record = json_object();

    field_set_text(record, "recipe", p->recipe);
    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        (void)json_object_set_new(record, recipe_step_names[i],
            json_pack("{s:s*, s:s*, s:s*}", "line", p->steps[i].line, "failure",
                p->steps[i].failure, "quote", p->steps[i].quote));
    }
    field_set_text(record, "setup", p->setup);
    field_set_text(record, "unit", p->unit);
    field_set_flag(record, "enabled", p->is_enabled);
    field_set_texts(record, "notes", p->notes);
    field_set_flag(record, "shell", p->has_shell);
    field_set_flag(record, "proxy", p->is_proxy);
    field_set_texts(record, "urls", p->urls);
    field_set_texts(record, "omitted", p->omitted);
    return record;
}

static json_t *write_cron(const struct cron_survey *c)
{
    json_t *lines = json_array(), *record = json_pack("{s:o}", "lines", lines);

    for (size_t i = 0; i < c->n_lines; i++) {
        json_t *line = json_object();

        field_set_text(line, "obstacle", c->lines[i].obstacle);
        field_set_text(line, "directory", c->lines[i].directory);
        json_array_append_new(lines, line);
    }
    field_set_text(record, "host", c->host);
    field_set_text(record, "zone", c->zone);
    field_set_texts(record, "variables", c->variables);
    field_set_texts(record, "warnings", c->warnings);
    return record;
}

json_t *server_survey_write(const struct server_survey *s)
{
    const struct originals *o = &s->originals;
    json_t *record = json_pack("{s:O*, s:O*}", "users", o->users, "groups", o->groups);

    (void)json_object_set_new(record, "path", bytes_json(bytes_str(o->top)));
    (void)json_object_set_new(record, "dirs", write_dirs(o));
    (void)json_object_set_new(record, "files", write_files(o));
    (void)json_object_set_new(record, "left_out", write_reasons(&o->left_out));
    (void)json_object_set_new(record, "of_host", write_reasons(&s->of_host));
    (void)json_object_set_new(record, "foreign", write_reasons(&s->foreign));
    (void)json_object_set_new(record, "removed", write_reasons(&s->removed));
    (void)json_object_set_new(record, "lacking", write_reasons(&s->lacking));
    (void)json_object_set_new(record, "program", write_program(&s->program));
    (void)json_object_set_new(record, "cron", write_cron(&s->cron));
    field_set_text(record, "host", s->host);
    field_set_text(record, "private_parent", s->private_parent);
    field_set_flag(record, "runs_a_site", s->runs_a_site);
    return record;
}

/* ---- reading texts ---- */

/* NULL for an empty text. */
static const char *read_line(struct arena *a, const json_t *record, const char *name)
{
    _cleanup_free_ char *line = text_escaped(bytes_str(v3_text(record, name)));

    return line[0] != '\0' ? text_keep(a, line) : NULL;
}

static struct texts read_lines(struct arena *a, const json_t *record, const char *name)
{
    const struct texts sent = field_texts(a, record, name);
    struct texts lines = {0};

    for (size_t i = 0; i < sent.n; i++) {
        _cleanup_free_ char *line = text_escaped(bytes_str(sent.items[i]));

        texts_add(a, &lines, line);
    }
    return lines;
}

static const char *read_path(struct arena *a, const json_t *entry)
{
    const struct bytes path = field_bytes(a, entry, "path");

    return path.len > 0 && path.len < PATH_MAX ? (const char *)path.data : "";
}

static void read_reasons(struct arena *a, const json_t *list, struct tree *ret)
{
    v3_for_each (entry, list) {
        _cleanup_free_ char *why = text_escaped(bytes_str(v3_text(entry, "reason")));

        tree_add(ret,
            (struct tree_entry){.key = bytes_str(read_path(a, entry)), .value = bytes_str(why)});
    }
}

static struct adopted_program read_program(struct arena *a, const json_t *record)
{
    struct adopted_program p = {.recipe = read_line(a, record, "recipe"),
        .setup = read_line(a, record, "setup"),
        .unit = read_line(a, record, "unit"),
        .is_enabled = field_flag(record, "enabled"),
        .notes = read_lines(a, record, "notes"),
        .has_shell = field_flag(record, "shell"),
        .is_proxy = field_flag(record, "proxy"),
        .urls = read_lines(a, record, "urls"),
        .omitted = read_lines(a, record, "omitted")};

    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        const json_t *step = json_object_get(record, recipe_step_names[i]);

        p.steps[i] = (struct adopted_step){
            read_line(a, step, "line"), read_line(a, step, "failure"), read_line(a, step, "quote")};
    }
    return p;
}

/* The variables must stay exact, so crontab_judge checks their bytes instead. */
static struct cron_survey read_cron(struct arena *a, const json_t *record)
{
    const json_t *lines = json_object_get(record, "lines");
    struct cron_survey c = {.host = read_line(a, record, "host"),
        .zone = read_line(a, record, "zone"),
        .variables = field_texts(a, record, "variables"),
        .warnings = read_lines(a, record, "warnings"),
        .lines = arena_calloc(a, json_array_size(lines) + 1, sizeof(*c.lines))};

    v3_for_each (line, lines) {
        c.lines[c.n_lines++] =
            (struct surveyed_line){read_line(a, line, "obstacle"), read_line(a, line, "directory")};
    }
    return c;
}

/* ---- reading the tree ---- */

struct reading {
    struct originals *o;
    json_t *seen; /* {PATH: the position of a directory, or null for a file} */
};

static struct file_attrs read_attrs(const json_t *entry)
{
    return (struct file_attrs){(mode_t)field_count(entry, "mode") & ACCESSPERMS,
        (uid_t)field_count(entry, "uid"), (gid_t)field_count(entry, "gid")};
}

/* git would take its settings, and so commands, from a directory .git. */
static bool is_plain_path(const char *path)
{
    static const char *const odd_parts[] = {"//", "/./", "/../", "/.git/"};
    _cleanup_free_ char *closed = xasprintf("%s/", path);

    for (size_t i = 0; i < ARRAY_SIZE(odd_parts); i++) {
        if (strcasestr(closed, odd_parts[i]) != NULL) {
            return false;
        }
    }
    return path[0] == '/' && originals_why_bad_name(place_name(path)) == NULL;
}

/* NULL unless the path is a new entry of a known directory. */
static struct original_dir *find_parent(const struct reading *r, const char *path)
{
    const json_t *position;

    if (!is_plain_path(path) || json_object_get(r->seen, path) != NULL) {
        return NULL;
    }
    if (r->o->top_dir == NULL) {
        return r->o->n_dirs == 1 && strcmp(path, r->o->top) == 0 ? r->o->dirs[0] : NULL;
    }
    position = json_object_getn(r->seen, path, (size_t)(place_name(path) - path) - 1);
    return json_is_integer(position) ? r->o->dirs[json_integer_value(position)] : NULL;
}

/* The first directory is the top, or has the single file. */
static bool read_dir(struct reading *r, const json_t *entry)
{
    struct originals *o = r->o;
    struct original_dir *d = arena_calloc(&o->memory, 1, sizeof(*d));

    *d = (struct original_dir){.path = read_path(&o->memory, entry), .attrs = read_attrs(entry)};
    if (o->n_dirs > 0) {
        d->parent = find_parent(r, d->path);
    } else if (strcmp(d->path, o->top) == 0) {
        o->top_dir = d;
    }
    (void)json_object_set_new_nocheck(r->seen, d->path, json_integer((json_int_t)o->n_dirs));
    LIST_ADD(o->dirs, o->n_dirs) = d;
    return o->n_dirs == 1 || d->parent != NULL;
}

static bool read_file(struct reading *r, const json_t *entry)
{
    struct originals *o = r->o;
    const char *path = read_path(&o->memory, entry);
    struct original_dir *dir = find_parent(r, path);
    const struct original f = {path, dir, read_attrs(entry),
        .contents = field_bytes(&o->memory, entry, "contents"),
        .is_link = field_flag(entry, "link"), .is_secret = field_flag(entry, "secret"),
        .is_shipped = field_flag(entry, "shipped"), .has_access_rules = field_flag(entry, "rules")};

    if (dir == NULL || f.contents.data == NULL) {
        return false;
    }
    if (f.is_link && (f.is_secret || o->top_dir == NULL)) {
        return false;
    }
    dir->has_files = true;
    (void)json_object_set_new_nocheck(r->seen, path, json_null());
    LIST_ADD(o->files, o->n) = f;
    return true;
}

static int reject(struct originals *o, const json_t *entry, struct err *reterr)
{
    _cleanup_free_ char *path = text_escaped(bytes_str(read_path(&o->memory, entry)));

    return err_set(reterr, -EINVAL,
        "its answer has the invalid entry '%s'; check the path, and the command decree on the "
        "server",
        path);
}

static int read_tree(struct originals *o, const json_t *record, struct err *reterr)
{
    const json_t *dirs = json_object_get(record, "dirs"), *files = json_object_get(record, "files");
    json_auto_t *seen = json_object();
    struct reading r = {o, seen};

    o->top = read_path(&o->memory, record);
    if (!is_plain_path(o->top)) {
        return reject(o, record, reterr);
    }
    if (MAX(json_array_size(dirs), json_array_size(files)) > SERVICE_FILES_MAX) {
        return err_set(reterr, -EINVAL,
            "its answer has more than %d files; name a smaller directory", SERVICE_FILES_MAX);
    }
    v3_for_each (entry, dirs) {
        if (!read_dir(&r, entry)) {
            return reject(o, entry, reterr);
        }
    }
    v3_for_each (entry, files) {
        if (!read_file(&r, entry)) {
            return reject(o, entry, reterr);
        }
    }
    return originals_check_secrets(o, reterr);
}

/* Each of these paths becomes a section that deletes a file on all hosts. */
static int read_removed(struct server_survey *s, const json_t *list, struct err *reterr)
{
    struct originals *o = &s->originals;

    v3_for_each (entry, list) {
        const char *path = read_path(&o->memory, entry);
        const bool is_below_top = o->top_dir != NULL && strcmp(path, o->top) != 0 &&
            scope_covers(bytes_str(o->top), bytes_str(path));

        if (!is_below_top || !is_plain_path(path) || s->removed.n == SERVICE_FILES_MAX) {
            return reject(o, entry, reterr);
        }
        tree_add(
            &s->removed, (struct tree_entry){.key = bytes_str(path), .value = BYTES_LITERAL("")});
    }
    return 0;
}

int server_survey_read(struct server_survey *s, const json_t *record, struct err *reterr)
{
    struct originals *o = &s->originals;

    o->users = json_incref(json_object_get(record, "users"));
    o->groups = json_incref(json_object_get(record, "groups"));
    read_reasons(&o->memory, json_object_get(record, "left_out"), &o->left_out);
    read_reasons(&o->memory, json_object_get(record, "of_host"), &s->of_host);
    read_reasons(&o->memory, json_object_get(record, "foreign"), &s->foreign);
    read_reasons(&o->memory, json_object_get(record, "lacking"), &s->lacking);
    s->program = read_program(&o->memory, json_object_get(record, "program"));
    s->cron = read_cron(&o->memory, json_object_get(record, "cron"));
    s->host = read_line(&o->memory, record, "host");
    s->private_parent = read_line(&o->memory, record, "private_parent");
    s->runs_a_site = field_flag(record, "runs_a_site");
    if (read_tree(o, record, reterr) < 0) {
        return -EINVAL;
    }
    return read_removed(s, json_object_get(record, "removed"), reterr);
}
