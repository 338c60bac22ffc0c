/* The list of members as JSON, searches in it, and the texts for adding and changing members. The
 * commands "member …" and "status" use these functions. */
#include "member.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "address.h"
#include "buf.h"
#include "cluster_options.h"
#include "fleet_pages.h"
#include "groups.h"
#include "site_keys.h"
#include "table.h"

int member_list(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(rpc, V3_READ, "/cluster/member/list", json_pack("{s:b}", "linearizable", 1),
        &reply, reterr);
    json_t *members = json_object_get(reply, "members");

    if (r == 0) {
        *ret = members != NULL ? json_incref(members) : json_array();
    }
    return r;
}

const json_t *member_by_id(const json_t *members, uint64_t id)
{
    v3_for_each (member, members) {
        if (v3_uint(member, "ID") == id) {
            return member;
        }
    }
    return NULL;
}

static bool parse_id(const char *word, uint64_t *ret)
{
    char *end;

    errno = 0;
    *ret = strtoull(word, &end, 16);
    return end != word && *end == 0 && errno == 0 && word[0] != '-' && word[0] != '+';
}

int member_resolve(const json_t *members, const char *word, const json_t *without,
    const json_t **ret, struct err *reterr)
{
    const json_t *found = NULL;
    bool has_unstarted = false;
    uint64_t id;
    size_t n = 0;

    v3_for_each (member, members) {
        has_unstarted = has_unstarted || !member_is_started(member);
        if (member != without && strcmp(v3_text(member, "name"), word) == 0) {
            found = member;
            n++;
        }
    }
    if (n > 1) {
        return err_set(reterr, -EINVAL,
            "%zu members have the name \"%s\": give the id instead (decree member list)", n, word);
    }
    if (found == NULL && parse_id(word, &id)) {
        found = member_by_id(members, id);
    }
    if (found == NULL || found == without) {
        return err_set(reterr, -EINVAL,
            "there is no member \"%s\": give a name or an id from decree member list%s", word,
            has_unstarted ? "; a member has no name until it is started" : "");
    }
    *ret = found;
    return 0;
}

bool member_has_url(const json_t *member, const char *field, const json_t *url)
{
    v3_for_each (own, json_object_get(member, field)) {
        if (json_equal(own, url)) {
            return true;
        }
    }
    return false;
}

const json_t *member_by_urls(const json_t *members, const json_t *urls)
{
    v3_for_each (member, members) {
        v3_for_each (url, urls) {
            if (member_has_url(member, "peerURLs", url)) {
                return member;
            }
        }
    }
    return NULL;
}

int member_urls(const struct args *args, json_t **ret, struct err *reterr)
{
    *ret = cmd_split(args_has(args, FLAG_PEER_URLS) ? args->values[FLAG_PEER_URLS] : "");
    for (size_t i = 0; i < json_array_size(*ret); i++) {
        _cleanup_free_ char *url = xstrdup(json_string_value(json_array_get(*ret, i)));

        address_drop_slash(url);
        (void)json_string_set(json_array_get(*ret, i), url);
    }
    return json_array_size(*ret) > 0
        ? 0
        : err_set(reterr, -EINVAL,
              "--peer-urls is missing: write https://HOST:2380, or http://HOST:2380 without TLS; several URLs with commas");
}

static void add_pairs(struct strbuf *out, const char *name, const json_t *urls)
{
    v3_for_each (url, urls) {
        strbuf_printf(out, "%s%s=%s", out->len != 0 ? "," : "", name, json_string_value(url));
    }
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
static bool print_join(
    struct cli *cli, enum join_kind kind, const struct member_start *s, const char *flags, FILE *out)
{
    _cleanup_free_ char *urls = cmd_join(s->urls, ",");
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
        command, s->name, urls);
    return true;
}

void member_print_start(struct cli *cli, struct member_start s, FILE *out)
{
    const json_t *urls = s.urls, *members = s.members;
    const char *name = s.name;
    _cleanup_strbuf_ struct strbuf cluster = {0};
    _cleanup_free_ char *own = cmd_join(urls, ","), *flags = NULL;
    const char *first = json_string_value(json_array_get(urls, 0));
    enum join_kind kind = JOIN_MEMBER;
    int host_len;

    add_pairs(&cluster, name, urls);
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
    if (print_join(cli, kind, &s, flags, out)) {
        return;
    }
    host_len = (int)(strrchr(first, ':') - first); /* "http://HOST" */
    text_printf(out,
        "DECREE_NAME=\"%s\"\nDECREE_INITIAL_CLUSTER=\"%s\"\n"
        "DECREE_INITIAL_ADVERTISE_PEER_URLS=\"%s\"\nDECREE_INITIAL_CLUSTER_STATE=\"existing\"\n\n"
        "Start it on its host with an empty data directory:\n\n"
        "    decreed --name %s --data-dir /var/lib/decree --initial-cluster-state existing \\\n"
        "        --listen-client-urls %.*s:2379 --listen-peer-urls %s \\\n"
        "        %s--initial-cluster %s%s\n",
        name, strbuf_cstr(&cluster), own, name, host_len, first, own, flags, strbuf_cstr(&cluster),
        took_site(cli, s.predecessor) ? " --services-from-store" : "");
}

/* Advice for the refusals of member changes. */
static const char *advice(int code)
{
    static const struct {
        int code;
        const char *advice;
    } table[] = {
        {DECREE_EPEER_URL_EXISTS,
            "a member has this URL already (decree member list): remove it first, or replace it "
            "with decree member replace"},
        {DECREE_EBAD_PEER_URLS,
            "each URL must be http://HOST:PORT or https://HOST:PORT, and 0.0.0.0 is no host; with "
            "--secure only https://; at most 1024 bytes together"},
        {DECREE_ENOT_ENOUGH_STARTED,
            "the started members would no longer be a majority: first start or remove the "
            "unstarted members (decree member list). The last member cannot be removed"},
        {DECREE_EUNHEALTHY,
            "nothing was done: a voter does not answer, and the change could cost the cluster its "
            "majority. decree member replace replaces a dead voter"},
        {DECREE_ELEARNER_NOT_READY,
            "the learner is not started, does not answer, or is behind (decree status): repeat the "
            "command later"},
        {DECREE_ENOT_LEARNER, "this member is a voter already, or a relay, which never votes"},
        {DECREE_EBAD_TRANSFEREE, "only a voter can lead: see decree member list -o table"},
        {DECREE_ETOO_MANY_LEARNERS, "promote or remove the learner in decree member list first"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        if (table[i].code == code) {
            return table[i].advice;
        }
    }
    return NULL;
}

int member_fail(int outcome, const struct err *e)
{
    int code = cmd_fail(outcome, e);
    const char *more = outcome > 0 ? advice(e->cause) : NULL;

    if (more != NULL) {
        (void)fprintf(stderr, "  %s\n", more);
    }
    return code;
}
