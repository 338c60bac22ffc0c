/* hosts add: on etcd, gives a new host the user and the role that a token gives it on Decree's
 * store. The permissions for values come with its groups. */
#include <errno.h>
#include <openssl/rand.h>

#include "grant.h"
#include "groups.h"
#include "hint.h"
#include "join_commands.h"
#include "joining.h"

enum { PASSWORD_BYTES = 24 };

static json_t *random_password(void)
{
    uint8_t secret[PASSWORD_BYTES];

    if (RAND_bytes(secret, sizeof(secret)) != 1) {
        decree_fatal("this system gives no random numbers");
    }
    return v3_from_bytes(bytes_make(secret, sizeof(secret)));
}

static int check_request(struct rpc *rpc, const char *host, struct err *reterr)
{
    int r;

    if (!join_name_is_valid(host)) {
        return err_set(reterr, -EINVAL, "\"%s\": the name of a host has " JOIN_NAME_RULE, host);
    }
    r = groups_check_store(rpc, reterr);
    if (r != 0 || rpc_is_etcd(rpc)) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO,
        "this is Decree's own store, which hosts join with a token: see decree token create");
}

/* password NULL: the user logs in by certificate. */
static int add_user(struct rpc *rpc, const char *user, json_t *password, struct err *reterr)
{
    const int r = rpc_call(rpc, V3_WRITE, "/auth/user/add",
        json_pack("{s:s, s:O*, s:{s:b}}", "name", user, "password", password, "options",
            "no_password", password == NULL),
        NULL, reterr);

    if (r != V3_REFUSED || reterr->cause != DECREE_EUSER_EXISTS) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO,
        "the user %s exists, so decree group add takes this host. For a new password, run decree "
        "user delete %s, then this command, and then decree group add again for each of its groups",
        user, user);
}

static int run_add(struct cli *cli, const struct args *args)
{
    const char *host = args->words[0];
    _cleanup_free_ char *user = xasprintf(JOIN_HOST_PREFIX "%s", host);
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    json_auto_t *password = args_has(args, FLAG_NO_PASSWORD) ? NULL : random_password();

    g.outcome = check_request(cli->rpc, host, &g.err);
    g.outcome = g.outcome != 0 ? g.outcome : add_user(cli->rpc, user, password, &g.err);
    if (g.outcome == 0) {
        grant_host_site(&g, host, user);
    }
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    hint_printf(stderr, "The user %s is created. Next: decree group add GROUP %s\n", user, host);
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *login = json_pack("{s:s, s:O*}", "user", user, "password", password);

        cmd_print_json(login);
    } else if (password != NULL) {
        (void)puts(json_string_value(password));
    }
    return EXIT_DONE;
}

const struct command cmd_hosts_add = {
    .name = "hosts add",
    .usage = "HOST",
    .summary = "on etcd, create the user and the permissions of a host",
    .details = "Prints a random password for the user host:HOST. The agent needs both, as its\n"
               "options username and password-file. With --no-password, it needs a certificate\n"
               "whose common name is host:HOST. Needs root, and decree site enable.\n",
    .flags = {FLAG(NO_PASSWORD)},
    .run = run_add,
};
