/* A second keeper opens a route as the next command would, and closes it again. Its report has
 * four lines: the kind as a digit, the name, the cause, and whether ssh rejects the host key. */
#include "login_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/wait.h>

#include "address.h"
#include "clock.h"
#include "escape.h"
#include "file.h"
#include "script_login.h"
#include "ssh_process.h"
#include "tunnel.h"

enum { REPORT_BYTES_MAX = 1024 * 1024, LOOK_MS = 100 };

constexpr uint64_t SCRIPT_ANSWER_MS = 75 * 1000; /* the script gives ssh a minute */

/* ---- the keeper ---- */

/* The store closes a connection without input, and ssh then exits with 0. */
static bool forwards(const struct route *r, struct keeper *k, const char *endpoint)
{
    const uint64_t deadline_ms = clock_boot_ms() + CONNECT_SILENCE_MS;
    _cleanup_address_ struct address address = {0};
    int status = -1;
    pid_t pid;

    if (address_parse(endpoint, ADDRESS_ENDPOINT, &address, NULL) != 0 || address.host == NULL) {
        return false;
    }
    pid = route_forward(r, k, address.host, address.port, STDIN_FILENO);
    while (waitpid(pid, &status, WNOHANG) == 0 && clock_boot_ms() < deadline_ms) {
        keeper_rest(k, LOOK_MS);
    }
    return status == 0;
}

static const char *name_of(const struct route *r)
{
    if (r->kind == ROUTE_CONNECTS) {
        return r->hello.name;
    }
    return r->settings.host_name != NULL ? r->settings.host_name : "";
}

/* The caller's. */
static char *cause_of(const struct route *r, const struct keeper *k)
{
    _cleanup_free_ char *errors = keeper_load(k, KEEPER_ERRORS);
    _cleanup_free_ char *refusal = keeper_load(k, ROUTE_REFUSAL);

    return r->kind == ROUTE_NONE ? ssh_find_cause(errors) : ssh_explain_refusal(refusal);
}

_noreturn_ static void probe(
    struct keeper *k, const char *host, const char *endpoint, int report_fd)
{
    struct route r = {.host = host, .may_share = false};
    _cleanup_free_ char *name = NULL, *cause = NULL, *errors = NULL;

    route_open(&r, k);
    name = text_escaped(bytes_str(name_of(&r)));
    cause = cause_of(&r, k);
    if (r.kind == ROUTE_FORWARDS && !forwards(&r, k, endpoint)) {
        (void)dprintf(report_fd, "%d\n%s\n%s, and forwarding fails too", ROUTE_NONE, name, cause);
    } else {
        (void)dprintf(report_fd, "%d\n%s\n%s", r.kind, name, cause);
    }
    errors = keeper_load(k, KEEPER_ERRORS);
    (void)dprintf(report_fd, "\n%s", ssh_rejects_host_key(errors) ? "yes" : "no");
    route_close(&r, k);
    keeper_quit(k);
}

/* ---- the command ---- */

char *login_probe_hosts(void)
{
    const char *of_script = script_login_hosts();

    return of_script != nullptr ? xstrdup(of_script) : tunnel_hosts();
}

static int start_keeper(
    struct login_probe *p, const char *host, const char *endpoint, struct err *reterr)
{
    _cleanup_close_ int report_fd = file_in_memory(BYTES_LITERAL(""));
    _cleanup_free_ char *directory = NULL;
    const pid_t command = getpid();
    pid_t pid;

    if (report_fd < 0) {
        return err_because(reterr, report_fd, "cannot start ssh");
    }
    directory = ssh_make_directory(reterr);
    if (directory == NULL) {
        return -EINVAL;
    }
    pid = fork();
    if (pid < 0) {
        const int r = err_because(reterr, -errno, "cannot start ssh");

        (void)dir_remove_at(AT_FDCWD, directory);
        return r;
    }
    if (pid == 0) {
        struct keeper k = keeper_begin(command, directory, report_fd);

        probe(&k, host, endpoint, report_fd);
    }
    *p = (struct login_probe){.pid = pid, .report_fd = TAKE_FD(report_fd)};
    return 0;
}

int login_probe_start(
    struct login_probe *p, const char *host, const char *endpoint, struct err *reterr)
{
    if (script_login_hosts() == nullptr) {
        return start_keeper(p, host, endpoint, reterr);
    }
    *p = (struct login_probe){.script_deadline_ms = clock_boot_ms() + SCRIPT_ANSWER_MS};
    return script_login_ask(host, reterr);
}

static char *cut_line(struct bytes *text)
{
    return text_escaped(bytes_cut(text, '\n'));
}

/* A killed keeper has written nothing, which counts as ROUTE_NONE. */
static struct login_result read_report(int fd)
{
    _cleanup_strbuf_ struct strbuf report = {0};
    struct login_result result = {};
    struct bytes rest;

    (void)lseek(fd, 0, SEEK_SET);
    (void)file_read_fd(fd, REPORT_BYTES_MAX, &report);
    result.kind = (enum route_kind)strtol(strbuf_cstr(&report), NULL, 10);
    rest = strbuf_bytes(&report);
    (void)bytes_cut(&rest, '\n');
    result.name = cut_line(&rest);
    result.cause = cut_line(&rest);
    result.rejects_host_key = bytes_is(rest, "yes");
    return result;
}

static bool look_at_script(const struct login_probe *p, struct login_result *ret)
{
    if (script_login_look(ret)) {
        return true;
    }
    if (clock_boot_ms() < p->script_deadline_ms) {
        return false;
    }
    *ret = (struct login_result){.kind = ROUTE_NONE,
        .name = xstrdup(""),
        .cause = xstrdup("the connection to your workstation is lost"),
        .is_cut_off = true};
    return true;
}

bool login_probe_look(struct login_probe *p, struct login_result *ret)
{
    if (script_login_hosts() != nullptr) {
        return look_at_script(p, ret);
    }
    if (waitpid(p->pid, NULL, WNOHANG) == 0) {
        return false;
    }
    *ret = read_report(p->report_fd);
    (void)close(p->report_fd);
    p->pid = 0;
    return true;
}

void login_probe_end(struct login_probe *p)
{
    if (p->pid != 0) {
        (void)kill(p->pid, KEEPER_END_SIGNAL);
        (void)waitpid(p->pid, NULL, 0);
        (void)close(p->report_fd);
    }
    p->pid = 0;
}

void login_result_deinit(struct login_result *r)
{
    free(r->name);
    free(r->cause);
    *r = (struct login_result){0};
}
