/* Each directory has an inotify watch. The agent's own changes are reported as well: it cannot tell
 * them apart, and looks at the files once more. */
#include "drift.h"

#include <string.h>

#include "alloc.h"
#include "list.h"
#include "log.h"

struct drift_directory {
    struct list link;
    struct drift *d;
    uv_fs_event_t event;
    char path[];
};

struct drift {
    uv_loop_t *loop;
    struct drift_handler handler;
    void *data;
    struct list directories;
    uv_timer_t timer;
    bool is_warned; /* that a directory cannot be watched */
};

static void on_timer(uv_timer_t *timer)
{
    struct drift *d = timer->data;

    if (!d->handler.on_settled(d->data)) {
        (void)uv_timer_start(timer, on_timer, DRIFT_COLLECT_MS, 0);
    }
}

static void on_free(uv_handle_t *handle)
{
    free(handle->data);
}

static void forget(struct drift_directory *dir)
{
    list_del(&dir->link);
    uv_close((uv_handle_t *)&dir->event, on_free);
}

static void on_event(uv_fs_event_t *event, const char *name, int events, int status)
{
    struct drift_directory *dir = event->data;

    (void)events;
    if (status < 0) {
        forget(dir); /* the directory has gone */
        return;
    }
    if (name != NULL && strstr(name, ".decree-") != NULL) {
        return; /* a staged file */
    }
    dir->d->handler.on_changed(dir->d->data, dir->path, name);
    if (!uv_is_active((uv_handle_t *)&dir->d->timer)) {
        (void)uv_timer_start(&dir->d->timer, on_timer, DRIFT_COLLECT_MS, 0);
    }
}

struct drift *drift_new(uv_loop_t *loop, const struct drift_handler *handler, void *data)
{
    struct drift *d = xcalloc(1, sizeof(*d));

    d->loop = loop;
    d->handler = *handler;
    d->data = data;
    list_init(&d->directories);
    (void)uv_timer_init(loop, &d->timer);
    d->timer.data = d;
    return d;
}

void drift_watch(struct drift *d, const char *path)
{
    size_t len = (size_t)(strrchr(path, '/') - path);
    struct drift_directory *dir;
    int rc;

    list_for_each (it, &d->directories) {
        const char *other = list_entry(it, struct drift_directory, link)->path;

        if (strncmp(other, path, len) == 0 && other[len] == '\0') {
            return;
        }
    }
    dir = xcalloc(1, sizeof(*dir) + len + 1);
    memcpy(dir->path, path, len);
    dir->d = d;
    (void)uv_fs_event_init(d->loop, &dir->event);
    dir->event.data = dir;
    list_add_tail(&d->directories, &dir->link);
    rc = uv_fs_event_start(&dir->event, on_event, len > 0 ? dir->path : "/", 0);
    if (rc < 0) {
        if (rc != UV_ENOENT && !d->is_warned) {
            log_warn(
                "files that somebody edits by hand are not noticed: cannot watch %s: %s (sysctl "
                "fs.inotify.max_user_instances and fs.inotify.max_user_watches are limits)",
                dir->path, uv_strerror(rc));
            d->is_warned = true;
        }
        forget(dir);
    }
}

struct drift *drift_free(struct drift *d)
{
    if (d != NULL) {
        list_for_each_safe (it, &d->directories) {
            forget(list_entry(it, struct drift_directory, link));
        }
        uv_close((uv_handle_t *)&d->timer, on_free);
    }
    return NULL;
}
