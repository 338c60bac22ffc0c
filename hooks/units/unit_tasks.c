/* units/SERVICE has a line "UNIT RUN LINKS SINCE" for each task, and perhaps "daemon-reload".
 * units/.undo-UNIT has the same lines with a digest in place of the unit, the oldest first.
 *
 * Each write is synced. Otherwise a power cut could keep the files of a unit, and lose the task
 * that enables the unit. */
#include "unit_tasks.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/syscall.h>

#include "file.h"
#include "str_list.h"

#define DAEMON_RELOAD "daemon-reload"

enum { FILE_BYTES_MAX = 16 * 1024 * 1024, UNDOS_MAX = 100 };

struct unit_task *unit_tasks_find(const struct unit_tasks *all, const char *unit)
{
    for (size_t i = 0; i < all->n; i++) {
        if (strcmp(all->list[i].unit, unit) == 0) {
            return &all->list[i];
        }
    }
    return NULL;
}

struct unit_task *unit_tasks_get(struct unit_tasks *all, const char *unit)
{
    struct unit_task *found = unit_tasks_find(all, unit);

    if (found != NULL) {
        return found;
    }
    LIST_ADD(all->list, all->n) = (struct unit_task){.unit = xstrdup(unit)};
    return &all->list[all->n - 1];
}

void unit_tasks_deinit(struct unit_tasks *all)
{
    for (size_t i = 0; i < all->n; i++) {
        free(all->list[i].unit);
    }
    free(all->list);
    *all = (struct unit_tasks){0};
}

/* ---- on disk ---- */

struct str_list unit_state_read(int state_fd, const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct str_list lines = {0};

    (void)file_read_at(state_fd, path, FILE_BYTES_MAX, &text, NULL);
    for (struct bytes rest = strbuf_bytes(&text); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (line.len > 0 && line.data[0] != '\0') { /* a power cut may leave zeros */
            LIST_ADD(lines.items, lines.n) = xstrndup((const char *)line.data, line.len);
        }
    }
    return lines;
}

static void sync_path(int dir_fd, const char *path)
{
    _cleanup_close_ int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);

    (void)fsync(fd);
}

/* Returns a descriptor, or -errno. */
static int open_directory(int state_fd, const char *directory)
{
    int fd;

    if (mkdirat(state_fd, UNIT_TASKS_DIRECTORY, 0700) == 0) {
        sync_path(state_fd, ".");
    }
    if (mkdirat(state_fd, directory, 0700) == 0) {
        sync_path(state_fd, UNIT_TASKS_DIRECTORY);
    }
    fd = openat(state_fd, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 ? fd : -errno;
}

/* Helpers may write the same file at once, so each has a draft of its own. */
static int replace(int dir_fd, const char *name, struct bytes text)
{
    _cleanup_free_ char *draft = xasprintf(".draft-%ld", syscall(SYS_gettid));
    int rc = file_write_at(dir_fd, draft, text);

    sync_path(dir_fd, draft);
    if (rc == 0 && renameat(dir_fd, draft, dir_fd, name) < 0) {
        rc = -errno;
    }
    if (rc < 0) {
        (void)unlinkat(dir_fd, draft, 0);
        return rc;
    }
    return dir_sync_fd(dir_fd);
}

int unit_state_write(int state_fd, const char *directory, const char *name, struct bytes text)
{
    _cleanup_close_ int fd = open_directory(state_fd, directory);
    int rc = fd >= 0 ? replace(fd, name, text) : fd;

    /* A rollback on a full disk can still use the room of the present file. */
    if (rc == -ENOSPC && faccessat(fd, name, F_OK, 0) == 0) {
        rc = file_write_at(fd, name, text);
        sync_path(fd, name);
    }
    return rc;
}

void unit_state_remove(int state_fd, const char *directory, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    if (unlinkat(state_fd, path, 0) == 0) {
        sync_path(state_fd, directory);
    }
}

static char *path_of(const char *service)
{
    return xasprintf(UNIT_TASKS_DIRECTORY "/%s", service);
}

bool unit_tasks_exist(int state_fd, const char *service)
{
    _cleanup_free_ char *path = path_of(service);

    return faccessat(state_fd, path, F_OK, 0) == 0;
}

static void read_line(struct unit_tasks *all, const char *line)
{
    _cleanup_str_list_ struct str_list words = str_list_split(line);
    unsigned long run, links;

    if (words.n != 4) {
        all->needs_daemon_reload = all->needs_daemon_reload || strcmp(line, DAEMON_RELOAD) == 0;
        return;
    }
    run = strtoul(words.items[1], NULL, 10);
    links = strtoul(words.items[2], NULL, 10);
    if (run <= RUN_MASKED && links <= LINKS_DISABLE) {
        LIST_ADD(all->list, all->n) = (struct unit_task){xstrdup(words.items[0]),
            (enum unit_run)run, (enum unit_links)links, strtoull(words.items[3], NULL, 10)};
    }
}

struct unit_tasks unit_tasks_load(int state_fd, const char *service)
{
    _cleanup_free_ char *path = path_of(service);
    _cleanup_str_list_ struct str_list lines = unit_state_read(state_fd, path);
    struct unit_tasks all = {0};

    for (size_t i = 0; i < lines.n; i++) {
        read_line(&all, lines.items[i]);
    }
    return all;
}

int unit_tasks_save(int state_fd, const char *service, const struct unit_tasks *all)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_append_str(&text, all->needs_daemon_reload ? DAEMON_RELOAD "\n" : "");
    for (size_t i = 0; i < all->n; i++) {
        const struct unit_task *t = &all->list[i];

        if (t->run != RUN_NOTHING || t->links != LINKS_KEEP) {
            strbuf_printf(&text, "%s %d %d %" PRIu64 "\n", t->unit, (int)t->run, (int)t->links,
                t->active_since_us);
        }
    }
    return unit_state_write(state_fd, UNIT_TASKS_DIRECTORY, service, strbuf_bytes(&text));
}

void unit_tasks_remove(int state_fd, const char *service)
{
    unit_state_remove(state_fd, UNIT_TASKS_DIRECTORY, service);
}

/* ---- undoing ---- */

struct unit_task unit_undo_load(int state_fd, const char *unit, uint32_t digest)
{
    _cleanup_free_ char *file = xasprintf(".undo-%s", unit), *key = xasprintf("%08x", digest);
    _cleanup_unit_tasks_ struct unit_tasks all = unit_tasks_load(state_fd, file);
    const struct unit_task *t = unit_tasks_get(&all, key);

    return (struct unit_task){.run = t->run, .links = t->links};
}

/* The first line stays, since it has the unit's state before Decree. */
void unit_undo_save(int state_fd, const char *unit, uint32_t digest, struct unit_task undo)
{
    _cleanup_free_ char *file = xasprintf(".undo-%s", unit), *key = xasprintf("%08x", digest);
    _cleanup_unit_tasks_ struct unit_tasks all = unit_tasks_load(state_fd, file);
    struct unit_task *t = unit_tasks_get(&all, key);

    if (t->run == undo.run && t->links == undo.links) {
        return;
    }
    t->run = undo.run;
    t->links = undo.links;
    if (all.n > UNDOS_MAX && t != &all.list[1]) {
        all.list[1] = (struct unit_task){.unit = all.list[1].unit};
    }
    (void)unit_tasks_save(state_fd, file, &all);
}
