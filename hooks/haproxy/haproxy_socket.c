/* A single interactive connection serves all commands. So they all reach the same worker, even if
 * somebody reloads HAProxy meanwhile. The prompt ends an answer; the empty line does not always. */
#include "haproxy_socket.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>

#include "buf.h"

#define PROMPT "\n> "

enum { TIMEOUT_S = 5, CHUNK_BYTES = 64 * 1024, ANSWER_BYTES_MAX = 256 * 1024 * 1024 };

void haproxy_give_up(enum haproxy_result result, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)vfprintf(stderr, fmt, ap);
    va_end(ap);
    _exit((int)result);
}

int haproxy_connect(const char *path)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    _cleanup_free_ char *level = NULL;

    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0) {
        haproxy_give_up(HAPROXY_FAILED, "cannot connect to %s: %s", path, strerror(errno));
    }
    free(haproxy_ask(fd, "prompt"));
    level = haproxy_ask(fd, "show cli level");
    if (strstr(level, "admin") == NULL) {
        haproxy_give_up(HAPROXY_FAILED, "the stats socket %s needs 'level admin'", path);
    }
    return fd;
}

static bool is_complete(struct bytes answer)
{
    return answer.len >= strlen(PROMPT) &&
        bytes_is(bytes_skip(answer, answer.len - strlen(PROMPT)), PROMPT);
}

char *haproxy_ask(int fd, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf command = {0};
    struct strbuf answer = {0};
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&command, fmt, ap);
    va_end(ap);
    decree_assert(strchr(strbuf_cstr(&command), '\n') == NULL);
    strbuf_append_char(&command, '\n');
    if (send(fd, command.data, command.len, MSG_NOSIGNAL) != (ssize_t)command.len) {
        haproxy_give_up(HAPROXY_FAILED, "HAProxy takes no command on its socket");
    }
    while (!is_complete(strbuf_bytes(&answer))) {
        char chunk[CHUNK_BYTES];
        const ssize_t n = recv(fd, chunk, sizeof(chunk), 0);

        if (n <= 0 || answer.len > ANSWER_BYTES_MAX) {
            haproxy_give_up(HAPROXY_FAILED, "the socket does not answer as a stats socket does");
        }
        strbuf_append(&answer, chunk, (size_t)n);
    }
    answer.len -= strlen(PROMPT);
    return strbuf_take_cstr(&answer);
}
