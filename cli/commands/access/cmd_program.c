/* program add: a role, a user and a credential that does not end.
 *
 * A cluster with its own CA gives a certificate: the command makes a token, and uses it at once.
 * Any other cluster gets a random password. The command changes no existing user or role, and
 * removes its own user and role after a failure. */
#include <errno.h>
#include <openssl/rand.h>

#include "access_commands.h"
#include "file.h"
#include "fleet_keys.h"
#include "hint.h"
#include "join_commands.h"
#include "member.h"
#include "program_lines.h"
#include "selection.h"

enum { TOKEN_TTL_S = 60, PASSWORD_BYTES = 24 };

struct program {
    struct cli *cli;
    const char *name;
    json_t *login; /* borrowed; see program_lines_print */
    bool has_role, has_user;
    struct err *err;
};

static int change(struct program *p, const char *path, json_t *request_consume)
{
    return rpc_call(p->cli->rpc, V3_WRITE, path, request_consume, NULL, p->err);
}

static void set_path(struct program *p, const char *field, const char *path)
{
    _cleanup_free_ char *absolute = path != NULL ? realpath(path, NULL) : NULL;

    if (absolute != NULL) {
        (void)json_object_set_new(p->login, field, json_string(absolute));
    }
}

/* ---- user and role ---- */

static int grant_prefix(struct program *p, const char *prefix, const char *rights)
{
    json_t *keys = selection_keys((struct selection){prefix, true});

    (void)json_object_set_new(keys, "permType", json_string(rights));
    return change(p, "/auth/role/grant", json_pack("{s:s, s:o}", "name", p->name, "perm", keys));
}

static int grant(struct program *p, const struct args *args, enum flag_id flag, const char *rights)
{
    json_auto_t *prefixes = cmd_split(args_has(args, flag) ? args->values[flag] : "");

    v3_for_each (prefix, prefixes) {
        int r;

        if (json_object_get(p->login, "prefix") == NULL) {
            (void)json_object_set_new(p->login, "prefix", json_deep_copy(prefix));
        }
        r = grant_prefix(p, json_string_value(prefix), rights);
        if (r != 0) {
            return r;
        }
    }
    return 0;
}

/* --wait reads the reports of the hosts. They name keys, and have no values. */
static int grant_waiting(struct program *p)
{
    const int r = grant_prefix(p, FLEET_HOSTS, "READ");

    if (r != 0) {
        return r;
    }
    return grant_prefix(p, FLEET_ALIVE, "READ");
}

static int create_user_and_role(struct program *p)
{
    const char *password = v3_text(p->login, "password");
    int r = change(p, "/auth/user/add",
        json_pack("{s:s, s:s, s:{s:b}}", "name", p->name, "password", password, "options",
            "no_password", password[0] == '\0'));

    p->has_user = r == 0;
    p->has_role = false;
    if (r != 0) {
        return r;
    }
    r = change(p, "/auth/role/add", json_pack("{s:s}", "name", p->name));
    p->has_role = r == 0;
    return r;
}

static int add_user(struct program *p, const struct args *args)
{
    int r = create_user_and_role(p);

    if (p->err->cause == DECREE_EUSER_EXISTS || p->err->cause == DECREE_EROLE_EXISTS) {
        err_prefix(p->err, "choose another name, or run decree %s delete %s",
            p->has_user ? "role" : "user", p->name);
    }
    if (r != 0) {
        return r;
    }
    if (args_has(args, FLAG_WRITE)) {
        r = grant_waiting(p);
        if (r != 0) {
            return r;
        }
    }
    r = grant(p, args, FLAG_READ, "READ");
    if (r != 0) {
        return r;
    }
    r = grant(p, args, FLAG_WRITE, "READWRITE");
    if (r != 0) {
        return r;
    }
    if (json_object_get(p->login, "prefix") == NULL) {
        return err_set(p->err, -EINVAL, "name the keys of the program with --read or --write");
    }
    return change(p, "/auth/user/grant", json_pack("{s:s, s:s}", "user", p->name, "role", p->name));
}

static void undo(struct program *p)
{
    p->err = NULL;
    if (p->has_user) {
        (void)change(p, "/auth/user/delete", json_pack("{s:s}", "name", p->name));
    }
    if (p->has_role) {
        (void)change(p, "/auth/role/delete", json_pack("{s:s}", "role", p->name));
    }
}

/* ---- credentials ---- */

/* The directory often lies in the site's checkout, where `git add .` would take the private key. */
static int hide_from_git(const char *dir, struct err *reterr)
{
    const int r = dir_make(dir, reterr);

    return r != 0 ? r : file_save(dir, ".gitignore", BYTES_LITERAL("*\n"), reterr);
}

static int add_with_certificate(struct program *p, const struct args *args)
{
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_join_token_ struct join_token token = {0};
    int r;

    if (credentials_init(&c, args->words[args->n_words - 1])) {
        return err_set(
            p->err, -EINVAL, "%s has a certificate: remove it, or name another directory", c.dir);
    }
    r = add_user(p, args);
    if (r == 0) {
        r = hide_from_git(c.dir, p->err);
    }
    if (r == 0) {
        r = token_create(p->cli->rpc, JOIN_USER,
            json_pack("{s:i, s:s}", "ttl", TOKEN_TTL_S, "user", p->name), &token, p->err);
    }
    if (r == 0) {
        r = credentials_join(
            &c, &(struct credentials_request){.token = &token, .name = ""}, p->err);
    }
    if (r == 0) {
        (void)json_object_set_new(p->login, "endpoints", cmd_split(token.endpoints));
        set_path(p, "cacert", c.ca);
        set_path(p, "cert", c.cert);
        set_path(p, "key", c.key);
        (void)fprintf(
            stderr, "Only you can read %s: give it to the account of the program.\n", c.dir);
    }
    return r;
}

static int add_with_password(struct program *p, const struct args *args)
{
    json_auto_t *members = NULL;
    json_t *endpoints = json_array();
    uint8_t secret[PASSWORD_BYTES];
    int r = member_list(p->cli->rpc, &members, p->err);

    if (RAND_bytes(secret, sizeof(secret)) != 1) {
        decree_fatal("this system gives no random numbers");
    }
    v3_for_each (member, members) {
        v3_for_each (url, json_object_get(member, "clientURLs")) {
            if (json_is_string(url) && json_string_value(url)[0] == 'h') {
                (void)json_array_append_new(endpoints, json_deep_copy(url));
            }
        }
    }
    (void)json_object_set_new(p->login, "endpoints", endpoints);
    (void)json_object_set_new(
        p->login, "password", v3_from_bytes(bytes_make(secret, sizeof(secret))));
    set_path(p, "cacert", p->cli->tls.ca);
    if (r != 0) {
        return r;
    }
    return add_user(p, args);
}

static int run_add(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *login = json_pack("{s:s}", "user", args->words[0]);
    struct program p = {.cli = cli, .name = args->words[0], .login = login, .err = &e};
    /* These roles have a meaning: all rights, and the rights of v2 clients without a login. */
    bool is_special = strcmp(p.name, "root") == 0 || strcmp(p.name, "guest") == 0;
    json_auto_t *status = NULL;
    int r = join_name_is_valid(p.name) && !is_special
        ? rpc_call(cli->rpc, V3_READ, "/auth/ca", json_object(), NULL, &e)
        : err_set(&e, -EINVAL,
              "the name of a program is neither root nor guest, and has " JOIN_NAME_RULE);

    if (r == 0) {
        r = add_with_certificate(&p, args);
    } else if (r == V3_REFUSED && e.cause == DECREE_ENO_CA) {
        err_clear(&e);
        r = add_with_password(&p, args);
    }
    if (r != 0) {
        undo(&p);
        return cmd_fail(r, &e);
    }
    if (rpc_call(cli->rpc, V3_READ, "/auth/status", json_object(), &status, NULL) == 0 &&
        !v3_bool(status, "enabled")) {
        hint_printf(stderr,
            "Authentication is off, so its permissions limit nothing: see decree auth enable\n");
    }
    hint_printf(stderr, "The login works until: decree user delete %s\n", p.name);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(login);
    } else {
        program_lines_print(login);
    }
    return EXIT_DONE;
}

const struct command cmd_program_add = {
    .name = "program add",
    .usage = "NAME [DIRECTORY]",
    .summary = "make a user, a role and a lasting login for a program",
    .details = "Prints the lines for the configuration of Traefik or CoreDNS if NAME contains\n"
               "traefik or coredns, and else the variables of etcdctl. In a cluster with its own\n"
               "CA the login is a certificate in DIRECTORY/credentials [NAME/credentials],\n"
               "which git ignores. In other clusters it is a random password. Neither needs a\n"
               "renewal. With --write, the program may also read the reports of the hosts,\n"
               "which --wait needs.\n",
    .flags = {FLAG(READ), FLAG(WRITE)},
    .run = run_add,
};
