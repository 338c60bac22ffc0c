/* New servers come first, so that a backend is never empty. The answers are prose, and differ
 * between versions, so only the table of servers says whether the commands have worked.
 *
 * A removed server goes into maintenance, and keeps its connections. HAProxy cannot delete it
 * before they end, so it is *parked*: later updates delete it, or revive it if it returns with the
 * same options. If an operator has put it into maintenance, it stays parked, and returns in this
 * state.
 *
 * The memo has the worker's process id, and then a line "NAME DIGEST OPERATOR" for each parked
 * server. Without the memo, a returning server finds its name taken, and HAProxy reloads. */
#include "haproxy_servers.h"

#include "crc32c.h"
#include "haproxy_socket.h"
#include "str_list.h"

/* Of `show servers state`, in HAProxy's management guide. */
enum { AT_BACKEND = 1, AT_NAME = 3, AT_ADDRESS = 4, AT_ADMIN = 6, AT_CHECK = 13, AT_PORT = 18 };
enum { ADMIN_FORCED_MAINTENANCE = 0x01, CHECK_ENABLED = 0x04 };
enum { ADDING_VERSION_MIN = 3 };

struct row {
    char *name, *address; /* owned */
    unsigned port;
    bool is_in_maintenance, is_checked;
    /* Of the memo. */
    bool is_parked, is_of_operator;
    uint32_t digest;
};

struct table {
    struct row *rows; /* sorted */
    size_t n;
};

/* ---- the table ---- */

static unsigned number_of(const char *text)
{
    return (unsigned)strtoul(text, NULL, 10);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct row *)a)->name, ((const struct row *)b)->name);
}

static struct table read_table(int fd)
{
    _cleanup_free_ char *text = haproxy_ask(fd, "show servers state");
    struct table t = {0};

    for (char *rest = text; rest != NULL;) {
        _cleanup_str_list_ struct str_list line = str_list_split(strsep(&rest, "\n"));
        const char **cells = line.items;

        if (line.n <= AT_PORT || cells[0][0] == '#') {
            continue;
        }
        LIST_ADD(t.rows, t.n) =
            (struct row){.name = xasprintf("%s/%s", cells[AT_BACKEND], cells[AT_NAME]),
                .address = xstrdup(cells[AT_ADDRESS]),
                .port = number_of(cells[AT_PORT]),
                .is_in_maintenance = (number_of(cells[AT_ADMIN]) & ADMIN_FORCED_MAINTENANCE) != 0,
                .is_checked = (number_of(cells[AT_CHECK]) & CHECK_ENABLED) != 0};
    }
    if (t.n > 0) {
        qsort(t.rows, t.n, sizeof(*t.rows), by_name);
    }
    return t;
}

static void table_deinit(struct table *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->rows[i].name);
        free(t->rows[i].address);
    }
    free(t->rows);
}

static int compare_with_row(const void *name, const void *row)
{
    return strcmp(name, ((const struct row *)row)->name);
}

static struct row *find(const struct table *t, const char *name)
{
    return t->n > 0 ? bsearch(name, t->rows, t->n, sizeof(*t->rows), compare_with_row) : NULL;
}

/* ---- the memo ---- */

static unsigned number_after(const char *info, const char *label)
{
    const char *at = strstr(info, label);

    return at != NULL ? number_of(at + strlen(label)) : 0;
}

static void read_memo(struct table *t, const char *memo)
{
    _cleanup_free_ char *text = xstrdup(memo);

    for (char *rest = text; rest != NULL;) {
        _cleanup_str_list_ struct str_list line = str_list_split(strsep(&rest, "\n"));
        struct row *r = line.n == 3 ? find(t, line.items[0]) : NULL;

        if (r != NULL) {
            r->is_parked = true;
            r->digest = number_of(line.items[1]);
            r->is_of_operator = number_of(line.items[2]) != 0 && r->is_in_maintenance;
        }
    }
}

static char *format_memo(unsigned worker, const struct table *before, const struct table *after)
{
    struct strbuf memo = {0};

    strbuf_printf(&memo, "%u\n", worker);
    for (size_t i = 0; i < before->n; i++) {
        const struct row *r = &before->rows[i];

        if (r->is_parked && find(after, r->name) != NULL) {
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

static void revive(int fd, const struct haproxy_server *s, struct row *r)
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

static void take_step(int fd, struct haproxy_step step, struct row *r)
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

static bool adds_server(const struct haproxy_diff *d, const struct table *t)
{
    for (size_t i = 0; i < d->n; i++) {
        if (d->steps[i].verb == HAPROXY_ADD && find(t, d->steps[i].server->name) == NULL) {
            return true;
        }
    }
    return false;
}

/* Returns whether there was any. */
static bool delete_parked(int fd, const struct table *t)
{
    bool has_any = false;

    for (size_t i = 0; i < t->n; i++) {
        const struct row *r = &t->rows[i];

        if (r->is_parked && !r->is_of_operator) {
            free(haproxy_ask(fd, "disable server %s", r->name));
            free(haproxy_ask(fd, "del server %s", r->name));
            has_any = true;
        }
    }
    return has_any;
}

/* ---- reading back ---- */

static void expect_present(struct haproxy_step step, const struct row *old, const struct row *r)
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

static void expect_removed(const struct table *before, const struct table *after)
{
    for (size_t i = 0; i < before->n; i++) {
        const struct row *r = before->rows[i].is_parked ? find(after, before->rows[i].name) : NULL;

        if (r != NULL && !r->is_in_maintenance) {
            haproxy_give_up(HAPROXY_FAILED, "a removed server still gets requests");
        }
    }
}

char *haproxy_servers_update(int fd, const struct haproxy_diff *d, const char *memo)
{
    _cleanup_free_ char *info = haproxy_ask(fd, "show info");
    const unsigned worker = number_after(info, "\nPid: ");
    _cleanup_(table_deinit) struct table before = read_table(fd), after = {0};

    if (number_after(info, "\nVersion: ") < ADDING_VERSION_MIN && adds_server(d, &before)) {
        haproxy_give_up(HAPROXY_OBSTACLE,
            "before HAProxy 3.0, a server that is added at run time reuses no connection");
    }
    if (number_of(memo) == worker) {
        read_memo(&before, memo);
    }
    for (size_t i = 0; i < d->n; i++) {
        take_step(fd, d->steps[i], find(&before, d->steps[i].server->name));
    }
    after = read_table(fd);
    for (size_t i = 0; i < d->n; i++) {
        const char *name = d->steps[i].server->name;

        if (d->steps[i].verb != HAPROXY_REMOVE) {
            expect_present(d->steps[i], find(&before, name), find(&after, name));
        }
    }
    if (delete_parked(fd, &before)) {
        table_deinit(&after);
        after = read_table(fd);
    }
    expect_removed(&before, &after);
    return format_memo(worker, &before, &after);
}
