/* Adoption has no model of any configuration language. It takes each word that begins with a slash
 * for a path, outside comments. Such a word counts only if the path exists on this machine, and
 * belongs to no package. The scripts of packages create further paths, which the recipes list. */
#include "new_host.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>

#include "packages.h"
#include "place.h"
#include "scope.h"
#include "unit_search.h"

#define AROUND_PATHS " \t\r\"'=:,;|()[]{}<>$%*?\\"

enum {
    WORDS_MAX = 100 * 1000, /* a map of URLs may have any number, and each costs a lookup */
    PATHS_MAX = 1000,       /* they become the arguments of a command */
    CONFIGURATION_BYTES_MAX = 1 << 20,
};

/* ---- removed defaults ---- */

/* A missing directory shows that this system has another layout. */
static void add_if_removed(const struct originals *o, const char *path, struct tree *ret)
{
    _cleanup_free_ char *directory = xstrndup(path, (size_t)(place_name(path) - path));
    struct stat st;

    if (!scope_covers(bytes_str(o->top), bytes_str(path)) || access(directory, F_OK) < 0) {
        return;
    }
    if (lstat(path, &st) < 0 && errno == ENOENT && json_object_get(o->managed, path) == NULL) {
        tree_add(ret, (struct tree_entry){.key = bytes_str(path), .value = BYTES_LITERAL("")});
    }
}

void new_host_find_removed(struct originals *o, struct tree *ret)
{
    const struct recipe_match m = recipes_match(&o->memory, &o->recipes, o->top);
    _cleanup_str_list_ struct str_list installed = {0};

    if (o->top_dir == NULL) {
        return;
    }
    installed = packages_list_configuration(o->top);
    for (size_t i = 0; i < installed.n; i++) {
        add_if_removed(o, installed.items[i], ret);
    }
    for (size_t i = 0; m.recipe != NULL && i < m.recipe->lists[RECIPE_DEFAULTS].n; i++) {
        _cleanup_free_ char *path =
            xasprintf("%s/%s", m.path, m.recipe->lists[RECIPE_DEFAULTS].items[i]);

        add_if_removed(o, path, ret);
    }
}

/* ---- the paths in a text ---- */

struct search {
    struct originals *o;
    json_t *named; /* {PATH: the first file or unit with this path} */
    size_t n_words;
};

/* A program writes these files itself, and only needs their directory. */
static bool is_data(const char *path, const struct stat *st)
{
    return !S_ISDIR(st->st_mode) &&
        fnmatch("/var/@(log|lib|cache|spool|mail)/*", path, FNM_EXTMATCH) == 0;
}

/* Cuts the path down to the longest existing part needed by the program. */
static void cut_to_needed(char *path)
{
    struct stat st;

    while (path[0] != '\0') {
        const bool has_name = fnmatch("*/?(.|..)", path, FNM_EXTMATCH) != 0;

        if (has_name && stat(path, &st) == 0 && !is_data(path, &st)) {
            return;
        }
        *strrchr(path, '/') = '\0';
    }
}

static bool lists_lines_of(const struct recipes *recipes, const char *path)
{
    _cleanup_free_ char *prefix = xasprintf("%s:", path);

    for (const struct recipe *r = recipes->all; r < recipes->all + recipes->n; r++) {
        const struct texts lines = r->lists[RECIPE_CREATED_LINES];

        for (size_t i = 0; i < lines.n; i++) {
            if (bytes_starts_with(bytes_str(lines.items[i]), bytes_str(prefix))) {
                return true;
            }
        }
    }
    return false;
}

static bool is_created_line(const struct recipes *recipes, const char *path, struct bytes line)
{
    _cleanup_strbuf_ struct strbuf entry = {};
    size_t start;

    strbuf_printf(&entry, "%s:", path);
    start = entry.len;
    for (size_t i = 0; i < line.len && line.data[i] != '#'; i++) {
        if (!isspace(line.data[i])) {
            strbuf_append_char(&entry, (char)line.data[i]);
        }
    }
    return entry.len == start || recipes_list(recipes, RECIPE_CREATED_LINES, strbuf_cstr(&entry));
}

/* No package has a digest of a file that its script writes, so the recipe lists the lines. */
static bool has_further_lines(const struct recipes *recipes, const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {};

    if (!lists_lines_of(recipes, path)) {
        return false;
    }
    if (file_read(path, CONFIGURATION_BYTES_MAX, &text, nullptr) < 0) {
        return true;
    }
    for (struct bytes rest = strbuf_bytes(&text); rest.len > 0;) {
        if (!is_created_line(recipes, path, bytes_cut(&rest, '\n'))) {
            return true;
        }
    }
    return false;
}

static bool is_created(const struct recipes *recipes, const char *path)
{
    if (recipes_list(recipes, RECIPE_CREATED, path)) {
        return !has_further_lines(recipes, path);
    }
    return recipes_list(recipes, RECIPE_HOST_FILES, path);
}

static bool is_adopted(const struct originals *o, const char *path)
{
    return scope_covers(bytes_str(o->top), bytes_str(path)) ||
        scope_covers(bytes_str(path), bytes_str(o->top));
}

static void add_path(struct search *x, const char *path, const char *source)
{
    if (json_object_size(x->named) == PATHS_MAX || json_object_get(x->named, path) != NULL) {
        return;
    }
    if (!is_adopted(x->o, path) && !is_created(&x->o->recipes, path)) {
        (void)json_object_set_new(x->named, path, text_json(source));
    }
}

/* The package brings the directory, but not the pages in it. */
static void add_pages(struct search *x, const char *directory, const char *source)
{
    _cleanup_free_ char *pattern = xasprintf("%s/*", directory);
    _cleanup_(globfree) glob_t all = {0};

    (void)glob(pattern, 0, NULL, &all);
    for (size_t i = 0; i < all.gl_pathc; i++) {
        add_path(x, all.gl_pathv[i], source);
    }
}

static void add_word(struct search *x, char *word, const char *source)
{
    /* Two slashes begin the rest of a URL. */
    if (word[0] != '/' || word[1] == '/' || strlen(word) >= PATH_MAX || x->n_words++ > WORDS_MAX) {
        return;
    }
    cut_to_needed(word);
    if (word[0] == '\0' || json_object_get(x->named, word) != NULL) {
        return;
    }
    add_path(x, word, source);
    if (recipes_list(&x->o->recipes, RECIPE_PAGE_DIRS, word)) {
        add_pages(x, word, source);
    }
}

static void add_text(struct search *x, struct bytes text, const char *source)
{
    while (text.len > 0) {
        const struct bytes whole = bytes_cut(&text, '\n');
        _cleanup_free_ char *line = xstrndup((const char *)whole.data, whole.len);
        char *rest = line + strspn(line, " \t");

        rest[strcspn(rest, "#")] = '\0';
        if (rest[0] == ';' || strncmp(rest, "//", 2) == 0) {
            continue;
        }
        for (char *word; (word = strsep(&rest, AROUND_PATHS)) != NULL;) {
            add_word(x, word, source);
        }
    }
}

/* ---- what no package brings ---- */

/* A package may list the target of a link, or /lib in the place of /usr/lib. */
static struct str_list list_spellings(const char *path)
{
    _cleanup_free_ char *real = realpath(path, NULL);
    struct str_list all = {0};

    str_list_put(&all, path);
    if (real != NULL) {
        str_list_put(&all, real);
    }
    if (real != NULL && fnmatch("/usr/?*", real, 0) == 0) {
        str_list_put(&all, real + strlen("/usr"));
    }
    return all;
}

/* {PATH: true}, the caller's. It has /etc, unless this machine has no known packages. */
static json_t *find_packaged(json_t *named)
{
    _cleanup_str_list_ struct str_list asked = {0};
    json_t *packaged = json_object();
    const json_t *unused;
    const char *path;

    str_list_put(&asked, "/etc");
    json_object_foreach(named, path, unused)
    {
        _cleanup_str_list_ struct str_list spellings = list_spellings(path);

        str_list_put_all(&asked, &spellings);
    }
    packages_find_paths(&asked, packaged);
    return packaged;
}

static bool is_packaged(const json_t *packaged, const char *path)
{
    _cleanup_str_list_ struct str_list spellings = list_spellings(path);

    for (size_t i = 0; i < spellings.n; i++) {
        if (json_object_get(packaged, spellings.items[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_edited(const json_t *digests, const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct stat st;

    /* rpm has an empty digest for a directory. */
    if (json_object_get(digests, path) == NULL || stat(path, &st) < 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    return file_read(path, CONFIGURATION_BYTES_MAX, &text, NULL) == 0 &&
        !packages_ship(digests, path, strbuf_bytes(&text));
}

/* Another service of the site writes the path, or a file in it. */
static bool is_managed(const struct originals *o, const char *path)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(o->managed, dest, unused)
    {
        if (scope_covers(bytes_str(path), bytes_str(dest))) {
            return true;
        }
    }
    return false;
}

/* The caller's. */
static char *describe(const char *path, const char *source)
{
    struct stat st = {0};
    const bool is_directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    const struct passwd *user = getpwuid(st.st_uid);
    const struct group *group = getgrgid(st.st_gid);

    return xasprintf("a %s of %s:%s, named in %s", is_directory ? "directory" : "file",
        user != NULL ? user->pw_name : "?", group != NULL ? group->gr_name : "?", source);
}

static void add_lacking(const struct search *x, const json_t *packaged, struct tree *ret)
{
    json_auto_t *digests = packages_read_digests();
    const json_t *source;
    const char *path;

    json_object_foreach(x->named, path, source)
    {
        _cleanup_free_ char *text = NULL;
        const bool has_package = is_packaged(packaged, path);

        if (!has_package && !recipes_list(&x->o->recipes, RECIPE_CREATED, path)) {
            text = describe(path, json_string_value(source));
        } else if (!has_package || is_edited(digests, path)) {
            text = xasprintf("an edited file of a package, named in %s", json_string_value(source));
        }
        if (text != NULL && !is_managed(x->o, path)) {
            tree_add(ret, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(text)});
        }
    }
}

void new_host_find_lacking(struct originals *o, const char *unit, struct tree *ret)
{
    json_auto_t *named = json_object(), *packaged = NULL;
    struct search x = {.o = o, .named = named};

    if (unit != NULL) {
        add_text(&x, bytes_str(unit_search_facts(&o->memory, unit).files), unit);
    }
    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        if (!f->is_shipped && memchr(f->contents.data, '\0', f->contents.len) == NULL) {
            add_text(&x, f->contents, f->path);
        }
    }
    if (json_object_size(named) == 0) {
        return;
    }
    packaged = find_packaged(named);
    if (json_object_get(packaged, "/etc") != NULL) {
        add_lacking(&x, packaged, ret);
    }
}
