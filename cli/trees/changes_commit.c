/* Changes go into a single transaction where they fit, so agents never see half of them. A list of
 * operations has at most 128 elements, but an element may be a transaction:
 *
 *     if    no selected key is newer than the compared tree
 *     then  txn(100 changes), txn(100 changes), …
 *
 * More changes need several parts. Each part guards the keys from its first change up to the next
 * part, so the writes of a part do not fail a later guard.
 *
 * A compare of a range does not see deleted keys. A concurrent delete thus counts as earlier if the
 * key is among the changes, and else as later. */
#include "changes.h"

#include <errno.h>
#include <inttypes.h>

#include "commands.h"
#include "denial.h"
#include "request_limits.h"
#include "table.h"

/* Each limit leaves room for the frame of the transaction. */
enum {
    PART_CHANGES_MAX = 1000,
    PART_BYTES_MAX = REQUEST_BYTES_MAX - 1024,
    CHANGE_BYTES = 24, /* besides key and value */
    /* A member also limits the JSON. It counts a short reference in place of each long string. */
    PART_JSON_BYTES_MAX = JSON_TEXT_BYTES_MAX - 4 * 1024,
    CHANGE_JSON_BYTES = 60,
    REFERENCE_BYTES = 22,
};

/* ---- parts ---- */

static size_t json_bytes(size_t len)
{
    size_t base64 = (len + 2) / 3 * 4;

    return base64 < JSON_LONG_STRING ? base64 : REFERENCE_BYTES;
}

static size_t key_bytes(const struct changes *c, size_t i)
{
    return strlen(c->where.key) + (i < c->n ? c->list[i].key.len : 0);
}

/* The first change that does not fit into the part from `first` on. */
static size_t part_end(const struct changes *c, size_t first)
{
    size_t i = first, bytes = 0, json = 0;

    for (; i < c->n && i - first < PART_CHANGES_MAX; i++) {
        size_t value = c->list[i].after != NULL ? c->list[i].after->value.len : 0;
        size_t guard = key_bytes(c, first) + key_bytes(c, i + 1);

        bytes += CHANGE_BYTES + key_bytes(c, i) + value;
        json += CHANGE_JSON_BYTES + json_bytes(key_bytes(c, i)) + json_bytes(value);
        if (bytes + guard > PART_BYTES_MAX || json > PART_JSON_BYTES_MAX) {
            break;
        }
    }
    return i;
}

int changes_check(const struct changes *c, bool in_parts, size_t *ret_parts, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf memory = {0};

    *ret_parts = 0;
    for (size_t i = 0, end = 0; i < c->n; i++) {
        struct bytes key = selection_join(c->where, c->list[i].key, &memory);

        if (key.len == 0) {
            return err_set(reterr, -EINVAL, "a key is empty: give the value a name");
        }
        if (bytes_starts_with(key, BYTES_LITERAL(OWN_KEYS))) {
            return text_refuse_key(
                reterr, key, "keys below " OWN_KEYS " belong to Decree; leave them out");
        }
        if (i == end) {
            end = part_end(c, i);
            ++*ret_parts;
            if (end == i && !in_parts) {
                return text_refuse_key(reterr, key,
                    "the value does not fit into a request of 1.5 MiB; if the members have a "
                    "larger --max-request-bytes, add --in-parts");
            }
            end = MAX(end, i + 1);
        }
    }
    return 0;
}

/* ---- requests ---- */

static json_t *guards(const struct changes *c, size_t first, size_t next)
{
    _cleanup_strbuf_ struct strbuf start_memory = {0}, end_memory = {0};
    struct bytes start = first == 0 ? selection_start(c->where)
                                    : selection_join(c->where, c->list[first].key, &start_memory);
    struct bytes end = next == c->n ? selection_end(c->where, &end_memory)
                                    : selection_join(c->where, c->list[next].key, &end_memory);
    struct bytes own = BYTES_LITERAL(OWN_KEYS);
    json_t *list = json_array();

    if (!c->where.is_prefix) {
        const struct tree_entry *before = c->list[0].before;

        json_array_append_new(list,
            v3_compare_mod(v3_keys(start, end), "EQUAL", before != NULL ? before->revision : 0));
        return list;
    }
    /* Agents write their reports at any time. */
    if (bytes_cmp(start, own) < 0 &&
        (bytes_cmp(own, end) < 0 || bytes_eq(end, BYTES_LITERAL("\0")))) {
        json_array_append_new(list, v3_compare_mod(v3_keys(start, own), "LESS", c->revision + 1));
        start = BYTES_LITERAL(OWN_KEYS_END);
    }
    json_array_append_new(list, v3_compare_mod(v3_keys(start, end), "LESS", c->revision + 1));
    return list;
}

static json_t *operation(struct selection where, const struct key_change *k)
{
    _cleanup_strbuf_ struct strbuf memory = {0};
    json_t *key = v3_from_bytes(selection_join(where, k->key, &memory));

    if (k->after == NULL) {
        return json_pack("{s:{s:o}}", "request_delete_range", "key", key);
    }
    return json_pack("{s:{s:o, s:o, s:b}}", "request_put", "key", key, "value",
        v3_from_bytes(k->after->value), "ignore_lease", k->before != NULL && k->before->is_leased);
}

static json_t *transaction(const struct changes *c, size_t first, size_t next)
{
    json_t *groups = json_array();

    for (size_t i = first; i < next; i++) {
        txn_add_nested(groups, operation(c->where, &c->list[i]));
    }
    return json_pack("{s:o, s:o}", "compare", guards(c, first, next), "success", groups);
}

int changes_commit(
    const struct changes *c, struct rpc *rpc, int64_t *ret_revision, struct err *reterr)
{
    for (size_t first = 0, next; first < c->n; first = next) {
        json_auto_t *reply = NULL;
        int r;

        next = part_end(c, first);
        next += next == first;
        r = rpc_call(rpc, V3_WRITE, "/kv/txn", transaction(c, first, next), &reply, reterr);
        if (r == 0 && !v3_bool(reply, "succeeded")) {
            r = err_set(reterr, CMD_SAID_NO,
                "somebody has changed \"%s\" since revision %" PRId64 "%s", c->where.key,
                c->revision, first == 0 ? ", so nothing is written; run the command again" : "");
        }
        if (r != 0 && first != 0) {
            err_prefix(reterr,
                "only %zu of %zu changes are written (the same command writes the rest)", first,
                c->n);
        }
        if (r != 0) {
            return r;
        }
        *ret_revision = v3_revision(reply);
        for (size_t i = first; i < next; i++) {
            c->list[i].written = *ret_revision;
        }
    }
    return 0;
}

/* ---- for commands ---- */

static void print_summary(const struct changes *c, size_t parts, int64_t revision)
{
    if (c->n == 0) {
        (void)printf("Nothing to change\n");
        return;
    }
    (void)printf("%zu change%s in %zu transaction%s: ", c->n, c->n == 1 ? "" : "s", parts,
        parts == 1 ? "" : "s");
    if (revision == 0) {
        (void)printf("a dry run, nothing is written\n");
    } else {
        (void)printf("from revision %" PRId64 " to %" PRId64 "\n", c->revision, revision);
    }
}

/* With -o json, *ret_json is the output, the caller's. */
static int apply(const struct changes *c, const struct cli *cli, const struct args *args,
    json_t **ret_json, struct err *reterr)
{
    bool is_dry = args_has(args, FLAG_DRY_RUN);
    int64_t revision = 0;
    size_t parts;
    int r = changes_check(c, args_has(args, FLAG_IN_PARTS), &parts, reterr);

    if (r == 0 && parts > 1 && !args_has(args, FLAG_IN_PARTS)) {
        return err_set(reterr, -EINVAL,
            "%zu changes need %zu transactions, and agents could render the states between them. "
            "Nothing is written: take a smaller tree, or accept this with --in-parts",
            c->n, parts);
    }
    r = r != 0 || is_dry ? r : changes_commit(c, cli->rpc, &revision, reterr);
    if (r != 0) {
        return r;
    }
    if (cli->format == OUTPUT_JSON) {
        *ret_json = changes_json(c, revision);
    } else {
        changes_print(c, cli, revision);
        print_summary(c, parts, revision);
    }
    return 0;
}

static int advise(const struct changes *c, const struct cli *cli, int outcome, struct err *reterr)
{
    return denial_advise(cli, outcome, (struct denied_keys){c->where, .writes = true}, reterr);
}

int changes_apply(
    const struct changes *c, const struct cli *cli, const struct args *args, struct err *reterr)
{
    json_auto_t *result = NULL;
    int r = apply(c, cli, args, &result, reterr);

    if (result != NULL) {
        cmd_print_json(result);
    }
    return advise(c, cli, r, reterr);
}

int changes_apply_and_wait(const struct changes *c, const struct tree *now,
    const struct tree *wanted, struct arrival *a, const struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_strbuf_ struct strbuf key = {0};
    json_auto_t *result = NULL;
    int r = apply(c, cli, args, &result, &e);

    if (r != 0) {
        return cmd_fail(advise(c, cli, r, &e), &e);
    }
    a->change.revision = c->n > 0 ? c->list[c->n - 1].written : c->revision;
    for (size_t i = 0; i < c->n; i++) {
        arrival_add_changed(a, selection_join(c->where, c->list[i].key, &key), c->list[i].written);
    }
    for (size_t i = 0; i < now->n && c->n == 0; i++) {
        const struct tree_entry *same = &now->entries[i];

        if (tree_find(wanted, same->key) != NULL) {
            arrival_add_unchanged(a, selection_join(c->where, same->key, &key), same->revision);
        }
    }
    r = arrival_wait(a, cli, result);
    if (result != NULL) {
        cmd_print_json(result);
    }
    return r;
}
