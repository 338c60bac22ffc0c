/* New servers come first, so that a backend is never empty. The answers are prose, and differ
 * between versions, so only the table of servers says whether the commands have worked.
 *
 * A removed server goes into maintenance, and keeps its connections. HAProxy cannot delete it
 * before they end, so it is *parked*: later updates delete it, or revive it if it returns with the
 * same options. If an operator has put it into maintenance, it stays parked, and returns in this
 * state. A `drain` or a weight from the socket does not return with it.
 *
 * The memo has the worker's process id, and then a line "NAME DIGEST OPERATOR" for each parked
 * server. Without the memo, a returning server finds its name taken, and HAProxy reloads. */
#include "haproxy_servers.h"

#include "crc32c.h"
#include "haproxy_answers.h"
#include "haproxy_socket.h"
#include "str_list.h"

enum { ADDING_VERSION_MIN = 3 };

static struct haproxy_table read_table(int fd)
{
    _cleanup_free_ char *answer = haproxy_ask(fd, "show servers state");

    return haproxy_table_parse(answer);
}

/* ---- the memo ---- */

static void read_memo(struct haproxy_table *t, const char *memo)
{
    _cleanup_free_ char *text = xstrdup(memo);

    for (char *rest = text; rest != NULL;) {
        _cleanup_str_list_ struct str_list line = str_list_split(strsep(&rest, "\n"));
        struct haproxy_row *r = line.n == 3 ? haproxy_table_find(t, line.items[0]) : NULL;

        if (r != NULL) {
            r->is_parked = true;
            r->digest = haproxy_number(line.items[1]);
            r->is_of_operator = haproxy_number(line.items[2]) != 0 && r->is_in_maintenance;
        }
    }
}

static char *format_memo(
    unsigned worker, const struct haproxy_table *before, const struct haproxy_table *after)
{
    struct strbuf memo = {0};

    strbuf_printf(&memo, "%u\n", worker);
    for (size_t i = 0; i < before->n; i++) {
        const struct haproxy_row *r = &before->rows[i];

        if (r->is_parked && haproxy_table_find(after, r->name) != NULL) {
            strbuf_printf(&memo, "%s %u %d\n", r->name, r->digest, r->is_of_operator);
        }
    }
    return strbuf_take_cstr(&memo);
}

/* ---- commands ---- */

static uint32_t digest_of_options(const struct haproxy_server *s)
{
    return crc32c(0, s->options, strlen(s->options));
}

static void move(int fd, const struct haproxy_server *s)
{
    free(haproxy_ask(fd, "set server %s addr %s port %u", s->name, s->address, s->port));
}

static void add(int fd, const struct haproxy_server *s)
{
    free(haproxy_ask(fd, "add server %s %s:%u%s", s->name, s->address, s->port, s->options));
    if (haproxy_server_has(s, "check")) {
        free(haproxy_ask(fd, "enable health %s", s->name));
    }
    free(haproxy_ask(fd, "enable server %s", s->name));
}

static void revive(int fd, const struct haproxy_server *s, struct haproxy_row *r)
{
    if (!r->is_parked || r->digest != digest_of_options(s)) {
        haproxy_give_up(HAPROXY_FAILED, "an earlier server still has the name of a new server");
    }
    r->is_parked = false;
    move(fd, s);
    if (!r->is_of_operator) {
        free(haproxy_ask(fd, "enable server %s", s->name));
    }
}

static void take_step(int fd, struct haproxy_step step, struct haproxy_row *r)
{
    if (step.verb == HAPROXY_MOVE) {
        move(fd, step.server);
    } else if (step.verb == HAPROXY_ADD && r == NULL) {
        add(fd, step.server);
    } else if (step.verb == HAPROXY_ADD) {
        revive(fd, step.server, r);
    } else if (step.verb == HAPROXY_REMOVE && r != NULL) {
        r->is_parked = true;
        r->is_of_operator = r->is_in_maintenance;
        r->digest = digest_of_options(step.server);
    }
}

static bool adds_server(const struct haproxy_diff *d, const struct haproxy_table *t)
{
    for (size_t i = 0; i < d->n; i++) {
        if (d->steps[i].verb == HAPROXY_ADD &&
            haproxy_table_find(t, d->steps[i].server->name) == NULL) {
            return true;
        }
    }
    return false;
}

/* Returns whether there was any. */
static bool delete_parked(int fd, const struct haproxy_table *t)
{
    bool has_any = false;

    for (size_t i = 0; i < t->n; i++) {
        const struct haproxy_row *r = &t->rows[i];

        if (r->is_parked && !r->is_of_operator) {
            free(haproxy_ask(fd, "disable server %s", r->name));
            free(haproxy_ask(fd, "del server %s", r->name));
            has_any = true;
        }
    }
    return has_any;
}

/* ---- reading back ---- */

static void expect_present(
    struct haproxy_step step, const struct haproxy_row *old, const struct haproxy_row *r)
{
    const struct haproxy_server *s = step.server;

    if (r == NULL && step.verb == HAPROXY_ADD) {
        haproxy_give_up(HAPROXY_FAILED,
            "HAProxy cannot add the server at run time, because of its options or of 'balance'");
    }
    if (r == NULL || r->port != s->port || strcmp(r->address, s->address) != 0) {
        haproxy_give_up(HAPROXY_FAILED, "the running servers differ from the files");
    }
    if (step.verb != HAPROXY_ADD || (old != NULL && old->is_of_operator)) {
        return;
    }
    if (r->is_in_maintenance || r->is_checked != haproxy_server_has(s, "check")) {
        haproxy_give_up(HAPROXY_FAILED, "HAProxy has not enabled a new server or its check");
    }
}

static void expect_removed(const struct haproxy_table *before, const struct haproxy_table *after)
{
    for (size_t i = 0; i < before->n; i++) {
        const struct haproxy_row *r =
            before->rows[i].is_parked ? haproxy_table_find(after, before->rows[i].name) : NULL;

        if (r != NULL && !r->is_in_maintenance) {
            haproxy_give_up(HAPROXY_FAILED, "a removed server still gets requests");
        }
    }
}

char *haproxy_servers_update(int fd, const struct haproxy_diff *d, const char *memo)
{
    _cleanup_free_ char *info = haproxy_ask(fd, "show info");
    const unsigned worker = haproxy_number_after(info, "\nPid: ");
    _cleanup_(haproxy_table_deinit) struct haproxy_table before = read_table(fd), after = {0};

    if (haproxy_number_after(info, "\nVersion: ") < ADDING_VERSION_MIN && adds_server(d, &before)) {
        haproxy_give_up(HAPROXY_OBSTACLE,
            "before HAProxy 3.0, a server that is added at run time reuses no connection");
    }
    if (haproxy_number(memo) == worker) {
        read_memo(&before, memo);
    }
    for (size_t i = 0; i < d->n; i++) {
        take_step(fd, d->steps[i], haproxy_table_find(&before, d->steps[i].server->name));
    }
    after = read_table(fd);
    for (size_t i = 0; i < d->n; i++) {
        const char *name = d->steps[i].server->name;

        if (d->steps[i].verb != HAPROXY_REMOVE) {
            expect_present(
                d->steps[i], haproxy_table_find(&before, name), haproxy_table_find(&after, name));
        }
    }
    if (delete_parked(fd, &before)) {
        haproxy_table_deinit(&after);
        after = read_table(fd);
    }
    expect_removed(&before, &after);
    return format_memo(worker, &before, &after);
}
