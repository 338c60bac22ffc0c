/* consul-token: a token is a role that carries its hash (consul_keys.h). The secret never leaves
 * this command. An existing token comes from a file, so that no list of processes shows it. */

#include <errno.h>
#include <openssl/rand.h>

#include "access_commands.h"
#include "cert.h"
#include "consul_keys.h"
#include "grant.h"
#include "saved_text.h"
#include "table.h"
#include "wide_grant.h"

enum {
    HASH_DIGITS = 2 * DIGEST_BYTES,
    ID_DIGITS = 16,
    TOKEN_BYTES_MIN = 16, /* guesses of a token are not slowed down */
    TOKEN_BYTES_MAX = 256,
};

static bool still_has_role(struct grant *g, const char *user, const json_t *role)
{
    json_auto_t *reply = NULL;

    (void)grant_call(
        g, "/auth/user/get", json_pack("{s:s}", "name", user), DECREE_EUSER_NOT_FOUND, &reply);
    v3_for_each (had, json_object_get(reply, "roles")) {
        if (json_equal(had, role)) {
            return true;
        }
    }
    return false;
}

/* The tokens whose hash begins with these digits: [{"id", "user", "role", "valid"}], the caller's.
 */
static json_t *read_tokens(struct grant *g, const char *digits)
{
    _cleanup_free_ char *prefix = xasprintf(CONSUL_TOKEN_ROLE "%s", digits);
    const size_t hash_at = strlen(CONSUL_TOKEN_ROLE), user_at = hash_at + HASH_DIGITS + 1;
    json_auto_t *reply = NULL;
    json_t *tokens = json_array();

    (void)grant_call(g, "/auth/role/list", json_object(), 0, &reply);
    v3_for_each (role, json_object_get(reply, "roles")) {
        const char *name = json_string_value(role);

        if (json_string_length(role) > user_at && strncmp(name, prefix, strlen(prefix)) == 0) {
            (void)json_array_append_new(tokens,
                json_pack("{s:s#, s:s, s:O, s:b}", "id", name + hash_at, ID_DIGITS, "user",
                    name + user_at, "role", role, "valid",
                    still_has_role(g, name + user_at, role)));
        }
    }
    return tokens;
}

static int make_secret(struct strbuf *ret, struct err *reterr)
{
    uint8_t random[16];

    if (RAND_bytes(random, sizeof(random)) != 1) {
        return err_set(reterr, -EIO, "this host has no random numbers");
    }
    for (size_t i = 0; i < sizeof(random); i++) { /* in the form of a UUID, as Consul's tokens */
        strbuf_printf(ret, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", random[i]);
    }
    return 0;
}

static int read_secret(const char *path, struct strbuf *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf saved = {0}, text = {0};
    const char *p;

    if (cmd_read_input(path, &saved, reterr) < 0 ||
        saved_text_read_utf8(strbuf_bytes(&saved), path, &text, reterr) < 0) {
        return -EINVAL;
    }
    p = strbuf_cstr(&text);
    for (p += strspn(p, " \t\n"); *p > ' ' && *p <= '~'; p++) {
        strbuf_append_char(ret, *p);
    }
    if (p[strspn(p, " \t\n")] != '\0' || ret->len < TOKEN_BYTES_MIN || ret->len > TOKEN_BYTES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s: expected only the token's SecretID: %d to %d ASCII characters without spaces",
            path, TOKEN_BYTES_MIN, TOKEN_BYTES_MAX);
    }
    return 0;
}

static void add_token(struct grant *g, const char *user, const struct digest *digest)
{
    _cleanup_strbuf_ struct strbuf hash = {0}, role = {0};
    json_auto_t *same = NULL;

    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        strbuf_printf(&hash, "%02x", digest->data[i]);
    }
    if (!grant_call(
            g, "/auth/user/get", json_pack("{s:s}", "name", user), DECREE_EUSER_NOT_FOUND, NULL) &&
        g->outcome == 0) {
        g->outcome = err_set(&g->err, CMD_SAID_NO,
            "there is no such user; add it first: decree user add %s --no-password", user);
    }
    same = read_tokens(g, strbuf_cstr(&hash));
    v3_for_each (token, same) {
        if (v3_bool(token, "valid") && strcmp(v3_text(token, "user"), user) != 0) {
            g->outcome = err_set(&g->err, CMD_SAID_NO,
                "another user has this token; end it first: decree consul-token revoke %s",
                digest_id(digest).text);
        }
    }
    strbuf_printf(&role, CONSUL_TOKEN_ROLE "%s:%s", strbuf_cstr(&hash), user);
    grant_role(g, strbuf_cstr(&role));
    (void)grant_call(
        g, "/auth/user/grant", json_pack("{s:s, s:s}", "user", user, "role", g->role), 0, NULL);
}

static int run_add(struct cli *cli, const struct args *args)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    _cleanup_strbuf_ struct strbuf secret = {0};
    bool is_new = args->n_words == 1;
    struct digest digest;
    json_t *result;

    g.outcome =
        is_new ? make_secret(&secret, &g.err) : read_secret(args->words[1], &secret, &g.err);
    digest = cert_digest(bytes_str(strbuf_cstr(&secret)));
    add_token(&g, args->words[0], &digest);
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    wide_grant_check_token(cli->rpc, args->words[0]);
    result = json_pack("{s:s, s:s, s:s*}", "id", digest_id(&digest).text, "user", args->words[0],
        "token", is_new ? strbuf_cstr(&secret) : NULL);
    return is_new
        ? cmd_say(cli, result, "%s\n", strbuf_cstr(&secret))
        : cmd_say(cli, result, "Added the token with the id %s.\n", digest_id(&digest).text);
}

static int run_list(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    _cleanup_table_ struct table *table = table_new("ID|USER|STATE");
    json_auto_t *tokens = read_tokens(&g, "");

    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    v3_for_each (token, tokens) {
        table_addf(table, "%s", v3_text(token, "id"));
        table_addf(table, "%s", v3_text(token, "user"));
        table_addf(table, "%s", v3_bool(token, "valid") ? "valid" : "ended");
    }
    if (cli->format != OUTPUT_JSON) {
        table_print(table, stdout);
    }
    return cmd_say(cli, json_pack("{s:O}", "tokens", tokens), "%s", "");
}

static int run_revoke(struct cli *cli, const struct args *args)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    const char *id = args->words[0];
    json_auto_t *tokens = strlen(id) == ID_DIGITS ? read_tokens(&g, id) : NULL;

    if (g.outcome == 0 && json_array_size(tokens) == 0) {
        g.outcome =
            err_set(&g.err, CMD_SAID_NO, "no token has this id; see decree consul-token list");
    }
    v3_for_each (token, tokens) {
        (void)grant_call(&g, "/auth/role/delete",
            json_pack("{s:s}", "role", v3_text(token, "role")), DECREE_EROLE_NOT_FOUND, NULL);
    }
    return g.outcome != 0
        ? cmd_fail(g.outcome, &g.err)
        : cmd_say(cli, json_pack("{s:s}", "id", id), "The token %s has ended.\n", id);
}

const struct command cmd_consul_token_add = {
    .name = "consul-token add",
    .usage = "USER [FILE]",
    .summary = "give a user a token for Consul's API",
    .details =
        "Prints a new token, once. With FILE, or - for standard input, it takes an existing\n"
        "token of Consul instead, so that clients keep theirs. A token has the permissions of\n"
        "its user, and lasts until it is revoked or the user is deleted.\n",
    .run = run_add,
};

const struct command cmd_consul_token_list = {
    .name = "consul-token list",
    .summary = "list the tokens for Consul's API, without their secrets",
    .run = run_list,
};

const struct command cmd_consul_token_revoke = {
    .name = "consul-token revoke",
    .usage = "ID",
    .summary = "end a token for Consul's API",
    .run = run_revoke,
};
