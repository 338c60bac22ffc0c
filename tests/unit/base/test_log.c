#include "unit.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "buf.h"
#include "log.h"

/* ---- a clock for minutes ---- */

static time_t coarse_s = 6000;

/* Replaces the function of libc in this program. */
int clock_gettime(clockid_t id, struct timespec *ret)
{
    if (id == CLOCK_MONOTONIC_COARSE) {
        *ret = (struct timespec){.tv_sec = coarse_s};
        return 0;
    }
    return (int)syscall(SYS_clock_gettime, id, ret);
}

/* ---- standard error ---- */

struct pipe_end {
    int fd, standard_error;
};

static struct pipe_end redirect(void)
{
    struct pipe_end p = {.standard_error = dup(STDERR_FILENO)};
    int fds[2];

    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    assert_int_equal(fcntl(fds[0], F_SETFL, O_NONBLOCK), 0);
    assert_int_equal(dup2(fds[1], STDERR_FILENO), STDERR_FILENO);
    (void)close(fds[1]);
    p.fd = fds[0];
    log_open();
    return p;
}

/* Appends what the pipe holds, and returns the number of its lines. */
static size_t take(const struct pipe_end *p, struct strbuf *to)
{
    size_t lines = 0;
    char part[65536];
    ssize_t n;

    while ((n = read(p->fd, part, sizeof(part))) > 0) {
        strbuf_append(to, part, (size_t)n);
        for (ssize_t i = 0; i < n; i++) {
            lines += part[i] == '\n';
        }
    }
    return lines;
}

static void restore(const struct pipe_end *p)
{
    (void)dup2(p->standard_error, STDERR_FILENO);
    (void)close(p->standard_error);
    (void)close(p->fd);
    log_open();
}

/* ---- tests ---- */

static char *captured;

static void capture(enum log_level level _unused_, const char *line)
{
    free(captured);
    captured = xstrdup(line);
}

TEST(log, control_bytes_cannot_forge_a_line)
{
    log_set_sink(capture);
    log_info("key=%s", "a\nb\x1b[0m");
    log_set_sink(NULL);
    assert_string_equal(captured, "key=a\\nb\\x1b[0m");
    free(captured);
    captured = NULL;
}

TEST(log, long_message_keeps_its_beginning_and_its_fields)
{
    _cleanup_free_ char *key = xcalloc(1, LOG_MESSAGE_MAX + 1);

    memset(key, 'k', LOG_MESSAGE_MAX);
    log_set_sink(capture);
    log_info("no key %s service=%s", key, "web");
    assert_int_equal(strlen(captured), LOG_MESSAGE_MAX);
    assert_memory_equal(captured, "no key kkk", 10);
    assert_non_null(strstr(captured, "k [...] k"));
    assert_string_equal(captured + LOG_MESSAGE_MAX - 13, "k service=web");
    key[LOG_MESSAGE_MAX - 19] = '\0';
    log_info("no key %s service=%s", key, "web");
    assert_int_equal(strlen(captured), LOG_MESSAGE_MAX);
    assert_null(strstr(captured, "[...]"));
    log_set_sink(NULL);
    free(captured);
    captured = NULL;
}

TEST(log, a_pipe_that_nobody_reads_loses_lines_and_they_are_counted)
{
    enum { LINES = 1000, LINE_BYTES = 3000 /* more than a pipe takes */ };
    _cleanup_strbuf_ struct strbuf text = {0};
    struct pipe_end p = redirect();
    size_t arrived;
    char want[64];

    log_set_level(LOG_LEVEL_DEBUG);
    for (int i = 0; i < LINES; i++) {
        log_info("%0*d", LINE_BYTES, i);
    }
    arrived = take(&p, &text);
    log_info("the reader is back");
    strbuf_clear(&text);
    assert_int_equal(take(&p, &text), 2);
    restore(&p);
    log_set_level(LOG_LEVEL_INFO);
    assert_in_range(arrived, 1, LINES - 1);
    (void)snprintf(want, sizeof(want), "because nobody read them lines=%zu\n", LINES - arrived);
    assert_non_null(strstr(strbuf_cstr(&text), want));
    assert_non_null(strstr(strbuf_cstr(&text), "the reader is back\n"));
}

TEST(log, a_repeated_line_is_left_out_and_counted_in_the_next_minute)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct pipe_end p = redirect();

    for (int i = 0; i < LOG_LINES_PER_MINUTE + 7; i++) {
        log_info("flood n=%d", i);
    }
    log_info("something else");
    log_catch_up();
    assert_int_equal(take(&p, &text), LOG_LINES_PER_MINUTE + 1);
    coarse_s += 60;
    strbuf_clear(&text);
    log_catch_up();
    log_catch_up();
    assert_int_equal(take(&p, &text), 1);
    restore(&p);
    assert_non_null(strstr(strbuf_cstr(&text), "\"flood n=%d\" lines=7\n"));
}

TEST(log, last_line_of_a_process_arrives)
{
    SKIP_IF_EMULATED("qemu adds a line of its own to an abort");
    _cleanup_strbuf_ struct strbuf text = {0};
    struct pipe_end p = redirect();
    pid_t pid = fork();
    int status;

    if (pid == 0) {
        decree_fatal("no %s", "disk");
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    (void)take(&p, &text);
    restore(&p);
    assert_true(WIFSIGNALED(status));
    assert_string_equal(strbuf_cstr(&text), "decree: fatal: no disk\n");
}

TEST_MAIN(UNIT(log, control_bytes_cannot_forge_a_line),
    UNIT(log, long_message_keeps_its_beginning_and_its_fields),
    UNIT(log, a_pipe_that_nobody_reads_loses_lines_and_they_are_counted),
    UNIT(log, a_repeated_line_is_left_out_and_counted_in_the_next_minute),
    UNIT(log, last_line_of_a_process_arrives))
