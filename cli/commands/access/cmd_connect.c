/* decree connect: finds the name of this host and the store's client ports in decree.conf, which
 * every user may read. cli/ssh/connect_server.c does the rest. */
#include <errno.h>
#include <stdio.h>

#include "access_commands.h"
#include "connect_server.h"
#include "this_host.h"

#define PACKER "/usr/local/lib/decree/install"

enum { USUAL_CLIENT_PORT = 2379 };

/* An endpoint may have a port such as 443, which other hosts use for other things. */
static void add_urls(struct connect_hello *hello, const char *urls, bool is_for_any_host)
{
    _cleanup_str_list_ struct str_list all = str_list_split(urls != NULL ? urls : "");

    for (size_t i = 0; i < all.n; i++) {
        _cleanup_address_ struct address address = {0};

        if (address_parse(all.items[i], ADDRESS_ENDPOINT, &address, NULL) != 0 ||
            address.host == NULL) {
            continue;
        }
        if (is_for_any_host) {
            connect_hello_add_port(hello, address.port);
        } else {
            connect_hello_add_endpoint(hello, bytes_str(address.host), address.port);
        }
    }
}

static struct connect_hello describe_this_host(void)
{
    struct this_host *host = this_host_new();
    const char *name = this_host_setting(host, HOST_NAME);
    struct connect_hello hello = {0};

    (void)snprintf(hello.name, sizeof(hello.name), "%s", name != NULL ? name : address_host_name());
    connect_hello_add_port(&hello, USUAL_CLIENT_PORT);
    add_urls(&hello, this_host_setting(host, HOST_CLIENT_URLS), true);
    add_urls(&hello, this_host_setting(host, HOST_ENDPOINTS), false);
    this_host_free(host);
    return hello;
}

/* A CI job with a restricted key must first get its command. The programs are no secret, and no
 * word of the client reaches a shell. */
static bool is_asked_for_programs(void)
{
    const char *asked = getenv("SSH_ORIGINAL_COMMAND");

    return asked != NULL && strcmp(asked, PACKER " --pack") == 0;
}

static int send_programs(void)
{
    _cleanup_err_ struct err e = {0};

    (void)execl(PACKER, PACKER, "--pack", (char *)NULL);
    return cmd_fail(
        err_because(&e, -errno, "cannot run " PACKER ", which only the tarball installs"), &e);
}

static int run_connect(struct cli *cli _unused_, const struct args *args _unused_)
{
    const struct connect_hello hello = describe_this_host();
    _cleanup_err_ struct err e = {0};
    int r;

    if (is_asked_for_programs()) {
        return send_programs();
    }
    if (isatty(STDIN_FILENO) == 1) {
        r = err_set(&e, -EINVAL,
            "other commands run decree connect through ssh, and it is not for a terminal. To "
            "reach the store through a server, run: decree login --ssh HOST");
        return cmd_fail(r, &e);
    }
    r = connect_server_run(&hello);
    if (r == -EPROTO) {
        r = err_set(&e, r, "standard input does not come from decree; use --ssh HOST of a command");
    } else if (r < 0) {
        r = err_because(&e, r, "cannot create a pipe");
    }
    return r < 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

const struct command cmd_connect = {
    .name = "connect",
    .summary = "carry the connections of a command that comes through SSH",
    .details = "A command with --ssh runs this on the SSH host. It needs no privilege and no\n"
               "login. It leads only to the endpoints in decree.conf, and on any host to port\n"
               "2379 and the ports of listen-client-urls. To allow a key nothing else,\n"
               "begin its line in authorized_keys with: restrict,command=\"decree connect\"\n"
               "Such a key can also fetch the programs: " PACKER " --pack\n",
    .run = run_connect,
};
