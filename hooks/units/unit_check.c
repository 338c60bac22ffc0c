/* `systemd-analyze verify` exits with 0 on an unknown directive or a bad value, so that Usr=nobody
 * would run as root. Its option --recursive-errors would also fail deprecated settings which work.
 * So the check reads its lines about the owned files.
 *
 * It also sees fewer units and programs than a start would. So its other complaints count only for
 * units that the change does not start. */
#include "unit_check.h"

#include <stdio.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "subprocess.h"
#include "unit_file.h"
#include "unit_kind.h"

struct check {
    sd_bus *bus; /* or NULL */
    const struct str_list *paths;
    struct str_list started, others;

    bool has_mistake;
    bool lacks_something, has_false_alarm; /* in the last run */
};

/* ---- the lines ---- */

static bool is_about(const char *line, const struct str_list *paths)
{
    for (size_t i = 0; i < paths->n; i++) {
        const size_t len = strlen(paths->items[i]);

        if (strncmp(line, paths->items[i], len) == 0 && line[len] == ':') {
            return true;
        }
    }
    return false;
}

/* systemd 247 starts a program from these directories, but does not verify it. */
static bool is_in_search_path(const char *program)
{
    static const char *const directories[] = {
        "/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"};

    for (size_t i = 0; i < ARRAY_SIZE(directories) && strchr(program, '/') == NULL; i++) {
        _cleanup_free_ char *path = xasprintf("%s/%s", directories[i], program);

        if (access(path, X_OK) == 0) {
            return true;
        }
    }
    return false;
}

/* Such as a mount of /etc/fstab. */
static bool is_generated(const struct check *c, const char *unit)
{
    return c->bus != NULL &&
        unit_has((struct unit){c->bus, unit}, OF_UNIT, "UnitFileState", "generated");
}

/* The text between the two others; the caller's, or NULL. */
static char *find_between(const char *line, const char *before, const char *after)
{
    const char *start = strstr(line, before);
    const char *end = start != NULL ? strstr(start + strlen(before), after) : NULL;

    if (end == NULL) {
        return NULL;
    }
    start += strlen(before);
    return xstrndup(start, (size_t)(end - start));
}

static bool is_mistake(const struct check *c, const char *line)
{
    static const char *const signs[] = {
        ": Unknown ", "Failed to parse", ", ignoring", ". Ignoring"};
    _cleanup_free_ char *refused = find_between(line, "Unit ", " has a bad unit file setting");
    _cleanup_free_ char *unread = find_between(line, "Unit ", " failed to load");

    for (size_t i = 0; i < ARRAY_SIZE(signs); i++) {
        if (strstr(line, signs[i]) != NULL && is_about(line, c->paths)) {
            return true;
        }
    }
    return refused != NULL || unread != NULL;
}

static void on_line(void *data, const char *line)
{
    struct check *c = data;
    _cleanup_free_ char *program = find_between(line, ": Command ", " is not executable");
    _cleanup_free_ char *unit = find_between(line, "Unit ", " not found");

    if ((program != NULL && is_in_search_path(program)) ||
        (unit != NULL && is_generated(c, unit))) {
        c->has_false_alarm = true;
        return;
    }
    if (line[0] != '/' || is_about(line, c->paths)) {
        (void)fprintf(stderr, "%s\n", line);
    }
    if (program != NULL || unit != NULL) {
        (void)fputs("If a package brings it, install the package with a setup.\n", stderr);
    }
    c->lacks_something = c->lacks_something || program != NULL || unit != NULL;
    c->has_mistake = c->has_mistake || is_mistake(c, line);
}

/* ---- the units ---- */

static bool is_masked(const char *name)
{
    for (const char *const *directory = unit_directories; *directory != NULL; directory++) {
        _cleanup_free_ char *path = xasprintf("%s%s", *directory, name);
        struct stat st;

        if (stat(path, &st) == 0) {
            return S_ISCHR(st.st_mode);
        }
    }
    return false;
}

static bool is_started(const struct check *c, const char *unit, bool asks_for_start)
{
    const struct unit u = {c->bus, unit};
    _cleanup_free_ char *timer =
        xasprintf(UNIT_FILE_DIRECTORY "%.*s.timer", (int)(strrchr(unit, '.') - unit), unit);

    if (c->bus == NULL || unit_has_timer(u)) {
        return false;
    }
    if (unit_name_is(unit, ".service") && access(timer, F_OK) == 0) {
        return false;
    }
    return asks_for_start || unit_is_active(u);
}

static void add_unit(struct check *c, const char *name, const char *instance, bool asks_for_start)
{
    _cleanup_free_ char *unit = unit_name_with(name, instance);

    if (!is_masked(name) && !is_masked(unit)) {
        str_list_put(is_started(c, unit, asks_for_start) ? &c->started : &c->others, unit);
    }
}

static void add_units_of(struct check *c, const char *path)
{
    _cleanup_free_ char *name = unit_of_path(path);
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(unit_file_deinit) struct unit_file file = {0};

    (void)file_read(path, UNIT_FILE_BYTES_MAX, &text, NULL);
    file = unit_file_parse(strbuf_bytes(&text));
    if (name == NULL || !file.is_owned) {
        return;
    }
    for (size_t i = 0; i < file.instances.n; i++) {
        add_unit(c, name, file.instances.items[i], file.starts);
    }
    if (file.instances.n == 0) {
        add_unit(c, name, "1", file.starts && !unit_name_is_template(name));
    }
}

/* Returns whether systemd could start the units, as far as this can be seen. */
static bool verify(struct check *c, const struct str_list *units)
{
    _cleanup_str_list_ struct str_list words = str_list_split("systemd-analyze verify --man=no --");
    const size_t n_fixed = words.n;
    int status;

    for (size_t i = 0; i < units->n; i++) { /* the drop-in of a new unit asks for no start */
        if (units == &c->started || !str_list_has(&c->started, units->items[i])) {
            str_list_put(&words, units->items[i]);
        }
    }
    if (words.n == n_fixed) {
        return true;
    }
    LIST_ADD(words.items, words.n) = NULL;
    c->lacks_something = c->has_false_alarm = false;
    status = subprocess_run(words.items, on_line, c);
    if (status < 0) {
        (void)fprintf(stderr, "cannot run systemd-analyze: %s\n", strerror(-status));
        c->has_mistake = true;
    }
    return status == 0 || (c->has_false_alarm && !c->lacks_something);
}

bool unit_check(const struct str_list *paths)
{
    struct check c = {.paths = paths};
    bool is_complete;

    if (sd_booted() <= 0) {
        (void)fputs("[unit] and [job] need a host that runs systemd\n", stderr);
        return false;
    }
    (void)setenv("SYSTEMD_LOG_COLOR", "0", true); /* 247 also colours a pipe */
    (void)manager_open(&c.bus);
    for (size_t i = 0; i < paths->n; i++) {
        add_units_of(&c, paths->items[i]);
    }
    (void)verify(&c, &c.started);
    is_complete = verify(&c, &c.others);
    str_list_deinit(&c.started);
    str_list_deinit(&c.others);
    (void)sd_bus_flush_close_unref(c.bus);
    return is_complete && !c.has_mistake;
}
