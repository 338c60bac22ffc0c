/* The life of the program:
 *
 *   UNSTARTED ──> STARTING ──> SETTLING ──> RUNNING ──requests──> GATHERING
 *                  ^    ^         ^───────────────reload signal──────┤
 *                  │    └──exit── RESTARTING <──────kill signal──────┘
 *                  └──the previous files are back── DEAD <──an exit during a change
 *
 * Any other exit leads to ENDED, and program_stop leads there through STOPPING. Requests wait while
 * the program settles: it may have no handler for the signal yet. */
#include "program.h"

#include <errno.h>
#include <pthread.h>
#include <strings.h>
#include <sys/prctl.h>

#include "argv.h"
#include "buf.h"
#include "log.h"

enum state { UNSTARTED, STARTING, SETTLING, RUNNING, GATHERING, RESTARTING, DEAD, STOPPING, ENDED };

enum {
    GATHER_MS = 20, /* services with the same keys share a restart */
    LOOK_MS = 10,   /* whether the previous files are back */
    EXIT_CANNOT_RUN = 126,
    EXIT_NOT_FOUND = 127,
    EXIT_KILLED = 128,
};

struct program {
    struct program_spec spec; /* owns its lists */
    struct program_handler handler;
    void *data;
    enum state state;
    uv_timer_t timer;          /* of the state */
    uv_timer_t news_timer;     /* keeps callbacks out of calls */
    uv_process_t *process;     /* owned; NULL: none runs */
    struct list waiting, told; /* requests */
    int exit_code;
    bool has_died;     /* and has not settled since */
    bool is_outdated;  /* it runs with other words or variables */
    bool was_told_off; /* SIGQUIT was passed on, so no change is to blame for an exit */
};

static void on_timer(uv_timer_t *timer);
static void on_news(uv_timer_t *timer);

static void enter(struct program *p, enum state state, uint64_t ms)
{
    p->state = state;
    uv_update_time(p->timer.loop);
    (void)uv_timer_start(&p->timer, on_timer, ms, 0);
    (void)uv_timer_start(&p->news_timer, on_news, 0, 0);
}

/* ---- the process ---- */

static void send_signal(const struct program *p, int number)
{
    if (p->process != NULL) {
        pid_t pid = p->process->pid;

        (void)kill(p->spec.signals_group || number == SIGKILL ? -pid : pid, number);
    }
}

static int kill_signal(const struct program *p)
{
    return p->spec.kill_signal != 0 ? p->spec.kill_signal : SIGKILL;
}

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void on_process_exit(uv_process_t *process, int64_t status, int signal_number)
{
    struct program *p = process->data;
    bool is_wanted = p->state != STOPPING && !p->was_told_off;

    p->exit_code = signal_number != 0 ? EXIT_KILLED + signal_number : (int)status;
    if (is_wanted && p->state == RESTARTING) {
        enter(p, STARTING, 0);
    } else if (is_wanted && !p->has_died && p->handler.is_changing(p->data)) {
        p->has_died = true;
        enter(p, DEAD, LOOK_MS);
    } else {
        log_at(is_wanted && p->exit_code != 0 ? LOG_LEVEL_ERROR : LOG_LEVEL_INFO,
            "the program has ended, and so does the agent code=%d", p->exit_code);
        enter(p, STOPPING, 0);
    }
    if (p->state != STOPPING) {
        send_signal(p, SIGKILL); /* its workers would keep the ports */
    } else if (!is_wanted || p->exit_code != 0) {
        (void)kill(-process->pid, SIGTERM); /* jobs of a shell, for one, ignore SIGINT */
    }
    uv_close((uv_handle_t *)TAKE_PTR(p->process), free_handle);
}

/* libuv would search the PATH of the program, which may have none. */
static char *find_file(const char *name)
{
    const char *path = strchr(name, '/') == NULL ? getenv("PATH") : NULL;

    for (struct bytes rest = bytes_str(path != NULL ? path : ""); rest.len > 0;) {
        struct bytes dir = bytes_cut(&rest, ':');
        _cleanup_free_ char *file = xasprintf("%.*s/%s", (int)dir.len, dir.data, name);

        if (access(file, X_OK) == 0) {
            return TAKE_PTR(file);
        }
    }
    return xstrdup(name);
}

static thread_local bool is_spawning;

static void after_fork(void)
{
    if (is_spawning) {
        (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    }
}

/* The program must not outlive a killed agent: the next agent would start a second one. libuv has
 * no hook of its own between fork and exec. */
static int spawn_bound(struct program *p, const uv_process_options_t *options)
{
    static bool has_hook;
    int rc;

    has_hook = has_hook || pthread_atfork(NULL, NULL, after_fork) == 0;
    is_spawning = true;
    rc = uv_spawn(p->timer.loop, p->process, options);
    is_spawning = false;
    return rc;
}

static void spawn(struct program *p)
{
    _cleanup_free_ char *file = find_file(p->spec.argv[0]);
    uv_stdio_container_t stdio[] = {
        {UV_INHERIT_FD, {.fd = 0}}, {UV_INHERIT_FD, {.fd = 1}}, {UV_INHERIT_FD, {.fd = 2}}};
    const uv_process_options_t options = {.exit_cb = on_process_exit,
        .file = file,
        .args = p->spec.argv,
        .env = p->spec.env,
        .flags = UV_PROCESS_DETACHED,
        .stdio_count = ARRAY_SIZE(stdio),
        .stdio = stdio};
    int rc;

    p->process = xcalloc(1, sizeof(*p->process));
    p->process->data = p;
    rc = spawn_bound(p, &options);
    if (rc < 0) {
        log_error("cannot start the program %s: %s", file, uv_strerror(rc));
        p->exit_code = rc == UV_ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN;
        uv_close((uv_handle_t *)TAKE_PTR(p->process), free_handle);
        enter(p, STOPPING, 0);
        return;
    }
    log_info("started the program pid=%d", p->process->pid);
    p->is_outdated = false;
    list_splice_tail(&p->told, &p->waiting);
    enter(p, SETTLING, p->spec.settle_ms);
}

/* ---- transitions ---- */

/* The previous files are never to blame. */
static void answer(struct program *p, struct list *requests, enum program_answer what)
{
    struct list all = LIST_EMPTY_AT(all);

    list_splice_tail(&all, requests);
    while (!list_empty(&all)) {
        struct program_request *r = list_entry(all.next, struct program_request, link);

        list_del(&r->link);
        if (r->is_back && p->state == DEAD) {
            list_add_tail(&p->waiting, &r->link);
        } else {
            r->done(r, r->is_back && what == PROGRAM_DIED ? PROGRAM_NOT_RUNNING : what);
        }
    }
}

static void on_news(uv_timer_t *timer)
{
    struct program *p = timer->data;
    uint64_t chance = 0;

    if (p->state == UNSTARTED || p->state >= DEAD) {
        list_splice_tail(&p->told, &p->waiting);
        answer(p, &p->told, p->has_died ? PROGRAM_DIED : PROGRAM_NOT_RUNNING);
    } else if (p->state == RUNNING && (p->is_outdated || !list_empty(&p->waiting))) {
        (void)uv_random(NULL, NULL, &chance, sizeof(chance), 0, NULL);
        enter(p, GATHERING, GATHER_MS + chance % (p->spec.splay_ms + 1));
    }
}

static void deliver(struct program *p)
{
    bool knows = true;

    list_for_each (it, &p->waiting) {
        knows = knows && list_entry(it, struct program_request, link)->only_watches;
    }
    list_splice_tail(&p->told, &p->waiting);
    p->was_told_off = false; /* it has outlived the signal */
    if (p->is_outdated || (!knows && p->spec.reload_signal == 0)) {
        send_signal(p, kill_signal(p));
        enter(p, RESTARTING, p->spec.kill_timeout_ms);
        return;
    }
    if (!knows && p->spec.reload_signal != PROGRAM_NO_SIGNAL) {
        send_signal(p, p->spec.reload_signal);
    }
    enter(p, SETTLING, p->spec.settle_ms);
}

static void on_timer(uv_timer_t *timer)
{
    struct program *p = timer->data;

    switch (p->state) {
    case STARTING:
        spawn(p);
        break;
    case SETTLING:
        p->has_died = false;
        enter(p, RUNNING, 0);
        answer(p, &p->told, PROGRAM_LIVES);
        break;
    case GATHERING:
        deliver(p);
        break;
    case DEAD:
        enter(p, p->handler.is_changing(p->data) ? DEAD : STARTING, LOOK_MS);
        break;
    case RESTARTING:
    case STOPPING:
        if (p->process != NULL) {
            log_warn("the program has not ended within %" PRIu64 " ms, and is killed",
                p->spec.kill_timeout_ms);
            send_signal(p, SIGKILL);
        } else {
            p->state = ENDED;
            p->handler.on_end(p->data);
        }
        break;
    default:
        break;
    }
}

/* ---- calls ---- */

struct program *program_new(uv_loop_t *loop, const struct program_spec *spec,
    const struct program_handler *handler, void *data)
{
    struct program *p = xcalloc(1, sizeof(*p));

    *p = (struct program){.handler = *handler, .data = data};
    list_init(&p->waiting);
    list_init(&p->told);
    (void)uv_timer_init(loop, &p->timer);
    (void)uv_timer_init(loop, &p->news_timer);
    p->timer.data = p->news_timer.data = p;
    program_configure(p, spec);
    return p;
}

void program_configure(struct program *p, const struct program_spec *spec)
{
    p->is_outdated = p->is_outdated || !argv_equal(p->spec.argv, spec->argv) ||
        !argv_equal(p->spec.env, spec->env);
    argv_free(p->spec.argv);
    argv_free(p->spec.env);
    p->spec = *spec;
    p->spec.argv = argv_copy(spec->argv);
    p->spec.env = argv_copy(spec->env);
    (void)uv_timer_start(&p->news_timer, on_news, 0, 0);
}

void program_start(struct program *p)
{
    decree_assert(p->state == UNSTARTED);
    enter(p, STARTING, 0);
}

void program_tell(struct program *p, struct program_request *r)
{
    list_add_tail(&p->waiting, &r->link);
    (void)uv_timer_start(&p->news_timer, on_news, 0, 0);
}

void program_pass_signal(struct program *p, int number)
{
    if (number == SIGQUIT && p->process == NULL) {
        program_stop(p, number);
    }
    p->was_told_off = p->was_told_off || number == SIGQUIT;
    send_signal(p, number);
}

void program_stop(struct program *p, int number)
{
    send_signal(p, number != 0 ? number : kill_signal(p));
    if (p->state < STOPPING) {
        enter(p, STOPPING, p->process != NULL ? p->spec.kill_timeout_ms : 0);
    }
}

static void on_closed(uv_handle_t *timer)
{
    struct program *p = timer->data;

    if (timer == (uv_handle_t *)&p->timer) {
        uv_close((uv_handle_t *)&p->news_timer, on_closed);
    } else {
        free(p);
    }
}

struct program *program_free(struct program *p)
{
    if (p != NULL) {
        decree_assert(p->process == NULL);
        argv_free(p->spec.argv);
        argv_free(p->spec.env);
        (void)uv_timer_stop(&p->news_timer);
        uv_close((uv_handle_t *)&p->timer, on_closed);
    }
    return NULL;
}

bool program_is_unstarted(const struct program *p)
{
    return p->state == UNSTARTED;
}

bool program_recovers(const struct program *p)
{
    return p->has_died;
}

bool program_has_ended(const struct program *p)
{
    return p->state == ENDED;
}

int program_exit_code(const struct program *p)
{
    return p->exit_code;
}

int program_parse_signal(const char *name)
{
    const char *bare = name + (strncasecmp(name, "SIG", 3) == 0 ? 3 : 0);

    for (int number = 1; number < NSIG; number++) {
        const char *known = sigabbrev_np(number);

        if (known != NULL && strcasecmp(known, bare) == 0) {
            return number;
        }
    }
    return name[0] == '\0' || strcasecmp(bare, "NULL") == 0 ? 0 : -EINVAL;
}
