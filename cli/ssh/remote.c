/* All commands for a host share one connection, so a person answers each prompt once. Passwords,
 * tokens and scripts travel on standard input, since arguments show in the list of processes and in
 * the log of sudo. Input and output are files in memory, so many commands can run at once. */
#include "remote.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <termios.h>

#include "alloc.h"
#include "escape.h"
#include "file.h"
#include "ssh_process.h"

#define SCHEME "ssh://"
/* A login script may print anything before the mark. */
#define MARK "decree-login="
#define NO_SUDO_MARK "decree-no-sudo"
#define WHO_AM_I                                                                                   \
    "set -- $SSH_CONNECTION; echo " MARK "$(id -u) $3; command -v sudo || echo " NO_SUDO_MARK "\n"

enum { OUTPUT_BYTES_MAX = 256 * 1024 * 1024, PASSWORD_BYTES_MAX = 1024 };

/* ---- one ssh ---- */

/* Behind a proxy, a timeout would also limit the time for answering the proxy's prompt. */
static bool needs_timeout(const struct remote *r)
{
    const bool is_known = r->settings.host_name != NULL;

    return is_known && !r->settings.has_connect_timeout && !r->settings.has_proxy;
}

static struct remote_call start_ssh(
    const struct remote *r, const char *option, const char *command, struct bytes input)
{
    _cleanup_free_ char *path = xasprintf("-oControlPath=%s", r->socket);
    const char *const options[] = {"-oConnectTimeout=10", "-T", "-oServerAliveInterval=15",
        "-oRemoteCommand=none", "-oClearAllForwardings=yes", "-oControlMaster=auto",
        "-oControlPersist=20", path, option, NULL};
    _cleanup_close_ int in = file_in_memory(input);
    const int out = file_in_memory(BYTES_LITERAL(""));
    const struct ssh_spec spec = {r->host, needs_timeout(r) ? options : options + 1, command,
        .in = in, .out = out, .errors = out};

    if (in < 0 || out < 0) {
        decree_fatal("cannot hold the input of ssh in memory: %s", strerror(-MIN(in, out)));
    }
    return (struct remote_call){ssh_start(&spec), out};
}

int remote_finish(struct remote_call call, struct strbuf *ret_output)
{
    int status = -1;

    while (waitpid(call.pid, &status, 0) < 0 && errno == EINTR) {}
    (void)lseek(call.output_fd, 0, SEEK_SET);
    if (file_read_fd(call.output_fd, OUTPUT_BYTES_MAX, ret_output) < 0) {
        status = -1;
    }
    (void)close(call.output_fd);
    return WIFEXITED(status) ? WEXITSTATUS(status) : SSH_FAILED;
}

/* The rest of the line after the mark, the caller's; or NULL. */
static char *text_after(struct strbuf *output, const char *mark)
{
    const char *found = strstr(strbuf_cstr(output), mark);

    return found != NULL ? xstrndup(found + strlen(mark), strcspn(found + strlen(mark), "\r\n"))
                         : NULL;
}

static void read_settings(struct remote *r)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    (void)remote_finish(start_ssh(r, "-G", NULL, BYTES_LITERAL("")), &output);
    r->settings = ssh_settings_parse(strbuf_bytes(&output));
}

/* ---- the shared connection ---- */

/* ssh counts a client of its socket as a session, and ControlPersist begins after the last one. So
 * the connection lasts as long as this process, and takes none of the server's MaxSessions. */
static int hold_connection(const struct remote *r)
{
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", r->socket);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0) {
        return -1;
    }
    return TAKE_FD(fd);
}

static bool has_lost_connection(const struct remote *r)
{
    return r->hold_fd >= 0 && poll(&(struct pollfd){r->hold_fd, POLLRDHUP, 0}, 1, 0) > 0;
}

static bool reconnect(struct remote *r)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    int fd;

    (void)remote_finish(start_ssh(r, NULL, "true", BYTES_LITERAL("")), &output);
    fd = hold_connection(r);
    if (fd < 0) {
        return false;
    }
    (void)close(r->hold_fd);
    r->hold_fd = fd;
    return true;
}

/* Other commands may run meanwhile, and two prompts would garble each other. */
struct remote_call remote_start(struct remote *r, const char *command, struct bytes input)
{
    const bool is_connected = !has_lost_connection(r) || reconnect(r);
    _cleanup_free_ char *line = xasprintf("%s%s", r->sudo, command);
    _cleanup_strbuf_ struct strbuf all = {0};

    if (r->password != NULL) {
        strbuf_printf(&all, "%s\n", r->password);
    }
    strbuf_append_bytes(&all, input);
    return start_ssh(r, is_connected ? NULL : "-oBatchMode=yes", line, strbuf_bytes(&all));
}

/* ---- sudo ---- */

static void set_password(struct remote *r, const char *password)
{
    if (r->password != NULL) {
        explicit_bzero(r->password, strlen(r->password));
    }
    free(r->password);
    r->password = password != NULL ? xstrdup(password) : NULL;
}

/* With -k, sudo reads the password each time, so no script gets it as its first line. */
static bool tries_sudo(struct remote *r, const char *password, struct strbuf *ret_output)
{
    r->sudo = password != NULL ? "sudo -k -S --prompt= " : "sudo -k -n ";
    set_password(r, password);
    ret_output->len = 0;
    return remote_finish(remote_start(r, "sh -c true", BYTES_LITERAL("")), ret_output) == 0;
}

static bool tries_typed_password(struct remote *r, struct strbuf *ret_output)
{
    char line[PASSWORD_BYTES_MAX] = "";
    struct termios shown, hidden;
    bool works;

    if (tcgetattr(STDIN_FILENO, &shown) < 0) {
        return false;
    }
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
    (void)fprintf(stderr, "Your password for sudo on %s: ", r->host);
    works = fgets(line, sizeof(line), stdin) != NULL;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &shown);
    (void)fputc('\n', stderr);
    line[strcspn(line, "\n")] = '\0';
    works = works && tries_sudo(r, line, ret_output);
    explicit_bzero(line, sizeof(line));
    return works;
}

static bool requires_tty(struct strbuf *output)
{
    return strstr(strbuf_cstr(output), "must have a tty") != NULL;
}

/* sudo has one exit code for all failures, and may speak another language. */
static const char *remedy_for_sudo(struct strbuf *output)
{
    if (requires_tty(output)) {
        return "Add \"Defaults !requiretty\" to its sudoers";
    }
    if (strstr(strbuf_cstr(output), "incorrect password") != NULL && isatty(STDIN_FILENO) == 1) {
        return "Try again with the right password";
    }
    if (strstr(strbuf_cstr(output), " is required") != NULL && isatty(STDIN_FILENO) != 1) {
        return "Run this at a terminal to give its password, allow all commands with NOPASSWD";
    }
    return "Let your user run all commands with sudo";
}

static struct bytes last_line(struct bytes rest)
{
    struct bytes last = BYTES_LITERAL("it gives no reason");

    while (rest.len > 0) {
        struct bytes line = bytes_cut(&rest, '\n');

        line = bytes_cut(&line, '\r');
        last = line.len > 0 ? line : last;
    }
    return last;
}

/* This host for the user root. The caller's. */
static char *as_root(const char *host)
{
    const char *scheme = strncmp(host, SCHEME, strlen(SCHEME)) == 0 ? SCHEME : "";
    const char *at = strrchr(host, '@');

    return xasprintf("%sroot@%s", scheme, at != NULL ? at + 1 : host + strlen(scheme));
}

static int find_sudo(struct remote *r, const char *password, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    _cleanup_free_ char *root = as_root(r->host), *words = NULL;

    if (tries_sudo(r, NULL, &output)) {
        return 0;
    }
    if (password != NULL && tries_sudo(r, password, &output)) {
        return 0;
    }
    if (!requires_tty(&output) && tries_typed_password(r, &output)) {
        return 0;
    }
    set_password(r, NULL);
    words = text_escaped(last_line(strbuf_bytes(&output)));
    return err_set(reterr, -EINVAL, "%s: sudo fails: \"%s\". %s, or name %s", r->host, words,
        remedy_for_sudo(&output), root);
}

/* ---- a host ---- */

/* As in web1:22, which ssh takes for a name. An IPv6 address has several colons. */
static bool has_bare_port(const char *host)
{
    const char *colon = strchr(host, ':');

    return colon != NULL && colon[1] != '\0' && colon[1 + strspn(colon + 1, "0123456789")] == '\0';
}

static int fail_to_connect(const char *host, struct strbuf *output, struct err *reterr)
{
    _cleanup_free_ char *why = ssh_explain(host, strbuf_cstr(output));

    if (has_bare_port(host)) {
        return err_set(reterr, -EINVAL,
            "%s: ssh takes the port for a part of the name. Write " SCHEME "%s", host, host);
    }
    return err_set(reterr, -EINVAL, "%s", why);
}

int remote_open(struct remote *r, const char *password, struct err *reterr)
{
    static unsigned n_sockets;
    _cleanup_strbuf_ struct strbuf output = {0};
    _cleanup_free_ char *login = NULL, *root = as_root(r->host);
    char *address;

    r->socket = xasprintf("%s/host-%u", r->directory, n_sockets++);
    read_settings(r);
    (void)remote_finish(start_ssh(r, NULL, "sh -s", BYTES_LITERAL(WHO_AM_I)), &output);
    r->hold_fd = hold_connection(r);
    login = text_after(&output, MARK);
    if (login == NULL) {
        return fail_to_connect(r->host, &output, reterr);
    }
    address = login;
    (void)strsep(&address, " ");
    r->address = xstrdup(address != NULL ? address : "");
    r->sudo = "";
    if (strcmp(login, "0") == 0) {
        return 0;
    }
    if (strstr(strbuf_cstr(&output), NO_SUDO_MARK) != NULL) {
        return err_set(
            reterr, -EINVAL, "%s has no sudo. Install it there, or name %s", r->host, root);
    }
    return find_sudo(r, password, reterr);
}

void remote_close(struct remote *r)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    if (r->socket != NULL) {
        (void)remote_finish(start_ssh(r, "-Oexit", NULL, BYTES_LITERAL("")), &output);
        cleanup_close_(&r->hold_fd);
    }
    set_password(r, NULL);
    free(r->address);
    ssh_settings_deinit(&r->settings);
    free(r->socket);
    *r = (struct remote){0};
}
