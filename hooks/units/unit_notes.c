/* Each kind of note has a directory, and a note has a line for each unit. */
#include "unit_notes.h"

#include <dirent.h>
#include <fcntl.h>

#include "file.h"
#include "unit_tasks.h"

static const char *const directories[] = {
    [NOTE_CHANGED] = UNIT_TASKS_DIRECTORY "/.changed",
    [NOTE_INTERRUPTED] = UNIT_TASKS_DIRECTORY "/.interrupted",
    [NOTE_UNWATCHED] = UNIT_TASKS_DIRECTORY "/.unwatched",
    [NOTE_TO_STOP] = UNIT_TASKS_DIRECTORY "/.to-stop",
    [NOTE_JOBS] = UNIT_TASKS_DIRECTORY "/.jobs",
    [NOTE_STALE] = UNIT_TASKS_DIRECTORY "/.stale",
    [NOTE_STOPPED] = UNIT_TASKS_DIRECTORY "/.stopped",
};

static char *path_of(enum unit_note kind, const char *name)
{
    return xasprintf("%s/%s", directories[kind], name);
}

bool unit_note_exists(int state_fd, enum unit_note kind, const char *name)
{
    _cleanup_free_ char *path = path_of(kind, name);

    return faccessat(state_fd, path, F_OK, 0) == 0;
}

struct str_list unit_note_load(int state_fd, enum unit_note kind, const char *name)
{
    _cleanup_free_ char *path = path_of(kind, name);

    return unit_state_read(state_fd, path);
}

int unit_note_save(
    int state_fd, enum unit_note kind, const char *name, const struct str_list *units)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < units->n; i++) {
        strbuf_printf(&text, "%s\n", units->items[i]);
    }
    return unit_state_write(state_fd, directories[kind], name, strbuf_bytes(&text));
}

int unit_note_add(int state_fd, enum unit_note kind, const char *name, const struct str_list *units)
{
    _cleanup_str_list_ struct str_list all = unit_note_load(state_fd, kind, name);
    const size_t n_before = all.n;

    str_list_put_all(&all, units);
    return all.n > n_before ? unit_note_save(state_fd, kind, name, &all) : 0;
}

void unit_note_remove(int state_fd, enum unit_note kind, const char *name)
{
    unit_state_remove(state_fd, directories[kind], name);
}

static void add_note(int state_fd, enum unit_note kind, const char *service, struct str_list *all)
{
    _cleanup_str_list_ struct str_list units = unit_note_load(state_fd, kind, service);

    str_list_put_all(all, &units);
}

struct str_list unit_notes_of_others(int state_fd, const char *service)
{
    _cleanup_free_ struct dirent **entries = NULL;
    const int n = scandirat(state_fd, directories[NOTE_INTERRUPTED], &entries, NULL, NULL);
    struct str_list all = {0};

    for (int i = 0; i < n; i++) {
        const char *other = entries[i]->d_name;

        if (other[0] != '.' && strcmp(other, service) != 0 && unit_tasks_exist(state_fd, other)) {
            add_note(state_fd, NOTE_INTERRUPTED, other, &all);
        }
        free(entries[i]);
    }
    return all;
}

struct str_list unit_notes_running(int state_fd, const char *service)
{
    struct str_list all = unit_notes_of_others(state_fd, service);

    add_note(state_fd, NOTE_CHANGED, service, &all);
    add_note(state_fd, NOTE_INTERRUPTED, service, &all);
    return all;
}

void unit_notes_end(int state_fd, const char *service)
{
    if (unit_tasks_exist(state_fd, service)) {
        return;
    }
    for (enum unit_note kind = 0; kind < NOTE_STOPPED; kind++) {
        unit_note_remove(state_fd, kind, service);
    }
}
