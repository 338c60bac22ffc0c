/* decree connect: finds the name of this host and the addresses of its cluster. It has no
 * privilege, so it reads decree.conf and the agent's list of members, which every user may read.
 * cli/ssh/connect_server.c does the rest. */
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>

#include "access_commands.h"
#include "connect_server.h"
#include "credentials.h"
#include "file.h"
#include "this_host.h"

#define PACKER "/usr/local/lib/decree/install"

#define USUAL_CLIENT_URL "https://localhost:2379"

static void add_urls(struct connect_hello *hello, const char *urls)
{
    _cleanup_str_list_ struct str_list all = str_list_split(urls != NULL ? urls : "");

    for (size_t i = 0; i < all.n; i++) {
        _cleanup_address_ struct address address = {0};

        if (address_parse(all.items[i], ADDRESS_ENDPOINT, &address, NULL) == 0 &&
            address.host != NULL) {
            connect_hello_add_endpoint(hello, bytes_str(address.host), address.port);
        }
    }
}

/* A member listens on all its addresses, and a login may know it by any of them. */
static void add_own_port(struct connect_hello *hello, const struct this_host *host, uint16_t port)
{
    const char *dns_name = this_host_setting(host, HOST_DNS_NAME);
    const char *names[] = {address_host_name(), "localhost", dns_name != NULL ? dns_name : ""};
    const int families[] = {AF_INET, AF_INET6};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        connect_hello_add_endpoint(hello, bytes_str(names[i]), port);
    }
    for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
        _cleanup_str_list_ struct str_list own = address_list_own(families[i], false);

        for (size_t k = 0; k < own.n; k++) {
            connect_hello_add_endpoint(hello, bytes_str(own.items[k]), port);
        }
    }
}

static void add_own_member(struct connect_hello *hello, const struct this_host *host)
{
    const char *role = this_host_setting(host, HOST_ROLE);
    const char *urls = this_host_setting(host, HOST_CLIENT_URLS);
    _cleanup_str_list_ struct str_list all = str_list_split(urls != NULL ? urls : USUAL_CLIENT_URL);

    if (role != NULL && strcmp(role, "agent") == 0) {
        return;
    }
    for (size_t i = 0; i < all.n; i++) {
        _cleanup_address_ struct address address = {0};

        if (address_parse(all.items[i], ADDRESS_ENDPOINT, &address, NULL) == 0 &&
            address.host != NULL) {
            add_own_port(hello, host, address.port);
        }
    }
}

static struct connect_hello describe_this_host(void)
{
    struct this_host *host = this_host_new();
    const char *name = this_host_setting(host, HOST_NAME);
    _cleanup_free_ char *members = file_load(PUBLIC_RUN_DIR, CREDENTIALS_MEMBERS);
    struct connect_hello hello = {0};

    (void)snprintf(hello.name, sizeof(hello.name), "%s", name != NULL ? name : address_host_name());
    add_urls(&hello, this_host_setting(host, HOST_ENDPOINTS));
    add_urls(&hello, members);
    add_urls(&hello, this_host_setting(host, HOST_ADVERTISED_URLS));
    add_own_member(&hello, host);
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
               "login. It leads only to the store of this host, to the members that its agent\n"
               "knows, and to the endpoints in decree.conf. To allow a key nothing else,\n"
               "begin its line in authorized_keys with: restrict,command=\"decree connect\"\n"
               "Such a key can also fetch the programs: " PACKER " --pack\n",
    .run = run_connect,
};
