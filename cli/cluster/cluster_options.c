/* Root pastes these options into a shell on another host. So a member can name only the known
 * options, and their values stay single words. */
#include "cluster_options.h"

#include <ctype.h>

#include "ini_file.h"
#include "member.h"
#include "member_options.h"
#include "shell_word.h"
#include "table.h"
#include "this_host.h"

/* ---- reading ---- */

static bool is_one_line(const char *text)
{
    while (*text != '\0' && !iscntrl((unsigned char)*text)) {
        text++;
    }
    return *text == '\0';
}

/* The options for backups are spelled as in the file. A flag accepts neither "on" nor "off". */
static void set_option(json_t *options, const char *name, const char *value)
{
    const bool is_boolean = strcmp(name, this_host_keys[HOST_BACKUP_UNENCRYPTED]) == 0;
    const int truth = is_boolean ? ini_boolean(value) : -1;

    if (truth == 0) {
        (void)json_object_del(options, name);
        return;
    }
    (void)json_object_set_new(options, name, json_string(truth == 1 ? "yes" : value));
}

json_t *cluster_options_parse(const json_t *reply)
{
    const json_t *pairs = json_object_get(reply, "options");
    json_t *options = json_object();

    for (size_t i = json_array_size(pairs); i-- > 0;) {
        const char *pair = json_string_value(json_array_get(pairs, i));
        const char *sign = pair != NULL ? strchr(pair, '=') : NULL;
        _cleanup_free_ char *name = sign != NULL ? xstrndup(pair, (size_t)(sign - pair)) : NULL;

        if (name != NULL && member_option_is_shared(name) && is_one_line(sign)) {
            set_option(options, name, sign + 1);
        }
    }
    return options;
}

/* The store's user may be unable to read the file. */
static void add_own_file(const struct this_host *host, json_t *options)
{
    for (enum host_setting id = 0; id < HOST_SETTINGS; id++) {
        const char *value = this_host_setting(host, id);

        if (value != NULL && member_option_is_shared(this_host_keys[id])) {
            set_option(options, this_host_keys[id], value);
        }
    }
}

/* NULL if no URL answers. */
static json_t *ask(const struct cli *cli, const json_t *urls)
{
    json_auto_t *rows = rpc_ask_each(cli->rpc, RPC_MEMBER_FACTS, urls, V3_TIMEOUT_MS);

    v3_for_each (row, rows) {
        if (json_object_get(row, "status") != NULL) {
            return cluster_options_parse(json_object_get(row, "status"));
        }
    }
    return NULL;
}

json_t *cluster_options_read(const struct cli *cli, bool *ret_is_complete)
{
    json_auto_t *urls = json_pack("[s]", rpc_endpoint(cli->rpc));
    json_t *options = ask(cli, urls);

    *ret_is_complete = options != NULL;
    if (options == NULL) {
        options = json_object();
    }
    if (cli->standing == CLI_OF_MEMBER) {
        add_own_file(cli->host, options);
    }
    return options;
}

/* ---- for a new member ---- */

/* A relay has joined without the options. If a relay serves this command, returns the client URLs
 * of the voters, the caller's; else NULL. */
static json_t *voters_behind_relay(const struct cli *cli)
{
    json_auto_t *reply = NULL;
    json_t *members, *urls;
    uint64_t serving_id;

    (void)rpc_call(cli->rpc, V3_READ, "/cluster/member/list", json_object(), &reply, NULL);
    members = json_object_get(reply, "members");
    serving_id = v3_uint(json_object_get(reply, "header"), "member_id");
    if (!member_is_relay(member_by_id(members, serving_id))) {
        return NULL;
    }
    urls = json_array();
    v3_for_each (member, members) {
        if (!member_is_learner(member)) {
            (void)json_array_extend(urls, json_object_get(member, "clientURLs"));
        }
    }
    return urls;
}

char *cluster_options_flags(const struct cli *cli, const json_t *predecessor)
{
    json_auto_t *options = ask(cli, json_object_get(predecessor, "clientURLs"));
    struct strbuf flags = {0};
    bool is_complete = true;
    const json_t *value;
    const char *name;

    if (options == NULL) {
        json_auto_t *voters = voters_behind_relay(cli);

        options = voters != NULL ? ask(cli, voters) : cluster_options_read(cli, &is_complete);
    }
    if (options == NULL) {
        text_printf(stderr,
            "decree: %s is a relay, and no voter tells its options. Copy them from a voter's "
            "decree.conf to the new member, above all backup-hook and quota-backend-bytes\n",
            rpc_endpoint(cli->rpc));
    } else if (!is_complete) {
        text_printf(stderr,
            "decree: %s does not tell its options. Copy them from its "
            "decree.conf to the new member, above all backup-hook and quota-backend-bytes\n",
            rpc_endpoint(cli->rpc));
    }
    json_object_foreach(options, name, value)
    {
        _cleanup_free_ char *word = shell_word(json_string_value(value));

        strbuf_printf(
            &flags, "--%s%c%s ", name, json_string_value(value)[0] == '-' ? '=' : ' ', word);
    }
    return strbuf_take_cstr(&flags);
}

/* ---- differences ---- */

static bool is_same_everywhere(json_t *by_member, const char *name, const json_t *value)
{
    const json_t *options;
    const char *member;

    json_object_foreach(by_member, member, options)
    {
        if (!json_equal(json_object_get(options, name), value)) {
            return false;
        }
    }
    return true;
}

static void print_values(json_t *by_member, const char *name)
{
    const char *member, *separator = "";
    const json_t *options;

    (void)printf("The members differ in %s:", name);
    json_object_foreach(by_member, member, options)
    {
        const char *value = v3_text(options, name);

        text_printf(
            stdout, "%s %s has %s", separator, member, value[0] != '\0' ? value : "the default");
        separator = ",";
    }
    (void)puts(".");
}

void cluster_options_print_differences(json_t *by_member)
{
    json_auto_t *all = json_object();
    bool has_printed = false;
    const char *name;
    json_t *value;

    json_object_foreach(by_member, name, value)
    {
        (void)json_object_update(all, value);
    }
    json_object_foreach(all, name, value)
    {
        if (!is_same_everywhere(by_member, name, value)) {
            print_values(by_member, name);
            has_printed = true;
        }
    }
    if (has_printed) {
        (void)puts("Give each member the same lines in decree.conf, and restart one member after "
                   "the other.\n");
    }
}
