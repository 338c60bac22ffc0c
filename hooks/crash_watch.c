/* Follows the signal PropertiesChanged of the units (org.freedesktop.systemd1(5)). Asking would not
 * do: after an automatic restart, a unit that has crashed looks like a unit that has exited
 * cleanly.
 *
 * A unit has crashed if its Result is already a failure when it stops running. In a requested stop
 * it first stops running, and can fail only afterwards. After each crash the watch reads all
 * properties, to tell a daemon from a job. */
#include "crash_watch.h"

#include <poll.h>
#include <unistd.h>

#include "alloc.h"
#include "list.h"
#include "log.h"
#include "manager.h"
#include "unit_properties.h"

#define UNITS_PATH MANAGER_PATH "/unit"
#define PROPERTIES "org.freedesktop.DBus.Properties"

enum { RECONNECT_MS = 2000, MESSAGES_PER_TURN = 256 };

struct watched_unit {
    struct list link;
    struct crash_watch *owner;
    char *name; /* owned */
    struct unit_properties known;
    unsigned n_crashes; /* they wait for the properties */
    bool may_lack_lock; /* the last of them had the exit code of a lost lock */
};

struct crash_watch {
    void (*on_crash)(void *data, const char *unit);
    void *data;
    struct list units;
    sd_bus *bus;     /* NULL while there is no connection, as is `poll` */
    uv_poll_t *poll; /* owned */
    uv_timer_t timer;
};

static void on_timer(uv_timer_t *timer);

/* ---- units ---- */

static bool take_properties(struct watched_unit *u, sd_bus_message *m)
{
    const bool was_running = u->known.is_running, was_starting = u->known.is_starting;

    unit_properties_read(&u->known, m);
    if (!was_running || u->known.is_running || !u->known.has_failed) {
        return false;
    }
    if (u->known.has_timed_out && !was_starting) { /* its only timer is RuntimeMaxSec= */
        return false;
    }
    u->n_crashes++;
    u->may_lack_lock = u->known.has_code_of_lost_lock;
    return true;
}

static int on_properties(sd_bus_message *m, void *data, sd_bus_error *error _unused_)
{
    struct watched_unit *u = data;

    (void)take_properties(u, m);
    if (u->known.is_job || (u->may_lack_lock && u->known.takes_lock)) {
        u->n_crashes = 0;
    }
    for (; u->n_crashes > 0; u->n_crashes--) {
        u->owner->on_crash(u->owner->data, u->name);
    }
    return 0;
}

static void ask_properties(struct watched_unit *u)
{
    _cleanup_free_ char *path = NULL;

    if (sd_bus_path_encode(UNITS_PATH, u->name, &path) >= 0) {
        (void)sd_bus_call_method_async(u->owner->bus, NULL, MANAGER_NAME, path, PROPERTIES,
            "GetAll", on_properties, u, "s", "");
    }
}

/* A signal has the main name of its unit, and no alias. */
static int on_signal(sd_bus_message *m, void *data, sd_bus_error *error _unused_)
{
    struct crash_watch *w = data;
    _cleanup_free_ char *id = NULL;

    /* Any user of the bus can address a signal to this process. */
    if (sd_bus_message_get_destination(m) != NULL ||
        sd_bus_path_decode(sd_bus_message_get_path(m), UNITS_PATH, &id) <= 0) {
        return 0;
    }
    list_for_each_entry (u, &w->units, watched_unit) {
        if (strcmp(id, u->known.id != NULL ? u->known.id : u->name) != 0) {
            continue;
        }
        (void)sd_bus_message_rewind(m, true);
        if (sd_bus_message_skip(m, "s") >= 0 && take_properties(u, m)) {
            ask_properties(u);
        }
    }
    return 0;
}

/* ---- the connection ---- */

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void disconnect(struct crash_watch *w)
{
    if (w->poll != NULL) {
        uv_close((uv_handle_t *)TAKE_PTR(w->poll), free_handle);
    }
    w->bus = sd_bus_close_unref(w->bus);
}

static void on_poll(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    on_timer(&((struct crash_watch *)poll->data)->timer);
}

/* The bus comes first, since it takes the signals from systemd while this process is stalled. */
static int open_bus(sd_bus **ret)
{
    int rc = sd_bus_open_system(ret);

    if (rc < 0) {
        rc = sd_bus_new(ret);
        if (rc < 0) {
            return rc;
        }
        rc = sd_bus_set_address(*ret, "unix:path=/run/systemd/private");
        if (rc < 0) {
            return rc;
        }
        rc = sd_bus_start(*ret);
    }
    return rc;
}

static int connect_bus(struct crash_watch *w)
{
    int rc = open_bus(&w->bus);

    if (rc < 0) {
        return rc;
    }
    rc = sd_bus_match_signal_async(w->bus, NULL, sd_bus_is_bus_client(w->bus) ? MANAGER_NAME : NULL,
        NULL, PROPERTIES, "PropertiesChanged", on_signal, NULL, w);
    if (rc < 0) {
        return rc;
    }
    w->poll = xmalloc(sizeof(*w->poll));
    rc = uv_poll_init(w->timer.loop, w->poll, sd_bus_get_fd(w->bus));
    if (rc < 0) {
        free(TAKE_PTR(w->poll));
        return rc;
    }
    w->poll->data = w;
    rc = sd_bus_call_method_async(
        w->bus, NULL, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "Subscribe", NULL, NULL, "");
    list_for_each_entry (u, &w->units, watched_unit) {
        u->known.is_running = false; /* a requested stop may have passed unseen */
        ask_properties(u);
    }
    return rc;
}

static int process(struct crash_watch *w)
{
    int rc = 1;

    for (int i = 0; i < MESSAGES_PER_TURN && rc > 0; i++) {
        rc = sd_bus_process(w->bus, NULL);
    }
    if (rc > 0) {
        return uv_timer_start(&w->timer, on_timer, 1, 0);
    }
    if (rc == 0) {
        rc = sd_bus_get_events(w->bus);
    }
    if (rc < 0) {
        return rc;
    }
    return uv_poll_start(w->poll, UV_READABLE | ((rc & POLLOUT) != 0 ? UV_WRITABLE : 0), on_poll);
}

static void on_timer(uv_timer_t *timer)
{
    struct crash_watch *w = timer->data;
    int rc = w->bus == NULL ? connect_bus(w) : 0;

    if (rc >= 0) {
        rc = process(w);
    }
    if (rc < 0) {
        log_debug("cannot follow the units of systemd: %s", strerror(-rc));
        disconnect(w);
        (void)uv_timer_start(&w->timer, on_timer, RECONNECT_MS, 0);
    }
}

/* ---- life ---- */

struct crash_watch *crash_watch_new(
    uv_loop_t *loop, void (*on_crash)(void *data, const char *unit), void *data)
{
    struct crash_watch *w = xmalloc(sizeof(*w));

    *w = (struct crash_watch){.on_crash = on_crash, .data = data};
    list_init(&w->units);
    (void)uv_timer_init(loop, &w->timer);
    w->timer.data = w;
    return w;
}

void crash_watch_add(struct crash_watch *w, const char *unit)
{
    struct watched_unit *added;

    if (w == NULL || access("/run/systemd/system", F_OK) < 0) {
        return;
    }
    list_for_each_entry (u, &w->units, watched_unit) {
        if (strcmp(u->name, unit) == 0) {
            return;
        }
    }
    added = xmalloc(sizeof(*added));
    *added = (struct watched_unit){.owner = w, .name = xstrdup(unit)};
    list_add_tail(&w->units, &added->link);
    if (w->bus != NULL) {
        ask_properties(added);
    }
    (void)uv_timer_start(&w->timer, on_timer, 0, 0);
}

bool crash_watch_cannot_reload(const struct crash_watch *w, const char *unit)
{
    if (w == NULL) {
        return false;
    }
    list_for_each_entry (u, &w->units, watched_unit) {
        if (strcmp(u->name, unit) == 0) {
            return u->known.cannot_reload;
        }
    }
    return false;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct crash_watch *crash_watch_free(struct crash_watch *w)
{
    if (w == NULL) {
        return NULL;
    }
    disconnect(w);
    while (!list_empty(&w->units)) {
        struct watched_unit *u = list_entry(w->units.next, struct watched_unit, link);

        list_del(&u->link);
        free(u->name);
        free(u->known.id);
        free(u);
    }
    uv_close((uv_handle_t *)&w->timer, on_closed);
    return NULL;
}
