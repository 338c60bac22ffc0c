/* A recipe has the syntax of a service file, without sections. The build puts all recipes into the
 * command, and only an adoption reads them. */
#include "recipe.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>

#include "ini_file.h"
#include "replace.h"
#include "scope.h"
#include "shell_word.h"
#include "str_list.h"

extern const char *const recipe_texts[][2]; /* a name and a text; NULL-ended */

const char *const recipe_step_names[RECIPE_STEPS] = {"check", "reload", "verify"};

static const char *const list_names[RECIPE_LISTS] = {"paths", "units", "packages", "host_files",
    "credentials", "access_rules", "foreign", "created", "created_lines", "defaults", "page_dirs",
    "main"};

/* ---- the file ---- */

static void add_words(struct arena *a, struct texts *list, const char *text)
{
    _cleanup_free_ char *with_blanks = text_replace(text, "\t", " ");
    _cleanup_str_list_ struct str_list words = str_list_split(with_blanks);

    for (size_t i = 0; i < words.n; i++) {
        texts_add(a, list, words.items[i]);
    }
}

static bool take_option(struct arena *a, struct ini *ini, struct recipe *r)
{
    const int step = names_find(recipe_step_names, RECIPE_STEPS, ini->name);
    const int list = names_find(list_names, RECIPE_LISTS, ini->name);
    const char *value = ini_command(ini);

    if (step >= 0 && r->steps[step] == NULL) {
        r->steps[step] = text_keep(a, value);
    } else if (list >= 0) {
        add_words(a, &r->lists[list], value);
    } else if (ini_name_is(ini, "ports") && r->ports == NULL) {
        r->ports = text_keep(a, value);
    } else if (ini_name_is(ini, "note")) {
        texts_add(a, &r->notes, value);
    } else if (ini_name_is(ini, "shell") && ini_boolean(value) >= 0) {
        r->has_shell = ini_boolean(value) > 0;
    } else {
        return false;
    }
    return true;
}

int recipe_parse(
    struct arena *a, const char *name, struct bytes text, struct recipe *ret, struct err *reterr)
{
    _cleanup_ini_ struct ini ini = {0};

    *ret = (struct recipe){.name = text_keep(a, name)};
    if (ini_init(&ini, name, text, reterr) < 0) {
        return -EINVAL;
    }
    for (int item; (item = ini_next(&ini, reterr)) != INI_END;) {
        if (item < 0) {
            return -EINVAL;
        }
        if (item != INI_PAIR || !take_option(a, &ini, ret)) {
            return err_set(reterr, -EINVAL,
                "%s:%d: %s is unknown, wrong or repeated; CONTRIBUTING.md lists the options", name,
                ini.line, ini.name);
        }
    }
    return 0;
}

struct recipes recipes_built_in(struct arena *a)
{
    _cleanup_err_ struct err e = {0};
    struct recipes r = {0};

    while (recipe_texts[r.n][0] != NULL) {
        r.n++;
    }
    r.all = arena_calloc(a, r.n, sizeof(*r.all));
    for (size_t i = 0; i < r.n; i++) {
        if (recipe_parse(a, recipe_texts[i][0], bytes_str(recipe_texts[i][1]), &r.all[i], &e) < 0) {
            decree_fatal("the recipe %s", e.text);
        }
    }
    return r;
}

/* ---- paths ---- */

bool recipes_list(const struct recipes *r, enum recipe_list list, const char *path)
{
    for (const struct recipe *x = r->all; x < r->all + r->n; x++) {
        for (size_t i = 0; i < x->lists[list].n; i++) {
            if (fnmatch(x->lists[list].items[i], path, 0) == 0) {
                return true;
            }
        }
    }
    return false;
}

static struct texts parts_at_stars(struct arena *a, struct bytes pattern, struct bytes path)
{
    struct texts parts = {0};

    while (pattern.len > 0) {
        const struct bytes part = bytes_cut(&path, '/');

        if (bytes_is(bytes_cut(&pattern, '/'), "*")) {
            texts_add(a, &parts, (const char *)arena_copy(a, part).data);
        }
    }
    return parts;
}

static bool concerns(const char *pattern, const char *path, const char *top)
{
    _cleanup_free_ char *real = realpath(path, NULL), *word = shell_word(path);
    const size_t fixed_len = strcspn(pattern, "*");

    /* The path becomes a part of commands. */
    if (real == NULL || strcmp(word, path) != 0) {
        return false;
    }
    if (scope_covers(bytes_str(real), bytes_str(top))) {
        return true;
    }
    return strlen(top) + 1 >= fixed_len && scope_covers(bytes_str(top), bytes_str(real));
}

/* NULL unless exactly one path of the pattern concerns the top. */
static const char *find_path(struct arena *a, const char *pattern, const char *top)
{
    _cleanup_(globfree) glob_t found = {0};
    const char *path = NULL;
    size_t n = 0;

    (void)glob(pattern, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (concerns(pattern, found.gl_pathv[i], top)) {
            path = found.gl_pathv[i];
            n++;
        }
    }
    return n == 1 ? text_keep(a, path) : NULL;
}

struct recipe_match recipes_match(struct arena *a, const struct recipes *r, const char *top)
{
    if (recipes_list(r, RECIPE_FOREIGN, top)) {
        return (struct recipe_match){0};
    }
    for (const struct recipe *x = r->all; x < r->all + r->n; x++) {
        for (size_t i = 0; i < x->lists[RECIPE_PATHS].n; i++) {
            const char *pattern = x->lists[RECIPE_PATHS].items[i];
            const char *path = find_path(a, pattern, top);

            if (path != NULL) {
                return (struct recipe_match){
                    x, path, parts_at_stars(a, bytes_str(pattern), bytes_str(path))};
            }
        }
    }
    return (struct recipe_match){0};
}

static const char *main_file_of(const struct recipe *r)
{
    const struct texts all = r->lists[RECIPE_MAIN_FILES];

    for (size_t i = 0; i < all.n; i++) {
        if (i + 1 == all.n || access(all.items[i], F_OK) == 0) {
            return all.items[i];
        }
    }
    return "";
}

char *recipe_fill(const struct recipe_match *m, const char *text)
{
    enum { PARTS_MAX = 2 };
    _cleanup_free_ char *with_main = text_replace(text, "{main}", main_file_of(m->recipe));
    char *filled = text_replace(with_main, "{path}", m->path);

    for (size_t i = 0; i < PARTS_MAX; i++) {
        _cleanup_free_ char *name = xasprintf("{%zu}", i + 1), *before = filled;

        filled = text_replace(before, name, i < m->parts.n ? m->parts.items[i] : "");
    }
    return filled;
}
