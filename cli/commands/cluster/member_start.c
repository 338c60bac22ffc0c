/* Prints the command that starts a new member. */
#include <stdio.h>
#include <string.h>

#include "buf.h"
#include "cluster_options.h"
#include "fleet_pages.h"
#include "groups.h"
#include "join_commands.h"
#include "member.h"
#include "shell_word.h"
#include "site_keys.h"
#include "table.h"

/* The value of --initial-cluster. */
struct initial_cluster {
    struct strbuf plain, for_shell;
};

static void initial_cluster_deinit(struct initial_cluster *p)
{
    strbuf_deinit(&p->plain);
    strbuf_deinit(&p->for_shell);
}

static void add_pairs(struct initial_cluster *out, const char *name, const json_t *urls)
{
    _cleanup_free_ char *name_word = shell_word(name);

    v3_for_each (url, urls) {
        const char *comma = out->plain.len != 0 ? "," : "";
        _cleanup_free_ char *url_word = shell_word(json_string_value(url));

        strbuf_printf(&out->plain, "%s%s=%s", comma, name, json_string_value(url));
        strbuf_printf(&out->for_shell, "%s%s=%s", comma, name_word, url_word);
    }
}

/* A shell and systemd's EnvironmentFile= read the line alike. */
static void print_variable(FILE *out, const char *name, const char *value)
{
    _cleanup_strbuf_ struct strbuf escaped = {0};

    for (; *value != '\0'; value++) {
        if (strchr("\"$`\\", *value) != NULL) {
            strbuf_append_char(&escaped, '\\');
        }
        strbuf_append_char(&escaped, *value);
    }
    text_printf(out, "%s=\"%s\"\n", name, strbuf_cstr(&escaped));
}

/* Has the host agreed to services from the store? Its record outlives it. */
static bool took_site(struct cli *cli, const char *host)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err e = {0};
    const struct host_record *record;

    (void)fleet_read(cli, host, &fleet, &e);
    record = fleet_find(&fleet, host);
    return record != NULL && record->head.takes_site;
}

/* The roles of the host's groups, for a token. The caller's. */
static json_t *group_roles(struct rpc *rpc, const char *host)
{
    json_auto_t *hosts = NULL;
    _cleanup_err_ struct err e = {0};
    json_t *roles = json_array();

    (void)groups_read_hosts(rpc, &hosts, &e);
    v3_for_each (group, json_object_get(hosts, host)) {
        (void)json_array_append_new(
            roles, json_sprintf(SITE_GROUP_ROLE "%s", json_string_value(group)));
    }
    return roles;
}

/* Returns false unless the cluster has its own CA. Groups and values belong to a name, so only a
 * successor with another name needs the groups in its token. */
static bool print_join(struct cli *cli, enum join_kind kind, const struct member_start *s,
    const char *flags, FILE *out)
{
    _cleanup_free_ char *urls = cmd_join(s->urls, ",");
    _cleanup_free_ char *name_word = shell_word(s->name), *urls_word = shell_word(urls);
    bool is_renamed = strcmp(s->name, s->predecessor) != 0;
    json_t *request = json_pack("{s:i, s:o}", "ttl", JOIN_TOKEN_TTL_S, "read",
        is_renamed ? group_roles(cli->rpc, s->predecessor) : json_array());
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_free_ char *command = NULL;

    if (token_create(cli->rpc, kind, request, &token, NULL) != 0) {
        return false;
    }
    command = token_command(&token, took_site(cli, s->predecessor), flags);
    text_printf(out,
        "Start it on its host within an hour, with an empty data directory:\n\n"
        "    %s \\\n        --name %s --listen-peer-urls %s\n",
        command, name_word, urls_word);
    return true;
}

static void print_plain_start(struct cli *cli, const struct member_start *s,
    struct initial_cluster *cluster, const char *flags, FILE *out)
{
    const char *first = json_string_value(json_array_get(s->urls, 0));
    int host_len = (int)(strrchr(first, ':') - first); /* "http://HOST" */
    _cleanup_free_ char *client = xasprintf("%.*s:2379", host_len, first);
    _cleanup_free_ char *urls = cmd_join(s->urls, ",");
    _cleanup_free_ char *name_word = shell_word(s->name), *urls_word = shell_word(urls);
    _cleanup_free_ char *client_word = shell_word(client);

    print_variable(out, "DECREE_NAME", s->name);
    print_variable(out, "DECREE_INITIAL_CLUSTER", strbuf_cstr(&cluster->plain));
    print_variable(out, "DECREE_INITIAL_ADVERTISE_PEER_URLS", urls);
    print_variable(out, "DECREE_INITIAL_CLUSTER_STATE", "existing");
    text_printf(out,
        "\nStart it on its host with an empty data directory:\n\n"
        "    decreed --name %s --data-dir /var/lib/decree --initial-cluster-state existing \\\n"
        "        --listen-client-urls %s --listen-peer-urls %s \\\n"
        "        %s--initial-cluster %s%s\n",
        name_word, client_word, urls_word, flags, strbuf_cstr(&cluster->for_shell),
        took_site(cli, s->predecessor) ? " --services-from-store" : "");
}

void member_print_start(struct cli *cli, struct member_start s, FILE *out)
{
    const json_t *urls = s.urls, *members = s.members;
    _cleanup_(initial_cluster_deinit) struct initial_cluster cluster = {0};
    _cleanup_free_ char *flags = NULL;
    enum join_kind kind = JOIN_MEMBER;

    add_pairs(&cluster, s.name, urls);
    v3_for_each (member, members) {
        const json_t *theirs = json_object_get(member, "peerURLs");

        if (member_is_relay(member)) {
            kind = member_has_url(member, "peerURLs", json_array_get(urls, 0)) ? JOIN_RELAY : kind;
            continue; /* a new member would wait for a dead relay */
        }
        /* An unstarted member cannot answer the new member. */
        if (member_is_started(member) && !json_equal(theirs, urls)) {
            add_pairs(&cluster, v3_text(member, "name"), theirs);
        }
    }
    flags = kind == JOIN_MEMBER ? cluster_options_flags(cli, s.old) : xstrdup("");
    if (!print_join(cli, kind, &s, flags, out)) {
        print_plain_start(cli, &s, &cluster, flags, out);
    }
}
