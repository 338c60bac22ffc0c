/* The log, and the end of the process: decree_fatal and failed assertions write the last line
 * themselves. */
#include "log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "buf.h"
#include "log_journal.h"

static const char *const level_names[] = {"error", "warn", "info", "debug"};
_Static_assert(ARRAY_SIZE(level_names) == LOG_LEVEL_DEBUG + 1, "every level has a name");

enum {
    FATAL_LINE_MAX = 2048,
    FATAL_PATIENCE_MS = 1000, /* for the reader of the last line; then the process ends anyway */
    PIPE_BYTES = 1 << 20,     /* room for lines in a pipe; the system may allow less */
};

static log_sink current_sink;
static const char *current_tag;
static _Atomic enum log_level current_level = LOG_LEVEL_INFO;
static unsigned limit = LOG_LINES_PER_MINUTE;

void log_set_sink(log_sink sink)
{
    current_sink = sink;
}

void log_set_level(enum log_level level)
{
    current_level = level;
}

void log_set_limit(unsigned lines_per_minute)
{
    limit = lines_per_minute;
}

void log_set_tag(const char *tag)
{
    current_tag = tag;
}

bool log_enabled(enum log_level level)
{
    return level <= current_level;
}

int log_level_parse(const char *text, enum log_level *ret_level)
{
    for (size_t i = 0; i < ARRAY_SIZE(level_names); i++) {
        if (strcmp(text, level_names[i]) == 0) {
            *ret_level = (enum log_level)i;
            return 0;
        }
    }
    return -EINVAL;
}

/* ---- standard error ---- */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* for all variables below */
static int out_fd = STDERR_FILENO;
static bool is_journal;       /* standard error leads to the journal of systemd */
static unsigned lost;         /* lines which standard error did not take */
static bool torn;             /* the last line has no end */
static struct log_site *full; /* sites with left_out > 0 */

void log_open(void)
{
    struct stat st;
    int fd = open("/dev/null", O_RDWR);

    (void)signal(SIGPIPE, SIG_IGN);
    while (fd >= 0 && fd <= STDERR_FILENO) {
        fd = dup(fd);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    /* O_NONBLOCK belongs to the open file, which the shell and other processes may share. So a pipe
     * or a terminal is opened once more. */
    out_fd = STDERR_FILENO;
    if (fstat(STDERR_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISCHR(st.st_mode))) {
        fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        out_fd = fd >= 0 ? fd : STDERR_FILENO;
        (void)fcntl(out_fd, F_SETPIPE_SZ, PIPE_BYTES);
    }
    is_journal = log_journal_open();
}

/* Writes if there is room within patience_ms. poll promises room for PIPE_BUF bytes, also if out_fd
 * is not open with O_NONBLOCK. */
static bool put(const char *text, size_t len, int patience_ms)
{
    for (size_t at = 0; at < len;) {
        struct pollfd p = {.fd = out_fd, .events = POLLOUT};
        ssize_t n = poll(&p, 1, patience_ms) > 0
            ? write(out_fd, text + at, MIN(len - at, (size_t)PIPE_BUF))
            : -1;

        if (n <= 0) {
            torn = torn || at > 0;
            return false;
        }
        at += (size_t)n;
    }
    torn = false;
    return true;
}

static void stamp(struct strbuf *to, enum log_level level)
{
    struct timespec now;
    struct tm tm;
    char text[32];

    if (is_journal) {
        strbuf_printf(to, "<%d>", log_journal_priority(level));
        return;
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)gmtime_r(&now.tv_sec, &tm);
    (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
    strbuf_printf(to, "%s.%03ldZ %-5s ", text, now.tv_nsec / 1000000, level_names[level]);
    if (current_tag != NULL) {
        strbuf_printf(to, "%s: ", current_tag);
    }
}

/* fmt: the format that has made the line. */
static void write_line(enum log_level level, const char *fmt, const char *line)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)pthread_mutex_lock(&lock);
    /* The journal queues few entries. In a burst, standard error takes more, without fields. */
    if (is_journal && lost == 0 && log_journal_send(level, fmt, line)) {
        (void)pthread_mutex_unlock(&lock);
        return;
    }
    if (torn) {
        strbuf_append_char(&text, '\n');
    }
    if (lost > 0) {
        stamp(&text, LOG_LEVEL_WARN);
        strbuf_printf(&text, "log lines were lost, because nobody read them lines=%u\n", lost);
    }
    stamp(&text, level);
    strbuf_printf(&text, "%s\n", line);
    /* A single write, so lines of several processes do not mix. */
    lost = put((const char *)text.data, text.len, 0) ? 0 : lost + 1;
    (void)pthread_mutex_unlock(&lock);
}

/* ---- the limit of each site ---- */

static uint64_t this_minute(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec / 60 + 1;
}

static bool may_log(struct log_site *site, const char *fmt)
{
    uint64_t minute = this_minute();
    bool ok;

    (void)pthread_mutex_lock(&lock);
    if (site->minute != minute) {
        site->minute = minute;
        site->lines = 0;
    }
    ok = site->lines < limit;
    site->lines += ok;
    if (!ok && site->left_out++ == 0) {
        site->fmt = fmt;
        site->next = full;
        full = site;
    }
    (void)pthread_mutex_unlock(&lock);
    return ok;
}

/* Takes a site from `full` whose minute is over. NULL if there is none. */
static struct log_site *take_full(unsigned *ret_left_out)
{
    uint64_t minute = this_minute();
    struct log_site **at = &full, *site;

    (void)pthread_mutex_lock(&lock);
    while (*at != NULL && (*at)->minute == minute) {
        at = &(*at)->next;
    }
    site = *at;
    if (site != NULL) {
        *at = site->next;
        *ret_left_out = site->left_out;
        site->left_out = 0;
    }
    (void)pthread_mutex_unlock(&lock);
    return site;
}

void log_catch_up(void)
{
    const struct log_site *site;
    unsigned n;

    while (__atomic_load_n(&full, __ATOMIC_RELAXED) != NULL && (site = take_full(&n)) != NULL) {
        _cleanup_free_ char *line =
            xasprintf("more lines like this were left out: \"%s\" lines=%u", site->fmt, n);

        write_line(LOG_LEVEL_WARN, "", line);
    }
}

/* ---- lines ---- */

/* The fields at the end name what the line is about. */
static void shorten(char *text)
{
    static const char gap[] = " [...] ";
    const size_t end_len = LOG_MESSAGE_MAX / 8, len = strlen(text);
    char *middle = text + LOG_MESSAGE_MAX - end_len - strlen(gap);

    if (len > LOG_MESSAGE_MAX) {
        memcpy(middle, gap, strlen(gap));
        memmove(middle + strlen(gap), text + len - end_len, end_len + 1);
    }
}

static void escape_controls(struct strbuf *out, const char *text)
{
    for (const char *p = text; *p != '\0'; p++) {
        unsigned char c = (unsigned char)*p;

        if (c == '\n') {
            strbuf_append_str(out, "\\n");
        } else if (c < 0x20 || c == 0x7f) {
            strbuf_printf(out, "\\x%02x", c);
        } else {
            strbuf_append_char(out, *p);
        }
    }
}

void log_line(struct log_site *site, enum log_level level, const char *fmt, ...)
{
    _cleanup_free_ char *text = NULL;
    _cleanup_strbuf_ struct strbuf line = {0};
    va_list ap;

    if (current_sink == NULL) {
        log_catch_up();
        if (current_level < LOG_LEVEL_DEBUG && !may_log(site, fmt)) {
            return;
        }
    }
    va_start(ap, fmt);
    text = xvasprintf(fmt, ap);
    va_end(ap);
    shorten(text);
    escape_controls(&line, text);
    if (current_sink != NULL) {
        current_sink(level, strbuf_cstr(&line));
    } else {
        write_line(level, fmt, strbuf_cstr(&line));
    }
}

static void (*fatal_hook)(const char *line);

void decree_set_fatal_hook(void (*hook)(const char *line))
{
    fatal_hook = hook;
}

void decree_fatal(const char *fmt, ...)
{
    static const char head[] = "decree: fatal: ";
    char line[sizeof(head) + FATAL_LINE_MAX] = "";
    va_list ap;
    size_t len;

    /* Not through log_line, which allocates memory: there may be none. */
    (void)memcpy(line, head, sizeof(head));
    va_start(ap, fmt);
    (void)vsnprintf(line + sizeof(head) - 1, FATAL_LINE_MAX, fmt, ap);
    va_end(ap);
    if (fatal_hook != NULL) {
        fatal_hook(line + sizeof(head) - 1);
    }
    len = strlen(line);
    line[len] = '\n';
    if (is_journal) {
        (void)put("<2>", 3, FATAL_PATIENCE_MS); /* LOG_CRIT */
    }
    (void)put(line, len + 1, FATAL_PATIENCE_MS);
    abort();
}

void decree_assert_failed(const char *cond, const char *file, int line, const char *func)
{
    decree_fatal("broken invariant: %s (%s:%d, %s)", cond, file, line, func);
}
