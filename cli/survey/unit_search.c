/* The name of a directory says little: /etc/php/8.2/fpm belongs to php8.2-fpm.service. A package
 * may mislead too, since postgresql.service is an empty parent of the real units. So a daemon whose
 * command line names the path comes first. A wrong unit would let each change pass as live, so an
 * ambiguous search has no result. */
#include "unit_search.h"

#include <fnmatch.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "packages.h"
#include "scope.h"
#include "subprocess.h"
#include "v3.h"

static const char properties[] =
    "Id,LoadState,ActiveState,Type,Transient,MainPID,ExecStart,EnvironmentFiles,CanReload,"
    "UnitFileState,FragmentPath,DropInPaths";
#define SEPARATORS " =,;()\"'"

enum { COMMAND_BYTES_MAX = 1 << 20 };

/* ---- systemd's answers ---- */

/* An empty line separates units. A property may be repeated. */
static void on_property(void *units, const char *line)
{
    json_t *unit = json_array_get(units, json_array_size(units) - 1);
    _cleanup_free_ char *name = xstrndup(line, strcspn(line, "="));
    const char *earlier = v3_text(unit, name);

    if (line[0] == '\0') {
        json_array_append_new(units, json_object());
    } else if (line[strlen(name)] == '=') {
        (void)json_object_set_new(unit, name,
            json_sprintf(
                "%s%s%s", earlier, earlier[0] != '\0' ? " " : "", line + strlen(name) + 1));
    }
}

/* [{PROPERTY: text}] in the order of the names, the caller's. */
static json_t *show_units(const char *const *names, size_t n)
{
    json_t *units = json_array();

    for (size_t i = 0; i < n; i++) {
        const char *const argv[] = {"systemctl", "show", "-p", properties, "--", names[i], NULL};

        json_array_append_new(units, json_object());
        (void)subprocess_run(argv, on_property, units);
    }
    return units;
}

static bool has(const json_t *unit, const char *property, const char *value)
{
    return strcmp(v3_text(unit, property), value) == 0;
}

/* ---- which unit fits ---- */

/* A word may also name a file below the path, or the path's own directory of configuration. */
static bool names_path(const char *text, const char *path)
{
    _cleanup_free_ char *words = xstrdup(text);

    for (char *rest = words, *word; (word = strsep(&rest, SEPARATORS)) != NULL;) {
        if (scope_covers(bytes_str(path), bytes_str(word))) {
            return true;
        }
        if (fnmatch("/?*/?*", word, 0) == 0 && scope_covers(bytes_str(word), bytes_str(path))) {
            return true;
        }
    }
    return false;
}

static bool process_names_path(const char *pid, const char *path)
{
    _cleanup_free_ char *file = xasprintf("/proc/%s/cmdline", pid);
    _cleanup_strbuf_ struct strbuf words = {0};

    (void)file_read(file, COMMAND_BYTES_MAX, &words, NULL);
    for (size_t i = 0; i < words.len; i++) {
        if (words.data[i] == '\0') {
            words.data[i] = ' ';
        }
    }
    return names_path(strbuf_cstr(&words), path);
}

static bool has_environment_in(const json_t *unit, const char *path)
{
    return names_path(v3_text(unit, "EnvironmentFiles"), path);
}

/* No restart of a job or of an empty parent loads a file, and Decree must not restart itself. */
static bool can_load(const json_t *unit, const char *path _unused_)
{
    if (!has(unit, "LoadState", "loaded") || has(unit, "Transient", "yes")) {
        return false;
    }
    if (fnmatch("decree*", v3_text(unit, "Id"), 0) == 0) {
        return false;
    }
    if (strstr(v3_text(unit, "ExecStart"), "/bin/true ") != NULL) {
        return false;
    }
    return !has(unit, "Type", "oneshot") || has(unit, "CanReload", "yes");
}

/* A process may have replaced its command line, and ExecStart may have variables. */
static bool runs_with(const json_t *unit, const char *path)
{
    if (!can_load(unit, path) || !has(unit, "ActiveState", "active")) {
        return false;
    }
    if (has_environment_in(unit, path) || names_path(v3_text(unit, "ExecStart"), path)) {
        return true;
    }
    return process_names_path(v3_text(unit, "MainPID"), path);
}

/* An alias lists a unit twice. */
static const json_t *find_only(
    const json_t *units, bool (*fits)(const json_t *unit, const char *path), const char *path)
{
    const json_t *found = NULL;

    v3_for_each (unit, units) {
        if (!fits(unit, path)) {
            continue;
        }
        if (found != NULL && !has(unit, "Id", v3_text(found, "Id"))) {
            return NULL;
        }
        found = unit;
    }
    return found;
}

static const json_t *find_first(const json_t *units, const char *property, const char *value)
{
    v3_for_each (unit, units) {
        if (has(unit, property, value)) {
            return unit;
        }
    }
    return NULL;
}

struct found_unit unit_search(struct arena *a, const char *path)
{
    json_auto_t *running = NULL, *packaged = NULL;
    const json_t *unit;

    if (sd_booted() <= 0) {
        return (struct found_unit){0};
    }
    running = show_units((const char *const[]){"*.service"}, 1);
    unit = find_only(running, runs_with, path);
    if (unit == NULL) {
        _cleanup_str_list_ struct str_list names = packages_list_units(path);

        packaged = show_units(names.items, names.n);
        unit = find_only(packaged, can_load, path);
    }
    if (unit == NULL) {
        return (struct found_unit){0};
    }
    return (struct found_unit){
        .name = field_text(a, unit, "Id"), .is_active = has(unit, "ActiveState", "active")};
}

const char *unit_search_among(struct arena *a, const char *path, struct texts names)
{
    json_auto_t *units = show_units((const char *const *)names.items, names.n);
    const json_t *unit = find_only(units, runs_with, path);

    unit = unit != NULL ? unit : find_first(units, "ActiveState", "active");
    unit = unit != NULL ? unit : find_first(units, "LoadState", "loaded");
    return unit != NULL ? field_text(a, unit, "Id") : NULL;
}

/* Debian keeps options in /etc/default, also if only a script of the unit reads them. */
/* ExecStart is shown as "{ path=/usr/sbin/nginx ; argv[]=…". A wrapper says nothing of a package.
 */
static const char *program_of(struct arena *a, const json_t *unit)
{
    const char *field = strstr(v3_text(unit, "ExecStart"), "path=/");
    const char *start = field != NULL ? field + strlen("path=") : "";
    _cleanup_free_ char *path = xstrndup(start, strcspn(start, " "));

    return fnmatch("*/@(sh|bash|env|true)", path, FNM_EXTMATCH) == 0 ? "" : text_keep(a, path);
}

struct unit_facts unit_search_facts(struct arena *a, const char *name)
{
    json_auto_t *units = show_units(&name, 1);
    const json_t *unit = json_array_get(units, 0);
    _cleanup_free_ char *files = xasprintf("/etc/default/%.*s %s %s %s", (int)strcspn(name, "@."),
        name, v3_text(unit, "EnvironmentFiles"), v3_text(unit, "FragmentPath"),
        v3_text(unit, "DropInPaths"));

    return (struct unit_facts){.is_enabled = has(unit, "UnitFileState", "enabled"),
        .files = text_keep(a, files),
        .definition = text_keep(a, v3_text(unit, "FragmentPath")),
        .program = program_of(a, unit)};
}
