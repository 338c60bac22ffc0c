/* plan put, del, txn and import. Each turns its change into a proposal: a list of keys with their
 * new values. The hosts try the proposal (plan_ask.c). With --apply the change is then written,
 * under the condition that its keys are as they were before the plan. */
#include "colour.h"
#include "commands.h"

#include <errno.h>
#include <inttypes.h>

#include "changes.h"
#include "failed_checks.h"
#include "fleet_pages.h"
#include "keys_commands.h"
#include "plan_ask.h"
#include "plan_keys.h"
#include "request_limits.h"
#include "secret_keys.h"
#include "secret_marks.h"
#include "store_kind.h"
#include "tree_files.h"
#include "tree_store.h"

/* All owned. */
struct plan {
    struct tree proposal;
    json_t *txn;               /* for --apply, with its guards; NULL for an import */
    struct tree before, after; /* of an import */
    struct changes changes;
    struct plan_answers answers;
    struct strbuf diffs;
    int64_t revision; /* of the commit; 0: nothing is written */
    struct err error;
};

static void plan_deinit(struct plan *p)
{
    tree_deinit(&p->proposal);
    json_decref(p->txn);
    tree_deinit(&p->before);
    tree_deinit(&p->after);
    changes_deinit(&p->changes);
    plan_answers_deinit(&p->answers);
    strbuf_deinit(&p->diffs);
    err_clear(&p->error);
}

/* ---- the proposal of a transaction ---- */

/* NULL for a get. */
static const json_t *write_of(const json_t *operation)
{
    const json_t *put = json_object_get(operation, "request_put");

    return put != NULL ? put : json_object_get(operation, "request_delete_range");
}

static json_t *range_of(const json_t *request)
{
    return json_pack("{s:O, s:O*}", "key", json_object_get(request, "key"), "range_end",
        json_object_get(request, "range_end"));
}

/* Adds the key of a put, or a found key for its deletion. Deleted ranges may overlap. */
static void add_key(struct plan *p, const json_t *kv, bool is_deleted)
{
    _cleanup_free_ char *key = NULL, *value = NULL;
    struct tree_entry e = {.key = v3_bytes(kv, "key", &key),
        .value = v3_bytes(kv, "value", &value),
        .is_deleted = is_deleted};

    for (size_t i = 0; i < p->proposal.n; i++) {
        if (is_deleted && p->proposal.entries[i].is_deleted &&
            bytes_eq(p->proposal.entries[i].key, e.key)) {
            return;
        }
    }
    if (p->proposal.n <= PLAN_KEYS_MAX && !v3_bool(kv, "ignore_value")) {
        tree_add(&p->proposal, e);
    }
}

/* kvs: the keys of the write at this revision. The guard of a range does not see a key that is
 * deleted meanwhile, but the write would delete it too. */
static void add_write(struct plan *p, const json_t *operation, const json_t *kvs, int64_t revision)
{
    const json_t *put = json_object_get(operation, "request_put");
    json_t *guard = range_of(write_of(operation));
    bool is_range = v3_text(guard, "range_end")[0] != '\0';

    json_array_append_new(json_object_get(p->txn, "compare"),
        is_range ? v3_compare_mod(guard, "LESS", revision + 1)
                 : v3_compare_mod(guard, "EQUAL", v3_int(json_array_get(kvs, 0), "mod_revision")));
    if (put != NULL) {
        add_key(p, put, false);
    }
    for (size_t i = 0; put == NULL && i < json_array_size(kvs); i++) {
        add_key(p, json_array_get(kvs, i), true);
    }
}

/* Runs p->txn with a read in the place of each write. */
static int resolve_txn(struct plan *p, struct rpc *rpc)
{
    json_auto_t *writes = json_array(), *reads = json_array(), *reply = NULL;
    json_t *compares = json_object_get(p->txn, "compare");
    int r;

    v3_for_each (item, json_object_get(p->txn, "success")) {
        if (write_of(item) != NULL) {
            json_t *range = range_of(write_of(item));

            json_object_update_new(
                range, json_pack("{s:b, s:i}", "keys_only", 1, "limit", PLAN_KEYS_MAX + 1));
            json_array_append_new(reads, json_pack("{s:o}", "request_range", range));
            json_array_append(writes, item);
        }
    }
    if (json_array_size(compares) + json_array_size(writes) > TXN_OPS_MAX) {
        return err_set(&p->error, -EINVAL,
            "a planned txn has at most %d compares and writes together; use decree plan import",
            TXN_OPS_MAX);
    }
    r = rpc_call(rpc, V3_READ, "/kv/txn",
        json_pack("{s:O, s:O}", "compare", compares, "success", reads), &reply, &p->error);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        return err_set(&p->error, CMD_SAID_NO, "a compare does not hold, so nothing is planned");
    }
    for (size_t i = 0; r == 0 && i < json_array_size(writes); i++) {
        const json_t *found = json_object_get(
            json_array_get(json_object_get(reply, "responses"), i), "response_range");

        add_write(p, json_array_get(writes, i), json_object_get(found, "kvs"), v3_revision(reply));
    }
    json_object_del(p->txn, "failure");
    return r;
}

/* ---- asking ---- */

static int check_proposal(struct plan *p)
{
    size_t bytes = 0;

    for (size_t i = 0; i < p->proposal.n; i++) {
        bytes += p->proposal.entries[i].key.len + p->proposal.entries[i].value.len;
    }
    return p->proposal.n <= PLAN_KEYS_MAX && bytes <= PLAN_BYTES_MAX
        ? 0
        : err_set(&p->error, -EINVAL,
              "a plan holds at most %d keys and %d MiB; plan the change in smaller steps",
              PLAN_KEYS_MAX, PLAN_BYTES_MAX >> 20);
}

/* Only an apply knows the roles that need a secret, and can keep it from all other readers. */
static int refuse_secrets_on_etcd(
    struct rpc *rpc, const struct tree *proposal, struct bytes marks, struct err *reterr)
{
    bool has_secret = false;
    struct store_kind kind;
    int r;

    for (const struct tree_entry *e = proposal->entries; e < proposal->entries + proposal->n; e++) {
        has_secret = has_secret || (!e->is_deleted && secret_is_marked(marks, e->key));
    }
    if (!has_secret) {
        return 0;
    }
    r = store_kind_read(rpc, &kind, reterr);
    if (r != 0 || !kind.is_etcd) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO,
        "on etcd, this plan would show a secret to each reader of " OWN_KEYS
        ". Put the secret without a plan, or give it to decree plan --secrets");
}

static int ask(struct plan *p, struct cli *cli, const struct args *args)
{
    struct plan_request q = {.proposal = &p->proposal,
        .question.diff_host = args->values[FLAG_DIFF],
        .wait_ms = PLAN_WAIT_MS};
    _cleanup_strbuf_ struct strbuf marks = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    int r = args_duration(args, FLAG_PLAN_WAIT, &q.wait_ms, &p->error);

    if (r != 0 || q.wait_ms > PLAN_TIME_MAX_MS) {
        return r != 0 ? r
                      : err_set(&p->error, -EINVAL, "--wait: hosts give up after %dm",
                            PLAN_TIME_MAX_MS / 60000);
    }
    r = fleet_read(cli, NULL, &fleet, &p->error);
    if (r != 0) {
        err_prefix(&p->error, "cannot read the hosts below " OWN_KEYS);
        return r;
    }
    r = secret_marks_read(cli->rpc, &marks, &p->error);
    if (r == 0) {
        r = refuse_secrets_on_etcd(cli->rpc, &p->proposal, strbuf_bytes(&marks), &p->error);
    }
    if (r != 0) {
        return r;
    }
    q.question.marks = strbuf_cstr(&marks);
    p->answers =
        plan_answers_expect(&fleet, &p->proposal, "read the log of its agent, or raise --wait");
    if (q.question.diff_host != NULL && p->proposal.n > 0 &&
        plan_answers_find(&p->answers, q.question.diff_host) == NULL) {
        return err_set(&p->error, -EINVAL,
            "--diff: no host \"%s\" reads these keys; see decree hosts", q.question.diff_host);
    }
    rpc_catch_interrupts(cli->rpc);
    return plan_answers_count_awaited(&p->answers) == 0 ? 0
                                     : plan_ask(cli->rpc, &q, &p->answers, &p->diffs, &p->error);
}

/* ---- --apply ---- */

static int refuse_outdated(struct plan *p)
{
    return err_set(&p->error, CMD_SAID_NO,
        "somebody has changed the keys during the plan; run the command again");
}

/* The guard of an import misses deleted keys, and a plan takes long. So count the keys again. */
static int commit_import(struct plan *p, struct rpc *rpc)
{
    _cleanup_tree_ struct tree now = {0};
    int r = tree_store_read(&now, rpc, p->changes.where, 0, &p->error);

    return r != 0              ? r
        : now.n != p->before.n ? refuse_outdated(p)
                               : changes_commit(&p->changes, rpc, &p->revision, &p->error);
}

static int commit(struct plan *p, struct rpc *rpc)
{
    json_auto_t *reply = NULL;
    int r;

    if (rpc_pause(rpc, 0) != 0) {
        return err_set(&p->error, RPC_INTERRUPTED, "interrupted");
    }
    if (p->txn == NULL) {
        return commit_import(p, rpc);
    }
    r = rpc_call(rpc, V3_WRITE, "/kv/txn", json_incref(p->txn), &reply, &p->error);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        return refuse_outdated(p);
    }
    p->revision = v3_revision(reply);
    return r;
}

/* ---- the result ---- */

/* In ASCII, since JSON leaves the control characters above 0x7f as they are. */
static void print_json(const struct plan *p, size_t against)
{
    json_auto_t *all = json_pack("{s:b, s:o, s:o*, s:o*}", "agreed", against == 0, "hosts",
        plan_answers_json(&p->answers), "diff",
        p->diffs.len > 0 ? v3_from_bytes(strbuf_bytes(&p->diffs)) : NULL, "revision",
        p->revision != 0 ? v3_from_int(p->revision) : NULL);

    (void)json_dumpf(all, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    (void)printf("\n");
}

static void show_failed_checks(struct cli *cli, const struct plan *p)
{
    json_auto_t *rows = failed_checks_list(&p->answers);
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err e = {0};

    if (json_array_size(rows) > 0 && fleet_read(cli, NULL, &fleet, &e) == 0) {
        failed_checks_fetch(cli->rpc, &fleet, p->answers.number, rows);
        failed_checks_print(rows);
    }
}

/* The diffs come first, so that their text cannot pose as the result. */
static void print_text(struct cli *cli, const struct plan *p, size_t against, bool was_sent)
{
    size_t n = p->answers.n;

    if (p->diffs.len > 0) {
        colour_print_diff(strbuf_bytes(&p->diffs));
        (void)printf("\n");
    }
    if (n > 0) {
        plan_answers_print(&p->answers, PLAN_TABLE_EACH, stdout);
        show_failed_checks(cli, p);
        plan_answers_print_warnings(&p->answers);
        (void)printf("%zu of %zu hosts agree.", n - against, n);
    } else {
        (void)printf(p->proposal.n > 0 ? "No host reads these keys." : "No value changes.");
    }
    if (p->revision != 0) {
        (void)printf(" Written at revision %" PRId64 ".", p->revision);
    } else if (!was_sent) {
        (void)printf(" Nothing is written%s.", against == 0 ? " without --apply" : "");
    }
    (void)printf("\n");
}

/* r: the outcome so far. Returns the exit code. */
static int run_plan(struct plan *p, struct cli *cli, const struct args *args, int r)
{
    size_t against = 0;

    r = r != 0 || p->txn == NULL ? r : resolve_txn(p, cli->rpc);
    r = r != 0 ? r : check_proposal(p);
    r = r != 0 ? r : ask(p, cli, args);
    if (r == 0) {
        bool applies;

        against = plan_answers_count_against(&p->answers);
        applies = against == 0 && args_has(args, FLAG_APPLY);
        r = applies ? commit(p, cli->rpc) : 0;
        if (cli->format == OUTPUT_JSON) {
            print_json(p, against);
        } else {
            print_text(cli, p, against, applies);
        }
    }
    return r != 0      ? cmd_fail(r == RPC_INTERRUPTED ? CMD_SAID_NO : r, &p->error)
        : against != 0 ? EXIT_SAID_NO
                       : EXIT_DONE;
}

/* ---- the commands ---- */

static int run_put(struct cli *cli, const struct args *args)
{
    _cleanup_(plan_deinit) struct plan p = {0};
    json_t *put = json_object();
    int r = kv_put_request(put, args, true, &p.error);

    p.txn = json_pack("{s:[], s:[{s:o}]}", "compare", "success", "request_put", put);
    return run_plan(&p, cli, args, r);
}

static int run_del(struct cli *cli, const struct args *args)
{
    _cleanup_(plan_deinit) struct plan p = {0};
    json_t *del = json_object();
    int r = kv_set_range(del, args, &p.error);

    p.txn = json_pack("{s:[], s:[{s:o}]}", "compare", "success", "request_delete_range", del);
    return run_plan(&p, cli, args, r);
}

static int run_txn(struct cli *cli, const struct args *args)
{
    _cleanup_(plan_deinit) struct plan p = {.txn = json_object()};
    int r = txn_read(p.txn, &p.error);

    if (r == 0 && json_array_size(json_object_get(p.txn, "failure")) > 0) {
        (void)fprintf(
            stderr, "decree: a plan never runs the requests behind the second empty line\n");
    }
    return run_plan(&p, cli, args, r);
}

static int run_import(struct cli *cli, const struct args *args)
{
    _cleanup_(plan_deinit) struct plan p = {0};
    _cleanup_strbuf_ struct strbuf key = {0};
    struct selection s = {args->words[0], true};
    int r = selection_check_directory(s, &p.error);
    size_t parts; /* 1 within the limits of a plan */

    r = r != 0 ? r : tree_files_read(&p.after, s.key, args->words[1], &p.error);
    if (r == 0 && p.after.n == 0) {
        r = err_set(&p.error, -EINVAL, "the source has no keys; see decree plan del --prefix");
    }
    r = r != 0 ? r : tree_store_read(&p.before, cli->rpc, s, 0, &p.error);
    if (r == 0 && args_has(args, FLAG_PRUNE)) {
        _cleanup_tree_secrets_ struct tree_secrets secrets = {0};

        r = tree_secrets_read(&secrets, cli->rpc, args, &p.error);
        tree_secrets_spare(&secrets, s, &p.before, &p.after);
    }
    if (r == 0) {
        p.changes = changes_between(s, &p.before, &p.after, args_has(args, FLAG_PRUNE));
        r = changes_check(&p.changes, false, &parts, &p.error);
    }
    for (size_t i = 0; i < p.changes.n; i++) {
        const struct key_change *k = &p.changes.list[i];
        struct tree_entry e =
            k->after != NULL ? *k->after : (struct tree_entry){.is_deleted = true};

        e.key = selection_join(s, k->key, &key);
        tree_add(&p.proposal, e);
    }
    return run_plan(&p, cli, args, r);
}

#define PLAN_FLAGS FLAG(APPLY), FLAG(DIFF), FLAG(PLAN_WAIT)
#define PLAN_DETAILS                                                                               \
    "Each host that reads the keys renders its files and runs its checks, as root.\n"              \
    "Nothing is written without --apply. Exits with 1 unless all hosts agree.\n"

const struct command cmd_plan_put = {
    .name = "plan put",
    .usage = "KEY [VALUE]",
    .summary = "try a new value on all hosts",
    .details = PLAN_DETAILS,
    .flags = {PLAN_FLAGS, FLAG(VALUE_FILE)},
    .run = run_put,
};

const struct command cmd_plan_del = {
    .name = "plan del",
    .usage = "KEY [RANGE_END]",
    .summary = "try the deletion of keys on all hosts",
    .details = PLAN_DETAILS,
    .flags = {PLAN_FLAGS, FLAG(PREFIX)},
    .run = run_del,
};

const struct command cmd_plan_import = {
    .name = "plan import",
    .usage = "PREFIX PATH",
    .summary = "try the import of a tree on all hosts",
    .details = PLAN_DETAILS,
    .flags = {PLAN_FLAGS, FLAG(PRUNE), FLAG(WITH_SECRETS)},
    .flag_texts = FLAG_TEXTS({FLAG_WITH_SECRETS, "let --prune delete secret keys too"}),
    .run = run_import,
};

const struct command cmd_plan_txn = {
    .name = "plan txn",
    .usage = "< FILE",
    .summary = "try a transaction on all hosts",
    .details = "Reads the text of decree txn. All compares must hold: the last block never "
               "runs.\n" PLAN_DETAILS,
    .flags = {PLAN_FLAGS},
    .run = run_txn,
};
