/* auth, user and role: who may do what. Words and output are etcdctl's. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "access_commands.h"
#include "fleet_pages.h"
#include "grant.h"
#include "groups.h"
#include "hint.h"
#include "join_commands.h"
#include "keys_commands.h"
#include "login.h"
#include "read_role.h"
#include "site_keys.h"
#include "store_kind.h"
#include "table.h"
#include "version_keys.h"
#include "wide_grant.h"

static void print_list(const json_t *reply, const char *field, const char *separator)
{
    _cleanup_free_ char *names = cmd_join(json_object_get(reply, field), separator);

    text_printf(stdout, "%s%s", names, names[0] != '\0' || separator[0] == ' ' ? "\n" : "");
}

/* ---- users ---- */

static int set_password(struct cli *cli, const char *word, bool is_new_user)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *name = NULL;
    _cleanup_password_ char *password = NULL;
    int r = login_read(word, true, &name, &password, &e);
    json_t *request;

    if (r < 0) {
        return cmd_fail(r, &e);
    }
    request = json_pack("{s:s, s:s}", "name", name, "password", password);
    return is_new_user ? cmd_change(cli, "/auth/user/add", request, "User %s created\n", name)
                       : cmd_change(cli, "/auth/user/changepw", request, "Password updated\n");
}

static int run_user_add(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];

    if (args_has(args, FLAG_NO_PASSWORD)) {
        return cmd_change(cli, "/auth/user/add",
            json_pack("{s:s, s:{s:b}}", "name", name, "options", "no_password", 1),
            "User %s created\n", name);
    }
    return set_password(cli, name, true);
}

/* The hash of this user's password is the key of the old secrets. Returns the exit code. */
static int explain_old_secrets(const char *word, int exit_code)
{
    struct bytes rest = bytes_str(word);

    if (exit_code == EXIT_DONE && bytes_is(bytes_cut(&rest, ':'), VERSIONS_SEAL_USER)) {
        (void)fflush(stdout);
        (void)fputs("After decree compact, no rollback can restore the secrets and puts that versions "
                    "have replaced so far.\n"
                    "Backups and the members' disks still reveal them, so change a leaked secret "
                    "at its source.\n",
            stderr);
    }
    return exit_code;
}

static int run_user_passwd(struct cli *cli, const struct args *args)
{
    return explain_old_secrets(args->words[0], set_password(cli, args->words[0], false));
}

static void print_user(const struct cli *cli _unused_, const json_t *reply)
{
    print_list(reply, "roles", " ");
}

/* The store does not note who has made a token. */
static void name_open_tokens(const struct cli *cli, const json_t *reply _unused_)
{
    json_auto_t *list = NULL;

    if (token_list(cli->rpc, &list, NULL) != 0 || json_array_size(json_object_get(list, "tokens")) == 0) {
        return;
    }
    (void)fflush(stdout);
    hint_printf(stderr, "These tokens stay valid. If the user may know one: decree token revoke ID\n");
    token_print_list(list, stderr);
}

static void print_users(const struct cli *cli _unused_, const json_t *reply)
{
    print_list(reply, "users", "\n");
}

/* ---- roles ---- */

static void print_roles(const struct cli *cli _unused_, const json_t *reply)
{
    print_list(reply, "roles", "\n");
}

/* "[a, b)", or "a" for a single key. */
static void print_range(const json_t *permission)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL;
    struct bytes end = v3_bytes(permission, "range_end", &end_memory);
    _cleanup_free_ char *from = text_escaped(v3_bytes(permission, "key", &key_memory));
    _cleanup_free_ char *to = text_escaped(end);

    if (end.len == 1 && end.data[0] == 0) {
        (void)printf("\t[%s, <open ended>\n", from);
    } else if (end.len == 0) {
        (void)printf("\t%s\n", from);
    } else {
        (void)printf("\t[%s, %s)\n", from, to);
    }
}

/* right: "READ" or "WRITE". The gateway leaves out READ, which is zero. */
static bool grants(const json_t *permission, const char *right)
{
    const char *kind = v3_text(permission, "permType");

    return strstr(kind[0] != '\0' ? kind : "READ", right) != NULL;
}

static void print_right(const json_t *reply, const char *title, const char *right)
{
    (void)printf("%s:\n", title);
    v3_for_each (permission, json_object_get(reply, "perm")) {
        if (grants(permission, right)) {
            print_range(permission);
        }
    }
}

static void print_role(const struct cli *cli _unused_, const json_t *reply)
{
    print_right(reply, "KV Read", "READ");
    print_right(reply, "KV Write", "WRITE");
}

/* The range in the words behind the first `skip`. */
static int range_of(const struct args *args, int skip, json_t *request, struct err *reterr)
{
    struct args range = *args;

    range.words += skip;
    range.n_words -= skip;
    return kv_set_range(request, &range, reterr);
}

static int run_grant_permission(struct cli *cli, const struct args *args)
{
    static const char *const rights[] = {"read", "write", "readwrite"};
    _cleanup_err_ struct err e = {0};
    int right = names_find(rights, ARRAY_SIZE(rights), args->words[1]);
    json_auto_t *permission = json_pack("{s:i}", "permType", right);
    int r = right >= 0
        ? range_of(args, 2, permission, &e)
        : err_set(&e, -EINVAL, "%s: choose read, write or readwrite", args->words[1]);

    if (r < 0) {
        return cmd_fail(r, &e);
    }
    r = cmd_change(cli, "/auth/role/grant",
        json_pack("{s:s, s:O}", "name", args->words[0], "perm", permission), "Role %s updated\n",
        args->words[0]);
    if (r == EXIT_DONE) {
        wide_grant_check_permission(args->words[0], permission);
    }
    return r;
}

static int run_grant_role(struct cli *cli, const struct args *args)
{
    const char *user = args->words[0], *role = args->words[1];
    _cleanup_err_ struct err e = {0};
    int r = 0;

    if (strcmp(role, SITE_READ_ROLE) == 0) {
        r = read_role_ensure(cli->rpc, &e);
    } else if (strcmp(role, SITE_DEPLOY_ROLE) == 0) {
        r = groups_ensure_deploy_role(cli->rpc, &e);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = cmd_change(cli, "/auth/user/grant", json_pack("{s:s, s:s}", "user", user, "role", role),
        "Role %s is granted to user %s\n", role, user);
    if (r == EXIT_DONE) {
        wide_grant_check_membership(cli->rpc, user, role);
    }
    return r;
}

/* On etcd, the twin goes first (grant.h). If nothing else is left, the request is for the twin. */
static int revoke_twin(struct rpc *rpc, const char *name, json_t *request, struct err *reterr)
{
    json_auto_t *twin = grant_twin_keys(request), *role = NULL;
    struct store_kind kind;
    int r;

    if (twin == NULL) {
        return 0;
    }
    r = rpc_call(rpc, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", name), &role, reterr);
    if (r == V3_REFUSED) { /* the revocation will tell why */
        err_clear(reterr);
        return 0;
    }
    if (r != 0 || grant_find(role, twin) == NULL) {
        return r;
    }
    r = store_kind_read(rpc, &kind, reterr);
    if (r != 0 || !kind.is_etcd) {
        return r;
    }
    if (grant_find(role, request) == NULL) {
        json_object_update(request, twin);
        return 0;
    }
    json_object_set_new(twin, "role", json_string(name));
    return rpc_call(rpc, V3_WRITE, "/auth/role/revoke", json_incref(twin), NULL, reterr);
}

static int run_revoke_permission(struct cli *cli, const struct args *args)
{
    json_t *request = json_pack("{s:s}", "role", args->words[0]);
    _cleanup_err_ struct err e = {0};
    int r = range_of(args, 1, request, &e);

    r = r != 0 ? r : revoke_twin(cli->rpc, args->words[0], request, &e);
    if (r != 0) {
        json_decref(request);
        return cmd_fail(r, &e);
    }
    return cmd_change(cli, "/auth/role/revoke", request,
        "Permission of %s is revoked from role %s\n", args->words[1], args->words[0]);
}

/* ---- auth explain ---- */

/* Whether a permission covers the key. */
static bool covers(const json_t *permission, struct bytes key)
{
    _cleanup_free_ char *start_memory = NULL, *end_memory = NULL;
    struct bytes start = v3_bytes(permission, "key", &start_memory);
    struct bytes end = v3_bytes(permission, "range_end", &end_memory);

    if (end.len == 0) {
        return bytes_eq(start, key);
    }
    return bytes_cmp(start, key) <= 0 &&
        (bytes_eq(end, BYTES_LITERAL("\0")) || bytes_cmp(key, end) < 0);
}

static bool allows(const json_t *role, const char *right, struct bytes key)
{
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (grants(permission, right) && covers(permission, key)) {
            return true;
        }
    }
    return false;
}

/* roles: objects by name. Returns whether a role gives the right, and prints which. */
static bool explain(json_t *roles, const char *right, const char *word, struct bytes key)
{
    const char *name;
    json_t *role;
    bool found = false;

    (void)printf("%s: ", word);
    json_object_foreach(roles, name, role)
    {
        if (strcmp(name, "root") == 0 || allows(role, right, key)) {
            text_printf(stdout, "%s%s", found ? ", " : "yes, by role ", name);
            found = true;
        }
    }
    (void)printf("%s\n", found ? "" : "no role allows it");
    return found;
}

static int run_explain(struct cli *cli, const struct args *args)
{
    struct bytes key = bytes_str(args->words[1]);
    json_auto_t *user = NULL, *roles = json_object();
    _cleanup_err_ struct err e = {0};
    bool may_read, may_write;
    int r = rpc_call(
        cli->rpc, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", args->words[0]), &user, &e);

    v3_for_each (name, json_object_get(user, "roles")) {
        json_t *role = NULL;

        if (r == 0 && strcmp(json_string_value(name), "root") != 0) {
            r = rpc_call(
                cli->rpc, V3_READ, "/auth/role/get", json_pack("{s:O}", "role", name), &role, &e);
        }
        json_object_set_new(roles, json_string_value(name), role != NULL ? role : json_object());
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    may_read = explain(roles, "READ", "read", key);
    may_write = explain(roles, "WRITE", "write", key);
    return may_read || may_write ? EXIT_DONE : EXIT_SAID_NO;
}

/* ---- on and off ---- */

/* Names the users without a role, and the agents: they are the first to be locked out. */
static void warn_locked_out(struct cli *cli)
{
    json_auto_t *users = NULL;
    _cleanup_fleet_ struct fleet fleet = {0};

    (void)fprintf(stderr, "Each client will need a login. This locks out:\n");
    if (rpc_call(cli->rpc, V3_READ, "/auth/user/list", json_object(), &users, NULL) == 0) {
        v3_for_each (entry, json_object_get(users, "users")) {
            json_auto_t *user = NULL;

            if (json_is_string(entry) && strcmp(json_string_value(entry), "root") != 0 &&
                rpc_call(cli->rpc, V3_READ, "/auth/user/get", json_pack("{s:O}", "name", entry),
                    &user, NULL) == 0 &&
                json_array_size(json_object_get(user, "roles")) == 0) {
                text_printf(stderr, "  user %s, who has no role\n", json_string_value(entry));
            }
        }
    }
    if (fleet_read(cli, NULL, &fleet, NULL) == 0) {
        for (size_t i = 0; i < fleet.n; i++) {
            text_printf(stderr,
                "  the agent of %s, unless it uses the socket of a member or a "
                "certificate with the name of a user\n",
                fleet.hosts[i]->head.name);
        }
    }
    (void)fprintf(stderr,
        "  monitoring that asks for more than /health and /metrics\n"
        "  jobs that compact or save backups, unless they are root\n"
        "  all other clients without a login, also open watches\n");
}

/* A root that exists keeps its password, unless a new password is given. */
static int make_root(struct cli *cli, struct err *reterr)
{
    _cleanup_free_ char *name = NULL;
    _cleanup_password_ char *password = NULL;
    bool exists = rpc_call(cli->rpc, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", "root"),
                      NULL, NULL) == 0;
    int r;

    if (exists) {
        (void)fprintf(
            stderr, "The user root exists. Without a new password it keeps its password.\n");
    }
    r = login_read("root", true, &name, &password, reterr);
    if (exists && password[0] == '\0') {
        return 0;
    }
    return r < 0 ? r
                 : rpc_call(cli->rpc, V3_WRITE, exists ? "/auth/user/changepw" : "/auth/user/add",
                       json_pack("{s:s, s:s}", "name", "root", "password", password), NULL, reterr);
}

static int run_enable(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    int r;

    warn_locked_out(cli);
    r = make_root(cli, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    /* Errors such as "exists already" do not matter: the last call checks everything. */
    (void)rpc_call(
        cli->rpc, V3_WRITE, "/auth/role/add", json_pack("{s:s}", "name", "root"), NULL, NULL);
    (void)rpc_call(cli->rpc, V3_WRITE, "/auth/user/grant",
        json_pack("{s:s, s:s}", "user", "root", "role", "root"), NULL, NULL);
    return cmd_change(cli, "/auth/enable", json_pack("{s:b}", "needs_root_password", true),
        "Authentication Enabled\n");
}

static void print_status(const struct cli *cli _unused_, const json_t *reply)
{
    text_printf(stdout, "Authentication Status: %s\nAuthRevision: %s\n",
        v3_bool(reply, "enabled") ? "true" : "false", v3_text(reply, "authRevision"));
}

/* The last arguments are the fields of a struct command_call. */
#define CALL(id, words, arguments, text, ...)                                                      \
    const struct command id = {                                                                    \
        .name = words, .usage = arguments, .summary = text, .call = {__VA_ARGS__}}

CALL(cmd_auth_disable, "auth disable", NULL, "let everybody do everything", V3_WRITE,
    "/auth/disable", .says = "Authentication Disabled\n");
CALL(cmd_auth_status, "auth status", NULL, "show whether clients need a login", V3_READ,
    "/auth/status", .print = print_status);
CALL(cmd_user_get, "user get", "NAME", "show the roles of a user", V3_READ, "/auth/user/get",
    {"name"}, .says = "User: $1\nRoles: ", .print = print_user);
CALL(cmd_user_list, "user list", NULL, "list the users", V3_READ, "/auth/user/list",
    .print = print_users);
CALL(cmd_user_revoke_role, "user revoke-role", "NAME ROLE", "take a role from a user", V3_WRITE,
    "/auth/user/revoke", {"name", "role"}, .says = "Role $2 is revoked from user $1\n");
CALL(cmd_role_add, "role add", "NAME", "make a role without permissions", V3_WRITE,
    "/auth/role/add", {"name"}, .says = "Role $1 created\n");
CALL(cmd_role_delete, "role delete", "NAME", "remove a role", V3_WRITE, "/auth/role/delete",
    {"role"}, .says = "Role $1 deleted\n");
CALL(cmd_role_get, "role get", "NAME", "show the permissions of a role", V3_READ, "/auth/role/get",
    {"role"}, .says = "Role $1\n", .print = print_role);
CALL(cmd_role_list, "role list", NULL, "list the roles", V3_READ, "/auth/role/list",
    .print = print_roles);

const struct command cmd_user_grant_role = {
    .name = "user grant-role",
    .usage = "NAME ROLE",
    .summary = "give a user the permissions of a role",
    .run = run_grant_role,
};

#define OLD_SECRETS_HELP                                                                           \
    "The user " VERSIONS_SEAL_USER " holds the key of replaced secrets. After this command on\n"   \
    "it and decree compact, no rollback can restore them. Backups and the members'\n"              \
    "disks still reveal them.\n"

static int run_user_delete(struct cli *cli, const struct args *args)
{
    static const struct command deletion = {
        .call = {V3_WRITE, "/auth/user/delete", {"name"}, .says = "User $1 deleted\n",
            .print = name_open_tokens}};

    return explain_old_secrets(args->words[0], cmd_run(&deletion, cli, args));
}

const struct command cmd_user_delete = {
    .name = "user delete",
    .usage = "NAME",
    .summary = "remove a user",
    .details = OLD_SECRETS_HELP,
    .run = run_user_delete,
};

const struct command cmd_user_passwd = {
    .name = "user passwd",
    .usage = "NAME",
    .summary = "give a user a new password",
    .details = OLD_SECRETS_HELP,
    .run = run_user_passwd,
};

const struct command cmd_auth_enable = {
    .name = "auth enable",
    .summary = "let in only users, each with the permissions of its roles",
    .details = "Says who will be locked out. Then it asks for a password of the user root, who\n"
               "may do everything, and makes this user if necessary: so somebody can log in\n"
               "afterwards. If you give no password, root must have a password already.\n",
    .run = run_enable,
};

const struct command cmd_user_add = {
    .name = "user add",
    .usage = "NAME",
    .summary = "make a user, and ask for the password",
    .flags = {FLAG(NO_PASSWORD)},
    .run = run_user_add,
};

const struct command cmd_role_grant_permission = {
    .name = "role grant-permission",
    .usage = "ROLE read|write|readwrite KEY [RANGE_END]",
    .summary = "let a role read or write keys",
    .flags = {FLAG(PREFIX), FLAG(FROM_KEY)},
    .run = run_grant_permission,
};

const struct command cmd_role_revoke_permission = {
    .name = "role revoke-permission",
    .usage = "ROLE KEY [RANGE_END]",
    .summary = "revoke a permission, named as it was given",
    .flags = {FLAG(PREFIX), FLAG(FROM_KEY)},
    .run = run_revoke_permission,
};

const struct command cmd_auth_explain = {
    .name = "auth explain",
    .usage = "USER KEY",
    .summary = "show which roles let a user read or write a key; exits with 1 when none does",
    .run = run_explain,
};
