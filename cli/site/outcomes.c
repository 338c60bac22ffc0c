/* The clocks of operators differ, so revisions give the order of the entries. */
#include "outcomes.h"

#include <inttypes.h>

#include "commands.h"
#include "tree_store.h"
#include "user_name.h"

int notes_write(struct rpc *rpc, json_t *operation_consume, json_t *further_consume)
{
    json_auto_t *operations = json_pack("[o*, o*]", operation_consume, further_consume);

    if (json_array_size(operations) == 0) {
        return 0;
    }
    return rpc_tidy_up(rpc, "/kv/txn", json_pack("{s:O}", "success", operations), NULL);
}

/* ---- reports ---- */

json_t *report_operation(int64_t time_ms, const char *part, const char *text)
{
    _cleanup_free_ char *key = report_key(time_ms, part);

    return v3_put_operation(bytes_str(key), bytes_str(text), 0);
}

json_t *report_deletion(int64_t time_ms)
{
    _cleanup_free_ char *prefix = report_key(time_ms, "/");

    return json_pack(
        "{s:o}", "request_delete_range", selection_keys((struct selection){prefix, true}));
}

/* For an older member, the journal knows as whom it has taken a write. */
char *report_find_own_user(struct rpc *rpc, int64_t time_ms)
{
    _cleanup_free_ char *key = report_key(time_ms, VERSIONS_REPORT_DIFF);
    char *user = user_name_own(rpc);

    if (user[0] == '\0' &&
        notes_write(rpc, report_operation(time_ms, VERSIONS_REPORT_DIFF, ""), NULL) == 0) {
        free(user);
        user = user_name_of_key(rpc, key);
        (void)notes_write(rpc, report_deletion(time_ms), NULL);
    }
    return user;
}

/* ---- written versions ---- */

char *outcome_key(int64_t version)
{
    return version_key(VERSIONS_OUTCOMES, version);
}

int outcomes_read(struct rpc *rpc, struct versions *v, struct err *reterr)
{
    _cleanup_tree_ struct tree all = {0};
    int r = tree_store_read(&all, rpc, (struct selection){VERSIONS_OUTCOMES, true}, 0, reterr);

    for (size_t i = 0; i < v->n; i++) {
        struct version_record *record = &v->all[i];
        _cleanup_free_ char *key = outcome_key(record->number);
        const struct tree_entry *e = tree_find(&all, bytes_str(key + strlen(VERSIONS_OUTCOMES)));

        if (e != NULL && e->revision > record->revision) {
            record->outcome = version_outcome_find((const char *)e->value.data);
        }
    }
    return r;
}

json_t *outcome_operation(int64_t version, enum version_outcome outcome)
{
    const char *name = version_outcome_names[outcome];
    _cleanup_free_ char *key = outcome_key(version);
    json_t *unchanged = v3_keys(bytes_str(key), (struct bytes){0});

    json_object_update_new(unchanged,
        json_pack("{s:s, s:s, s:o}", "target", "VALUE", "result", "EQUAL", "value",
            v3_from_bytes(bytes_str(name))));
    return json_pack("{s:{s:[o], s:[o]}}", "request_txn", "compare", unchanged, "failure",
        v3_put_operation(bytes_str(key), bytes_str(name), 0));
}

/* ---- unwritten versions ---- */

static char *key_in_list(const char *prefix, int64_t time_ms)
{
    return xasprintf("%s%013" PRId64, prefix, time_ms);
}

char *unwritten_key(int64_t time_ms)
{
    return key_in_list(VERSIONS_UNWRITTEN, time_ms);
}

static json_t *newest_first(const char *prefix)
{
    json_t *request = selection_keys((struct selection){prefix, true});

    json_object_update_new(
        request, json_pack("{s:s, s:s}", "sort_order", "DESCEND", "sort_target", "CREATE"));
    return request;
}

static int read_pairs(struct rpc *rpc, const char *prefix, json_t **ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range", newest_first(prefix), &reply, reterr);

    *ret = json_incref(json_object_get(reply, "kvs"));
    return r;
}

static struct version_record record_of(struct arena *a, const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;

    return version_record_parse(a, v3_bytes(kv, "value", &memory));
}

static void forget(struct rpc *rpc, const json_t *kv)
{
    _cleanup_arena_ struct arena memory = {0};

    (void)rpc_tidy_up(rpc, "/kv/txn",
        json_pack("{s:[{s:{s:O}}, o]}", "success", "request_delete_range", "key",
            json_object_get(kv, "key"), report_deletion(record_of(&memory, kv).time_ms)),
        NULL);
}

static void add_to_list(
    struct rpc *rpc, const char *prefix, struct version_record record, json_t *further_consume)
{
    _cleanup_free_ char *key = key_in_list(prefix, record.time_ms), *head = NULL, *text = NULL;
    json_auto_t *reply = NULL, *written = NULL, *further = further_consume;
    const json_t *listed, *pairs;

    if (rpc_tidy_up(rpc, "/kv/range", v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}),
            &reply) != 0) {
        return;
    }
    if (v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &head).len > 0) {
        record.after = strtoll(head, NULL, 10);
    }
    text = version_record_format(&record);
    (void)rpc_tidy_up(rpc, "/kv/txn",
        json_pack("{s:[o, {s:o}, O*]}", "success",
            v3_put_operation(bytes_str(key), bytes_str(text), 0), "request_range",
            newest_first(prefix), further),
        &written);
    listed = json_array_get(json_object_get(written, "responses"), 1);
    pairs = json_object_get(json_object_get(listed, "response_range"), "kvs");
    for (size_t i = VERSIONS_KEPT; i < json_array_size(pairs); i++) {
        forget(rpc, json_array_get(pairs, i));
    }
}

json_t *unwritten_request(void)
{
    return newest_first(VERSIONS_UNWRITTEN);
}

void unwritten_take(struct versions *ret, const json_t *pairs)
{
    v3_for_each (kv, pairs) {
        LIST_ADD(ret->all, ret->n) = record_of(&ret->memory, kv);
    }
}

void unwritten_write(struct rpc *rpc, struct version_record record, json_t *further_consume)
{
    add_to_list(rpc, VERSIONS_UNWRITTEN, record, further_consume);
}

void restarts_write(struct rpc *rpc, struct version_record record, json_t *further_consume)
{
    add_to_list(rpc, VERSIONS_RESTARTS, record, further_consume);
}

/* A record of an earlier release may have another time than its key. */
struct newest {
    struct version_record record;
    char *key; /* owned */
    struct arena memory;
};

static void newest_deinit(struct newest *n)
{
    free(n->key);
    arena_deinit(&n->memory);
}

/* Returns false unless an apply has failed since this version. */
static bool newest_read(struct rpc *rpc, int64_t version, struct newest *ret)
{
    json_auto_t *pairs = NULL;

    (void)read_pairs(rpc, VERSIONS_UNWRITTEN, &pairs, NULL);
    ret->record = record_of(&ret->memory, json_array_get(pairs, 0));
    (void)v3_bytes(json_array_get(pairs, 0), "key", &ret->key);
    return json_array_size(pairs) > 0 && ret->record.after == version;
}

static void newest_write(struct rpc *rpc, const struct newest *n)
{
    _cleanup_free_ char *text = version_record_format(&n->record);

    (void)notes_write(rpc, v3_put_operation(bytes_str(n->key), bytes_str(text), 0), NULL);
}

void unwritten_spend(struct rpc *rpc, const struct version_record *failure)
{
    json_auto_t *pairs = NULL;

    (void)read_pairs(rpc, VERSIONS_UNWRITTEN, &pairs, NULL);
    v3_for_each (kv, pairs) {
        _cleanup_(newest_deinit) struct newest n = {0};

        n.record = record_of(&n.memory, kv);
        (void)v3_bytes(kv, "key", &n.key);
        if (n.record.time_ms == failure->time_ms) {
            n.record.is_spent = true;
            newest_write(rpc, &n);
        }
    }
}

void unwritten_resolve(struct rpc *rpc, int64_t version)
{
    _cleanup_(newest_deinit) struct newest n = {0};

    if (newest_read(rpc, version, &n) && !n.record.is_resolved) {
        n.record.is_spent = n.record.is_resolved = true;
        newest_write(rpc, &n);
    }
}
