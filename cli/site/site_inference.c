/* Gives a section without `keys` the keys that it reads (section_keys.h). The line goes into the
 * service's file in memory, so agents of any release, a revert and an export see an ordinary
 * service. */
#include "ini_file.h"
#include "key_inference.h"
#include "saved_text.h"
#include "section_keys.h"
#include "services_config.h"
#include "site.h"

#define COMMENT " # inferred from the template"

/* ---- the file ---- */

/* The value of `keys`, the caller's; or NULL. */
static char *infer_at(const struct site_section *x)
{
    _cleanup_str_list_ struct str_list keys = section_keys_infer(x);
    struct strbuf text = {0};

    for (size_t i = 0; i < keys.n; i++) {
        strbuf_printf(&text, "%s%s", i > 0 ? ", " : "", keys.items[i]);
    }
    return text.len > 0 ? strbuf_take_cstr(&text) : NULL;
}

/* Whether the section of these lines has the option `keys`. */
static bool has_keys(struct bytes lines)
{
    _cleanup_ini_ struct ini ini = {0};
    size_t len = 0;

    for (struct bytes rest = lines;
        rest.len > 0 && rest.data[strspn((const char *)rest.data, " \t")] != '[';) {
        (void)bytes_cut(&rest, '\n');
        len = lines.len - rest.len;
    }
    if (ini_init(&ini, "", bytes_make(lines.data, len), NULL) < 0) {
        return true;
    }
    while (ini_next(&ini, NULL) == INI_PAIR) {
        if (ini_name_is(&ini, "keys")) {
            return true;
        }
    }
    return false;
}

static const struct service_file *find_section(const struct service *service, int line)
{
    for (const struct service_file *f = service->files; f < service->files + service->n_files;
        f++) {
        if (f->line == line && f->purpose == PURPOSE_SECTION) {
            return f;
        }
    }
    return NULL;
}

static void flush_keys(struct strbuf *out, char **keys)
{
    if (*keys != NULL) {
        strbuf_printf(out, "keys = %s" COMMENT "\n", *keys);
        free(TAKE_PTR(*keys));
    }
}

/* The new line takes the place of a blank line if it can, so messages keep their line numbers.
 * Returns whether any section has got keys. */
static bool rewrite(struct site_section x, const char *text, struct strbuf *out)
{
    char *keys = NULL;
    bool has_any = false;
    struct bytes rest = bytes_str(text);

    for (int number = 1; rest.len > 0; number++) {
        const struct bytes line = bytes_cut(&rest, '\n');
        const char first = (char)line.data[strspn((const char *)line.data, " \t\r")];

        if (keys != NULL && first == '\n') {
            flush_keys(out, &keys);
            continue;
        }
        if (first == '[') {
            flush_keys(out, &keys);
            x.file = has_keys(rest) ? NULL : find_section(x.service, number);
            keys = x.file != NULL ? infer_at(&x) : NULL;
            x.serves_service = x.serves_service && !(x.file != NULL && section_takes_keys(x.file));
            has_any = has_any || keys != NULL;
        }
        strbuf_append_bytes(out, line);
        strbuf_append_char(out, '\n');
    }
    flush_keys(out, &keys);
    return has_any;
}

static void rewrite_group(
    struct site *s, const struct site_group *g, struct bytes marks, struct tree *ret_files)
{
    const struct config_bundle bundle = {g->name, g->texts, .n = g->n_texts};
    const struct config_sources from = {.host.name = SITE_ANY_HOST,
        .bundles = &bundle,
        .n_bundles = 1,
        .is_elsewhere = true,
        .may_lack_keys = true};
    _cleanup_(services_config_deinit) struct services_config lenient = {0};
    const struct services_config *c = g->config;

    if (c->n_faults > 0) {
        (void)services_config_load(&from, &lenient, NULL);
        c = &lenient;
    }
    for (size_t i = 0; i < c->n; i++) {
        _cleanup_free_ char *path = xasprintf("%s/conf.d/%s.conf", g->name, c->services[i]->name);
        const struct tree_entry *file = tree_find(&s->files, bytes_str(path));
        const struct site_section x = {s, c->services[i], .marks = marks, .serves_service = true};
        _cleanup_strbuf_ struct strbuf text = {0}, rewritten = {0};

        if (file == NULL || saved_text_decode(file->value, path, &text, NULL) < 0) {
            continue;
        }
        if (rewrite(x, strbuf_cstr(&text), &rewritten)) {
            tree_add(&s->without_keys, *file);
            tree_add(ret_files,
                (struct tree_entry){.key = file->key, .value = strbuf_bytes(&rewritten)});
        }
    }
}

int site_infer_keys(struct site *s, struct bytes further_marks, struct err *reterr)
{
    _cleanup_tree_ struct tree rewritten = {0};
    _cleanup_strbuf_ struct strbuf marks = {0};
    int r;

    tree_add_all(&s->files, &s->without_keys);
    tree_deinit(&s->without_keys);
    r = site_parse(s, reterr);
    strbuf_append_bytes(&marks, strbuf_bytes(&s->marks));
    strbuf_append_bytes(&marks, further_marks);
    for (size_t i = 0; i < s->n_groups && r == 0; i++) {
        rewrite_group(s, &s->groups[i], strbuf_bytes(&marks), &rewritten);
    }
    tree_add_all(&s->files, &rewritten);
    return rewritten.n > 0 ? site_parse(s, reterr) : r;
}

/* ---- stored versions ---- */

static bool has_key_near_secret(struct bytes line, struct bytes marks)
{
    _cleanup_free_ char *text = xstrndup((const char *)line.data, line.len);
    _cleanup_str_list_ struct str_list words = str_list_split(text);

    for (size_t i = 0; i < words.n; i++) {
        if (strrchr(words.items[i], '/') == words.items[i] &&
            key_is_near_secret(marks, words.items[i])) {
            return true;
        }
    }
    return false;
}

/* Returns whether it has blanked a line. */
static bool blank_wide_keys(struct bytes text, struct bytes marks, struct strbuf *out)
{
    bool has_any = false;

    while (text.len > 0) {
        const struct bytes line = bytes_cut(&text, '\n');
        const bool is_inferred = bytes_find(line, BYTES_LITERAL(COMMENT), 0) < line.len;

        if (is_inferred && has_key_near_secret(line, marks)) {
            has_any = true;
        } else {
            strbuf_append_bytes(out, line);
        }
        strbuf_append_char(out, '\n');
    }
    return has_any;
}

static bool is_service_file(const char *path)
{
    const char *below_group = strchr(path, '/');

    return below_group != NULL && below_group == strstr(path, "/conf.d/");
}

const char *site_find_wide_keys(const struct site *s, struct bytes mark)
{
    for (const struct tree_entry *e = s->files.entries; e < s->files.entries + s->files.n; e++) {
        const char *path = (const char *)e->key.data;
        _cleanup_strbuf_ struct strbuf unused = {0};

        if (is_service_file(path) && blank_wide_keys(e->value, mark, &unused)) {
            return path;
        }
    }
    return NULL;
}

bool site_is_inferred_line(const char *path, struct bytes line)
{
    return is_service_file(path) && bytes_find(line, BYTES_LITERAL(COMMENT), 0) < line.len;
}

/* Before the end of the file, the line has usually taken the place of a blank line. */
void site_drop_inferred_lines(const struct tree_entry *file, struct strbuf *out)
{
    for (struct bytes rest = file->value; rest.len > 0;) {
        struct bytes line = rest;

        (void)bytes_cut(&rest, '\n');
        line.len -= rest.len;
        if (!site_is_inferred_line((const char *)file->key.data, line)) {
            strbuf_append_bytes(out, line);
        } else if (rest.len > 0) {
            strbuf_append_char(out, '\n');
        }
    }
}

int site_narrow_keys(struct site *s, struct bytes further_marks, struct err *reterr)
{
    _cleanup_tree_ struct tree originals = {0};
    _cleanup_strbuf_ struct strbuf all = {0};
    struct bytes marks;
    int r;

    strbuf_append_bytes(&all, strbuf_bytes(&s->marks));
    strbuf_append_bytes(&all, further_marks);
    marks = strbuf_bytes(&all);
    for (size_t i = 0; i < s->files.n && s->faults.n == 0; i++) {
        const struct tree_entry *file = &s->files.entries[i];
        _cleanup_strbuf_ struct strbuf text = {0};

        if (is_service_file((const char *)file->key.data) &&
            blank_wide_keys(file->value, marks, &text)) {
            tree_add(&originals, *file);
            tree_add(&s->without_keys,
                (struct tree_entry){.key = file->key, .value = strbuf_bytes(&text)});
        }
    }
    if (originals.n == 0) {
        return 0;
    }
    r = site_infer_keys(s, marks, reterr);
    if (r != 0 || s->faults.n == 0) {
        return r;
    }
    /* Somebody has edited an exported service, which now needs its keys as they stand. */
    tree_add_all(&s->without_keys, &originals);
    return site_infer_keys(s, marks, reterr);
}
