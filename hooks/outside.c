/* The socket keeps the borders of messages. Each message is a letter and a text. The proxy sends
 * directory, variables and words, then RUN, and perhaps CANCEL. The runner answers with the output,
 * and then with the end. The socket is the runner's standard output, since systemd passes no other
 * descriptors than the first three to a transient unit. */
#include "outside.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "file.h"
#include "manager.h"

enum letter {
    DIRECTORY = 'd',
    VARIABLE = 'v',
    WORD = 'w',
    RUN = 'r',
    CANCEL = 'c',
    OUTPUT = 'o',
    EXITED = 'e',   /* one byte: the status */
    SIGNALED = 's', /* one byte: the signal */
};

enum {
    TEXT_MAX = 128 * 1024, /* the kernel's limit for a word or a variable */
    NOT_STARTED = 127,     /* as in a shell */
};

static int channel = STDOUT_FILENO;

/* Safe in a signal handler. After a failure nothing more is sent, so no command lacks a word. */
static void tell(enum letter letter, struct bytes text)
{
    char first = (char)letter;
    struct iovec parts[] = {{&first, 1}, {(void *)(uintptr_t)text.data, text.len}};

    if (sendmsg(channel, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL) < 0) {
        (void)shutdown(channel, SHUT_WR);
    }
}

/* Returns the letter, or 0 when the other side has gone. A NUL follows the text, which is valid
 * until the next call. */
static int hear(struct bytes *ret_text)
{
    static uint8_t message[1 + TEXT_MAX + 1];
    ssize_t n = recv(channel, message, sizeof(message) - 1, 0);

    if (n <= 0) {
        return 0;
    }
    message[n] = '\0';
    *ret_text = bytes_make(message + 1, (size_t)n - 1);
    return message[0];
}

/* ---- the proxy ---- */

static void start_runner(const char *program, const char *timeout_ms, int socket_fd)
{
    _cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = manager_connect();
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    const char *service = getenv("DECREE_SERVICE");
    _cleanup_free_ char *description =
        xasprintf("Decree command for %s", service != NULL ? service : "a service");
    _cleanup_free_ char *unit = NULL;
    sd_id128_t id = {0};

    for (char *p = description; *p != '\0'; p++) { /* D-Bus refuses invalid UTF-8 */
        *p = *p >= ' ' && *p <= '~' ? *p : (char)'?';
    }
    (void)sd_id128_randomize(&id);
    unit = xasprintf("decree-command-%016" PRIx64 ".service", id.qwords[0]);
    /* KillMode: a daemon that the command has started lives on. */
    /* clang-format off */
    if (sd_bus_call_method(bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
            "StartTransientUnit", &error, NULL, "ssa(sv)a(sa(sv))", unit, "fail", 7,
            "Description", "s", description,
            "ExecStart", "a(sasb)", 1, program, 3, program, OUTSIDE_RUNNER_WORD, timeout_ms, 0,
            "StandardInputFileDescriptor", "h", STDIN_FILENO,
            "StandardOutputFileDescriptor", "h", socket_fd,
            "StandardError", "s", "journal",
            "KillMode", "s", "process",
            "CollectMode", "s", "inactive-or-failed",
            0) < 0) {
        /* clang-format on */
        manager_give_up("cannot start a unit for the command: %s", error.message);
    }
}

static void on_terminate(int number _unused_)
{
    tell(CANCEL, (struct bytes){0});
}

static void send_command(char **words)
{
    _cleanup_free_ char *directory = getcwd(NULL, 0);
    const struct sigaction cancel = {.sa_handler = on_terminate, .sa_flags = SA_RESTART};

    tell(DIRECTORY, bytes_str(directory != NULL ? directory : "/"));
    for (char **v = environ; *v != NULL; v++) {
        tell(VARIABLE, bytes_str(*v));
    }
    for (; *words != NULL; words++) {
        tell(WORD, bytes_str(*words));
    }
    (void)sigaction(SIGTERM, &cancel, NULL);
    tell(RUN, (struct bytes){0});
}

void outside_proxy_main(char **argv)
{
    struct bytes text;
    int pair[2], letter;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) < 0) {
        manager_give_up("cannot make a socket: %s", strerror(errno));
    }
    channel = pair[0];
    start_runner(argv[0], argv[2], pair[1]);
    (void)close(pair[1]);
    send_command(argv + 3);
    while ((letter = hear(&text)) == OUTPUT) {
        (void)file_write_all(STDOUT_FILENO, text);
    }
    if (letter == EXITED) {
        _exit(text.data[0]);
    }
    if (letter == SIGNALED) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(text.data[0], SIG_DFL);
        (void)raise(text.data[0]);
    }
    manager_give_up(
        "the unit of the command has ended early: see journalctl -u 'decree-command-*'");
}

/* ---- the runner ---- */

/* Takes over directory and environment. Returns the words, or ends the process. */
static char **receive_command(void)
{
    char **words = NULL;
    struct bytes text;
    size_t n = 0;
    int letter;

    (void)clearenv();
    while ((letter = hear(&text)) != RUN) {
        if (letter == WORD) {
            LIST_ADD(words, n) = xstrdup((const char *)text.data);
        } else if (letter == VARIABLE) {
            (void)putenv(xstrdup((const char *)text.data));
        } else if (letter != DIRECTORY || chdir((const char *)text.data) < 0) {
            _exit(1);
        }
    }
    LIST_ADD(words, n) = NULL;
    return words;
}

static void on_message(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    struct bytes text;

    (void)uv_poll_stop(poll);
    if (hear(&text) == CANCEL) {
        hook_cancel(poll->data);
    }
}

static void on_end(void *poll, const struct hook_result *r)
{
    _cleanup_strbuf_ struct strbuf why = {0};
    bool exits = r->outcome == HOOK_EXITED || r->outcome == HOOK_NOT_STARTED;
    uint8_t code = (uint8_t)r->code;

    (void)uv_poll_stop(poll);
    if (r->outcome == HOOK_NOT_STARTED) {
        hook_describe(r, &why);
        code = NOT_STARTED;
    } else if (r->outcome == HOOK_TIMED_OUT || r->outcome == HOOK_CANCELED) {
        code = SIGTERM;
    }
    tell(OUTPUT, why.len > 0 ? strbuf_bytes(&why) : r->output);
    tell(exits ? EXITED : SIGNALED, bytes_make(&code, 1));
}

void outside_runner_main(char **argv)
{
    uint64_t timeout_ms = strtoull(argv[2], NULL, 10);
    const struct hook_spec spec = {.argv = (const char *const *)receive_command(),
        .inherits = true,
        .in_fd = dup(STDIN_FILENO),
        /* The timer of a living agent comes first. */
        .timeout_ms = timeout_ms != 0 ? timeout_ms + OUTSIDE_GRACE_MS : 0};
    uv_loop_t loop;
    uv_poll_t poll;

    if (uv_loop_init(&loop) < 0 || uv_poll_init(&loop, &poll, channel) < 0) {
        _exit(1);
    }
    poll.data = hook_start(&loop, &spec, on_end, &poll);
    (void)uv_poll_start(&poll, UV_READABLE, on_message);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    _exit(0);
}
