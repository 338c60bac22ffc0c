/* Runs the gate. It gets the lists of hosts as files, since a large fleet would not fit into the
 * environment. */
#include "gate.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "file.h"

enum { SIGNAL_BASE = 128 };

/* ---- its input ---- */

static bool has_version(const struct apply_host *h)
{
    return apply_host_changes(h) && h->turn.state == TURN_HOLDING;
}

static bool is_in_any(const struct apply_host *h, const json_t *groups)
{
    for (size_t i = 0; i < h->groups.n; i++) {
        if (json_object_get(groups, h->groups.items[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Lists the hosts with the version, and the other hosts of their groups. The gate may compare the
 * two lists, and only hosts of the same groups do comparable work. */
static void list_hosts(struct host_table all, struct strbuf *changed, struct strbuf *unchanged)
{
    json_auto_t *groups = json_object();

    host_table_for_each (h, all) {
        for (size_t i = 0; i < h->groups.n && has_version(h); i++) {
            (void)json_object_set_new_nocheck(groups, h->groups.items[i], json_true());
        }
    }
    host_table_for_each (h, all) {
        if (has_version(h)) {
            strbuf_printf(changed, "%s\n", h->candidate.host);
        } else if (is_in_any(h, groups)) {
            strbuf_printf(unchanged, "%s\n", h->candidate.host);
        }
    }
}

static int make_directory(struct gate *g, struct err *reterr)
{
    const char *parent = getenv("TMPDIR");
    _cleanup_free_ char *path =
        xasprintf("%s/decree-gate-XXXXXX", parent != NULL && parent[0] == '/' ? parent : "/tmp");

    if (mkdtemp(path) == NULL) {
        return err_because(reterr, -errno, "cannot make %s for the gate; set TMPDIR", path);
    }
    g->directory = TAKE_PTR(path);
    return 0;
}

static int pass_list(
    const struct gate *g, const char *variable, const struct strbuf *names, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", g->directory, variable);
    const int rc = file_write_at(AT_FDCWD, path, strbuf_bytes(names));

    (void)setenv(variable, path, 1);
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write %s for the gate", path);
}

static int pass_hosts(struct gate *g, struct host_table all, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf changed = {0}, unchanged = {0};
    int r = g->directory == NULL ? make_directory(g, reterr) : 0;

    list_hosts(all, &changed, &unchanged);
    if (r != 0) {
        return r;
    }
    r = pass_list(g, "DECREE_CHANGED_HOSTS", &changed, reterr);
    if (r != 0) {
        return r;
    }
    return pass_list(g, "DECREE_UNCHANGED_HOSTS", &unchanged, reterr);
}

static void pass_number(const char *variable, int64_t number)
{
    _cleanup_free_ char *text = xasprintf("%" PRId64, number);

    (void)setenv(variable, text, 1);
}

static void pass_canaries(struct host_list canaries)
{
    _cleanup_strbuf_ struct strbuf names = {0};

    for (size_t i = 0; i < canaries.n; i++) {
        strbuf_printf(&names, "%s%s", i > 0 ? " " : "", canaries.hosts[i]->candidate.host);
    }
    (void)setenv("DECREE_CANARY", strbuf_cstr(&names), canaries.n > 0);
}

/* ---- its process ---- */

/* The command blocks SIGINT, SIGTERM and SIGHUP. The gate must not inherit this mask. */
static int spawn(struct gate *g, struct err *reterr)
{
    const char *const argv[] = {"sh", "-c", g->command, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    pid_t pid;
    int rc;

    (void)sigemptyset(&none);
    (void)sigemptyset(&all);
    (void)sigaddset(&all, SIGPIPE);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &all);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    rc = posix_spawn(&pid, "/bin/sh", &files, &attributes, (char *const *)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    g->pid = rc == 0 ? pid : 0;
    return rc == 0 ? 0 : err_because(reterr, -rc, "cannot run the gate");
}

int gate_start(
    struct gate *g, const struct coordinator *c, struct host_list canaries, struct err *reterr)
{
    const int r = pass_hosts(g, c->all, reterr);

    pass_number("DECREE_VERSION", g->version);
    pass_number("DECREE_WAVE", c->wave);
    pass_canaries(canaries);
    if (r != 0) {
        return r;
    }
    return spawn(g, reterr);
}

int gate_look(struct gate *g)
{
    int status = 0;
    const pid_t ended = waitpid(g->pid, &status, WNOHANG);

    if (ended == 0) {
        return -1;
    }
    g->pid = 0;
    if (ended < 0) {
        return 1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_BASE + WTERMSIG(status);
}

void gate_end(struct gate *g)
{
    if (g->pid != 0) {
        (void)kill(g->pid, SIGTERM);
        g->pid = 0;
    }
}

void gate_deinit(struct gate *g)
{
    gate_end(g);
    if (g->directory != NULL) {
        (void)dir_remove_at(AT_FDCWD, g->directory);
        free(TAKE_PTR(g->directory));
    }
}
