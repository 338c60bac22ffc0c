/* An entry is a datagram of NAME=value lines (https://systemd.io/JOURNAL_NATIVE_PROTOCOL).
 * sd_journal_send does the same, but waits for a journal that hangs on its disk. A leader would
 * lose its leadership meanwhile. */
#include "log_journal.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <unistd.h>

#include "buf.h"

static int journal_fd = -1;

bool log_journal_open(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    _cleanup_free_ char *own = NULL;
    struct stat st;

    if (stream == NULL || fstat(STDERR_FILENO, &st) < 0) {
        return false;
    }
    own = xasprintf("%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
    if (strcmp(stream, own) != 0) {
        return false;
    }
    journal_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return true;
}

int log_journal_priority(enum log_level level)
{
    static const int priorities[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};

    return priorities[level];
}

/* NULL also if the part appears twice: a stranger's text may imitate a field. */
static const char *find_once(const char *text, size_t len, struct bytes part)
{
    const char *at = memmem(text, len, part.data, part.len);

    return at != NULL && memmem(at + 1, len - (size_t)(at + 1 - text), part.data, part.len) == NULL
        ? at
        : NULL;
}

/* From the end of the line. Names come from the format, so a stranger's text makes no new field. */
static void append_fields(struct strbuf *entry, const char *fmt, const char *line)
{
    const char *word = fmt + strlen(fmt), *end = line + strlen(line);

    while ((word = memrchr(fmt, ' ', (size_t)(word - fmt))) != NULL) {
        size_t len = strspn(word + 1, "abcdefghijklmnopqrstuvwxyz_");
        const char *at = len > 0 && word[len + 1] == '='
            ? find_once(line, (size_t)(end - line), bytes_make(word, len + 2))
            : NULL;

        if (at == NULL) {
            return;
        }
        strbuf_append_str(entry, "DECREE_");
        for (size_t i = 1; i <= len; i++) {
            strbuf_append_char(entry, (char)toupper((unsigned char)word[i]));
        }
        strbuf_printf(entry, "%.*s\n", (int)(end - (at + len + 1)), at + len + 1);
        end = at;
    }
}

bool log_journal_send(enum log_level level, const char *fmt, const char *line)
{
    static const struct sockaddr_un to = {AF_UNIX, "/run/systemd/journal/socket"};
    _cleanup_strbuf_ struct strbuf entry = {0};

    strbuf_printf(&entry, "PRIORITY=%d\nSYSLOG_FACILITY=%d\nSYSLOG_IDENTIFIER=%s\nMESSAGE=%s\n",
        log_journal_priority(level), LOG_FAC(LOG_DAEMON), program_invocation_short_name, line);
    append_fields(&entry, fmt, line);
    return sendto(journal_fd, entry.data, entry.len, 0, (const struct sockaddr *)&to, sizeof(to)) >
        0;
}
