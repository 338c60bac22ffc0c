/* A route has a connection, OpenSSH's "master", and in it a session that runs `decree connect`:
 *
 *     the user's shared connection -> session -> ROUTE_CONNECTS
 *           | none                       | fails
 *           v                            v
 *     a connection of its own -> session -> ROUTE_CONNECTS
 *           | fails                 | fails
 *           v                       v
 *       ROUTE_NONE            ROUTE_FORWARDS
 *
 * Connection and session are separate processes. So a host that cannot run the command costs no
 * second login, and the wait for the hello includes no prompt. A shared connection cannot forward
 * for the tunnel, since it refuses a socket for -D. */
#include "route.h"

#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "clock.h"
#include "file.h"
#include "ssh_process.h"

#define OWN_MASTER "m"
#define SETTINGS "settings"

#define USUAL_TIMEOUT "-oConnectTimeout=10"
/* Below the level INFO, ssh does not say that forwarding is forbidden. The user's own forwardings
 * may be busy. */
#define MASTER_OPTIONS "-N", "-oLogLevel=INFO", "-oExitOnForwardFailure=no"
/* The master has the user's configuration. Without a master, ssh would log in by itself. */
#define SESSION_OPTIONS "-F/dev/null", "-T", "-oProxyCommand=false"

enum {
    SHARED_HELLO_MS = 4000, /* a shared connection hangs after a change of the network */
    NOISE_BYTES_MAX = 1024 * 1024,
    CONTROL_PATH_BYTES_MAX = 90, /* ssh appends 17 bytes for a moment */
};

/* ---- the connection ---- */

/* Without -N, ssh rejects ForkAfterAuthentication. */
static void read_settings(struct route *r, struct keeper *k)
{
    _cleanup_close_ int out = keeper_new_log(k, SETTINGS);
    _cleanup_free_ char *text = NULL;

    (void)keeper_run_ssh(k, r->host, (const char *const[]){"-GN", NULL}, NULL, out);
    text = keeper_load(k, SETTINGS);
    r->settings = ssh_settings_parse(bytes_str(text));
}

/* The options begin with USUAL_TIMEOUT, which yields to the user's own. */
static bool log_in(struct route *r, struct keeper *k, const char *const *options)
{
    if (!r->settings.has_connect_timeout) {
        if (keeper_run_ssh(k, r->host, options, r->master, STDOUT_FILENO)) {
            return true;
        }
        /* The prompt of a jump host counts towards the timeout of the host behind it. */
        if (!k->has_prompted || !keeper_has_heard(k, "during banner exchange")) {
            return false;
        }
    }
    return keeper_run_ssh(k, r->host, options + 1, r->master, STDOUT_FILENO);
}

static bool open_own_master(struct route *r, struct keeper *k)
{
    _cleanup_free_ char *forwarder = xasprintf("%s/" ROUTE_FORWARDER, k->directory);

    free(r->master);
    r->master = xasprintf("%s/" OWN_MASTER, k->directory);
    return log_in(r, k,
        (const char *[]){USUAL_TIMEOUT, MASTER_OPTIONS, "-oControlMaster=yes",
            "-oControlPersist=no", "-S", r->master, "-oClearAllForwardings=no", "-D", forwarder,
            "-oServerAliveInterval=2", "-oServerAliveCountMax=3",
            r->settings.forks ? "-oForkAfterAuthentication=no" : NULL, NULL});
}

/* It stays in the background as after a plain ssh, and with it the ssh of a jump host. */
static bool open_shared_master(struct route *r, struct keeper *k)
{
    if (!log_in(r, k, (const char *[]){USUAL_TIMEOUT, MASTER_OPTIONS, NULL})) {
        return false;
    }
    keeper_release_ssh(k);
    return true;
}

static bool can_create_socket(const char *path)
{
    _cleanup_free_ char *copy = xstrdup(path);

    return strlen(path) <= CONTROL_PATH_BYTES_MAX && access(dirname(copy), W_OK) == 0;
}

static bool can_share(const struct route *r)
{
    const char *path = r->settings.control_path;

    /* ssh would expand a percent sign a second time. */
    if (!r->may_share || path == NULL || strchr(path, '%') != NULL) {
        return false;
    }
    return socket_is_served(path) || (r->settings.keeps_master && can_create_socket(path));
}

/* ---- the session ---- */

static void end_session(struct route *r)
{
    if (r->session != 0) {
        (void)kill(-r->session, SIGKILL);
        (void)waitpid(r->session, NULL, 0);
        (void)close(r->link_fd);
    }
    r->session = 0;
}

/* Reads a line at most, and so leaves the frames behind the hello. False at the end of the link. */
static bool read_line(int fd, struct strbuf *text)
{
    enum { ROOM = 4096 };
    uint8_t *to = strbuf_reserve(text, ROOM);
    ssize_t n = recv(fd, to, ROOM, MSG_PEEK);
    const uint8_t *end;

    if (n <= 0) {
        return false;
    }
    end = memchr(to, '\n', (size_t)n);
    n = recv(fd, to, (size_t)(end != NULL ? end + 1 - to : n), 0);
    text->len += (size_t)MAX(n, (ssize_t)0);
    return n > 0;
}

/* The forced command of a key may never end. */
static bool await_hello(struct route *r, struct keeper *k, uint64_t wait_ms)
{
    const uint64_t deadline_ms = clock_boot_ms() + wait_ms;
    _cleanup_strbuf_ struct strbuf line = {0};

    for (uint64_t now_ms; (now_ms = clock_boot_ms()) < deadline_ms;) {
        struct pollfd slots[] = {{r->link_fd, .events = POLLIN}, {k->signal_fd, .events = POLLIN}};

        (void)poll(slots, ARRAY_SIZE(slots), (int)(deadline_ms - now_ms));
        keeper_rest(k, 0);
        if (slots[0].revents == 0) {
            continue;
        }
        if (!read_line(r->link_fd, &line) || line.len > NOISE_BYTES_MAX) {
            return false;
        }
        if (connect_hello_parse(strbuf_bytes(&line), &r->hello) > 0) {
            return true;
        }
        if (line.data[line.len - 1] == '\n') {
            strbuf_clear(&line);
        }
    }
    return false;
}

static bool open_session(struct route *r, struct keeper *k, uint64_t wait_ms)
{
    const char *const options[] = {SESSION_OPTIONS, "-S", r->master, NULL};
    _cleanup_close_ int errors = keeper_new_log(k, ROUTE_REFUSAL);
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0) {
        return false;
    }
    r->session = ssh_start(&(struct ssh_spec){r->host, options, "decree connect", .in = ends[1],
        .out = ends[1], .errors = errors, .has_own_group = true});
    r->link_fd = ends[0];
    (void)close(ends[1]);
    if (!await_hello(r, k, wait_ms)) {
        end_session(r);
        return false;
    }
    (void)fcntl(r->link_fd, F_SETFL, O_NONBLOCK);
    (void)unlinkat(k->directory_fd, ROUTE_REFUSAL, 0);
    return true;
}

/* ---- the route ---- */

static enum route_kind find_kind(struct route *r, struct keeper *k)
{
    if (can_share(r)) {
        r->master = xstrdup(r->settings.control_path);
        if (!socket_is_served(r->master) && !open_shared_master(r, k)) {
            return ROUTE_NONE;
        }
        if (open_session(r, k, SHARED_HELLO_MS)) {
            return ROUTE_CONNECTS;
        }
    }
    if (!open_own_master(r, k)) {
        return ROUTE_NONE;
    }
    if (open_session(r, k, CONNECT_SILENCE_MS)) {
        return ROUTE_CONNECTS;
    }
    return keeper_has_ssh(k) ? ROUTE_FORWARDS : ROUTE_NONE;
}

void route_open(struct route *r, struct keeper *k)
{
    read_settings(r, k);
    r->kind = find_kind(r, k);
}

pid_t route_forward(
    const struct route *r, const struct keeper *k, const char *host, unsigned port, int fd)
{
    _cleanup_free_ char *target = xasprintf("[%s]:%u", host, port);
    const char *const options[] = {SESSION_OPTIONS, "-S", r->master, "-W", target, NULL};
    _cleanup_close_ int errors = keeper_open_log(k, KEEPER_ERRORS);

    return ssh_start(&(struct ssh_spec){r->host, options, .in = fd, .out = fd, .errors = errors});
}

void route_close(struct route *r, struct keeper *k)
{
    end_session(r);
    keeper_end_ssh(k);
    (void)unlinkat(k->directory_fd, OWN_MASTER, 0);
    (void)unlinkat(k->directory_fd, ROUTE_FORWARDER, 0);
    ssh_settings_deinit(&r->settings);
    free(TAKE_PTR(r->master));
    r->kind = ROUTE_NONE;
}
