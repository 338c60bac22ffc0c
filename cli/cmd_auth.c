/* auth, user and role: who may do what. Words and output are etcdctl's. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "fleet.h"
#include "login.h"
#include "table.h"

/* Sends a change, and prints the text. */
_printf_(4, 5) static int change(
    struct cli *cli, const char *path, json_t *request_consume, const char *fmt, ...)
{
    json_auto_t *reply = NULL;
    int r = cmd_call(cli, V3_WRITE, path, request_consume, &reply);
    va_list ap;

    if (r == 0 && cli->format != OUTPUT_JSON) {
        va_start(ap, fmt);
        (void)vprintf(fmt, ap);
        va_end(ap);
    }
    return r;
}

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
    return is_new_user ? change(cli, "/auth/user/add", request, "User %s created\n", name)
                       : change(cli, "/auth/user/changepw", request, "Password updated\n");
}

static int run_user_add(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];

    if (args_has(args, FLAG_NO_PASSWORD)) {
        return change(cli, "/auth/user/add",
            json_pack("{s:s, s:{s:b}}", "name", name, "options", "no_password", 1),
            "User %s created\n", name);
    }
    return set_password(cli, name, true);
}

static int run_user_passwd(struct cli *cli, const struct args *args)
{
    return set_password(cli, args->words[0], false);
}

static int run_user_delete(struct cli *cli, const struct args *args)
{
    return change(cli, "/auth/user/delete", json_pack("{s:s}", "name", args->words[0]),
        "User %s deleted\n", args->words[0]);
}

static int run_user_get(struct cli *cli, const struct args *args)
{
    json_auto_t *reply = NULL;
    int r = cmd_call(
        cli, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", args->words[0]), &reply);

    if (r == 0 && cli->format != OUTPUT_JSON) {
        (void)printf("User: %s\nRoles: ", args->words[0]);
        print_list(reply, "roles", " ");
    }
    return r;
}

static void print_users(const struct cli *cli _unused_, const json_t *reply)
{
    print_list(reply, "users", "\n");
}

static int run_user_list(struct cli *cli, const struct args *args _unused_)
{
    return cmd_call_print(cli, V3_READ, "/auth/user/list", json_object(), print_users);
}

static int run_grant_role(struct cli *cli, const struct args *args)
{
    return change(cli, "/auth/user/grant",
        json_pack("{s:s, s:s}", "user", args->words[0], "role", args->words[1]),
        "Role %s is granted to user %s\n", args->words[1], args->words[0]);
}

static int run_revoke_role(struct cli *cli, const struct args *args)
{
    return change(cli, "/auth/user/revoke",
        json_pack("{s:s, s:s}", "name", args->words[0], "role", args->words[1]),
        "Role %s is revoked from user %s\n", args->words[1], args->words[0]);
}

/* ---- roles ---- */

static int run_role_add(struct cli *cli, const struct args *args)
{
    return change(cli, "/auth/role/add", json_pack("{s:s}", "name", args->words[0]),
        "Role %s created\n", args->words[0]);
}

static int run_role_delete(struct cli *cli, const struct args *args)
{
    return change(cli, "/auth/role/delete", json_pack("{s:s}", "role", args->words[0]),
        "Role %s deleted\n", args->words[0]);
}

static void print_roles(const struct cli *cli _unused_, const json_t *reply)
{
    print_list(reply, "roles", "\n");
}

static int run_role_list(struct cli *cli, const struct args *args _unused_)
{
    return cmd_call_print(cli, V3_READ, "/auth/role/list", json_object(), print_roles);
}

/* "[a, b)", or "a" for a single key. */
static void print_range(const json_t *permission)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL;
    struct bytes key = v3_bytes(permission, "key", &key_memory);
    struct bytes end = v3_bytes(permission, "range_end", &end_memory);
    _cleanup_strbuf_ struct strbuf text = {0};

    text_escape(&text, key);
    if (end.len == 1 && end.data[0] == 0) {
        (void)printf("\t[%s, <open ended>\n", strbuf_cstr(&text));
    } else if (end.len == 0) {
        (void)printf("\t%s\n", strbuf_cstr(&text));
    } else {
        _cleanup_strbuf_ struct strbuf end_text = {0};

        text_escape(&end_text, end);
        (void)printf("\t[%s, %s)\n", strbuf_cstr(&text), strbuf_cstr(&end_text));
    }
}

/* skip: the kind of permission without this right. */
static void print_right(const json_t *reply, const char *title, const char *skip)
{
    (void)printf("%s:\n", title);
    v3_for_each (permission, json_object_get(reply, "perm")) {
        const char *kind = v3_text(permission, "permType");

        if (strcmp(kind[0] != '\0' ? kind : "READ", skip) != 0) {
            print_range(permission);
        }
    }
}

static int run_role_get(struct cli *cli, const struct args *args)
{
    json_auto_t *reply = NULL;
    int r = cmd_call(
        cli, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", args->words[0]), &reply);

    if (r == 0 && cli->format != OUTPUT_JSON) {
        (void)printf("Role %s\n", args->words[0]);
        print_right(reply, "KV Read", "WRITE");
        print_right(reply, "KV Write", "READ");
    }
    return r;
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
    json_t *permission = json_object();
    size_t i = 0;
    int r;

    while (i < ARRAY_SIZE(rights) && strcmp(args->words[1], rights[i]) != 0) {
        i++;
    }
    json_object_set_new(permission, "permType", json_integer((json_int_t)i));
    r = i < ARRAY_SIZE(rights)
        ? range_of(args, 2, permission, &e)
        : err_set(&e, -EINVAL, "%s: choose read, write or readwrite", args->words[1]);
    if (r < 0) {
        json_decref(permission);
        return cmd_fail(r, &e);
    }
    return change(cli, "/auth/role/grant",
        json_pack("{s:s, s:o}", "name", args->words[0], "perm", permission), "Role %s updated\n",
        args->words[0]);
}

static int run_revoke_permission(struct cli *cli, const struct args *args)
{
    json_t *request = json_pack("{s:s}", "role", args->words[0]);
    _cleanup_err_ struct err e = {0};
    int r = range_of(args, 1, request, &e);

    if (r < 0) {
        json_decref(request);
        return cmd_fail(r, &e);
    }
    return change(cli, "/auth/role/revoke", request, "Permission of %s is revoked from role %s\n",
        args->words[1], args->words[0]);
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
        v3_for_each (entry, fleet.hosts) {
            text_printf(stderr,
                "  the agent of %s, unless it uses the socket of a member or a "
                "certificate with the name of a user\n",
                v3_text(entry, "host"));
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
    return change(cli, "/auth/enable", json_pack("{s:b}", "needs_root_password", true),
        "Authentication Enabled\n");
}

static int run_disable(struct cli *cli, const struct args *args _unused_)
{
    return change(cli, "/auth/disable", json_object(), "Authentication Disabled\n");
}

static void print_status(const struct cli *cli _unused_, const json_t *reply)
{
    text_printf(stdout, "Authentication Status: %s\nAuthRevision: %s\n",
        v3_bool(reply, "enabled") ? "true" : "false", v3_text(reply, "authRevision"));
}

static int run_status(struct cli *cli, const struct args *args _unused_)
{
    return cmd_call_print(cli, V3_READ, "/auth/status", json_object(), print_status);
}

#define COMMAND(id, words, arguments, min, max, function, text)                                    \
    const struct command id = {.name = words,                                                      \
        .usage = arguments,                                                                        \
        .summary = text,                                                                           \
        .words_min = min,                                                                          \
        .words_max = max,                                                                          \
        .run = function}

COMMAND(cmd_auth_disable, "auth disable", "", 0, 0, run_disable, "let everybody do everything");
COMMAND(cmd_auth_status, "auth status", "", 0, 0, run_status, "show whether clients need a login");
COMMAND(cmd_user_delete, "user delete", "NAME", 1, 1, run_user_delete, "remove a user");
COMMAND(cmd_user_get, "user get", "NAME", 1, 1, run_user_get, "show the roles of a user");
COMMAND(cmd_user_list, "user list", "", 0, 0, run_user_list, "list the users");
COMMAND(
    cmd_user_passwd, "user passwd", "NAME", 1, 1, run_user_passwd, "give a user a new password");
COMMAND(cmd_user_grant_role, "user grant-role", "NAME ROLE", 2, 2, run_grant_role,
    "give a user the rights of a role");
COMMAND(cmd_user_revoke_role, "user revoke-role", "NAME ROLE", 2, 2, run_revoke_role,
    "take a role from a user");
COMMAND(cmd_role_add, "role add", "NAME", 1, 1, run_role_add, "make a role without rights");
COMMAND(cmd_role_delete, "role delete", "NAME", 1, 1, run_role_delete, "remove a role");
COMMAND(cmd_role_get, "role get", "NAME", 1, 1, run_role_get, "show the rights of a role");
COMMAND(cmd_role_list, "role list", "", 0, 0, run_role_list, "list the roles");

const struct command cmd_auth_enable = {
    .name = "auth enable",
    .usage = "",
    .summary = "let in only users, each with the rights of its roles",
    .details = "Says who will be locked out. Then it asks for a password of the user root, who\n"
               "may do everything, and makes this user if necessary: so somebody can log in\n"
               "afterwards. If you give no password, root must have a password already.\n",
    .run = run_enable,
};

const struct command cmd_user_add = {
    .name = "user add",
    .usage = "NAME",
    .summary = "make a user, and ask for the password",
    .flags = FLAG(NO_PASSWORD),
    .words_min = 1,
    .words_max = 1,
    .run = run_user_add,
};

const struct command cmd_role_grant_permission = {
    .name = "role grant-permission",
    .usage = "ROLE read|write|readwrite KEY [RANGE_END]",
    .summary = "let a role read or write keys",
    .flags = FLAG(PREFIX) | FLAG(FROM_KEY),
    .words_min = 3,
    .words_max = 4,
    .run = run_grant_permission,
};

const struct command cmd_role_revoke_permission = {
    .name = "role revoke-permission",
    .usage = "ROLE KEY [RANGE_END]",
    .summary = "take back a permission, named as it was given",
    .flags = FLAG(PREFIX) | FLAG(FROM_KEY),
    .words_min = 2,
    .words_max = 3,
    .run = run_revoke_permission,
};
