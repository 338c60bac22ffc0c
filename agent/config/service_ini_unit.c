/* [unit NAME] is a file below /etc/systemd/system, with a check, a verify and a restart which need
 * not be written (unit_helper.h). */
#include <errno.h>

#include "argv.h"
#include "service_ini.h"
#include "unit_file.h"
#include "unit_helper.h"

int service_ini_begin_unit(struct parser *p, const char *name)
{
    struct service_file *f = p->file;
    _cleanup_free_ char *dest = xasprintf(UNIT_FILE_DIRECTORY "%s", name);

    f->unit = unit_of_path(dest);
    if (!unit_path_can_be_owned(dest)) {
        return fail(p,
            "[unit NAME] takes the full name of a service, timer, socket, path or target, such as "
            "app.service, or a drop-in such as nginx.service.d/limits.conf; this is '%s'",
            name);
    }
    f->makes_dir = true;
    return service_file_set_dest(f, dest) < 0 ? fail(p, "the name of the drop-in is too long") : 0;
}

int service_ini_set_instances(struct parser *p, const char *value)
{
    if (!unit_name_is_template(p->file->unit) || unit_path_is_drop_in(p->file->dest)) {
        return fail(p, "instances belongs to a template unit, such as [unit app@.service]");
    }
    if (value[0] != '/' || value[1] == '\0' || strchr(value, ',') != NULL) {
        return fail(p,
            "instances must be the key of a list or a map, as in: instances = /app/workers; this "
            "is "
            "'%s'",
            value);
    }
    p->file->instances = clean_key(value, strlen(value));
    return 0;
}

static const char *target_of(const char *unit)
{
    if (unit_name_is(unit, ".timer")) {
        return "timers";
    }
    if (unit_name_is(unit, ".socket")) {
        return "sockets";
    }
    return unit_name_is(unit, ".path") ? "paths" : "multi-user";
}

/* A drop-in with [Install] enables and starts a unit, and hides no update of its package. */
int service_ini_enable_unit(struct parser *p)
{
    struct service_file *f = p->file;
    _cleanup_free_ char *text = xasprintf("[Install]\nWantedBy=%s.target\n", target_of(f->unit));
    _cleanup_free_ char *unit_path = NULL;

    if (unit_path_is_drop_in(f->dest)) {
        return fail(p, "a drop-in needs its contents; add src = TEMPLATE or copy = FILE");
    }
    if (unit_name_is_template(f->unit)) {
        return fail(p,
            "a template unit needs src or copy. For the instance of a package's unit, write a "
            "section such as [unit app@1.service]");
    }
    unit_path = TAKE_PTR(f->dest);
    f->dest = xasprintf("%s.d/decree.conf", unit_path);
    f->src = xstrdup(p->path);
    service_file_set_text(f, bytes_str(text));
    return 0;
}

static void imply(struct command *c, const char *word)
{
    if (c->argv == NULL) {
        (void)argv_split(word, &c->argv, NULL);
    }
}

/* `check = true`, with or without a shell. Any other check may concern only other files. */
static bool wants_no_check(const struct service *s)
{
    char *const *words = s->check.argv;

    if (words == NULL) {
        return false;
    }
    if (words[1] != NULL && strcmp(words[1], "-c") == 0 && words[2] != NULL) {
        words += 2;
    }
    return strcmp(words[0], "true") == 0 || strcmp(words[0], "/bin/true") == 0;
}

/* Equal checks of several files run only once. */
void service_ini_complete_units(struct service *s)
{
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->unit != NULL && !wants_no_check(s)) {
            imply(&f->check, UNITS_CHECK);
            f->check.timeout_ms = s->check.timeout_ms;
        }
        if (f->unit != NULL) {
            imply(&s->verify, UNITS_VERIFY);
            imply(&s->restart, UNITS_RESTART);
        }
    }
}
