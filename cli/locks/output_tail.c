/* A thread copies the output, since a slow reader of it must not delay the renewals of a lock. The
 * thread allocates nothing, so the process may fork beside it. */
#include "output_tail.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

static const int streams[OUTPUT_TAIL_STREAMS] = {STDOUT_FILENO, STDERR_FILENO};

static void keep(struct stream_tail *t, const char *data, size_t len)
{
    const size_t n_new = MIN(len, sizeof(t->last)), n_old = MIN(t->len, sizeof(t->last) - n_new);

    t->is_cut = t->is_cut || n_old + n_new < t->len + len;
    memmove(t->last, t->last + t->len - n_old, n_old);
    memcpy(t->last + n_old, data + len - n_new, n_new);
    t->len = n_old + n_new;
}

/* The rest is dropped if the reader is gone. */
static void pass_on(int fd, const char *data, size_t len)
{
    while (len > 0) {
        const ssize_t n = write(fd, data, len);

        if (n < 0 && errno != EAGAIN && errno != EINTR) {
            return;
        }
        if (n < 0) {
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
            continue;
        }
        data += n;
        len -= (size_t)n;
    }
}

static void copy(void *data)
{
    struct output_tail *t = data;
    struct pollfd fds[] = {
        {.fd = t->pipes[0], .events = POLLIN}, {.fd = t->pipes[1], .events = POLLIN}};

    while (fds[0].fd >= 0 || fds[1].fd >= 0) {
        (void)poll(fds, ARRAY_SIZE(fds), -1);
        for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
            char chunk[16 * 1024];
            const ssize_t n = fds[i].revents != 0 ? read(fds[i].fd, chunk, sizeof(chunk)) : -1;

            if (n > 0) {
                keep(&t->tails[i], chunk, (size_t)n);
                pass_on(t->originals[i], chunk, (size_t)n);
            } else if (n == 0) {
                fds[i].fd = -1;
            }
        }
    }
    t->is_passed_on = true;
}

void output_tail_close(struct output_tail *t)
{
    for (size_t i = 0; i < OUTPUT_TAIL_STREAMS; i++) {
        (void)dup2(t->originals[i], streams[i]);
    }
}

static void close_all(const struct output_tail *t)
{
    for (size_t i = 0; i < OUTPUT_TAIL_STREAMS; i++) {
        (void)close(t->pipes[i]);
        (void)close(t->originals[i]);
    }
}

static int redirect(struct output_tail *t, size_t i)
{
    int ends[2];

    t->originals[i] = fcntl(streams[i], F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (t->originals[i] < 0 || pipe2(ends, O_CLOEXEC) < 0) {
        return -errno;
    }
    t->pipes[i] = ends[0];
    (void)dup2(ends[1], streams[i]);
    (void)close(ends[1]);
    return 0;
}

/* The signals for the command must reach the main thread. */
static int start_thread(struct output_tail *t)
{
    sigset_t all, before;
    int r;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    r = uv_thread_create(&t->thread, copy, t);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return r;
}

int output_tail_begin(struct output_tail *t, struct err *reterr)
{
    int r;

    *t = (struct output_tail){.pipes = {-1, -1}, .originals = {-1, -1}};
    r = redirect(t, 0);
    if (r == 0) {
        r = redirect(t, 1);
    }
    if (r == 0) {
        r = start_thread(t);
    }
    if (r != 0) {
        output_tail_close(t);
        close_all(t);
        return err_because(reterr, r, "cannot keep the output for --report-output");
    }
    return 0;
}

static void append_lines(const struct stream_tail *t, struct strbuf *out)
{
    struct bytes last = bytes_make(t->last, t->len);

    if (t->is_cut && memchr(last.data, '\n', last.len - 1) != NULL) {
        (void)bytes_cut(&last, '\n');
    }
    for (size_t i = 0; i < last.len; i++) {
        strbuf_append_char(out, (char)(last.data[i] != '\0' ? last.data[i] : '?'));
    }
    if (last.len > 0 && last.data[last.len - 1] != '\n') {
        strbuf_append_char(out, '\n');
    }
}

void output_tail_end(struct output_tail *t, struct strbuf *ret)
{
    (void)uv_thread_join(&t->thread);
    close_all(t);
    for (size_t i = 0; i < OUTPUT_TAIL_STREAMS; i++) {
        append_lines(&t->tails[i], ret);
    }
}
