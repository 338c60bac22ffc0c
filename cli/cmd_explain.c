/* auth explain: which role lets a user read or write a key. */
#include <stdio.h>
#include <string.h>

#include "commands.h"
#include "table.h"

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
        const char *kind = v3_text(permission, "permType");

        kind = kind[0] != '\0' ? kind : "READ"; /* the gateway leaves out zero */
        if ((strcmp(kind, "READWRITE") == 0 || strcmp(kind, right) == 0) &&
            covers(permission, key)) {
            return true;
        }
    }
    return false;
}

/* roles: objects by name. Returns whether a role gives the right, and prints which. */
static bool explain(const json_t *roles, const char *right, const char *word, struct bytes key)
{
    const char *name;
    json_t *role;
    bool found = false;

    (void)printf("%s: ", word);
    json_object_foreach((json_t *)(uintptr_t)roles, name, role)
    {
        if (strcmp(name, "root") == 0 || allows(role, right, key)) {
            text_printf(stdout, "%s%s", found ? ", " : "yes, by role ", name);
            found = true;
        }
    }
    (void)printf("%s\n", found ? "" : "no role allows it");
    return found;
}

static int run(struct cli *cli, const struct args *args)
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

const struct command cmd_auth_explain = {
    .name = "auth explain",
    .usage = "USER KEY",
    .summary = "show which roles let a user read or write a key; ends with 1 when none does",
    .words_min = 2,
    .words_max = 2,
    .run = run,
};
