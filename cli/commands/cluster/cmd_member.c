/* member list, add, remove, update and promote, move-leader. The output has etcdctl's words. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster_commands.h"
#include "member.h"
#include "member_removal.h"
#include "table.h"

static uint64_t cluster_of(const json_t *reply)
{
    return v3_uint(json_object_get(reply, "header"), "cluster_id");
}

/* ---- list ---- */

static void add_member(const struct cli *cli, struct table *t, const json_t *member)
{
    _cleanup_free_ char *peers = cmd_join(json_object_get(member, "peerURLs"), ",");
    _cleanup_free_ char *clients = cmd_join(json_object_get(member, "clientURLs"), ",");
    const char *name = v3_text(member, "name");
    bool learner = member_is_learner(member);

    if (!cmd_wants_table(cli)) {
        text_printf(stdout, "%" PRIx64 ", %s, %s, %s, %s, %s\n", v3_uint(member, "ID"),
            name[0] != 0 ? "started" : "unstarted", name, peers, clients,
            learner ? "true" : "false");
        return;
    }
    table_addf(t, "%" PRIx64, v3_uint(member, "ID"));
    table_add(t, bytes_str(name[0] != 0 ? name : "(not started)"), 0);
    table_add(t, bytes_str(peers), 0);
    table_add(t, bytes_str(clients), 0);
    table_addf(t, "%s", member_is_relay(member) ? "relay" : learner ? "learner" : "voter");
}

static void print_members(const struct cli *cli, const json_t *reply)
{
    _cleanup_table_ struct table *t = table_new("ID|NAME|PEERS|CLIENTS|ROLE");

    v3_for_each (member, json_object_get(reply, "members")) {
        add_member(cli, t, member);
    }
    if (cmd_wants_table(cli)) {
        table_print(t, stdout);
    }
}

/* ---- add ---- */

/* The new member finds itself in the initial cluster by its name, so the name must be unused. */
static int check_name(struct cli *cli, const char *name, struct err *reterr)
{
    json_auto_t *members = NULL;
    int r = member_list(cli->rpc, &members, reterr);

    v3_for_each (member, members) {
        if (strcmp(v3_text(member, "name"), name) == 0) {
            return err_set(reterr, -EINVAL,
                "member %" PRIx64 " has the name \"%s\" already: give the new member another name, "
                "or replace the old member with decree member replace",
                v3_uint(member, "ID"), name);
        }
    }
    return r;
}

static int run_add(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *urls = NULL, *reply = NULL;
    bool is_relay = args_has(args, FLAG_RELAY);
    int r = member_urls(args, &urls, &e);

    if (r == 0) {
        r = check_name(cli, args->words[0], &e);
    }
    if (r == 0) {
        r = rpc_call(cli->rpc, V3_WRITE, "/cluster/member/add",
            json_pack("{s:O, s:b, s:o*}", "peerURLs", urls, "isLearner",
                is_relay || args_has(args, FLAG_LEARNER), "isRelay", is_relay ? json_true() : NULL),
            &reply, &e);
    }
    if (r == 0 && is_relay && !member_is_relay(json_object_get(reply, "member"))) {
        r = err_set(&e, V3_REFUSED,
            "this server knows no relays, and has added a learner: run decree member remove "
            "%" PRIx64 ", and upgrade all members",
            v3_uint(json_object_get(reply, "member"), "ID"));
    }
    if (r != 0) {
        return member_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(reply);
    } else {
        (void)printf("Member %" PRIx64 " added to cluster %" PRIx64 "\n\n",
            v3_uint(json_object_get(reply, "member"), "ID"), cluster_of(reply));
        member_print_start(cli,
            (struct member_start){
                args->words[0], args->words[0], urls, json_object_get(reply, "members"), NULL},
            stdout);
    }
    return EXIT_DONE;
}

/* ---- remove, promote and update ---- */

/* Sends the id of the member in the first argument, and its new URLs unless they are NULL. */
static int change(
    struct cli *cli, const struct args *args, const char *path, json_t *urls, const char *what)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *members = NULL, *reply = NULL;
    const json_t *member = NULL;
    int r = member_list(cli->rpc, &members, &e);

    r = r != 0 ? r : member_resolve(members, args->words[0], NULL, &member, &e);
    if (r == 0) {
        r = rpc_call(cli->rpc, V3_WRITE, path,
            json_pack("{s:o, s:O*}", "ID", v3_from_uint(v3_uint(member, "ID")), "peerURLs", urls),
            &reply, &e);
    }
    if (r != 0) {
        return member_fail(r, &e);
    }
    return cmd_say(cli, json_incref(reply), "Member %" PRIx64 " %s cluster %" PRIx64 "\n",
        v3_uint(member, "ID"), what, cluster_of(reply));
}

static int run_remove(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *members = NULL, *reply = NULL;
    const json_t *member = NULL;
    int r = member_list(cli->rpc, &members, &e);

    r = r != 0 ? r : member_resolve(members, args->words[0], NULL, &member, &e);
    if (r == 0 && args_has(args, FLAG_DRY_RUN)) {
        (void)member_removal_announce(cli, member);
        return cmd_say(cli, json_object(), "A dry run: the member stays.\n");
    }
    r = r != 0 ? r : member_removal_run(cli, member, &reply, &e);
    if (r != 0) {
        return member_fail(r, &e);
    }
    return cmd_say(cli, json_incref(reply), "Member %" PRIx64 " removed from cluster %" PRIx64 "\n",
        v3_uint(member, "ID"), cluster_of(reply));
}

static int run_promote(struct cli *cli, const struct args *args)
{
    return change(cli, args, "/cluster/member/promote", NULL, "promoted in");
}

static int run_update(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *urls = NULL;
    int r = member_urls(args, &urls, &e);

    return r != 0 ? cmd_fail(r, &e)
                  : change(cli, args, "/cluster/member/update", urls, "updated in");
}

/* ---- move-leader ---- */

/* Finds the client URL of the leader: only the leader can hand leadership over. */
static int leader_url(struct cli *cli, const json_t *members, const char **ret_url,
    uint64_t *ret_id, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const json_t *leader;
    int r = rpc_call(cli->rpc, V3_READ, "/maintenance/status", json_object(), &reply, reterr);

    if (r != 0) {
        return r;
    }
    *ret_id = v3_uint(reply, "leader");
    leader = member_by_id(members, *ret_id);
    *ret_url = json_string_value(json_array_get(json_object_get(leader, "clientURLs"), 0));
    if (leader == NULL) {
        return err_set(reterr, V3_UNREACHABLE, "there is no leader");
    }
    if (*ret_url == NULL) {
        return err_set(reterr, V3_UNREACHABLE,
            "the client address of the leader %s is unknown; start it with --advertise-client-urls",
            v3_text(leader, "name"));
    }
    return 0;
}

static int transfer(const struct cli *cli, const struct args *args, const char *url, uint64_t to,
    struct err *reterr)
{
    /* By default longer than the leader itself tries. */
    uint64_t timeout_ms = cli->timeout_ms != 0 ? cli->timeout_ms : 10000;
    struct rpc *leader;
    int r = rpc_new(&(struct v3_options){.endpoints = url,
                        .timeout_ms = timeout_ms,
                        .debug = args_has(args, FLAG_DEBUG),
                        .token = cli->token,
                        .tls = cli->tls},
        &leader, reterr);

    if (r == 0) {
        r = rpc_call(leader, V3_WRITE, "/maintenance/transfer-leadership",
            json_pack("{s:o}", "targetID", v3_from_uint(to)), NULL, reterr);
        rpc_free(leader);
    }
    return r;
}

static int run_move_leader(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    const json_t *to = NULL;
    const char *url = NULL;
    json_auto_t *members = NULL;
    uint64_t from = 0, id = 0;
    int r = member_list(cli->rpc, &members, &e);

    if (r == 0) {
        r = member_resolve(members, args->words[0], NULL, &to, &e);
    }
    if (r == 0) {
        id = v3_uint(to, "ID");
        r = leader_url(cli, members, &url, &from, &e);
    }
    if (r == 0) {
        r = transfer(cli, args, url, id, &e);
    }
    if (r != 0) {
        return member_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:o, s:o}", "from", v3_from_uint(from), "to", v3_from_uint(id)),
        "Leadership transferred from %" PRIx64 " to %" PRIx64 "\n", from, id);
}

const struct command cmd_member_list = {
    .name = "member list",
    .summary = "list the members of the cluster",
    .call = {V3_READ, "/cluster/member/list", .print = print_members},
};

const struct command cmd_member_add = {
    .name = "member add",
    .usage = "NAME --peer-urls URLS",
    .summary = "add a member, and show how to start it",
    .details = "The new member gets its vote when it runs and is in sync; a learner only by\n"
               "decree member promote. To replace a member, see decree help member replace.\n",
    .flags = {FLAG(PEER_URLS), FLAG(LEARNER), FLAG(RELAY)},
    .run = run_add,
};

const struct command cmd_member_remove = {
    .name = "member remove",
    .usage = "NAME|ID",
    .summary = "remove a member for good",
    .details = "It stops by itself and is refused when it comes back. A cluster with its own CA\n"
               "replaces the CA. The command first says which tokens, logins and backups that\n"
               "ends, and afterwards how the member's host can go on as an agent.\n",
    .flags = {FLAG(DRY_RUN)},
    .flag_texts = FLAG_TEXTS({FLAG_DRY_RUN, "only say what the removal would end"}),
    .run = run_remove,
};

const struct command cmd_member_update = {
    .name = "member update",
    .usage = "NAME|ID --peer-urls URLS",
    .summary = "change where a member is reached by the others",
    .flags = {FLAG(PEER_URLS)},
    .run = run_update,
};

const struct command cmd_member_promote = {
    .name = "member promote",
    .usage = "NAME|ID",
    .summary = "make a voter of a learner that is in sync",
    .run = run_promote,
};

const struct command cmd_move_leader = {
    .name = "move-leader",
    .usage = "NAME|ID",
    .summary = "hand leadership over to this member",
    .run = run_move_leader,
};
