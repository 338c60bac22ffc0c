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

/* Returns whether a fault begins with this place. */
static bool drop_fault(struct site *s, const char *place)
{
    struct strbuf kept = {0};
    const size_t len = s->faults.len;

    for (struct bytes rest = strbuf_bytes(&s->faults); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (!bytes_starts_with(line, bytes_str(place))) {
            strbuf_printf(&kept, "%.*s\n", (int)line.len, (const char *)line.data);
        }
    }
    strbuf_deinit(&s->faults);
    s->faults = kept;
    return kept.len < len;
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
        _cleanup_free_ char *place = NULL;
        struct strbuf *advice;

        if (item != INI_PAIR || !keeps_braces(&ini)) {
            continue;
        }
        place = xasprintf("%s:%d: ", path, ini.line);
        advice = is_surely_wrong(&ini) ? &s->warnings : &s->notes;
        strbuf_printf(drop_fault(s, place) ? &s->faults : advice,
            "%s%s is not a template, so {{…}} stays text; write the text itself, or render the "
            "value "
            "into a file\n",
            place, ini.name);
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
