/* rollout: the record of each rollout (fleet_keys.h), with the hosts in their turn. rollout resume,
 * retry and abort: give a record another state, and free its slots. A shrunk change has no record:
 * it comes from the reports of the hosts.
 *
 * Agents write the records. So no command changes other keys because of a record: abort leaves the
 * revert to the operator. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "fleet.h"
#include "fleet_keys.h"
#include "lock.h"
#include "reverts.h"
#include "secret_keys.h"
#include "shell_word.h"
#include "table.h"

enum { CELL_WIDTH_MAX = 60, REASON_WIDTH_MAX = 400 };

enum order { ORDER_RESUME, ORDER_RETRY, ORDER_ABORT };

static json_t *turns_of(const json_t *rollout, const char *list)
{
    _cleanup_free_ char *prefix = xasprintf(FLEET_TURNS "%s/%s", v3_text(rollout, "group"), list);

    return lock_range(prefix);
}

static int64_t revision_of(const json_t *rollout, const char *version)
{
    return json_integer_value(json_array_get(json_object_get(rollout, version), 0));
}

static bool has_state(const json_t *rollout, const char *state)
{
    return strcmp(v3_text(rollout, "state"), state) == 0;
}

static bool is_stopped(const json_t *rollout)
{
    return has_state(rollout, "held") || has_state(rollout, "aborted");
}

/* ---- reading ---- */

/* Works without a majority. */
static int read_range(struct cli *cli, json_t *range_consume, json_t **ret, struct err *reterr)
{
    (void)json_object_set_new(range_consume, "serializable", json_true());
    return rpc_call(cli->rpc, V3_READ, "/kv/range", range_consume, ret, reterr);
}

/* Adds the names of the hosts in a list to the rollout. */
static int read_hosts(struct cli *cli, json_t *rollout, const char *list, struct err *reterr)
{
    json_auto_t *reply = NULL;
    json_t *names = json_array();
    int r = read_range(cli, turns_of(rollout, list), &reply, reterr);

    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *name = NULL;

        (void)v3_bytes(kv, "value", &name);
        (void)json_array_append_new(names, json_string(name));
    }
    (void)json_object_set_new(rollout, list, names);
    return r;
}

/* Returns the record with "group" and "mod_revision", the caller's; or NULL. */
static json_t *parse_rollout(const json_t *kv)
{
    _cleanup_free_ char *key = NULL, *value = NULL;
    struct bytes name = v3_bytes(kv, "key", &key), text = v3_bytes(kv, "value", &value);
    json_auto_t *rollout = json_loadb(value, text.len, 0, NULL);

    if (name.len <= strlen(FLEET_ROLLOUTS) || name.len != strlen(key) ||
        json_object_set_new(rollout, "group", json_string(key + strlen(FLEET_ROLLOUTS))) < 0) {
        return NULL;
    }
    (void)json_object_set_new(rollout, "mod_revision", json_integer(v3_int(kv, "mod_revision")));
    return json_incref(rollout);
}

/* Adds the "keys" of the service to the rollout, from the report of a host. Returns false if the
 * group is deserted: all hosts of the service report other groups, or no host has the service of a
 * site any more. */
static bool find_keys(const struct fleet *f, json_t *rollout)
{
    bool has_moved = false;
    bool has_left_site = json_array_size(f->hosts) > 0 &&
        layered_key_parse(bytes_str(v3_text(rollout, "group"))).group.len > 0;

    for (size_t i = 0; i < json_array_size(f->hosts); i++) {
        const json_t *services = json_object_get(json_array_get(f->hosts, i), "services");

        for (size_t j = 0; j < json_array_size(services); j++) {
            const json_t *s = json_array_get(services, j);

            if (strcmp(v3_text(s, "group"), v3_text(rollout, "group")) == 0) {
                (void)json_object_set(rollout, "keys", json_object_get(s, "keys"));
                (void)json_object_set(rollout, "own", json_object_get(s, "own"));
                (void)json_object_set(rollout, "live", json_object_get(s, "live"));
                return true;
            }
            has_moved = has_moved ||
                (v3_text(s, "group")[0] != '\0' &&
                    strcmp(v3_text(s, "service"), v3_text(rollout, "service")) == 0);
        }
    }
    return !has_moved && !has_left_site;
}

static bool is_named(const struct args *args, const json_t *rollout)
{
    return args->n_words == 0 || strcmp(args->words[0], v3_text(rollout, "service")) == 0 ||
        strcmp(args->words[0], v3_text(rollout, "group")) == 0;
}

static json_t *find_group(const json_t *all, const char *group)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (strcmp(v3_text(json_array_get(all, i), "group"), group) == 0) {
            return json_array_get(all, i);
        }
    }
    return NULL;
}

/* A shrunk change takes the place of its group's record: the command that a shrunk host prints must
 * not resume a refused change. */
static void add_shrunk(const json_t *host, const struct args *args, json_t *all)
{
    v3_for_each (s, json_object_get(host, "services")) {
        const char *group = v3_text(s, "group");

        if (has_state(s, "shrunk") && v3_bool(host, "alive") && group[0] == '/' &&
            is_named(args, s) && find_group(all, group) == NULL) {
            (void)json_array_append_new(all,
                json_pack(
                    "{s:s, s:s, s:s, s:b, s:[Iii], s:[Iii], s:s, s:s, s:O*, s:O*, s:[], s:[]}",
                    "group", group, "service", v3_text(s, "service"), "state", "held", "shrunk",
                    true, "change", (json_int_t)v3_int(s, "revision"), 0, 0, "base",
                    (json_int_t)v3_int(s, "rendered_revision"), 0, 0, "host", v3_text(host, "host"),
                    "reason", v3_text(s, "error"), "keys", json_object_get(s, "keys"), "live",
                    json_object_get(s, "live"), "slots", "queue"));
        }
    }
}

/* Appends the rollouts under way; if args has a word, only for this service or group. */
static int read_rollouts(struct cli *cli, const struct args *args, json_t *all, struct err *reterr)
{
    json_auto_t *reply = NULL;
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err ignored = {0};
    const json_t *kvs;
    int r;

    /* A user who may not read the reports sees deserted groups too. */
    (void)fleet_read(cli, NULL, &fleet, &ignored);
    v3_for_each (host, fleet.hosts) {
        add_shrunk(host, args, all);
    }
    r = read_range(cli, lock_range(FLEET_ROLLOUTS), &reply, reterr);
    kvs = json_object_get(reply, "kvs");
    for (size_t i = 0; r == 0 && i < json_array_size(kvs); i++) {
        json_auto_t *rollout = parse_rollout(json_array_get(kvs, i));

        if (rollout == NULL || !is_named(args, rollout) ||
            find_group(all, v3_text(rollout, "group")) != NULL) {
            continue;
        }
        r = read_hosts(cli, rollout, "slots", reterr);
        r = r == 0 ? read_hosts(cli, rollout, "queue", reterr) : r;
        if ((find_keys(&fleet, rollout) && (is_stopped(rollout) || has_state(rollout, "trying"))) ||
            json_array_size(json_object_get(rollout, "slots")) > 0 ||
            json_array_size(json_object_get(rollout, "queue")) > 0) {
            (void)json_array_append(all, rollout);
        }
    }
    return r;
}

/* ---- showing ---- */

static char *describe(const json_t *rollout)
{
    const json_t *slots = json_object_get(rollout, "slots");
    size_t n_queued = json_array_size(json_object_get(rollout, "queue"));
    struct strbuf text = {0};

    if (is_stopped(rollout) && v3_text(rollout, "reason")[0] != '\0') {
        return xasprintf("%s refused: %s", v3_text(rollout, "host"), v3_text(rollout, "reason"));
    }
    if (n_queued > 0) {
        strbuf_printf(&text, "%zu queued; ", n_queued);
    }
    strbuf_append_str(&text, json_array_size(slots) > 0 ? "in turn:" : "no host is in its turn");
    v3_for_each (name, slots) {
        strbuf_printf(&text, " %s", json_string_value(name));
    }
    return strbuf_take_cstr(&text);
}

static void print_rollouts(const json_t *all, FILE *out)
{
    _cleanup_table_ struct table *t = table_new("GROUP|STATE|FROM|TO|HOSTS");

    v3_for_each (rollout, all) {
        _cleanup_free_ char *hosts = describe(rollout);

        table_add(t, bytes_str(v3_text(rollout, "group")), 0);
        table_add(t, bytes_str(v3_text(rollout, "state")), CELL_WIDTH_MAX);
        table_addf(t, "%" PRId64, revision_of(rollout, "base"));
        table_addf(t, "%" PRId64, revision_of(rollout, "change"));
        /* A reason ends with the remedy. */
        table_add(t, bytes_str(hosts), is_stopped(rollout) ? REASON_WIDTH_MAX : CELL_WIDTH_MAX);
    }
    table_print(t, out);
}

static void print_ways_out(const json_t *rollout)
{
    const json_t *hold = json_object_get(rollout, "hold");
    _cleanup_free_ char *group = shell_word(v3_text(rollout, "group"));
    const char *keys = v3_text(hold, "names");
    bool has_templates = v3_bool(hold, "templates");

    if (hold == NULL || !has_state(rollout, "held")) {
        return;
    }
    text_printf(stdout, "\n%s: correct or revert %s%s%s. Or run one of:\n",
        v3_text(rollout, "service"), has_templates ? "the templates" : "",
        has_templates && keys[0] != '\0' ? ", " : "", keys);
    text_printf(
        stdout, "    decree rollout retry %s    # another host tries the present values\n", group);
    text_printf(
        stdout, "    decree rollout resume %s   # the change is good: the others take it\n", group);
    text_printf(stdout, "    decree rollout abort %s    # prints how to revert it\n", group);
}

static int run_rollout(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *all = json_array();
    int r = read_rollouts(cli, args, all, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *result = json_pack("{s:O}", "rollouts", all);

        cmd_print_json(result);
    } else if (json_array_size(all) > 0) {
        print_rollouts(all, stdout);
        v3_for_each (rollout, all) {
            print_ways_out(rollout);
        }
    } else {
        (void)printf("No rollout is under way.\n");
    }
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (is_stopped(json_array_get(all, i))) {
            return EXIT_SAID_NO;
        }
    }
    return EXIT_DONE;
}

/* ---- orders ---- */

/* The record with the order, the caller's. The agents draw the consequences (rollout_record.c). */
static char *record_with(const json_t *rollout, enum order order)
{
    static const char *const states[] = {"resumed", "withdrawn", "aborted"};
    static const char *const kept[] = {"service", "change", "base", "host", "reason", "accepted",
        "stamps", "proven", "trial", "hold"};
    json_auto_t *record = json_pack("{s:I, s:s, s:b}", "keep",
        (json_int_t)(order == ORDER_ABORT ? revision_of(rollout, "base") : 0), "state",
        states[order], "retry", order == ORDER_RETRY);

    for (size_t i = 0; i < ARRAY_SIZE(kept); i++) {
        (void)json_object_set(record, kept[i], json_object_get(rollout, kept[i]));
    }
    return json_dumps(record, JSON_COMPACT);
}

static json_t *decision_txn(const json_t *rollout, enum order order)
{
    _cleanup_free_ char *key = xasprintf(FLEET_ROLLOUTS "%s", v3_text(rollout, "group"));
    _cleanup_free_ char *text = record_with(rollout, order);

    return json_pack("{s:[{s:s, s:s, s:o, s:o}], s:[{s:{s:o, s:o}}, {s:o}, {s:o}]}", "compare",
        "target", "MOD", "result", "EQUAL", "key", v3_from_bytes(bytes_str(key)), "mod_revision",
        v3_from_int(v3_int(rollout, "mod_revision")), "success", "request_put", "key",
        v3_from_bytes(bytes_str(key)), "value", v3_from_bytes(bytes_str(text)),
        "request_delete_range", turns_of(rollout, "slots"), "request_delete_range",
        turns_of(rollout, "queue"));
}

static void print_decision(struct cli *cli, const json_t *rollout, enum order order)
{
    const json_t *turn =
        json_object_get(rollout, json_object_get(rollout, "hold") != NULL ? "hold" : "trial");
    bool is_abort = order == ORDER_ABORT;

    if (order == ORDER_RETRY) {
        (void)printf("The hold has ended. A single host tries the present values.\n");
        return;
    }
    (void)printf(is_abort
            ? "No further host takes revision %" PRId64 ", or any change made up to now.\n"
              "The next put starts a new rollout with all present values, so revert first.\n"
            : "The other hosts take revision %" PRId64 " now.\n",
        revision_of(rollout, "change"));
    if (is_abort && v3_bool(turn, "templates")) {
        (void)printf(
            "The change has new templates: put the previous templates back on the hosts.\n");
    }
    if (is_abort && revision_of(rollout, "base") > 0 &&
        (turn == NULL || v3_text(turn, "names")[0] != '\0' || v3_bool(turn, "more"))) {
        reverts_print(cli, rollout, revision_of(rollout, "base"));
    }
}

static int decide_shrunk(struct cli *cli, const json_t *rollout, enum order order)
{
    _cleanup_free_ char *key = xasprintf(FLEET_TURNS "%s" FLEET_CONSENT, v3_text(rollout, "group"));

    if (order == ORDER_RESUME) {
        return cmd_change(cli, "/kv/txn",
            json_pack("{s:[o]}", "success", v3_put_operation(bytes_str(key), BYTES_LITERAL(""), 0)),
            "The hosts take the shorter files now.\n");
    }
    (void)fprintf(stderr,
        "decree: no host has taken this shrunk change; put the keys back, or accept it with decree "
        "rollout resume\n");
    if (cli->format != OUTPUT_JSON && revision_of(rollout, "base") > 0) {
        reverts_print(cli, rollout, revision_of(rollout, "base"));
    }
    return EXIT_SAID_NO;
}

static int decide(struct cli *cli, const struct args *args, enum order order)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *all = json_array(), *reply = NULL;
    int r = read_rollouts(cli, args, all, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (json_array_size(all) == 0) {
        (void)fprintf(stderr, "decree: no such rollout is under way; see decree rollout\n");
        return EXIT_SAID_NO;
    }
    if (json_array_size(all) > 1) {
        (void)fprintf(
            stderr, "decree: several rollouts are under way; name a service or a group\n");
        print_rollouts(all, stderr);
        return EXIT_SAID_NO;
    }
    if (v3_bool(json_array_get(all, 0), "shrunk")) {
        return decide_shrunk(cli, json_array_get(all, 0), order);
    }
    r = cmd_call(cli, V3_WRITE, "/kv/txn", decision_txn(json_array_get(all, 0), order), &reply);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        (void)fprintf(stderr, "decree: the rollout has just changed; see decree rollout\n");
        return EXIT_SAID_NO;
    }
    if (r == 0 && cli->format != OUTPUT_JSON) {
        print_decision(cli, json_array_get(all, 0), order);
    }
    return r;
}

static int run_resume(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ORDER_RESUME);
}

static int run_retry(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ORDER_RETRY);
}

static int run_abort(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ORDER_ABORT);
}

const struct command cmd_rollout = {
    .name = "rollout",
    .usage = "[SERVICE]",
    .summary = "show the changes that are on their way to the hosts",
    .details = "Ends with 1 if a change is held or aborted. FROM is the last accepted revision,\n"
               "and TO is the change. A GROUP of the table may stand for SERVICE.\n"
               "\n"
               "  trying    a single host tries the change\n"
               "  accepted  the other hosts follow\n"
               "  held      refused or shrunk; correct the keys, or retry, resume or abort\n"
               "  resumed   the other hosts follow in spite of a refusal\n"
               "  aborted   the hosts wait for a newer change\n",
    .run = run_rollout,
};

const struct command cmd_rollout_resume = {
    .name = "rollout resume",
    .usage = "[SERVICE]",
    .summary = "count a change as accepted, so that the other hosts take it",
    .run = run_resume,
};

const struct command cmd_rollout_retry = {
    .name = "rollout retry",
    .usage = "[SERVICE]",
    .summary = "end a hold, so that another canary tries the present values",
    .run = run_retry,
};

const struct command cmd_rollout_abort = {
    .name = "rollout abort",
    .usage = "[SERVICE]",
    .summary = "let no further host take a change; the keys stay as they are",
    .run = run_abort,
};
