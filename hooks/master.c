/* A master blocks its reload signal while it loads, and so does a new worker until it is ready.
 * From version 3.1, HAProxy forks before it parses, so only this second sign tells a starting
 * worker from a ready worker. But a worker of HAProxy 1.8 keeps the signal blocked for life.
 *
 * A new worker of nginx unblocks the signal before it starts its modules, and keeps the master's
 * title until they run.
 *
 * Old workers may live for hours, so their number and their end say nothing. nginx gives them
 * another title. It also replaces a killed worker, so a new process alone is no proof. */
#include "master.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <uv.h>

#include "file.h"
#include "str_list.h"

enum {
    POLL_MS = 5,
    QUIET_MS = 500,            /* a quick rejection is never seen as loading */
    HANDOVER_MS = 3000,        /* an old worker may be busy with a request */
    START_MS = 30 * 1000,      /* nginx replaces a worker that crashes in its start for ever */
    LOAD_MS = 2 * 60 * 1000,   /* enough for many thousands of certificates */
    STAT_FIELDS_TO_START = 20, /* after the name (proc(5)) */
    PIDFILE_BYTES_MAX = 4096,
    PROC_BYTES_MAX = 1024 * 1024,
    PROGRAM_BYTES_MAX = 64 * 1024 * 1024,
};

struct process {
    bool lives, sleeps, defers_signal;
    char name[16];
};

/* Empty if the process is gone. The caller's. */
static char *read_proc(pid_t pid, const char *name)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/task/%d/%s", (int)pid, (int)pid, name);
    struct strbuf text = {0};

    (void)file_read(path, PROC_BYTES_MAX, &text, NULL);
    return strbuf_take_cstr(&text);
}

static const char *field_of(const char *status, const char *label)
{
    const char *at = strstr(status, label);

    return at != NULL ? at + strlen(label) : "";
}

static int reload_signal(enum master_kind kind)
{
    return kind == MASTER_NGINX ? SIGHUP : SIGUSR2;
}

static struct process look_at(pid_t pid, enum master_kind kind)
{
    _cleanup_free_ char *status = read_proc(pid, "status");
    const char *name = field_of(status, "Name:\t");
    const char state = field_of(status, "\nState:\t")[0];
    const uint64_t deferred = strtoull(field_of(status, "\nSigBlk:\t"), NULL, 16) |
        strtoull(field_of(status, "\nShdPnd:\t"), NULL, 16);
    const int number = reload_signal(kind);
    struct process p = {.lives = strchr("ZX", state) == NULL,
        .sleeps = state == 'S',
        .defers_signal = (deferred >> (number - 1) & 1) != 0};

    memcpy(p.name, name, MIN(strcspn(name, "\n"), sizeof(p.name) - 1));
    return p;
}

static bool is_busy(struct process master)
{
    return master.lives && (!master.sleeps || master.defers_signal);
}

static bool is_haproxy(struct process p)
{
    return p.lives && bytes_starts_with(bytes_str(p.name), BYTES_LITERAL("haproxy"));
}

/* The cache manager of nginx and the programs of HAProxy are children too. */
static bool is_worker(const struct master *m, pid_t pid)
{
    _cleanup_free_ char *title = NULL;

    if (m->kind == MASTER_HAPROXY) {
        return is_haproxy(look_at(pid, m->kind));
    }
    title = read_proc(pid, "cmdline");
    return strcmp(title, "nginx: worker process") == 0;
}

/* A fresh child of nginx has this title too. */
static bool has_master_title(pid_t pid)
{
    _cleanup_free_ char *title = read_proc(pid, "cmdline");

    return bytes_starts_with(bytes_str(title), BYTES_LITERAL("nginx: master process"));
}

static pid_t *list_children(const struct master *m, size_t *ret_n)
{
    _cleanup_free_ char *text = read_proc(m->pid, "children");
    _cleanup_str_list_ struct str_list numbers = str_list_split(text);
    pid_t *children = xcalloc(numbers.n + 1, sizeof(*children));

    for (size_t i = 0; i < numbers.n; i++) {
        children[i] = (pid_t)strtol(numbers.items[i], NULL, 10);
    }
    *ret_n = numbers.n;
    return children;
}

static struct master master_find(pid_t pid)
{
    struct master m = {.pid = pid};

    if (has_master_title(pid)) {
        m.kind = MASTER_NGINX;
    } else if (is_haproxy(look_at(pid, MASTER_HAPROXY))) {
        m.kind = MASTER_HAPROXY;
    }
    return m;
}

struct master master_find_by_pidfile(const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read(path, PIDFILE_BYTES_MAX, &text, NULL);
    return master_find((pid_t)strtol(strbuf_cstr(&text), NULL, 10));
}

/* After an upgrade of nginx's binary, systemd takes the old master for the main process until the
 * next reload. */
struct master master_find_by_unit(struct unit u)
{
    _cleanup_free_ char *pidfile = unit_text(u, OF_SERVICE, "PIDFile");
    const struct master of_unit = master_find((pid_t)unit_number(u, OF_SERVICE, "MainPID", 'u'));
    const struct master of_file = master_find_by_pidfile(pidfile);

    return of_unit.kind == MASTER_NGINX && of_file.kind == MASTER_NGINX ? of_file : of_unit;
}

const char *master_name(const struct master *m)
{
    return m->kind == MASTER_NGINX ? "nginx" : "HAProxy";
}

static uint64_t start_ticks(pid_t pid)
{
    _cleanup_free_ char *stat = read_proc(pid, "stat");
    const char *at = strrchr(stat, ')');

    for (int i = 0; i < STAT_FIELDS_TO_START && at != NULL; i++) {
        at = strchr(at + 1, ' ');
    }
    return at != NULL ? strtoull(at, NULL, 10) : 0;
}

bool master_is_younger(const struct master *m)
{
    return start_ticks(m->pid) >= start_ticks(getpid());
}

static bool note_workers_now(struct master *m)
{
    size_t n;
    _cleanup_free_ pid_t *children = list_children(m, &n);

    free(TAKE_PTR(m->workers));
    m->n_workers = 0;
    for (size_t i = 0; i < n; i++) {
        if (has_master_title(children[i]) || is_worker(m, children[i])) {
            LIST_ADD(m->workers, m->n_workers) = children[i];
        }
    }
    return m->n_workers > 0;
}

/* Up to version 2.3, the program has this name. It may belong to another user, so it is not run. */
static bool is_old_haproxy(const struct master *m)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/exe", (int)m->pid);
    _cleanup_strbuf_ struct strbuf program = {0};

    if (m->kind != MASTER_HAPROXY || file_read(path, PROGRAM_BYTES_MAX, &program, NULL) < 0) {
        return false;
    }
    return bytes_find(strbuf_bytes(&program), BYTES_LITERAL("HA-Proxy version"), 0) < program.len;
}

/* An HAProxy without workers serves by itself, and may never be idle. */
bool master_note_workers(struct master *m)
{
    for (unsigned ms = 0; note_workers_now(m) && is_busy(look_at(m->pid, m->kind)); ms += POLL_MS) {
        if (ms >= LOAD_MS) {
            m->n_workers = 0;
            return false;
        }
        uv_sleep(POLL_MS);
    }
    m->is_old_haproxy = is_old_haproxy(m);
    return note_workers_now(m);
}

static bool is_noted(const struct master *m, pid_t pid)
{
    for (size_t i = 0; i < m->n_workers; i++) {
        if (m->workers[i] == pid) {
            return true;
        }
    }
    return false;
}

/* After an upgrade of the binary, the new master is a child too. */
static bool is_starting_worker(pid_t pid)
{
    _cleanup_free_ char *children = read_proc(pid, "children");

    return has_master_title(pid) && children[0] == '\0';
}

static enum master_state judge_workers(const struct master *m)
{
    size_t n;
    _cleanup_free_ pid_t *children = list_children(m, &n);
    bool has_new = false, has_old = false;

    for (size_t i = 0; i < n; i++) {
        const pid_t pid = children[i];

        if (is_noted(m, pid)) {
            has_old = has_old || (m->kind == MASTER_NGINX && is_worker(m, pid));
            continue;
        }
        if (!has_master_title(pid) && !is_worker(m, pid)) {
            continue;
        }
        if (!m->is_old_haproxy && look_at(pid, m->kind).defers_signal) {
            return MASTER_LOADING;
        }
        if (is_starting_worker(pid)) {
            return MASTER_STARTING;
        }
        has_new = has_new || is_worker(m, pid);
    }
    if (!has_new) {
        return MASTER_UNCHANGED;
    }
    return has_old ? MASTER_MIXED : MASTER_RENEWED;
}

/* The workers count only if the master is idle after they were read. */
static enum master_state look(const struct master *m)
{
    const enum master_state workers = judge_workers(m);
    const struct process master = look_at(m->pid, m->kind);

    if (!master.lives) {
        return MASTER_GONE;
    }
    return is_busy(master) ? MASTER_LOADING : workers;
}

/* Counts the polls, since this process may itself have been without a processor. */
enum master_state master_await(const struct master *m)
{
    enum master_state last = MASTER_LOADING;
    unsigned starting_ms = 0;

    for (unsigned ms = 0, same_ms = 0; ms < LOAD_MS; ms += POLL_MS, same_ms += POLL_MS) {
        const enum master_state state = look(m);

        starting_ms += state == MASTER_STARTING ? POLL_MS : 0;
        if (state == MASTER_RENEWED || starting_ms >= START_MS) {
            return state;
        }
        if (state != last || state == MASTER_LOADING || state == MASTER_STARTING) {
            same_ms = 0;
        }
        if (same_ms >= (state == MASTER_MIXED ? HANDOVER_MS : QUIET_MS)) {
            return state;
        }
        last = state;
        uv_sleep(POLL_MS);
    }
    return MASTER_LOADING;
}

bool master_reload(const struct master *m)
{
    return kill(m->pid, reload_signal(m->kind)) == 0;
}

/* Only the master's user can open this directory. */
void master_lock(const struct master *m)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/fd", (int)m->pid);

    (void)flock(open(path, O_RDONLY | O_CLOEXEC), LOCK_EX);
}

bool master_has_old_worker(const struct master *m)
{
    for (size_t i = 0; i < m->n_workers; i++) {
        if (look_at(m->workers[i], m->kind).lives) {
            return true;
        }
    }
    return false;
}

void master_deinit(struct master *m)
{
    free(m->workers);
}
