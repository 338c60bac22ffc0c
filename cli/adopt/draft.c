#include "draft.h"

#include <ctype.h>
#include <errno.h>

#include "ini_file.h"
#include "str_list.h"
#include "unit_file.h"
#include "v3.h"

/* ---- files ---- */

static const struct tree_entry *find_before(const struct edited_files *e, const char *path)
{
    return e->before != NULL ? tree_find(e->before, bytes_str(path)) : NULL;
}

struct bytes edited_get(const struct edited_files *e, const char *path)
{
    const json_t *edit = json_object_get(e->edits, path);
    const struct tree_entry *before = find_before(e, path);

    if (edit != NULL) {
        return bytes_make(json_string_value(edit), json_string_length(edit));
    }
    return before != NULL ? before->value : (struct bytes){0};
}

static void edit(struct edited_files *e, const char *path, bool is_as_before, json_t *value_consume)
{
    if (e->edits == NULL) {
        e->edits = json_object();
    }
    (void)json_object_set_new_nocheck(e->edits, path, value_consume);
    if (is_as_before) {
        (void)json_object_del(e->edits, path);
    }
}

void edited_put(struct edited_files *e, const char *path, struct bytes contents)
{
    const struct tree_entry *before = find_before(e, path);

    edit(e, path, before != NULL && bytes_eq(before->value, contents),
        json_stringn_nocheck(contents.len > 0 ? (const char *)contents.data : "", contents.len));
}

void edited_remove(struct edited_files *e, const char *path)
{
    edit(e, path, find_before(e, path) == NULL, json_null());
}

void edited_list(const struct edited_files *e, const char *directory, json_t *ret_set)
{
    const struct tree_span before =
        e->before != NULL ? tree_below(e->before, bytes_str(directory)) : (struct tree_span){0};
    const size_t len = strlen(directory);
    const json_t *contents;
    const char *path;

    for (const struct tree_entry *x = before.first; x != before.end; x++) {
        path = (const char *)x->key.data;
        if (json_object_get(e->edits, path) == NULL) {
            (void)json_object_set_new_nocheck(ret_set, path + len + 1, json_true());
        }
    }
    json_object_foreach(e->edits, path, contents)
    {
        if (json_is_string(contents) && strncmp(path, directory, len) == 0 && path[len] == '/') {
            (void)json_object_set_new_nocheck(ret_set, path + len + 1, json_true());
        }
    }
}

/* ---- reading the service ---- */

const char *draft_option(const struct draft_section *s, const char *name)
{
    return s != NULL ? json_string_value(json_object_get(s->options, name)) : NULL;
}

static struct draft_section *begin_section(struct draft *d, const char *header, size_t line)
{
    struct draft_section *s = arena_calloc(&d->memory, 1, sizeof(*s));
    const size_t len = strcspn(header, " \t");

    *s = (struct draft_section){
        .kind = (const char *)arena_copy(&d->memory, bytes_make(header, len)).data,
        .name = text_keep(&d->memory, header + len + strspn(header + len, " \t")),
        .dest = "",
        .options = json_object(),
        .first = line,
        .end = line + 1};
    (void)json_object_set_new_nocheck(d->names, s->name, json_true());
    LIST_ADD(d->sections, d->n_sections) = s;
    return s;
}

static void take_option(struct ini *ini, struct draft_section *s, size_t line)
{
    _cleanup_free_ char *name = xstrdup(ini->name);
    struct ini_value value;

    for (char *c = name; *c != '\0'; c++) {
        *c = (char)(*c == '-' ? '_' : tolower((unsigned char)*c));
    }
    /* A command need not be a valid value, and only its presence matters here. */
    (void)json_object_set_new_nocheck(
        s->options, name, json_string_nocheck(ini_value(ini, &value, NULL) == 0 ? value.text : ""));
    s->only_on = strcmp(name, "only_on") == 0 ? line : s->only_on;
    s->end = line + 1;
}

static const char *without_end_slashes(struct draft *d, const char *path)
{
    size_t len = path != NULL ? strlen(path) : 0;

    while (len > 0 && path[len - 1] == '/') {
        len--;
    }
    return len > 0 ? (const char *)arena_copy(&d->memory, bytes_make(path, len)).data : "";
}

static void index_section(struct draft *d, size_t position)
{
    struct draft_section *s = d->sections[position];
    _cleanup_free_ char *of_unit = xasprintf(UNIT_FILE_DIRECTORY "%s", s->name);
    const bool is_unit = strcmp(s->kind, "unit") == 0;

    s->dest = without_end_slashes(d, is_unit ? of_unit : draft_option(s, "dest"));
    if (strcmp(s->kind, "tree") == 0 && strcmp(s->dest, d->root) == 0 && d->tree == NULL) {
        d->tree = s;
        d->source = without_end_slashes(d, draft_option(s, "src"));
    }
    if (strcmp(s->kind, "service") == 0) {
        d->head = s;
    }
    if (!is_unit && strcmp(s->kind, "file") != 0) {
        return;
    }
    if (json_object_get(d->by_dest, s->dest) == NULL) {
        (void)json_object_set_new_nocheck(d->by_dest, s->dest, json_array());
    }
    json_array_append_new(json_object_get(d->by_dest, s->dest), json_integer((json_int_t)position));
}

static int add_text(struct draft *d, struct bytes text, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/conf.d/%s.conf", d->group, d->service);
    const size_t n_lines = d->n_lines, n_sections = d->n_sections;
    _cleanup_ini_ struct ini ini = {0};
    struct draft_section *s = NULL;

    if (ini_init(&ini, path, text, reterr) < 0) {
        return -EINVAL;
    }
    for (struct bytes rest = strbuf_bytes(&ini.text); rest.len > 0;) {
        LIST_ADD(d->lines, d->n_lines) =
            (const char *)arena_copy(&d->memory, bytes_cut(&rest, '\n')).data;
    }
    for (int item; (item = ini_next(&ini, reterr)) != INI_END;) {
        const size_t line = n_lines + (size_t)ini.line - 1;

        if (item < 0) {
            return -EINVAL;
        }
        if (item == INI_SECTION) {
            s = begin_section(d, ini.name, line);
        } else if (s != NULL) {
            take_option(&ini, s, line);
        }
    }
    for (size_t i = n_sections; i < d->n_sections; i++) {
        index_section(d, i);
    }
    return 0;
}

int draft_read(struct draft *d, struct bytes text, struct err *reterr)
{
    d->source = d->service;
    d->by_dest = json_object();
    d->names = json_object();
    return add_text(d, text, reterr);
}

void draft_deinit(struct draft *d)
{
    for (size_t i = 0; i < d->n_sections; i++) {
        json_decref(d->sections[i]->options);
    }
    free((void *)d->sections);
    free((void *)d->lines);
    json_decref(d->by_dest);
    json_decref(d->names);
    json_decref(d->files.edits);
    json_decref(d->secrets.edits);
    arena_deinit(&d->memory);
}

char *draft_text(const struct draft *d)
{
    struct strbuf text = {0};

    for (size_t i = 0; i < d->n_lines; i++) {
        if (d->lines[i] != NULL) {
            strbuf_printf(&text, "%s\n", d->lines[i]);
        }
    }
    return strbuf_take_cstr(&text);
}

static bool is_for(const struct draft_section *s, const char *host)
{
    const char *only_on = draft_option(s, "only_on");
    _cleanup_str_list_ struct str_list hosts = str_list_split(only_on != NULL ? only_on : "");

    return host != NULL ? str_list_has(&hosts, host) : only_on == NULL;
}

bool draft_reaches(const struct draft *d, const char *host)
{
    return (is_for(d->head, NULL) || is_for(d->head, host)) &&
        (is_for(d->tree, NULL) || is_for(d->tree, host));
}

struct draft_section *draft_find(const struct draft *d, const char *dest, const char *host)
{
    v3_for_each (position, json_object_get(d->by_dest, dest)) {
        struct draft_section *s = d->sections[json_integer_value(position)];

        if (!s->is_removed && is_for(s, host)) {
            return s;
        }
    }
    return NULL;
}

/* ---- editing it ---- */

/* No plain name has an underscore. */
char *draft_new_name(const struct draft *d, const char *plain_name)
{
    char *name = xstrdup(plain_name);

    for (int n = 2; json_object_get(d->names, name) != NULL; n++) {
        free(name);
        name = xasprintf("%s_%d", plain_name, n);
    }
    return name;
}

void draft_append(struct draft *d, const char *text)
{
    (void)add_text(d, bytes_str(text), NULL);
    d->is_edited = true;
}

static bool is_comment(const char *line)
{
    const char first = line[strspn(line, " \t")];

    return first == '#' || first == ';';
}

void draft_remove(struct draft *d, struct draft_section *s)
{
    const bool follows_blank =
        s->first > 0 && d->lines[s->first - 1] != NULL && d->lines[s->first - 1][0] == '\0';

    for (size_t i = s->first - follows_blank; i < s->end; i++) {
        if (d->lines[i] != NULL && !is_comment(d->lines[i])) {
            d->lines[i] = NULL;
        }
    }
    (void)json_object_del(d->names, s->name);
    s->is_removed = true;
    d->tree = d->tree != s ? d->tree : NULL;
    d->is_edited = true;
}

void draft_drop_host(struct draft *d, struct draft_section *s, const char *host)
{
    _cleanup_str_list_ struct str_list hosts = str_list_split(draft_option(s, "only_on"));
    _cleanup_strbuf_ struct strbuf rest = {0};
    _cleanup_free_ char *line = NULL;

    for (size_t i = 0; i < hosts.n; i++) {
        if (strcmp(hosts.items[i], host) != 0) {
            strbuf_printf(&rest, "%s%s", rest.len > 0 ? ", " : "", hosts.items[i]);
        }
    }
    if (rest.len == 0) {
        draft_remove(d, s);
        return;
    }
    line = xasprintf("only_on = %s", strbuf_cstr(&rest));
    d->lines[s->only_on] = text_keep(&d->memory, line);
    (void)json_object_set_new_nocheck(s->options, "only_on", json_string(strbuf_cstr(&rest)));
    d->is_edited = true;
}
