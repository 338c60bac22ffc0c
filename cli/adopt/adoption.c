/* A directory becomes a tree with the most frequent owner and mode of its files. A file with other
 * attributes, or in a directory with other attributes, also gets a section, which wins over the
 * tree. A secret stays out of the tree, and gets a template that only prints it.
 *
 * Among systemd's units there is no tree: each unit and each drop-in gets a [unit]. */
#include "adoption.h"

#include <ctype.h>
#include <errno.h>

#include "adoption_name.h"
#include "encrypted.h"
#include "link_mark.h"
#include "place.h"
#include "shell_word.h"
#include "site.h"
#include "site_undecided.h"
#include "unit_file.h"

#define VERIFY_HINT "# verify = a URL, or a COMMAND that fails if the program does not work\n"

struct drafting {
    struct adoption *a;
    struct originals *o;
    const char *group;
    struct file_attrs usual; /* of the tree's files */
    json_t *names;           /* {SECTION: the number of files that have wanted this name} */
    bool has_tree;
};

/* ---- words ---- */

/* No plain name has an underscore. */
static char *unique_name(struct drafting *d, const char *path)
{
    _cleanup_free_ char *name = adoption_plain_name(bytes_str(path));
    const json_int_t n = json_integer_value(json_object_get(d->names, name)) + 1;

    (void)json_object_set_new(d->names, name, json_integer(n));
    return n == 1 ? TAKE_PTR(name) : xasprintf("%s_%d", name, (int)n);
}

static bool can_quote(const char *text)
{
    json_auto_t *as_utf8 = json_string(text);

    if (as_utf8 == NULL || strpbrk(text, "\n\r") != NULL || strstr(text, "{{") != NULL) {
        return false;
    }
    return strchr(text, '"') == NULL || strchr(text, '\'') == NULL;
}

static const char *quote_for(const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (!isalnum((unsigned char)*c) && strchr("/._-", *c) == NULL) {
            return strchr(text, '"') == NULL ? "\"" : "'";
        }
    }
    return "";
}

static void add_option(struct strbuf *out, const char *name, const char *value)
{
    strbuf_printf(out, "%-5s = %s%s%s\n", name, quote_for(value), value, quote_for(value));
}

/* ---- attributes ---- */

static int by_attrs(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct file_attrs));
}

static struct file_attrs usual_attrs(const struct originals *o)
{
    _cleanup_free_ struct file_attrs *all = xcalloc(o->n + 1, sizeof(*all));
    struct file_attrs usual = {0644, 0, 0};
    size_t n = 0, longest = 0;

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        if (!f->is_link && !f->is_secret) {
            all[n++] = f->attrs;
        }
    }
    qsort(all, n, sizeof(*all), by_attrs);
    for (size_t i = 0, run = 0; i < n; i++) {
        run = i > 0 && by_attrs(&all[i - 1], &all[i]) == 0 ? run + 1 : 1;
        if (run > longest) {
            longest = run;
            usual = all[i];
        }
    }
    return usual;
}

/* Names are better than numbers, which differ between hosts. */
static char *name_of_id(const json_t *names, unsigned id)
{
    _cleanup_free_ char *number = xasprintf("%u", id);
    const char *name = json_string_value(json_object_get(names, number));
    _cleanup_free_ char *word = name != NULL ? shell_word(name) : NULL;

    return word != NULL && strcmp(word, name) == 0 ? xstrdup(name) : TAKE_PTR(number);
}

static void add_attrs(const struct drafting *d, struct strbuf *out, const char *prefix,
    const struct file_attrs *attrs)
{
    _cleanup_free_ char *user = name_of_id(d->o->users, attrs->uid);
    _cleanup_free_ char *group = name_of_id(d->o->groups, attrs->gid);

    strbuf_printf(out, "%sowner = %s\n", prefix, user);
    strbuf_printf(out, "%sgroup = %s\n", prefix, group);
    strbuf_printf(out, "%smode  = %04o\n", prefix, (unsigned)attrs->mode);
}

/* Whether a new host gives the directory its attributes without any option. */
static bool is_default(const struct drafting *d, const struct original_dir *dir)
{
    const struct file_attrs of_agent = {0755, 0, 0};
    const struct original_dir *top = d->o->top_dir != NULL ? d->o->top_dir : dir;

    return by_attrs(&dir->attrs, &of_agent) == 0 && by_attrs(&top->attrs, &of_agent) == 0;
}

/* A section sets the attributes of its own directory only. */
static void name_bare_parents(struct drafting *d, const struct original_dir *own)
{
    for (const struct original_dir *dir = own->parent; dir != NULL; dir = dir->parent) {
        if (!dir->has_files && !is_default(d, dir)) {
            originals_leave_out(
                d->o, dir->path, "only its owner and mode, so create it on a new host");
        }
    }
}

/* ---- sections ---- */

static void add_entry(struct tree *t, char *path_consume, struct bytes contents)
{
    tree_add(t, (struct tree_entry){.key = bytes_str(path_consume), .value = contents});
    free(path_consume);
}

static bool is_among_units(const struct original *f)
{
    return bytes_starts_with(bytes_str(f->path), BYTES_LITERAL(UNIT_FILE_DIRECTORY));
}

/* NULL if it can be adopted. Beside a tree, each changed file would restart all units. */
static const char *why_no_unit(const struct drafting *d, const struct original *f)
{
    const bool is_own =
        bytes_starts_with(bytes_str(f->path), BYTES_LITERAL(UNIT_FILE_DIRECTORY "decree"));

    if (strlen(d->o->top) + 1 < strlen(UNIT_FILE_DIRECTORY)) {
        return "units need a --from of their own";
    }
    if (is_own && strlen(d->o->top) < strlen(UNIT_FILE_DIRECTORY)) {
        return "it belongs to Decree itself";
    }
    return f->is_link ? "systemctl makes such links" : NULL;
}

static bool needs_section(const struct drafting *d, const struct original *f)
{
    if (f->is_secret || d->o->top_dir == NULL || is_among_units(f)) {
        return true;
    }
    if (by_attrs(&f->dir->attrs, &d->o->top_dir->attrs) != 0) {
        return true;
    }
    return !f->is_link && by_attrs(&f->attrs, &d->usual) != 0;
}

static void add_secret(
    struct drafting *d, const struct original *f, const char *name, struct strbuf *out)
{
    struct adoption *a = d->a;
    /* An apply accepts an encrypted secret only with such an ending. */
    const char *ending = encrypted_refuse(f->contents, f->path, NULL) < 0 ? ".enc" : "";
    _cleanup_free_ char *key = xasprintf("%s%s%s", a->mark, name, ending);
    _cleanup_free_ char *template = xasprintf("{{value \"%s\" -}}\n", key);

    add_entry(&a->secrets, xstrdup(key + 1), f->contents);
    add_entry(&a->files, xasprintf("%s/templates/%s/%s.tmpl", d->group, a->service, name),
        bytes_str(template));
    strbuf_printf(out, "src   = %s/%s.tmpl\n", a->service, name);
    strbuf_printf(out, "keys  = %.*s\n", (int)strlen(a->mark) - 1, a->mark);
}

/* rest: the file's path below the source. */
static void add_section(
    struct drafting *d, const struct original *f, const char *rest, struct strbuf *out)
{
    _cleanup_free_ char *name = unique_name(d, rest),
                        *source = xasprintf("%s/%s", d->a->service, rest);
    const bool is_unit = unit_path_can_be_owned(f->path) && strpbrk(f->path, " ]#;") == NULL;

    if (is_unit) {
        strbuf_printf(out, "\n[unit %s]\n", f->path + strlen(UNIT_FILE_DIRECTORY));
    } else {
        strbuf_printf(out, "\n[file %s]\n", name);
    }
    if (f->is_secret) {
        add_secret(d, f, name, out);
    } else if (f->is_link) {
        add_option(out, "link", (const char *)f->contents.data);
    } else {
        add_option(out, "copy", source);
    }
    if (is_unit) {
        strbuf_printf(out, "mode  = %04o\n", (unsigned)f->attrs.mode);
        d->a->has_units = true;
        return;
    }
    add_option(out, "dest", f->path);
    if (!f->is_link) {
        add_attrs(d, out, "", &f->attrs);
    }
    if (is_default(d, f->dir)) {
        add_option(out, "mkdir", "yes");
    } else {
        add_attrs(d, out, "dir_", &f->dir->attrs);
    }
    name_bare_parents(d, f->dir);
}

/* A guess; NULL if nothing points to another program. */
static const char *why_of_other(const struct original *f)
{
    const char *text = (const char *)f->contents.data;

    if (f->is_link && bytes_starts_with(f->contents, BYTES_LITERAL("/usr/"))) {
        return "a package makes and removes this link";
    }
    if (f->is_link) {
        return strstr(text, "/letsencrypt/") != NULL ? "certbot makes its target on each host"
                                                     : NULL;
    }
    if (strstr(text, "# managed by Certbot") != NULL) {
        return "certbot edits it";
    }
    if (strstr(text, "-----BEGIN CERTIFICATE-----") != NULL) {
        return "a program such as certbot may renew this certificate and its key";
    }
    return NULL;
}

static void add_original(struct drafting *d, const struct original *f, struct strbuf *sections)
{
    const char *rest =
        d->o->top_dir != NULL ? f->path + strlen(d->o->top) + 1 : place_name(f->path);
    const char *why_not = is_among_units(f) ? why_no_unit(d, f) : NULL;

    if (why_not != NULL) {
        originals_leave_out(d->o, f->path, why_not);
        return;
    }
    if (needs_section(d, f)) {
        if (!can_quote(f->path) || (f->is_link && !can_quote((const char *)f->contents.data))) {
            originals_leave_out(
                d->o, f->path, "a service file cannot spell its name or its target");
            return;
        }
        add_section(d, f, rest, sections);
    }
    if (!f->is_secret) {
        add_entry(&d->a->files,
            xasprintf("%s/%s%s", d->a->source_path, rest, f->is_link ? SITE_LINK_MARK : ""),
            f->contents);
        d->has_tree = d->o->top_dir != NULL && !is_among_units(f);
    }
    if (why_of_other(f) != NULL) {
        add_entry(&d->a->of_others, xstrdup(f->path), bytes_str(why_of_other(f)));
    }
    d->a->n_files++;
}

static void add_tree(struct drafting *d, struct strbuf *out)
{
    _cleanup_free_ char *name = unique_name(d, d->a->service);

    strbuf_printf(out, "\n[tree %s]\n", name);
    add_option(out, "src", d->a->service);
    add_option(out, "dest", d->o->top);
    add_attrs(d, out, "", &d->usual);
    if (!is_default(d, d->o->top_dir)) {
        add_attrs(d, out, "dir_", &d->o->top_dir->attrs);
    }
}

/* ---- the service ---- */

static void add_step(const char *name, const struct adopted_step *step, struct strbuf *out)
{
    if (step->failure != NULL) {
        strbuf_printf(out, "# The next line has failed at the adoption: %s\n# ", step->failure);
    }
    strbuf_printf(out, "%-6s = %s\n", name, step->line);
}

static void add_commands(const struct adopted_program *p, struct strbuf *out)
{
    for (size_t i = 0; i < p->notes.n; i++) {
        strbuf_printf(out, "# %s\n", p->notes.items[i]);
    }
    if (p->has_shell) {
        strbuf_append_str(out, "shell  = yes\n");
    }
    if (p->recipe == NULL) {
        strbuf_append_str(out, "# check  = COMMAND that fails if the files are wrong\n");
    }
    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        if (p->steps[i].line != NULL) {
            add_step(recipe_step_names[i], &p->steps[i], out);
        }
    }
    if (adopted_program_is_undecided(p)) {
        strbuf_append_str(out,
            SITE_UNDECIDED_LINE
            "  Write the command that loads the files, or delete this line if they need none.\n");
    }
    if (p->steps[RECIPE_VERIFY].line == NULL) {
        strbuf_append_str(out, p->is_proxy ? "# verify = https://NAME/PAGE\n" : VERIFY_HINT);
    }
}

int adoption_add_files(struct adoption *a, struct originals *o, const char *group,
    struct strbuf *out, struct err *reterr)
{
    json_auto_t *names = json_object();
    struct drafting d = {.a = a, .o = o, .group = group, .usual = usual_attrs(o), .names = names};
    _cleanup_strbuf_ struct strbuf sections = {0};

    if (!can_quote(o->top)) {
        return err_set(
            reterr, -EINVAL, "a service file cannot spell the path %s; rename it", o->top);
    }
    a->conf_path = xasprintf("%s/conf.d/%s.conf", group, a->service);
    a->source_path = xasprintf("%s/" SITE_FILES_DIRECTORY "/%s", group, a->service);
    a->mark = xasprintf("/private/%s/%s/", group, a->service);
    for (size_t i = 0; i < o->n; i++) {
        add_original(&d, &o->files[i], &sections);
    }
    if (a->n_files == 0) {
        return err_set(reterr, -EINVAL,
            "%s has no further file that a site can hold; name another path", o->top);
    }
    if (d.has_tree) {
        add_tree(&d, out);
    }
    strbuf_append_bytes(out, strbuf_bytes(&sections));
    return 0;
}

int adoption_make(
    struct adoption *a, struct server_survey *s, const char *group, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf conf = {0}, sections = {0};

    if (adoption_add_files(a, &s->originals, group, &sections, reterr) < 0) {
        return -EINVAL;
    }
    strbuf_append_str(&conf, "[service]\n");
    if (a->has_units) {
        strbuf_append_str(&conf, VERIFY_HINT);
    } else {
        add_commands(&s->program, &conf);
    }
    strbuf_append_bytes(&conf, strbuf_bytes(&sections));
    add_entry(&a->files, xstrdup(a->conf_path), strbuf_bytes(&conf));
    return 0;
}

void adoption_deinit(struct adoption *a)
{
    free(a->service);
    free(a->conf_path);
    free(a->source_path);
    free(a->mark);
    tree_deinit(&a->files);
    tree_deinit(&a->secrets);
    tree_deinit(&a->of_others);
}
