/* token: the commands for a cluster with its own CA. A token's secret is made here, and only its
 * digest goes to the store. */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "cert.h"
#include "cluster_options.h"
#include "cmd_catalog_allow.h"
#include "coordinate_commands.h"
#include "duration.h"
#include "fleet_keys.h"
#include "groups.h"
#include "hint.h"
#include "join_commands.h"
#include "joining.h"
#include "login.h"
#include "member.h"
#include "read_role.h"
#include "site_keys.h"
#include "table.h"
#include "token_pin.h"
#include "tunnel.h"
#include "wide_grant.h"

/* Root pastes the token into a shell on another host, so the store must not add a command. */
static bool has_only_addresses(const char *text)
{
    while (isalnum((unsigned char)*text) || (*text != '\0' && strchr(".-_:/,[]%", *text) != NULL)) {
        text++;
    }
    return *text == '\0';
}

int token_create(struct rpc *rpc, enum join_kind kind, json_t *request_consume,
    struct join_token *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    struct cert_facts ca;
    struct digest digest;
    int r;

    join_token_init(ret, kind);
    digest = cert_token_digest(ret);
    (void)json_object_set_new(request_consume, "digest", v3_from_bytes(digest_bytes(&digest)));
    (void)json_object_set_new(request_consume, "kind", json_string(join_kind_names[kind]));
    r = rpc_call(rpc, V3_WRITE, "/auth/token/add", request_consume, &reply, reterr);
    if (r != 0) {
        return r;
    }
    if (!has_only_addresses(v3_text(reply, "endpoints"))) {
        return err_set(reterr, V3_REFUSED,
            "a member advertises a client URL that is no address: see decree member list");
    }
    if (!cert_read(v3_text(reply, "cas"), &ca) || v3_text(reply, "endpoints")[0] == '\0') {
        return err_set(reterr, V3_REFUSED,
            "no member advertises an https:// client URL yet: see decree member list");
    }
    ret->ca = ca.key;
    ret->endpoints = xstrdup(v3_text(reply, "endpoints"));
    return 0;
}

static int check_flags(
    const struct args *args, uint64_t *ret_ttl_ms, uint64_t *ret_silence_ms, struct err *reterr)
{
    static const struct duration_rule rule = {
        .min_ms = 1000, .max_ms = UINT64_C(10) * 365 * 24 * 60 * 60 * 1000};

    if (args_has(args, FLAG_AGENT) && args_has(args, FLAG_FOR)) {
        return err_set(
            reterr, -EINVAL, "a token is for agents or for a user: choose --agent or --for");
    }
    if (args_has(args, FLAG_RELAY) && (args_has(args, FLAG_AGENT) || args_has(args, FLAG_FOR))) {
        return err_set(reterr, -EINVAL,
            "--relay is for the relays themselves. For their hosts, write --agent --via RELAYS");
    }
    if (args_has(args, FLAG_VIA) && !args_has(args, FLAG_AGENT)) {
        return err_set(reterr, -EINVAL, "--via needs --agent: only agents prefer relays");
    }
    if (args_has(args, FLAG_READ) && !args_has(args, FLAG_AGENT)) {
        return err_set(reterr, -EINVAL,
            "--read needs --agent: a member reads everything, and a user has its roles");
    }
    if (!args_has(args, FLAG_FOR) && (args_has(args, FLAG_USER_ROLES) || args_has(args, FLAG_PRINT_VALUE))) {
        return err_set(reterr, -EINVAL, "--role and --print are for a user: add --for NAME");
    }
    if (args_has(args, FLAG_FOR) && !join_name_is_valid(args->values[FLAG_FOR])) {
        return err_set(reterr, -EINVAL, "--for: the name in a certificate has " JOIN_NAME_RULE);
    }
    if (args_has(args, FLAG_HOST_GROUPS) && args_has(args, FLAG_FOR)) {
        return err_set(reterr, -EINVAL, "--group is for agents and members: a user has its roles");
    }
    if (args_has(args, FLAG_FORGET_AFTER) && !args_has(args, FLAG_AGENT)) {
        return err_set(reterr, -EINVAL, "--forget-after needs --agent: members and users stay");
    }
    if (args_duration_within(args, FLAG_FORGET_AFTER, &rule, ret_silence_ms, reterr) < 0) {
        return -EINVAL;
    }
    return args_duration_within(args, FLAG_TTL, &rule, ret_ttl_ms, reterr);
}

static int check_groups(const json_t *groups, struct err *reterr)
{
    if (json_array_size(groups) == 0 || json_array_size(groups) > SITE_HOST_GROUPS_MAX) {
        return err_set(
            reterr, -EINVAL, "--group takes 1 to %d names, as in web,lb", SITE_HOST_GROUPS_MAX);
    }
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const char *name = json_string_value(json_array_get(groups, i));

        if (groups_check_name(name, reterr) < 0) {
            return -EINVAL;
        }
        if (groups_index(groups, name) != (int)i) {
            return err_set(reterr, -EINVAL, "--group names %s twice", name);
        }
    }
    return 0;
}

/* Makes the groups of a list, and adds their roles to the prefixes of a token. */
static int add_groups(struct rpc *rpc, const char *list, json_t *prefixes, struct err *reterr)
{
    json_auto_t *groups = cmd_split(list), *hosts = json_pack("{s:O}", "--group", groups);
    json_auto_t *current = NULL;
    int r = check_groups(groups, reterr);

    r = r != 0 ? r : rpc_call(rpc, V3_READ, "/auth/ca", json_object(), NULL, reterr);
    v3_for_each (group, groups) {
        r = r != 0 ? r : groups_ensure(rpc, json_string_value(group), reterr);
        (void)json_array_append_new(
            prefixes, json_sprintf(SITE_GROUP_ROLE "%s", json_string_value(group)));
    }
    r = r != 0 ? r : groups_read_current(rpc, &current, reterr);
    return r != 0 ? r : groups_check_overlap(hosts, current, reterr);
}

/* A cluster without a CA, or a misspelt role, must leave no user behind. */
static int ensure_user(struct rpc *rpc, const char *name, const char *role, struct err *reterr)
{
    int r = rpc_call(rpc, V3_READ, "/auth/ca", json_object(), NULL, reterr);

    if (r == 0 && strcmp(role, SITE_READ_ROLE) == 0) {
        r = read_role_ensure(rpc, reterr);
    } else if (r == 0 && strcmp(role, SITE_DEPLOY_ROLE) == 0) {
        r = groups_ensure_deploy_role(rpc, reterr);
    } else if (r == 0 && strcmp(role, "root") != 0) {
        r = rpc_call(rpc, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", role), NULL, reterr);
    }
    if (r != 0) {
        err_prefix(reterr, "--role %s (see decree role list)", role);
        return r;
    }
    r = rpc_call(rpc, V3_WRITE, "/auth/user/add",
        json_pack("{s:s, s:{s:b}}", "name", name, "options", "no_password", true), NULL, reterr);
    if (r == 0) {
        (void)fprintf(stderr, "The user %s is created.\n", name);
    } else if (reterr->cause != DECREE_EUSER_EXISTS) {
        return r;
    }
    err_clear(reterr);
    return rpc_call(rpc, V3_WRITE, "/auth/user/grant",
        json_pack("{s:s, s:s}", "user", name, "role", role), NULL, reterr);
}

static const char *relay_url(const json_t *member)
{
    const char *found = NULL;

    v3_for_each (url, json_object_get(member, "clientURLs")) {
        const char *text = json_string_value(url);
        _cleanup_address_ struct address a = {0};

        if (text != NULL && has_only_addresses(text) &&
            address_parse(text, ADDRESS_ENDPOINT, &a, NULL) == 0 && a.is_tls) {
            if (!address_is_loopback(&a)) {
                return text;
            }
            found = text;
        }
    }
    return found;
}

/* Makes the list of URLs for the relays with these names. */
static int find_relays(struct rpc *rpc, const char *list, char **ret, struct err *reterr)
{
    json_auto_t *names = cmd_split(list), *members = NULL, *urls = json_array();
    int r = json_array_size(names) > 0
        ? member_list(rpc, &members, reterr)
        : err_set(reterr, -EINVAL, "--via takes the names of relays, as in fra1,fra2");

    v3_for_each (name, names) {
        const json_t *member = NULL;

        r = r != 0 ? r : member_resolve(members, json_string_value(name), NULL, &member, reterr);
        if (r == 0 && (!member_is_relay(member) || relay_url(member) == NULL)) {
            r = err_set(reterr, -EINVAL,
                "--via: %s is no relay with an https:// client URL: see decree member list",
                json_string_value(name));
        } else if (r == 0 && groups_index(urls, relay_url(member)) < 0) {
            (void)json_array_append_new(urls, json_string(relay_url(member)));
        }
    }
    *ret = cmd_join(urls, ",");
    return r;
}

/* The token stays the last word. */
char *token_command(const struct join_token *t, bool takes_site, const char *flags)
{
    _cleanup_free_ char *plain = join_token_command(t);
    const char *join = strstr(plain, "--join");

    if (join == NULL) {
        return TAKE_PTR(plain);
    }
    return xasprintf("%.*s%s%s%s", (int)(join - plain), plain, takes_site ? "--services-from-store " : "", flags, join);
}

/* Only the command goes to standard output, so that a script can run it. */
static void print_token(
    const struct cli *cli, const struct join_token *t, uint64_t ttl_ms, bool has_groups)
{
    static const char *const advice[JOIN_KIND_END] = {
        "Run this on each new member. Keep it secret: a member may do everything.",
        "Run this on each new host.",
        "The user runs this once. It ends the user's previous certificate.",
        "Run this on each new relay. Keep it secret: a relay may do everything."};
    _cleanup_free_ char *flags = t->kind == JOIN_MEMBER ? cluster_options_flags(cli, NULL) : xstrdup("");
    _cleanup_free_ char *text = join_token_format(t), *command = token_command(t, has_groups, flags);
    const struct digest digest = cert_token_digest(t);
    json_auto_t *object = json_pack("{s:s, s:s, s:s}", "token", text, "command", command, "id", digest_id(&digest).text);

    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(object);
    } else {
        (void)fprintf(stderr, "%s The token is valid for %s.\n", advice[t->kind],
            text_age((int64_t)ttl_ms).text);
        if (t->kind == JOIN_USER && tunnel_is_used()) {
            _cleanup_free_ char *hosts = tunnel_hosts();

            (void)fprintf(stderr, "To reach the store as you do, the user adds: --ssh %s\n", hosts);
        }
        (void)puts(command);
    }
}

static int run_create(struct cli *cli, const struct args *args)
{
    enum join_kind kind = args_has(args, FLAG_AGENT) ? JOIN_AGENT
        : args_has(args, FLAG_FOR)                   ? JOIN_USER
        : args_has(args, FLAG_RELAY)                 ? JOIN_RELAY
                                                     : JOIN_MEMBER;
    uint64_t ttl_ms = JOIN_TOKEN_TTL_S * UINT64_C(1000), silence_ms = 0;
    json_auto_t *prefixes = cmd_split(args_has(args, FLAG_READ) ? args->values[FLAG_READ] : "");
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *relays = NULL, *pin = NULL;
    bool has_groups = args_has(args, FLAG_HOST_GROUPS);
    int r = check_flags(args, &ttl_ms, &silence_ms, &e);

    if (r == 0 && args_has(args, FLAG_SITE)) {
        r = token_pin_make(cli, args, &pin, &e);
    }
    if (r == 0 && args_has(args, FLAG_VIA)) {
        r = find_relays(cli->rpc, args->values[FLAG_VIA], &relays, &e);
    }
    if (r == 0 && args_has(args, FLAG_USER_ROLES)) {
        r = ensure_user(cli->rpc, args->values[FLAG_FOR], args->values[FLAG_USER_ROLES], &e);
    }
    if (r == 0 && has_groups) {
        r = add_groups(cli->rpc, args->values[FLAG_HOST_GROUPS], prefixes, &e);
    }
    if (r == 0 && args_has(args, FLAG_MAY_ANNOUNCE)) {
        r = kind == JOIN_AGENT
            ? catalog_allow_prefixes(args->values[FLAG_MAY_ANNOUNCE], prefixes, &e)
            : err_set(&e, -EINVAL, "--announce needs --agent: a member may announce any service");
    }
    if (silence_ms != 0) {
        (void)json_array_append_new(
            prefixes, json_sprintf(FLEET_FORGET_AFTER "%" PRIu64 "s", (silence_ms + 999) / 1000));
    }
    if (r == 0) {
        r = token_create(cli->rpc, kind,
            json_pack("{s:o, s:s, s:O}", "ttl", v3_from_uint(ttl_ms / 1000), "user",
                kind == JOIN_USER ? args->values[FLAG_FOR] : "", "read", prefixes),
            &token, &e);
    }
    if (r != 0 && e.cause == DECREE_EUSER_NOT_FOUND) {
        err_prefix(
            &e, "give --role ROLE, or add the user first (decree user add %s --no-password)", args->values[FLAG_FOR]);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (kind == JOIN_AGENT && !args_has(args, FLAG_READ) && !has_groups) {
        hint_printf(stderr,
            "Without --read PREFIX a host may read no keys, until you run: decree hosts grant HOST "
            "PREFIX\n");
    }
    v3_for_each (prefix, prefixes) {
        wide_grant_check_prefix(json_string_value(prefix), "run: decree token revoke TOKEN");
    }
    if (args_has(args, FLAG_PRINT_VALUE)) {
        _cleanup_password_ char *text = join_token_format(&token);

        return login_print(cli, text);
    }
    token.relays = TAKE_PTR(relays);
    token.pin = TAKE_PTR(pin);
    print_token(cli, &token, ttl_ms, has_groups);
    return EXIT_DONE;
}

/* Moves the roles of groups from "read" to "groups". */
static void separate_groups(json_t *token)
{
    json_auto_t *groups = json_array(), *prefixes = json_array();

    v3_for_each (prefix, json_object_get(token, "read")) {
        if (groups_of_role(prefix)[0] != '\0') {
            (void)json_array_append_new(groups, json_string(groups_of_role(prefix)));
        } else {
            (void)json_array_append(prefixes, prefix);
        }
    }
    if (json_array_size(groups) > 0) {
        (void)json_object_set(token, "groups", groups);
        (void)json_object_set(token, "read", prefixes);
    }
}

int token_list(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    int r = rpc_call(rpc, V3_READ, "/auth/token/list", json_object(), ret, reterr);

    v3_for_each (token, r == 0 ? json_object_get(*ret, "tokens") : NULL) {
        separate_groups(token);
    }
    return r;
}

void token_print_list(const json_t *reply, FILE *out)
{
    _cleanup_table_ struct table *table = NULL;
    bool has_groups = false;

    v3_for_each (token, json_object_get(reply, "tokens")) {
        has_groups = has_groups || json_object_get(token, "groups") != NULL;
    }
    table = table_new(has_groups ? "ID|KIND|ENDS IN|USER OR PREFIXES|GROUPS"
                                 : "ID|KIND|ENDS IN|USER OR PREFIXES");
    v3_for_each (token, json_object_get(reply, "tokens")) {
        _cleanup_free_ char *prefixes = cmd_join(json_object_get(token, "read"), ",");
        _cleanup_free_ char *groups = cmd_join(json_object_get(token, "groups"), ",");

        table_addf(table, "%s", v3_text(token, "id"));
        table_addf(table, "%s", v3_text(token, "kind"));
        table_addf(table, "%s", text_age((int64_t)(v3_uint(token, "ttl") * 1000)).text);
        table_addf(table, "%s%s", v3_text(token, "user"), prefixes);
        if (has_groups) {
            table_addf(table, "%s", groups);
        }
    }
    table_print(table, out);
}

static int run_list(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    int r = token_list(cli->rpc, &reply, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(reply);
    } else {
        token_print_list(reply, stdout);
    }
    return EXIT_DONE;
}

static int run_revoke(struct cli *cli, const struct args *args)
{
    _cleanup_join_token_ struct join_token token = {0};
    bool is_token = join_token_parse(args->words[0], &token, NULL) == 0;
    struct digest digest = cert_token_digest(&token);

    return cmd_change(cli, "/auth/token/revoke",
        json_pack("{s:s}", "id", is_token ? digest_id(&digest).text : args->words[0]),
        "The token is revoked. Hosts that have joined with it stay.\n");
}

const struct command cmd_token_create = {
    .name = "token create",
    .summary = "print the command with which a member, relay, agent or user joins",
    .details = "For a cluster that was started with decreed --secure. Any number of hosts can\n"
               "join with a token until it ends; a user's token works once. The token is the\n"
               "last word of the command, and the field \"token\" of -o json.\n",
    .flags = {FLAG(AGENT), FLAG(HOST_GROUPS), FLAG(SITE), FLAG(READ), FLAG(MAY_ANNOUNCE), FLAG(FORGET_AFTER),
        FLAG(VIA), FLAG(RELAY), FLAG(FOR), FLAG(USER_ROLES), FLAG(PRINT_VALUE), FLAG(TTL)},
    .run = run_create,
};

const struct command cmd_token_list = {
    .name = "token list",
    .summary = "list the valid tokens for joining, without their secrets",
    .run = run_list,
};

const struct command cmd_token_revoke = {
    .name = "token revoke",
    .usage = "ID|TOKEN",
    .summary = "end a token for joining now",
    .run = run_revoke,
};
