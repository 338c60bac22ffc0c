/* A signal only stops the loop. Everything is then closed from outside of the loop, on the same
 * path as after a failed start. */
#include "gateway.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/resource.h>

#include "file.h"
#include "gateway_http.h"
#include "log.h"
#include "notify.h"
#include "release.h"

enum { EXIT_CANNOT_START = 2, METRICS_CONNECTIONS_MAX = 32 };

static const int stop_signals[] = {SIGTERM, SIGINT, SIGUSR2};

struct process {
    struct gateway gateway;
    const struct gateway_program *program;
    uv_loop_t loop;
    uv_signal_t signals[ARRAY_SIZE(stop_signals)];
    struct store_login login;
    struct notifier notifier;
};

void gateway_metric(struct strbuf *out, const char *name, const char *help, uint64_t value)
{
    const char *last_word = strrchr(name, '_');
    bool is_counter = last_word != NULL && strcmp(last_word, "_total") == 0;

    strbuf_printf(out, "# HELP %s %s\n# TYPE %s %s\n%s %" PRIu64 "\n", name, help, name,
        is_counter ? "counter" : "gauge", name, value);
}

static void on_request(void *data, struct gateway_request *r)
{
    struct process *p = data;
    const char *trouble = p->program->trouble(&p->gateway);
    struct bytes query = bytes_str(r->target), path = bytes_cut(&query, '?');
    _cleanup_strbuf_ struct strbuf out = {0};
    size_t resident = 0;

    if (bytes_is(path, "/health")) {
        gateway_reply_text(
            r, trouble != NULL ? 503 : 200, "%s\n", trouble != NULL ? trouble : "ok");
    } else if (bytes_is(path, "/metrics")) {
        (void)uv_resident_set_memory(&resident);
        gateway_metric(&out, "process_resident_memory_bytes", "Resident memory.", resident);
        gateway_metric(&out, "decree_gateway_healthy", "1 if /health says ok.", trouble == NULL);
        p->program->metrics(&p->gateway, &out);
        gateway_reply(r, 200, "Content-Type: text/plain; version=0.0.4\r\n", strbuf_bytes(&out));
    } else {
        gateway_reply_text(r, 404, "this port has only /metrics and /health\n");
    }
}

static char *describe(void *data)
{
    struct process *p = data;
    const char *trouble = p->program->trouble(&p->gateway);

    return xstrdup(trouble != NULL ? trouble : "serving");
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct process *p = container_of(handle->loop, struct process, loop);

    p->gateway.is_restarting = number == SIGUSR2;
    log_info("stopping signal=%d", number);
    uv_stop(handle->loop);
}

static void serve(struct process *p, const struct gateway_sockets *metrics_sockets)
{
    const struct gateway_http_spec spec = {
        .on_request = on_request, .data = p, .connections_max = METRICS_CONNECTIONS_MAX};
    struct gateway_http *metrics = gateway_http_new(&p->loop, metrics_sockets, &spec);

    for (size_t i = 0; i < ARRAY_SIZE(stop_signals); i++) {
        (void)uv_signal_init(&p->loop, &p->signals[i]);
        (void)uv_signal_start(&p->signals[i], on_signal, stop_signals[i]);
    }
    notifier_start(&p->notifier, &p->loop, describe, p);
    notify_ready();
    log_info("%s is ready version=%s", p->program->name, release_version);
    (void)uv_run(&p->loop, UV_RUN_DEFAULT);
    notifier_stop(&p->notifier);
    for (size_t i = 0; i < ARRAY_SIZE(stop_signals); i++) {
        uv_close((uv_handle_t *)&p->signals[i], NULL);
    }
    gateway_http_free(metrics);
}

static int open_state(const char *path, struct err *reterr)
{
    _cleanup_close_ int fd = -1;
    int rc = dir_make(path, reterr);

    if (rc < 0) {
        return rc;
    }
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", path);
    }
    if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        return err_set(reterr, -EBUSY, "another process uses %s: name another directory", path);
    }
    return TAKE_FD(fd);
}

static int run(struct process *p, const struct gateway_options *o, struct err *reterr)
{
    _cleanup_close_ int state_fd = open_state(gateway_option(o, "state-dir"), reterr);
    struct gateway_sockets metrics;
    int rc;

    if (state_fd < 0) {
        return gateway_option_blame(o, "state-dir", reterr);
    }
    rc = uv_loop_init(&p->loop);
    if (rc < 0) {
        return err_because(reterr, rc, "cannot make an event loop");
    }
    rc = gateway_login_init(&p->login, &p->loop, o, reterr);
    if (rc == 0) {
        p->gateway.client = p->login.client;
        p->gateway.state_fd = state_fd;
        rc = p->program->start(&p->gateway, reterr);
        if (rc >= 0) {
            rc = gateway_sockets_open(o, "listen-metrics", SOCK_STREAM, &metrics, reterr);
        }
        if (rc == 0) {
            serve(p, &metrics);
        }
        p->program->stop(&p->gateway);
    }
    store_login_close(&p->login);
    (void)uv_run(&p->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&p->loop);
    return rc;
}

static int prepare_process(const struct gateway_options *o, struct err *reterr)
{
    const char *text = gateway_option(o, "log-level");
    enum log_level level;
    struct rlimit files;

    if (log_level_parse(text, &level) < 0) {
        (void)err_set(reterr, -EINVAL, "\"%s\" is not error, warn, info or debug", text);
        return gateway_option_blame(o, "log-level", reterr);
    }
    log_set_level(level);
    (void)signal(SIGHUP, SIG_IGN);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    return 0;
}

int gateway_main(const struct gateway_program *program, void *data, int argc, char **argv)
{
    _cleanup_(gateway_options_deinit) struct gateway_options o = {0};
    _cleanup_err_ struct err e = {0};
    struct process p = {.program = program,
        .gateway = {.loop = &p.loop, .options = &o, .login = &p.login, .data = data}};
    int rc;

    log_open();
    gateway_options_init(&o, program->name, program->options);
    rc = gateway_options_read(&o, argc, argv, &e);
    if (rc == 0) {
        rc = prepare_process(&o, &e);
    }
    if (rc == 0) {
        rc = run(&p, &o, &e);
    }
    if (rc < 0) {
        log_error("cannot start: %s", e.text);
        return notify_failure(rc, e.text, EXIT_CANNOT_START);
    }
    return 0;
}
