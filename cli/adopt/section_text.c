/* A file with other attributes than its tree, or in a directory with other attributes, gets a
 * section, which wins over the tree. A secret stays out of the tree, and gets a template that only
 * prints it. Among systemd's units there is no tree: each unit and each drop-in gets a [unit]. */
#include "section_text.h"

#include <ctype.h>

#include "adoption_name.h"
#include "shell_word.h"
#include "unit_file.h"

static const struct file_attrs new_directory = {0755, 0, 0};

/* ---- words ---- */

bool section_can_quote(const char *text)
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

/* Names are better than numbers, which differ between hosts. */
static const char *name_of_id(struct originals *o, const json_t *names, unsigned id)
{
    _cleanup_free_ char *number = xasprintf("%u", id);
    const char *name = json_string_value(json_object_get(names, number));
    _cleanup_free_ char *word = name != NULL ? shell_word(name) : NULL;

    return word != NULL && strcmp(word, name) == 0 ? name : text_keep(&o->memory, number);
}

static struct given_file spell_attrs(struct originals *o, const struct file_attrs *attrs)
{
    _cleanup_free_ char *mode = xasprintf("%04o", (unsigned)attrs->mode);

    return (struct given_file){
        .options = {name_of_id(o, o->users, attrs->uid), name_of_id(o, o->groups, attrs->gid),
            text_keep(&o->memory, mode)}};
}

static bool is_unit(const char *dest)
{
    return unit_path_can_be_owned(dest) && strpbrk(dest, " ]#;") == NULL;
}

/* The agent appends its mark to a unit. */
static struct bytes without_mark(struct originals *o, const struct original *f)
{
    _cleanup_(unit_file_deinit) struct unit_file unit = unit_file_parse(f->contents);
    _cleanup_free_ char *text = xasprintf("%.*s\n", (int)unit.body.len, unit.body.data);

    return unit.is_owned ? bytes_str(text_keep(&o->memory, text)) : f->contents;
}

struct server_file server_file_of(struct originals *o, const struct original *f)
{
    struct server_file s = {.o = o, .f = f};

    if (f == NULL) {
        return s;
    }
    if (!f->is_link) {
        s.present = spell_attrs(o, &f->attrs);
    }
    s.present.form = f->is_link ? FORM_LINK : FORM_FILE;
    s.present.contents = is_unit(f->path) && f->contents.len > 0 ? without_mark(o, f) : f->contents;
    s.present.is_secret = f->is_secret;
    return s;
}

static void add_attrs(struct strbuf *out, const char *prefix, const struct given_file *f)
{
    strbuf_printf(out, "%sowner = %s\n", prefix, f->options[OPTION_OWNER]);
    strbuf_printf(out, "%sgroup = %s\n", prefix, f->options[OPTION_GROUP]);
    strbuf_printf(out, "%smode  = %s\n", prefix, f->options[OPTION_MODE]);
}

static void add_directory(struct strbuf *out, struct originals *o, const struct original_dir *dir)
{
    const struct given_file spelt = spell_attrs(o, &dir->attrs);

    add_attrs(out, "dir_", &spelt);
}

static bool attrs_equal(const struct file_attrs *a, const struct file_attrs *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

/* Whether a new host gives the directory its attributes without any option. */
static bool is_default(const struct originals *o, const struct original_dir *dir)
{
    const struct original_dir *top = o->top_dir != NULL ? o->top_dir : dir;

    return attrs_equal(&dir->attrs, &new_directory) && attrs_equal(&top->attrs, &new_directory);
}

/* A section sets the attributes of its own directory only. */
static void name_bare_parents(struct originals *o, const struct original_dir *own)
{
    for (const struct original_dir *dir = own->parent; dir != NULL; dir = dir->parent) {
        if (!dir->has_files && !is_default(o, dir)) {
            originals_leave_out(
                o, dir->path, "only its owner and mode, so create it on a new host");
        }
    }
}

/* ---- sections ---- */

bool section_is_needed(const struct draft *d, const struct server_file *s)
{
    const struct original_dir *top = s->o->top_dir;
    struct given_file of_tree = s->present;

    if (s->present.is_secret || d->tree == NULL) {
        return true;
    }
    if (top != NULL && !attrs_equal(&s->f->dir->attrs, &top->attrs)) {
        return true;
    }
    of_tree.options[OPTION_OWNER] = draft_option(d->tree, "owner");
    of_tree.options[OPTION_GROUP] = draft_option(d->tree, "group");
    of_tree.options[OPTION_MODE] = draft_option(d->tree, "mode");
    return !s->f->is_link && !given_file_fits(&of_tree, &s->present);
}

static void add_contents(const struct draft *d, const struct server_file *s,
    const struct secret_names *secret, struct strbuf *out)
{
    _cleanup_free_ char *source = given_source(d, s->f->path);

    if (s->present.is_secret) {
        add_option(out, "src", secret->template);
        strbuf_printf(
            out, "keys  = %.*s\n", (int)(strrchr(secret->key, '/') - secret->key), secret->key);
    } else if (s->f->is_link) {
        add_option(out, "link", (const char *)s->f->contents.data);
    } else {
        add_option(out, "copy", source);
    }
}

char *section_options(const struct draft *d, const char *dest, const struct server_file *s,
    const struct secret_names *secret)
{
    struct strbuf out = {0};

    if (s->f == NULL) {
        strbuf_append_str(&out, "absent = yes\n");
        add_option(&out, "dest", dest);
        return strbuf_take_cstr(&out);
    }
    add_contents(d, s, secret, &out);
    if (is_unit(dest)) {
        add_option(&out, "mode", s->present.options[OPTION_MODE]);
        return strbuf_take_cstr(&out);
    }
    add_option(&out, "dest", dest);
    if (!s->f->is_link) {
        add_attrs(&out, "", &s->present);
    }
    if (is_default(s->o, s->f->dir)) {
        add_option(&out, "mkdir", "yes");
    } else {
        add_directory(&out, s->o, s->f->dir);
    }
    name_bare_parents(s->o, s->f->dir);
    return strbuf_take_cstr(&out);
}

void section_append(struct draft *d, const char *dest, const char *only_on, const char *options)
{
    _cleanup_free_ char *plain = adoption_plain_name(bytes_str(dest + strlen(d->root)));
    _cleanup_free_ char *name = draft_new_name(d, plain);
    _cleanup_strbuf_ struct strbuf text = {0};
    bool lacks_dest = strstr(options, "\ndest ") == NULL;
    const char *unit = lacks_dest ? dest + strlen(UNIT_FILE_DIRECTORY) : NULL;

    /* A service has a single [unit] of each name. */
    if (unit != NULL && json_object_get(d->names, unit) == NULL) {
        strbuf_printf(&text, "\n[unit %s]\n", unit);
        lacks_dest = false;
    } else {
        strbuf_printf(&text, "\n[file %s]\n", name);
    }
    if (only_on != NULL) {
        strbuf_printf(&text, "only_on = %s\n", only_on);
    }
    strbuf_append_str(&text, options);
    if (lacks_dest) {
        add_option(&text, "dest", dest);
    }
    draft_append(d, strbuf_cstr(&text));
}

void section_append_tree(struct draft *d, const struct server_file *usual)
{
    _cleanup_free_ char *name = draft_new_name(d, d->service);
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_printf(&text, "\n[tree %s]\n", name);
    add_option(&text, "src", d->source);
    add_option(&text, "dest", d->root);
    add_attrs(&text, "", &usual->present);
    if (!is_default(usual->o, usual->o->top_dir)) {
        add_directory(&text, usual->o, usual->o->top_dir);
    }
    draft_append(d, strbuf_cstr(&text));
}
