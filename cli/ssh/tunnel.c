/* A command uses one login at a time, and so one tunnel: a SOCKS proxy on a socket in a private
 * directory. tunnel_keeper.c serves it. SSH hosts come only from the user, never from a token or
 * from the store. */
#include "tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>

#include "file.h"
#include "route.h"
#include "ssh_process.h"
#include "tunnel_keeper.h"
#include "v3.h"

enum { REPORT_BYTES_MAX = 1024 * 1024 };

/* All texts are owned, and NULL on the direct way. */
static struct tunnel {
    char *hosts, *directory, *socket;
    pid_t owner, keeper;
    struct err failure;
} tunnel;

static void close_tunnel(void)
{
    if (tunnel.keeper > 0 && tunnel.owner == getpid()) {
        (void)kill(tunnel.keeper, KEEPER_END_SIGNAL);
        (void)waitpid(tunnel.keeper, NULL, 0);
    }
    v3_use_proxy(NULL);
    free(tunnel.hosts);
    free(tunnel.directory);
    free(tunnel.socket);
    err_clear(&tunnel.failure);
    tunnel = (struct tunnel){0};
}

static int start_keeper(struct err *reterr)
{
    _cleanup_str_list_ struct str_list hosts = str_list_split(tunnel.hosts);
    _cleanup_strbuf_ struct strbuf report = {0};
    int ends[2];

    tunnel.owner = getpid();
    tunnel.keeper = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (tunnel.keeper < 0) {
        return err_because(reterr, -errno, "cannot start ssh");
    }
    if (tunnel.keeper == 0) {
        struct keeper k = keeper_begin(tunnel.owner, tunnel.directory, ends[1]);

        tunnel_keeper_main(&k, &hosts, ends[1]);
    }
    (void)atexit(close_tunnel);
    (void)close(ends[1]);
    (void)file_read_fd(ends[0], REPORT_BYTES_MAX, &report);
    (void)close(ends[0]);
    if (bytes_is(strbuf_bytes(&report), TUNNEL_READY)) {
        return 0;
    }
    return err_set(
        reterr, V3_UNREACHABLE, "cannot reach the store through SSH:%s", strbuf_cstr(&report));
}

static int open_tunnel(const char *hosts, struct err *reterr)
{
    tunnel.hosts = xstrdup(hosts);
    v3_use_proxy("/dev/null"); /* without its tunnel, a private address may be another machine */
    if (tunnel_check_hosts(hosts, reterr) < 0) {
        return -EINVAL;
    }
    tunnel.directory = ssh_make_directory(reterr);
    if (tunnel.directory == NULL) {
        return -EINVAL;
    }
    tunnel.socket = xasprintf("%s/" TUNNEL_SOCKET, tunnel.directory);
    return start_keeper(reterr);
}

int tunnel_check_hosts(const char *hosts, struct err *reterr)
{
    _cleanup_str_list_ struct str_list all = str_list_split(hosts);
    int r = all.n > 0 ? 0 : ssh_check_host("", reterr);

    for (size_t i = 0; i < all.n && r == 0; i++) {
        r = ssh_check_host(all.items[i], reterr);
    }
    return r;
}

int tunnel_use(const char *hosts, struct err *reterr)
{
    const char *chosen = getenv(TUNNEL_VARIABLE);

    if (chosen != NULL && chosen[0] != '\0') {
        hosts = chosen;
    }
    if (hosts == NULL || hosts[0] == '\0' || strcmp(hosts, TUNNEL_NONE) == 0) {
        close_tunnel();
        return 0;
    }
    if (tunnel.hosts == NULL || strcmp(hosts, tunnel.hosts) != 0) {
        close_tunnel();
        if (open_tunnel(hosts, &tunnel.failure) == 0) {
            v3_use_proxy(tunnel.socket);
        }
    }
    return tunnel.failure.code != 0 ? err_copy(reterr, &tunnel.failure) : 0;
}

bool tunnel_is_used(void)
{
    return tunnel.hosts != NULL;
}

/* The caller's; "" if there is none. */
static char *load(const char *name)
{
    char *text = tunnel.directory != NULL ? file_load(tunnel.directory, name) : NULL;

    return text != NULL ? text : xstrdup("");
}

char *tunnel_hosts(void)
{
    _cleanup_str_list_ struct str_list all = str_list_split(tunnel_is_used() ? tunnel.hosts : "");
    _cleanup_free_ char *current = load(TUNNEL_HOST);
    const int first = MAX(names_find(all.items, all.n, current), 0);
    struct strbuf text = {0};

    for (size_t i = 0; i < all.n; i++) {
        strbuf_printf(&text, "%s%s", i > 0 ? "," : "", all.items[((size_t)first + i) % all.n]);
    }
    return strbuf_take_cstr(&text);
}

const char *tunnel_socket(void)
{
    return tunnel.socket;
}

static char *explain_no_route(const char *host)
{
    _cleanup_free_ char *errors = load(ROUTE_REFUSAL), *cause = ssh_explain_refusal(errors);

    return xasprintf("%s: sshd forbids forwarding, and %s\n"
                     "  Install or upgrade Decree on that host, and give a restricted key these "
                     "options: restrict,command=\"decree connect\"",
        host, cause);
}

char *tunnel_explain(void)
{
    _cleanup_free_ char *host = load(TUNNEL_HOST), *errors = load(KEEPER_ERRORS);

    if (host[0] == '\0') {
        return xstrdup(
            "to use other SSH hosts, add --ssh HOST; to connect directly, --ssh " TUNNEL_NONE);
    }
    if (access(tunnel.socket, F_OK) < 0) {
        return xasprintf("this command has lost its SSH connection to %s", host);
    }
    if (strstr(errors, "administratively prohibited") != NULL) {
        return explain_no_route(host);
    }
    return xasprintf(
        "the connections go through ssh %s, which must reach the members at these addresses", host);
}
