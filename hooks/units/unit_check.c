/* `systemd-analyze verify` exits with 0 on an unknown directive or a bad value, so that Usr=nobody
 * would run as root. Its option --recursive-errors would also fail deprecated settings which work.
 * So the check reads its lines about the owned files. */
#include "unit_check.h"

#include <stdio.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "subprocess.h"
#include "unit_file.h"

struct check {
    const struct str_list *paths;
    bool has_mistake;
};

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

static void on_line(void *data, const char *line)
{
    static const char *const signs[] = {
        ": Unknown ", "Failed to parse", ", ignoring", ". Ignoring"};
    struct check *c = data;
    const bool is_own = is_about(line, c->paths);

    if (is_own || line[0] != '/') {
        (void)fprintf(stderr, "%s\n", line);
    }
    for (size_t i = 0; is_own && i < ARRAY_SIZE(signs); i++) {
        c->has_mistake = c->has_mistake || strstr(line, signs[i]) != NULL;
    }
}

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

static void add_unit(struct str_list *words, const char *name, const char *instance)
{
    _cleanup_free_ char *unit = instance != NULL ? unit_name_with(name, instance) : xstrdup(name);

    if (!is_masked(name) && !is_masked(unit) && names_find(words->items, words->n, unit) < 0) {
        LIST_ADD(words->items, words->n) = TAKE_PTR(unit);
    }
}

static void add_units_of(struct str_list *words, const char *path)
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
        add_unit(words, name, file.instances.items[i]);
    }
    if (file.instances.n == 0) {
        add_unit(words, name, unit_name_is_template(name) ? "1" : NULL);
    }
}

bool unit_check(const struct str_list *paths)
{
    _cleanup_str_list_ struct str_list words = str_list_split("systemd-analyze verify --man=no --");
    const size_t n_fixed = words.n;
    struct check c = {.paths = paths};
    int status;

    if (sd_booted() <= 0) {
        (void)fputs("[unit] and [job] need a host that runs systemd\n", stderr);
        return false;
    }
    for (size_t i = 0; i < paths->n; i++) {
        add_units_of(&words, paths->items[i]);
    }
    if (words.n == n_fixed) {
        return true;
    }
    LIST_ADD(words.items, words.n) = NULL;
    status = subprocess_run(words.items, on_line, &c);
    if (status < 0) {
        (void)fprintf(stderr, "cannot run systemd-analyze: %s\n", strerror(-status));
    }
    return status == 0 && !c.has_mistake;
}
