/* Both programs write alerts to their standard error. nginx points it at its error log, and under
 * systemd HAProxy leaves it with the journal. There the alerts have no priority, and HAProxy's log
 * of requests comes by another transport. */
#include "master_log.h"

#include <fcntl.h>
#include <inttypes.h>

#include "clock.h"
#include "file.h"
#include "subprocess.h"

enum { ALERTS_MAX = 10, ALERT_BYTES_MAX = 4096, LOG_BYTES_MAX = 64 * 1024 * 1024 };

struct master_log master_log_open(const struct master *m, const char *unit)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/fd/2", (int)m->pid);
    const uint64_t now_ms = clock_wall_ms();
    struct master_log log = {.fd = -1,
        .journal_match =
            unit != NULL ? xasprintf("_SYSTEMD_UNIT=%s", unit) : xasprintf("_PID=%d", (int)m->pid),
        .journal_since =
            xasprintf("--since=@%" PRIu64 ".%03u", now_ms / 1000, (unsigned)(now_ms % 1000))};
    struct stat st;

    if (stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
        log.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        (void)lseek(log.fd, 0, SEEK_END);
    }
    return log;
}

/* "DATE [emerg] 12#12: TEXT" and "[ALERT]    (12) : TEXT" become "[LEVEL] TEXT". Only the first
 * bracket counts, since visitors choose the later parts of other lines. A long line is dropped, as
 * half a secret would pass the mask. */
static void take_line(void *data, const char *line)
{
    static const char *const levels[] = {"[emerg]", "[alert]", "[ALERT]"};
    struct str_list *alerts = data;
    const char *bracket = line + strcspn(line, "[");
    _cleanup_free_ char *level = xstrndup(bracket, strcspn(bracket, " "));
    const char *text = bracket + strlen(level);
    const char *colon = text + strspn(text, " 0123456789#()/");
    _cleanup_free_ char *alert = NULL;

    if (names_find(levels, ARRAY_SIZE(levels), level) < 0 || strlen(line) > ALERT_BYTES_MAX) {
        return;
    }
    alert = xasprintf("%s%s", level, *colon == ':' ? colon + 1 : text);
    if (alerts->n < ALERTS_MAX && names_find(alerts->items, alerts->n, alert) < 0) {
        LIST_ADD(alerts->items, alerts->n) = TAKE_PTR(alert);
    }
}

static void read_file(int fd, struct str_list *alerts)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read_fd(fd, LOG_BYTES_MAX, &text);
    for (struct bytes rest = strbuf_bytes(&text); rest.len > 0;) {
        const struct bytes bytes = bytes_cut(&rest, '\n');
        _cleanup_free_ char *line = xstrndup((const char *)bytes.data, bytes.len);

        take_line(alerts, line);
    }
}

struct str_list master_log_alerts(const struct master_log *log)
{
    const char *const journalctl[] = {"journalctl", "--quiet", "--no-pager", "--output=cat",
        log->journal_since, log->journal_match, "_TRANSPORT=stdout", NULL};
    struct str_list alerts = {0};

    if (log->fd >= 0) {
        read_file(log->fd, &alerts);
    } else {
        (void)subprocess_run(journalctl, take_line, &alerts);
    }
    return alerts;
}
