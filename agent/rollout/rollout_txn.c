/* Each read returns a count and at most one key, so a reply has the same size for any fleet. */
#include "rollout_txn.h"

#include "fleet_keys.h"
#include "service_inputs.h"

enum read {
    READ_RECORD,
    READ_OWN_HOST,
    READ_OWN_QUEUE,
    READ_OWN_SLOT,
    READ_SLOTS,
    READ_QUEUE,
    READ_QUEUE_BEFORE,
    READ_HOSTS, /* the last two only with counts_hosts */
    READ_HOSTS_BEFORE,
    READ_END
};

static const enum read brief_reads[] = {READ_RECORD, READ_HOSTS, READ_HOSTS_BEFORE};

/* ---- names ---- */

static struct rollout_list list_make(const char *group, const char *name, const char *own)
{
    return (struct rollout_list){.start = xasprintf(FLEET_TURNS "%s/%s/", group, name),
        .end = xasprintf(FLEET_TURNS "%s/%s0", group, name),
        .own = xasprintf(FLEET_TURNS "%s/%s/%s", group, name, own)};
}

void rollout_names_init(struct rollout_names *n, const struct service *s, const char *host)
{
    /* A blank sorts before all characters of a label, and a tilde after them. */
    _cleanup_free_ char *place = xasprintf("%s %s", s->order != NULL ? s->order : "~", host);
    _cleanup_free_ char *group = service_group(s);

    n->service = xstrdup(s->name);
    n->scope = service_group_prefix(s);
    n->record = xasprintf(FLEET_ROLLOUTS "%s", group);
    n->hosts = list_make(group, "hosts", place);
    n->queue = list_make(group, "queue", place);
    n->slots = list_make(group, "slots", host);
}

void rollout_names_deinit(struct rollout_names *n)
{
    struct rollout_list *lists[] = {&n->hosts, &n->queue, &n->slots};

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        free(lists[i]->start);
        free(lists[i]->end);
        free(lists[i]->own);
    }
    free(n->service);
    free(n->scope);
    free(n->record);
}

/* ---- the request ---- */

static json_t *key_json(const char *key)
{
    return key != NULL ? v3_from_bytes(bytes_str(key)) : NULL;
}

static json_t *reads_make(const struct rollout_names *n, bool counts_hosts)
{
    const char *const ranges[READ_END][2] = {
        [READ_RECORD] = {n->record},
        [READ_OWN_HOST] = {n->hosts.own},
        [READ_OWN_QUEUE] = {n->queue.own},
        [READ_OWN_SLOT] = {n->slots.own},
        [READ_SLOTS] = {n->slots.start, n->slots.end},
        [READ_QUEUE] = {n->queue.start, n->queue.end},
        [READ_QUEUE_BEFORE] = {n->queue.start, n->queue.own},
        [READ_HOSTS] = {n->hosts.start, n->hosts.end},
        [READ_HOSTS_BEFORE] = {n->hosts.start, n->hosts.own},
    };
    json_t *reads = json_array();

    for (int i = 0; i < (counts_hosts ? READ_END : READ_HOSTS); i++) {
        (void)json_array_append_new(reads,
            json_pack("{s:{s:o, s:o*, s:i, s:s*}}", "request_range", "key", key_json(ranges[i][0]),
                "range_end", key_json(ranges[i][1]), "limit", 1, "sort_order",
                i == READ_QUEUE_BEFORE ? "DESCEND" : NULL));
    }
    return reads;
}

static json_t *set_own(
    const struct rollout_list *list, bool is_there, const struct rollout_request *q)
{
    return is_there ? v3_put_operation(bytes_str(list->own), bytes_str(q->host), q->lease)
                    : json_pack("{s:{s:o}}", "request_delete_range", "key", key_json(list->own));
}

static json_t *none_created(const char *start, const char *end, int64_t after)
{
    return json_pack("{s:s, s:s, s:o, s:o, s:o}", "target", "CREATE", "result", "LESS", "key",
        key_json(start), "range_end", key_json(end), "create_revision", v3_from_int(after + 1));
}

static json_t *conditions_make(
    const struct rollout_names *n, const struct rollout_reading *last, const struct rollout_step *s)
{
    int64_t revision = last->revision;
    json_t *all = json_pack("[{s:s, s:s, s:o, s:o}, o]", "target", "MOD", "result", "EQUAL", "key",
        key_json(n->record), "mod_revision", v3_from_int(last->record_revision),
        none_created(n->slots.start, n->slots.end, revision));

    if (s->writes_record && s->role == ROLE_CANARY) { /* the view may be days old */
        (void)json_array_append_new(all, none_created(n->hosts.start, n->hosts.own, revision));
        (void)json_array_append_new(all, none_created(n->queue.start, n->queue.end, revision));
    }
    return all;
}

static bool only_lists(const struct rollout_step *s, struct rollout_keys own)
{
    if (s->writes_record || s->keys.is_queued || s->keys.has_slot) {
        return false;
    }
    return !own.is_queued && !own.has_slot;
}

/* The reads of a write lie in the log, and each member checks their permissions. */
static json_t *brief_make(
    const struct rollout_names *n, const struct rollout_request *request, const json_t *reads)
{
    json_t *all = json_pack("[o]", set_own(&n->hosts, request->step->keys.is_listed, request));

    for (size_t i = 0; i < ARRAY_SIZE(brief_reads); i++) {
        (void)json_array_append(all, json_array_get(reads, brief_reads[i]));
    }
    return json_pack("{s:o}", "success", all);
}

json_t *rollout_txn_make(const struct rollout_names *n, const struct rollout_reading *last,
    const struct rollout_request *request)
{
    const struct rollout_step *s = request->step;
    json_auto_t *reads = reads_make(n, request->counts_hosts);
    json_t *writes;

    if (request->former_record != NULL) {
        decree_assert(s == NULL && request->counts_hosts);
        (void)json_array_append_new(reads,
            json_pack("{s:{s:o}}", "request_range", "key", key_json(request->former_record)));
    }
    if (s == NULL) {
        return json_pack("{s:O}", "success", reads);
    }
    if (request->may_be_brief && only_lists(s, last->view.own)) {
        return brief_make(n, request, reads);
    }
    writes = json_pack("[ooo]", set_own(&n->hosts, s->keys.is_listed, request),
        set_own(&n->queue, s->keys.is_queued, request),
        set_own(&n->slots, s->keys.has_slot, request));
    if (s->writes_record) {
        _cleanup_free_ char *text = rollout_record_format(&s->record, n->service);

        (void)json_array_append_new(
            writes, v3_put_operation(bytes_str(n->record), bytes_str(text), 0));
    }
    (void)json_array_extend(writes, reads);
    return json_pack("{s:o*, s:o, s:O}", "compare",
        s->writes_record || s->keys.has_slot ? conditions_make(n, last, s) : NULL, "success",
        writes, "failure", reads);
}

json_t *rollout_txn_sweep(const struct rollout_names *n, const struct rollout_reading *last)
{
    json_t *record = v3_keys(bytes_str(n->record), (struct bytes){0});

    return json_pack("{s:[o, o, o], s:[{s:{s:o}}]}", "compare",
        v3_compare_mod(record, "EQUAL", last->record_revision),
        none_created(n->hosts.start, n->hosts.end, 0), none_created(n->slots.start, n->slots.end, 0),
        "success", "request_delete_range", "key", key_json(n->record));
}

/* ---- the reply ---- */

static const json_t *kv_of(const json_t *range)
{
    return json_array_get(json_object_get(range, "kvs"), 0);
}

static struct rollout_text host_of(const json_t *range)
{
    _cleanup_free_ char *memory = NULL;

    return rollout_text_of(v3_bytes(kv_of(range), "value", &memory));
}

static int64_t count_others(const json_t *range, bool has_own)
{
    int64_t n = v3_int(range, "count") - has_own;

    return n < 0 ? 0 : MIN(n, (int64_t)INT32_MAX);
}

static struct rollout_record record_of(const json_t *range)
{
    _cleanup_free_ char *memory = NULL;

    return rollout_record_parse(
        v3_bytes(kv_of(range), "value", &memory), v3_int(kv_of(range), "mod_revision"));
}

static const json_t *range_at(const json_t *responses, size_t i)
{
    return json_object_get(json_array_get(responses, i), "response_range");
}

struct rollout_record rollout_txn_read_former(const json_t *reply)
{
    return record_of(range_at(json_object_get(reply, "responses"), READ_END));
}

static void read_turns(const json_t *const at[READ_END], struct rollout_reading *reading)
{
    struct rollout_view *v = &reading->view;

    reading->revision = v->revision;
    v->own = (struct rollout_keys){.is_listed = kv_of(at[READ_OWN_HOST]) != NULL,
        .is_queued = kv_of(at[READ_OWN_QUEUE]) != NULL,
        .has_slot = kv_of(at[READ_OWN_SLOT]) != NULL};
    v->n_slots = count_others(at[READ_SLOTS], v->own.has_slot);
    v->n_queued = count_others(at[READ_QUEUE], v->own.is_queued);
    v->n_queued_before = count_others(at[READ_QUEUE_BEFORE], false);
    reading->slot_host = host_of(at[READ_SLOTS]);
    reading->previous_host = host_of(at[READ_QUEUE_BEFORE]);
    strbuf_clear(&reading->previous_key);
    (void)v3_append_bytes(kv_of(at[READ_QUEUE_BEFORE]), "key", &reading->previous_key);
}

/* After a brief request, reading->revision stays. So the conditions of the next write still notice
 * each slot that the view lacks. */
bool rollout_txn_read(const json_t *reply, struct rollout_reading *reading)
{
    const json_t *responses = json_object_get(reply, "responses"), *at[READ_END] = {0};
    const bool is_brief = json_array_size(responses) == 1 + ARRAY_SIZE(brief_reads);
    struct rollout_view *v = &reading->view;

    v->revision = v3_revision(reply);
    if (is_brief) {
        for (size_t i = 0; i < ARRAY_SIZE(brief_reads); i++) {
            at[brief_reads[i]] = range_at(responses, 1 + i);
        }
        v->own.is_listed = json_object_get(json_array_get(responses, 0), "response_put") != NULL;
    } else {
        for (size_t i = 0, n = 0; i < json_array_size(responses) && n < READ_END; i++) {
            at[n] = range_at(responses, i);
            n += at[n] != NULL;
        }
        read_turns(at, reading);
    }
    reading->record_revision = v3_int(kv_of(at[READ_RECORD]), "mod_revision");
    v->record = record_of(at[READ_RECORD]);
    if (at[READ_HOSTS] != NULL) {
        v->n_listed = count_others(at[READ_HOSTS], v->own.is_listed);
        v->n_listed_before = count_others(at[READ_HOSTS_BEFORE], false);
        reading->first_host = host_of(at[READ_HOSTS]);
    }
    return !is_brief;
}
