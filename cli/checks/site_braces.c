/* No option of a service expands {{value}}, but for a URL in verify. So a command would get the
 * braces, and most other options fail with an error that names another cause. */
#include <ctype.h>
#include <fnmatch.h>

#include "function.h"
#include "ini_file.h"
#include "page_urls.h"
#include "site.h"

/* `docker ps --format '{{json .}}'` has a template of its own, which reads a field or a variable. A
 * check may call the functions of the language, and a verify has the stamp. */
static bool calls_function(const char *action)
{
    const char *start = action + strspn(action, "{- \t"), *end = start;
    struct bytes name;

    while (isalnum((unsigned char)*end)) {
        end++;
    }
    name = bytes_make(start, (size_t)(end - start));
    if (name.len == 0 || function_find_confd(name) == NULL) {
        return false;
    }
    if (function_find_builtin(name) != NULL || bytes_is(name, "stamp")) {
        return false;
    }
    end += strcspn(end, ".$\"`}");
    return *end != '.' && *end != '$';
}

static bool has_template(const char *text)
{
    for (const char *at = strstr(text, "{{"); at != NULL; at = strstr(at + 2, "{{")) {
        if (calls_function(at)) {
            return true;
        }
    }
    return false;
}

static bool keeps_braces(struct ini *ini)
{
    const char *text = ini_command(ini);

    if (ini_name_is(ini, "verify") && page_urls_are_meant(text)) {
        return false;
    }
    return has_template(text);
}

/* Returns whether this line had a fault. */
static bool drop_faults(struct site *s, struct source_place at)
{
    const size_t n_before = s->faults.n;

    for (size_t i = n_before; i > 0; i--) {
        const struct source_place other = s->faults.all[i - 1].at;

        if (other.line == at.line && strcmp(other.file, at.file) == 0) {
            diagnostics_drop(&s->faults, i - 1);
        }
    }
    return s->faults.n < n_before;
}

/* Other braces may be meant for the program, as in a pattern of sed. */
static bool is_surely_wrong(struct ini *ini)
{
    const char *text = ini_command(ini);

    return ini_name_is(ini, "run") || fnmatch("*{{*value \"/*", text, 0) == 0 ||
        fnmatch("*{{*getv \"/*", text, 0) == 0;
}

static void check_file(struct site *s, const struct tree_entry *file)
{
    const char *path = (const char *)file->key.data;
    _cleanup_ini_ struct ini ini = {0};

    if (ini_init(&ini, path, file->value, NULL) < 0) {
        return;
    }
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        if (item != INI_PAIR || !keeps_braces(&ini)) {
            continue;
        }
        const struct source_place at = AT_LINE(path, ini.line);
        struct diagnostics *advice = is_surely_wrong(&ini) ? &s->warnings : &s->notes;

        (void)diagnostics_add(drop_faults(s, at) ? &s->faults : advice, at,
            "%s is not a template, so {{…}} stays text; write the text itself, or render the value "
            "into a file",
            ini.name);
    }
}

void site_find_braces(struct site *s)
{
    for (size_t i = 0; i < s->files.n; i++) {
        const struct tree_entry *file = &s->files.entries[i];

        if (fnmatch("*/conf.d/*.conf", (const char *)file->key.data, FNM_PATHNAME) == 0) {
            check_file(s, file);
        }
    }
}
