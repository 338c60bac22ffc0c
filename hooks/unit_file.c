/* Reads only the mark and the section [Install] of a unit file. systemd parses the rest. */
#include "unit_file.h"

#include <ctype.h>
#include <fnmatch.h>

#include "unit_job.h"

#define MARK "# Decree manages this unit."
#define INSTANCES " Instances:"

const char *const unit_directories[] = {UNIT_FILE_DIRECTORY, "/run/systemd/system/",
    "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/", NULL};

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* ---- paths and names ---- */

static const char *below_directory(const char *path)
{
    for (const char *const *directory = unit_directories; *directory != NULL; directory++) {
        if (strncmp(path, *directory, strlen(*directory)) == 0) {
            return path + strlen(*directory);
        }
    }
    return NULL;
}

/* A generator makes units from Podman's files. */
bool unit_path_is_of_systemd(const char *path)
{
    return below_directory(path) != NULL ||
        bytes_starts_with(bytes_str(path), BYTES_LITERAL("/etc/containers/systemd/"));
}

bool unit_path_is_drop_in(const char *path)
{
    const char *rest = below_directory(path);

    return rest != NULL && fnmatch("*.d/*.conf", rest, FNM_PATHNAME | FNM_PERIOD) == 0;
}

char *unit_of_path(const char *path)
{
    const char *rest = below_directory(path);
    _cleanup_free_ char *name = NULL, *full = NULL;

    if (rest == NULL) {
        return NULL;
    }
    name = unit_path_is_drop_in(path) ? xstrndup(rest, strcspn(rest, "/") - strlen(".d"))
                                      : xstrdup(rest);
    full = unit_job_full_name(name);
    if (!unit_job_is_unit_name(name) || strchr(".@", name[0]) != NULL) {
        return NULL;
    }
    return strcmp(name, full) == 0 ? TAKE_PTR(name) : NULL;
}

bool unit_path_can_be_owned(const char *path)
{
    _cleanup_free_ char *unit = unit_of_path(path);

    if (unit == NULL || !bytes_starts_with(bytes_str(path), BYTES_LITERAL(UNIT_FILE_DIRECTORY))) {
        return false;
    }
    /* A name that ends in a dash stands for all units with this prefix, but `-` is an instance too.
     */
    return matches(unit, "*@([!-]|\\@-).@(service|timer|socket|path|target)");
}

bool unit_name_is(const char *name, const char *kind)
{
    const char *dot = strrchr(name, '.');

    return dot != NULL && strcmp(dot, kind) == 0;
}

bool unit_name_is_template(const char *name)
{
    const char *at = strchr(name, '@');

    return at != NULL && at + 1 == strrchr(name, '.');
}

char *unit_name_with(const char *name, const char *instance)
{
    const char *at = strchr(name, '@');
    const char *dot = at != NULL ? strrchr(at, '.') : NULL;

    if (dot == NULL) {
        return xstrdup(name);
    }
    return xasprintf("%.*s@%s%s", (int)(at - name), name, instance, dot);
}

/* ---- contents ---- */

static struct bytes trim_end(struct bytes text)
{
    while (text.len > 0 && isspace(text.data[text.len - 1])) {
        text.len--;
    }
    return text;
}

/* A unit for the shutdown or the sleep of the host must not run now. */
static bool asks_for_start(const struct str_list *targets)
{
    for (size_t i = 0; i < targets->n; i++) {
        if (!matches(targets->items[i],
                "@(sleep|suspend|hibernate|hybrid-sleep|suspend-then-hibernate|shutdown|reboot|"
                "halt|"
                "poweroff|kexec|umount|final|rescue|emergency|system-update|factory-reset)."
                "target")) {
            return true;
        }
    }
    return false;
}

static void read_names(const char *setting, const char *pattern, struct str_list *all)
{
    if (matches(setting, pattern)) {
        _cleanup_str_list_ struct str_list names = str_list_split(strchr(setting, '=') + 1);

        str_list_put_all(all, &names);
    }
}

static void read_sections(struct unit_file *f)
{
    const struct bytes byte_order_mark = BYTES_LITERAL("\xef\xbb\xbf");
    struct bytes rest = f->body;
    bool is_within = false;

    if (bytes_starts_with(rest, byte_order_mark)) {
        rest = bytes_skip(rest, byte_order_mark.len);
    }
    while (rest.len > 0) {
        const struct bytes raw = trim_end(bytes_cut(&rest, '\n'));
        _cleanup_free_ char *text = xstrndup((const char *)raw.data, raw.len);
        const char *line = text + strspn(text, " \t");

        if (line[0] == '[') {
            is_within = strcmp(line, "[Install]") == 0;
        }
        if (!is_within && line[0] != '\0') {
            strbuf_printf(&f->settings, "%s\n", text);
        } else if (is_within && strchr("[#;", line[0]) == NULL) {
            strbuf_printf(&f->install, "%s\n", line);
            read_names(line, "@(Wanted|Required|Upheld)By*=*", &f->targets);
            read_names(line, "Also*=*", &f->also);
        }
    }
    f->starts = asks_for_start(&f->targets);
}

/* The last mark counts, since a template may be a copy of a marked file. An edit may follow it. */
struct unit_file unit_file_parse(struct bytes text)
{
    struct unit_file f = {.body = trim_end(text)};
    struct bytes mark = {0};

    for (struct bytes rest = f.body; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (!bytes_starts_with(line, bytes_str(MARK))) {
            continue;
        }
        f.is_owned = true;
        mark = trim_end(line);
        if (rest.len == 0) {
            f.body = trim_end(bytes_make(text.data, (size_t)(line.data - text.data)));
        }
    }
    if (bytes_starts_with(mark, bytes_str(MARK INSTANCES))) {
        _cleanup_free_ char *line = xstrndup((const char *)mark.data, mark.len);

        f.instances = str_list_split(line + strlen(MARK INSTANCES));
    }
    read_sections(&f);
    return f;
}

void unit_file_deinit(struct unit_file *f)
{
    str_list_deinit(&f->instances);
    str_list_deinit(&f->targets);
    str_list_deinit(&f->also);
    strbuf_deinit(&f->settings);
    strbuf_deinit(&f->install);
}

void unit_file_append_mark(struct strbuf *text, const struct str_list *instances)
{
    if (text->len > 0 && text->data[text->len - 1] != '\n') {
        strbuf_append_char(text, '\n');
    }
    strbuf_append_str(text, instances->n > 0 ? MARK INSTANCES : MARK);
    for (size_t i = 0; i < instances->n; i++) {
        strbuf_printf(text, " %s", instances->items[i]);
    }
    strbuf_append_char(text, '\n');
}
