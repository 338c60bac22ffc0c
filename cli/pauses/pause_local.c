/* The order goes into the agent's state directory. The agent copies it at once, and removes the
 * file when the order is in effect. A stopped agent reads it at its start. */
#include <errno.h>
#include <fcntl.h>

#include "clock.h"
#include "commands.h"
#include "file.h"
#include "pause_orders.h"
#include "state_dir.h"
#include "table.h"

enum {
    RECORD_BYTES_MAX = 16 * 1024,
    LOOK_MS = 20,
    NOTICE_MS = 5000, /* a running agent has seen the order by then */
};

static struct operator_hold load_order(int dir_fd, const char *name, struct arena *memory)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read_at(dir_fd, name, RECORD_BYTES_MAX, &text, NULL);
    return operator_hold_parse(memory, strbuf_bytes(&text));
}

static int64_t time_in(int dir_fd, const char *name)
{
    _cleanup_arena_ struct arena memory = {0};

    return load_order(dir_fd, name, &memory).since_ms;
}

char *pause_order_explain_failure(
    const struct operator_hold *order, const struct operator_hold *taken)
{
    _cleanup_free_ char *trouble = text_escaped(bytes_str(taken->trouble));

    if (order->drains && !taken->drains && trouble[0] == '\0') {
        return xstrdup("not drained, since its agent is older than 0.10.0, or a further order has "
                       "come; see decree hosts");
    }
    if (order->drains && !taken->drains) {
        return xasprintf(
            "not drained%s, since %s", taken->is_set ? "" : " and not paused", trouble);
    }
    if (!taken->is_set && trouble[0] != '\0') {
        return xasprintf("unpaused, but out of its balancers until the repair: %s", trouble);
    }
    return NULL;
}

bool state_dir_has_agent(int dir_fd)
{
    _cleanup_close_ int fd = openat(dir_fd, STATE_LOCK, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    return fd >= 0 && fcntl(fd, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
}

static int open_directory(const char *path, int *ret_fd, struct err *reterr)
{
    *ret_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*ret_fd >= 0 && faccessat(*ret_fd, STATE_LOCK, F_OK, 0) == 0) {
        return 0;
    }
    if (errno == EACCES) {
        return err_set(reterr, V3_REFUSED, "only root can pause or unpause this host; use sudo");
    }
    return err_set(reterr, -EINVAL,
        "no agent has its state in %s on this machine: name the hosts, or add --state-dir", path);
}

/* The agent may run as another user. */
static int write_order(int dir_fd, const struct operator_hold *order, struct err *reterr)
{
    _cleanup_free_ char *text = operator_hold_format(order);
    struct file_attrs attrs = file_attrs_private;
    struct stat st;

    if (fstat(dir_fd, &st) == 0) {
        attrs.uid = st.st_uid;
    }
    return file_replace_at(dir_fd, STATE_PAUSE_ORDER, bytes_str(text), &attrs, reterr) < 0
        ? CMD_SAID_NO
        : 0;
}

static bool is_pending(int dir_fd)
{
    return faccessat(dir_fd, STATE_PAUSE_ORDER, F_OK, 0) == 0;
}

/* Returns the exit code. */
static int await_agent(int dir_fd, const struct pause_request *q)
{
    const uint64_t began_ms = clock_boot_ms();

    while (is_pending(dir_fd) && state_dir_has_agent(dir_fd)) {
        const uint64_t waited_ms = clock_boot_ms() - began_ms;
        const bool is_seen = time_in(dir_fd, STATE_PAUSE) >= q->order.since_ms;

        if (!is_seen && waited_ms >= NOTICE_MS) {
            (void)fputs(
                "decree: the agent does not answer, so this is not in effect yet\n", stderr);
            return EXIT_SAID_NO;
        }
        if (is_seen && waited_ms >= q->wait_ms) {
            (void)fputs("decree: the agent has the order, but a reload, a rollback or a drain has "
                        "yet to end; see its log\n",
                stderr);
            return EXIT_WAIT_OVER;
        }
        (void)usleep(LOOK_MS * 1000);
    }
    return EXIT_DONE;
}

/* Returns the exit code. */
static int judge_drain(int dir_fd, const struct operator_hold *order)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct operator_hold taken = load_order(dir_fd, STATE_PAUSE, &memory);

    if (is_pending(dir_fd) && order->drains) {
        (void)fputs("decree: this host is not drained, since its agent does not run. It will heed "
                    "the order at its start\n",
            stderr);
        return EXIT_WAIT_OVER;
    }
    if (is_pending(dir_fd)) {
        return EXIT_DONE;
    }
    _cleanup_free_ char *failure = pause_order_explain_failure(order, &taken);
    _cleanup_free_ char *gap = text_escaped(bytes_str(taken.trouble));

    if (failure != NULL) {
        text_printf(stderr, "decree: this host is %s\n", failure);
        return EXIT_HOST_REFUSED;
    }
    if (gap[0] != '\0') {
        text_printf(stderr, "untested: %s\n", gap);
    }
    return EXIT_DONE;
}

int pause_this_host(const struct cli *cli, const char *state_dir, struct pause_request q)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_close_ int dir_fd = -1;
    int code, r = open_directory(state_dir, &dir_fd, &e);

    if (r == 0) {
        q.order = pause_order_after(
            q.order, MAX(time_in(dir_fd, STATE_PAUSE), time_in(dir_fd, STATE_PAUSE_ORDER)));
        r = write_order(dir_fd, &q.order, &e);
    }
    code = r != 0 ? cmd_fail(r, &e) : await_agent(dir_fd, &q);
    if (code == EXIT_DONE) {
        code = judge_drain(dir_fd, &q.order);
    }
    if (code != EXIT_DONE) {
        return code;
    }
    return cmd_say(cli, json_pack("{s:o}", "pause", operator_hold_json(&q.order)),
        "This host is %s.%s\n", pause_order_word(&q.order),
        is_pending(dir_fd) ? " Its agent does not run, and will heed this at its start." : "");
}
