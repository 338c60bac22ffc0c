/* alarm list, alarm disarm, compact, defrag, log-level. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster_commands.h"
#include "log.h"
#include "member.h"
#include "table.h"

/* Prints the alarm as etcdctl does. */
static void print_alarm(const json_t *alarm)
{
    const char *type = v3_text(alarm, "alarm");

    text_printf(stdout, "memberID:%" PRIu64 " alarm:%s\n", v3_uint(alarm, "memberID"),
        type[0] != 0 ? type : "NONE");
}

/* The table has names, since etcdctl's words have decimal ids, which no other output shows. */
static void print_alarm_table(struct cli *cli, const json_t *alarms)
{
    _cleanup_table_ struct table *t = table_new("ALARM|NAME|ID");
    json_auto_t *members = NULL;

    (void)member_list(cli->rpc, &members, NULL); /* without a quorum there are no names */
    v3_for_each (alarm, alarms) {
        uint64_t id = v3_uint(alarm, "memberID");
        const json_t *member = member_by_id(members, id);

        table_add(t, bytes_str(v3_text(alarm, "alarm")), 0);
        table_add(t, bytes_str(member != NULL ? v3_text(member, "name") : "-"), 0);
        table_addf(t, "%" PRIx64, id);
    }
    table_print(t, stdout);
}

static int run_alarm_list(struct cli *cli, const struct args *args _unused_)
{
    json_auto_t *reply = NULL;
    int r =
        cmd_call(cli, V3_READ, "/maintenance/alarm", json_pack("{s:s}", "action", "GET"), &reply);

    if (r != 0) {
        return r;
    }
    if (cli->format == OUTPUT_JSON) {
        /* printed already */
    } else if (cmd_wants_table(cli)) {
        print_alarm_table(cli, json_object_get(reply, "alarms"));
    } else {
        v3_for_each (alarm, json_object_get(reply, "alarms")) {
            print_alarm(alarm);
        }
    }
    return json_array_size(json_object_get(reply, "alarms")) != 0 ? EXIT_SAID_NO : EXIT_DONE;
}

static int disarm(struct cli *cli, const json_t *alarm, struct err *reterr)
{
    json_t *request = json_pack("{s:s, s:O*, s:s}", "action", "DEACTIVATE", "memberID",
        json_object_get(alarm, "memberID"), "alarm", v3_text(alarm, "alarm"));

    return rpc_call(cli->rpc, V3_WRITE, "/maintenance/alarm", request, NULL, reterr);
}

static int run_alarm_disarm(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    int r = rpc_call(
        cli->rpc, V3_READ, "/maintenance/alarm", json_pack("{s:s}", "action", "GET"), &reply, &e);

    v3_for_each (alarm, json_object_get(reply, "alarms")) {
        r = r == 0 ? disarm(cli, alarm, &e) : r;
        if (r == 0 && cli->format != OUTPUT_JSON) {
            print_alarm(alarm);
        }
    }
    if (r == 0 && cli->format == OUTPUT_JSON) {
        cmd_print_json(reply);
    }
    return r == 0 ? EXIT_DONE : cmd_fail(r, &e);
}

/* Gets the present revision from the quorum. */
static int current_revision(struct cli *cli, int64_t *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(cli->rpc, V3_READ, "/kv/range",
        json_pack("{s:s, s:b}", "key", "AA==", "count_only", 1), &reply, reterr);

    *ret = v3_revision(reply);
    return r;
}

static int run_compact(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    int64_t revision;
    int r = args->n_words != 0 ? revision_parse(args->words[0], &revision, &e)
                               : current_revision(cli, &revision, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = rpc_call(cli->rpc, V3_WRITE, "/kv/compaction",
        json_pack("{s:o}", "revision", v3_from_int(revision)), &reply, &e);
    if (r == V3_REFUSED && e.cause == DECREE_ECOMPACTED) {
        /* The leader compacts by itself, perhaps just now. A daily job must not fail because of
         * that. */
        if (cli->format != OUTPUT_JSON) {
            (void)printf(
                "nothing to do: revision %" PRId64 " has already been compacted\n", revision);
        }
        return EXIT_DONE;
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, TAKE_PTR(reply), "compacted revision %" PRId64 "\n", revision);
}

static int run_log_level(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];
    _cleanup_err_ struct err e = {0};
    json_t *reply;
    enum log_level level;
    int r;

    if (log_level_parse(name, &level) < 0) {
        return cmd_fail(
            err_set(&e, -EINVAL, "\"%s\" is not one of %s", name, cmd_log_level.usage), &e);
    }
    r = cmd_call(cli, V3_WRITE, "/maintenance/log-level", json_pack("{ss}", "level", name), &reply);
    if (r != 0) {
        return r;
    }
    json_decref(reply);
    if (cli->format != OUTPUT_JSON) {
        text_printf(stdout, "the member at %s logs at level %s until it starts again\n",
            rpc_endpoint(cli->rpc), name);
    }
    return EXIT_DONE;
}

const struct command cmd_alarm_list = {
    .name = "alarm list",
    .summary = "list the active alarms; exits with 1 when there are any",
    .details = "NOSPACE: a member has reached its quota. Writes are refused until there is room:\n"
               "delete keys with decree del. Then the alarm ends by itself. CORRUPT: the data of\n"
               "a member differs from the majority. Writes are refused until this member is\n"
               "replaced and the alarm disarmed. Member 0 means that no majority has equal data.\n"
               "On etcd, NOSPACE needs etcdctl compact, defrag --cluster and alarm disarm.\n",
    .run = run_alarm_list,
};

const struct command cmd_alarm_disarm = {
    .name = "alarm disarm",
    .summary = "clear all alarms; an alarm comes back while its cause remains",
    .run = run_alarm_disarm,
};

const struct command cmd_compact = {
    .name = "compact",
    .usage = "[REVISION]",
    .summary = "forget the history before a revision [the current revision]",
    .details =
        "Frees the memory of overwritten values and deleted keys. The current values\n"
        "stay. Reads and watches from before REVISION are then refused as compacted.\n"
        "The store also compacts by itself. If it has come further, nothing is left to do.\n",
    .run = run_compact,
};

const struct command cmd_defrag = {
    .name = "defrag",
    .summary = "do nothing; for scripts made for etcd",
    .details = "The store keeps the keys in memory, gives memory back at each compaction, and\n"
               "reuses its log files. It answers this call without any work.\n",
    .call = {V3_HARMLESS, "/maintenance/defragment",
        .says = "nothing to defragment: compaction gives memory back at once\n"},
};

const struct command cmd_log_level = {
    .name = "log-level",
    .usage = "error|warn|info|debug",
    .summary = "change how much a running member logs",
    .details = "Only the store of the first endpoint that answers is changed, until it starts\n"
               "again. Choose the member with --endpoints.\n",
    .run = run_log_level,
};
