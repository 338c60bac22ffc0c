/* locks: lists holders and waiters. The store has no list of locks, and a lock may have any name.
 * So the command reads the names of all keys, and knows a contender by its key NAME/LEASE. Then it
 * reads each queue, and applies the rule of lock.h. */
#include <inttypes.h>

#include "coordinate_commands.h"
#include "denial.h"
#include "lock.h"
#include "selection.h"
#include "table.h"
#include "tree.h"

enum { PAGE_KEYS = 2000, VALUE_WIDTH_MAX = 40 };

static bool is_contender(const char *key, const char *last_part, uint64_t lease)
{
    char *end;

    if (lease == 0) { /* a holder with --ttl none */
        return bytes_starts_with(bytes_str(key), BYTES_LITERAL(LOCK_GROUPS)) &&
            strstr(key, LOCK_REBOOT_LOG) == NULL;
    }
    return strtoull(last_part, &end, 16) == lease && *end == '\0';
}

static void note_name(struct tree *names, const char *key, uint64_t lease)
{
    const char *slash = strrchr(key, '/');

    if (slash != NULL && is_contender(key, slash + 1, lease)) {
        tree_add(names, (struct tree_entry){.key = bytes_make(key, (size_t)(slash - key))});
    }
}

static int find_names(struct rpc *rpc, const char *prefix, struct tree *ret, struct err *reterr)
{
    json_auto_t *request = json_pack("{s:b, s:i}", "keys_only", true, "limit", PAGE_KEYS);
    int r = 0;

    json_object_update_new(request, selection_keys((struct selection){prefix, true}));
    for (bool more = true; more;) {
        _cleanup_strbuf_ struct strbuf key = {0};
        json_auto_t *reply = NULL;

        r = rpc_call(rpc, V3_READ, "/kv/range", json_incref(request), &reply, reterr);
        v3_for_each (kv, json_object_get(reply, "kvs")) {
            strbuf_clear(&key);
            (void)v3_append_bytes(kv, "key", &key);
            note_name(ret, strbuf_cstr(&key), v3_uint(kv, "lease"));
        }
        more = key.len > 0 && v3_bool(reply, "more");
        strbuf_append_char(&key, '\0');
        json_object_set_new(request, "key", v3_from_bytes(strbuf_bytes(&key)));
    }
    if (r == V3_REFUSED) {
        err_prefix(reterr, "decree locks PREFIX needs permission to read all keys with PREFIX");
    }
    (void)tree_sort(ret);
    return r;
}

static void add_rows(json_t *rows, struct bytes name, const json_t *queue)
{
    _cleanup_free_ char *lock = text_escaped(name);
    int64_t limit = INT64_MAX, ahead = 0;

    v3_for_each (kv, json_object_get(queue, "kvs")) {
        json_auto_t *contender = lock_value(kv);
        _cleanup_free_ char *memory = NULL, *value = text_escaped(v3_bytes(kv, "value", &memory));
        int64_t pid = v3_int(contender, "pid");
        int64_t own_limit = pid != 0 ? MAX(v3_int(contender, "limit"), (int64_t)1) : 1;

        limit = MIN(limit, own_limit);
        json_array_append_new(rows,
            json_pack("{s:s, s:s, s:s, s:o*, s:o, s:o, s:s}", "lock", lock, "state",
                ahead++ < limit ? "holds" : "waits", "host", v3_text(contender, "host"), "pid",
                pid != 0 ? json_sprintf("%" PRId64, pid) : NULL, "lease",
                json_sprintf("%" PRIx64, v3_uint(kv, "lease")), "token",
                json_sprintf("%" PRId64, v3_int(kv, "create_revision")), "value",
                pid != 0 ? "" : value));
    }
}

static void print_rows(const json_t *rows)
{
    static const char *const fields[] = {"lock", "state", "host", "pid", "lease", "token", "value"};
    _cleanup_table_ struct table *t = table_new("LOCK|STATE|HOST|PID|LEASE?|TOKEN?|VALUE");

    v3_for_each (row, rows) {
        for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
            const char *text = v3_text(row, fields[i]);

            table_add(t, bytes_str(text[0] != '\0' ? text : "-"),
                i + 1 == ARRAY_SIZE(fields) ? VALUE_WIDTH_MAX : 0);
        }
    }
    table_print(t, stdout);
}

static int run_locks(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_tree_ struct tree names = {0};
    json_t *rows = json_array();
    json_auto_t *all = json_pack("{s:o}", "locks", rows);
    const struct selection where = {args->n_words > 0 ? args->words[0] : "", true};
    int r = find_names(cli->rpc, where.key, &names, &e);

    for (size_t i = 0; i < names.n && r == 0; i++) {
        json_auto_t *queue = NULL;

        r = lock_read_queue(cli->rpc, (const char *)names.entries[i].key.data, &queue, &e);
        add_rows(rows, names.entries[i].key, queue);
    }
    if (r != 0) {
        return cmd_fail(denial_advise(cli, r, (struct denied_keys){.keys = where}, &e), &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(all);
    } else {
        print_rows(rows);
    }
    return EXIT_DONE;
}

const struct command cmd_locks = {
    .name = "locks",
    .usage = "[PREFIX]",
    .summary = "list locks and elections, with holders and waiters",
    .details =
        "Shows each queue in its order, also the queues of etcdctl, of groups and of running\n"
        "jobs. Reads the names of all keys, or of the keys with PREFIX.\n"
        "decree lease revoke LEASE breaks a lock.\n",
    .run = run_locks,
};
