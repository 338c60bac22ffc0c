/* A visitor is an established connection to a port on which a worker listens. Connections from a
 * worker to its backends do not count. */
#include "open_connections.h"

#include <dirent.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <uv.h>

#include "clock.h"
#include "master.h"

constexpr unsigned POLL_MS = 5;
constexpr int DECIMAL = 10;
constexpr int HEXADECIMAL = 16;

enum tcp_column { COLUMN_LOCAL = 1, COLUMN_STATE = 3, COLUMN_INODE = 9 };

bool tcp_row_parse(const char *line, struct tcp_row *ret)
{
    _cleanup_free_ char *copy = xstrdup(line);
    const char *columns[COLUMN_INODE + 1] = {};
    char *rest = nullptr;

    for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
        columns[i] = strtok_r(i == 0 ? copy : nullptr, " \n", &rest);
        if (columns[i] == nullptr) {
            return false;
        }
    }
    const char *colon = strchr(columns[COLUMN_LOCAL], ':');
    const unsigned long state = strtoul(columns[COLUMN_STATE], nullptr, HEXADECIMAL);

    if (colon == nullptr) {
        return false;
    }
    *ret = (struct tcp_row){.port = (uint16_t)strtoul(colon + 1, nullptr, HEXADECIMAL),
        .listens = state == TCP_LISTEN,
        .is_established = state == TCP_ESTABLISHED,
        .inode = strtoull(columns[COLUMN_INODE], nullptr, DECIMAL)};
    return true;
}

/* ---- visitors ---- */

struct tcp_table {
    struct tcp_row *listeners;
    size_t n_listeners;
    bool has_connection[UINT16_MAX + 1]; /* by the local port */
};

/* The table of the worker is that of its network namespace, as in a container. */
static void read_table(pid_t worker, const char *name, struct tcp_table *table)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/net/%s", (int)worker, name), *line = nullptr;
    FILE *file = fopen(path, "re");
    size_t size = 0;

    if (file == nullptr) {
        return;
    }
    while (getline(&line, &size, file) > 0) {
        struct tcp_row row = {};

        if (tcp_row_parse(line, &row) && row.listens) {
            LIST_ADD(table->listeners, table->n_listeners) = row;
        }
        table->has_connection[row.port] = table->has_connection[row.port] || row.is_established;
    }
    (void)fclose(file);
}

static bool is_visited(const struct tcp_table *table, const struct stat *socket)
{
    for (size_t i = 0; i < table->n_listeners; i++) {
        if (table->listeners[i].inode == socket->st_ino) {
            return table->has_connection[table->listeners[i].port];
        }
    }
    return false;
}

/* What cannot be found out counts as a visitor. */
static bool listens_to_visitors(pid_t worker, const struct tcp_table *table)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/fd", (int)worker);
    DIR *dir = opendir(path);
    bool has_visitor = false;

    if (dir == nullptr) {
        return errno != ENOENT;
    }
    for (const struct dirent *e = readdir(dir); e != nullptr && !has_visitor; e = readdir(dir)) {
        struct stat st = {};

        has_visitor = fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISSOCK(st.st_mode) &&
            is_visited(table, &st);
    }
    (void)closedir(dir);
    return has_visitor;
}

static bool has_visitors(const struct master *m)
{
    _cleanup_free_ struct tcp_table *table = xcalloc(1, sizeof(*table));
    bool has_visitor = false;

    read_table(m->workers[0], "tcp", table);
    read_table(m->workers[0], "tcp6", table);
    for (size_t i = 0; i < m->n_workers && !has_visitor; i++) {
        has_visitor = listens_to_visitors(m->workers[i], table);
    }
    free(table->listeners);
    return has_visitor;
}

/* ---- the helper ---- */

static struct master find_master(const char *word)
{
    if (word[0] == '/') {
        return master_find_by_pidfile(word);
    }
    if (sd_booted() <= 0) {
        return (struct master){.kind = MASTER_NONE};
    }
    _cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = manager_connect();

    return master_find_by_unit((struct unit){bus, word});
}

/* Returns false if the master still has its visitors. */
static bool close_connections(const char *word, uint64_t deadline_ms)
{
    _cleanup_(master_deinit) struct master m = find_master(word);

    if (m.kind == MASTER_NONE) {
        return true;
    }
    master_lock(&m);
    if (!master_note_workers(&m) || !has_visitors(&m)) {
        return true;
    }
    if (!master_reload(&m) || master_await(&m) != MASTER_RENEWED) {
        (void)fprintf(stderr, "%s has not taken the reload\n", master_name(&m));
        return false;
    }
    while (master_has_old_worker(&m) && clock_boot_ms() < deadline_ms) {
        uv_sleep(POLL_MS);
    }
    return true;
}

void open_connections_main(char *const *words)
{
    const uint64_t deadline_ms = clock_boot_ms() + strtoull(words[0], nullptr, DECIMAL);
    bool has_closed_all = true;

    for (char *const *word = words + 1; *word != nullptr; word++) {
        has_closed_all = close_connections(*word, deadline_ms) && has_closed_all;
    }
    _exit(has_closed_all ? EXIT_SUCCESS : EXIT_FAILURE);
}
