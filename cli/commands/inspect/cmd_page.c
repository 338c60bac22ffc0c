/* `decree page` serves the status page on loopback, and reads the store with the user's login and
 * SSH hosts. So the browser needs neither a password nor the cluster's CA. */
#include <fcntl.h>
#include <signal.h>

#include "child.h"
#include "file.h"
#include "inspect_commands.h"
#include "page_server.h"

#define FILE_ENDING ".html"

enum { IDLE_MS = 60 * 1000 };

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);

    return value != NULL && value[0] != '\0';
}

/* NULL: the user opens the link. */
static const char *find_browser(const struct cli *cli)
{
    if (is_set("BROWSER")) {
        return getenv("BROWSER");
    }
    return cli->terminal && (is_set("DISPLAY") || is_set("WAYLAND_DISPLAY")) ? "xdg-open" : NULL;
}

/* All users can read the arguments of a browser. So it gets a private file that leads to the link.
 * Returns the path, the caller's; or NULL. */
static char *write_redirect(const char *link)
{
    _cleanup_free_ char *path = xasprintf("%s/decree-page-XXXXXX" FILE_ENDING,
        is_set("XDG_RUNTIME_DIR") ? getenv("XDG_RUNTIME_DIR") : "/tmp");
    _cleanup_free_ char *html =
        xasprintf("<!DOCTYPE html><meta http-equiv=\"refresh\" content=\"0;url=%s\">\n", link);
    _cleanup_close_ int fd = mkostemps(path, strlen(FILE_ENDING), O_CLOEXEC);

    if (fd >= 0 && file_write_all(fd, bytes_str(html)) < 0) {
        (void)unlink(path);
        return NULL;
    }
    return fd >= 0 ? TAKE_PTR(path) : NULL;
}

/* The link is printed too, so a browser that does not start is no error. */
static char *open_browser(const struct cli *cli, const char *link)
{
    const char *browser = find_browser(cli);
    char *path = browser != NULL ? write_redirect(link) : NULL;
    _cleanup_close_ int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (path != NULL) {
        (void)child_start((const char *const[]){browser, path, NULL}, null, null, NULL);
    }
    return path;
}

static void serve(struct cli *cli, const char *link)
{
    _cleanup_free_ char *redirect = open_browser(cli, link);

    (void)signal(SIGPIPE, SIG_IGN);
    rpc_catch_interrupts(cli->rpc);
    (void)cmd_say(cli, json_pack("{s:s}", "url", link), "%s\n", link);
    (void)fflush(stdout);
    (void)fputs("This link works once. The page only reads, and ends with Ctrl-C.\n", stderr);
    while (rpc_idle(cli->rpc, IDLE_MS) == 0) {}
    if (redirect != NULL) {
        (void)unlink(redirect);
    }
}

static int run_page(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *overview = NULL;
    _cleanup_free_ char *link = NULL;
    struct page_server *server = NULL;
    int r = rpc_call(cli->rpc, V3_READ, V3_OVERVIEW, json_object(), &overview, &e);

    if (r == 0 && v3_bool(overview, "needs_login")) {
        r = err_set(&e, V3_REFUSED, "the store does not know you; run decree login");
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = page_server_new(cli->rpc, &server, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    link = page_server_link(server);
    serve(cli, link);
    (void)page_server_free(server);
    return EXIT_DONE;
}

const struct command cmd_page = {
    .name = "page",
    .summary = "open the status page in a browser, with your login",
    .details = "Serves the page on 127.0.0.1 until Ctrl-C, and prints a link that works once.\n"
               "The page only reads, and gets no secret values. On a desktop, the command\n"
               "starts the browser; the variable BROWSER names another program.\n",
    .traits = COMMAND_MULTIPLEXES,
    .run = run_page,
};
