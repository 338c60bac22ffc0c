/* A host does not know the number of its version, since it never hears of a version that leaves its
 * groups alone. So the number follows from revisions: of the versions, and of the host's files. */
#include "site_state.h"

#include "key_pages.h"
#include "plan_keys.h"
#include "plan_question.h"
#include "selection.h"
#include "version_keys.h"

enum part { LOG, UNWRITTEN, RESTARTS, OUTCOMES, OPEN_PLAN, FREEZE, PARTS };

static json_t *range_of(const struct site_state *s, const char *key)
{
    json_t *range = selection_keys((struct selection){key, key[strlen(key) - 1] == '/'});

    (void)json_object_set_new(range, "serializable", json_boolean(!s->is_linearizable));
    return range;
}

/* A NUL follows it. */
static struct bytes value_of(struct arena *a, const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;

    return arena_copy(a, v3_bytes(kv, "value", &memory));
}

/* ---- the entries ---- */

static const json_t *part_of(const json_t *reply, enum part part)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), part);

    return json_object_get(json_object_get(response, "response_range"), "kvs");
}

static void add_entries(struct site_state *s, const json_t *kvs)
{
    v3_for_each (kv, kvs) {
        _cleanup_arena_ struct arena text = {0};
        struct site_entry e = {.record = version_record_parse(&s->memory, value_of(&text, kv)),
            .report = apply_report_parse(&s->memory, BYTES_LITERAL("")),
            .revision = v3_int(kv, "create_revision")};

        e.record.revision = v3_int(kv, "mod_revision");
        LIST_ADD(s->entries, s->n) = e;
    }
}

static void add_outcomes(struct site_state *s, const json_t *kvs)
{
    v3_for_each (kv, kvs) {
        _cleanup_free_ char *number = key_behind(kv, VERSIONS_OUTCOMES);
        struct site_entry *e = (struct site_entry *)site_state_find(s, strtoll(number, NULL, 10));

        if (e != NULL && v3_int(kv, "mod_revision") > e->record.revision) {
            e->record.outcome = version_outcome_find((const char *)value_of(&s->memory, kv).data);
        }
    }
}

static int by_age(const void *left, const void *right)
{
    const struct site_entry *a = left, *b = right;

    return (a->revision < b->revision) - (a->revision > b->revision);
}

/* An apply notes itself as interrupted before it calls a host, since it may be killed. */
static void find_newest(struct site_state *s, const json_t *open_plan)
{
    const struct plan_question plan =
        plan_question_parse(&s->memory, value_of(&s->memory, open_plan), 0);
    bool has_ended = false;

    for (struct site_entry *e = s->entries; e < s->entries + s->n && s->live == NULL; e++) {
        const struct version_record *v = &e->record;

        if (v->number != 0) {
            s->live = e;
        } else if (plan.running.version != 0 && s->running == NULL &&
            v->outcome == VERSION_INTERRUPTED) {
            e->is_running = true;
            s->running = e;
        } else if (!has_ended) {
            has_ended = true;
            s->failed = v->outcome != VERSION_RESTARTED && !v->is_resolved ? e : NULL;
        }
    }
}

/* ---- reports ---- */

static void take_report(struct site_state *s, struct site_entry *e, const json_t *kv)
{
    _cleanup_arena_ struct arena text = {0};

    e->report = apply_report_parse(&s->memory, value_of(&text, kv));
}

static int read_report(
    struct rpc *rpc, struct site_state *s, struct site_entry *e, struct err *reterr)
{
    _cleanup_free_ char *key = report_key(e->record.time_ms, VERSIONS_REPORT_HOSTS);
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range", range_of(s, key), &reply, reterr);

    take_report(s, e, json_array_get(json_object_get(reply, "kvs"), 0));
    return r;
}

int site_state_read_reports(struct rpc *rpc, struct site_state *s, struct err *reterr)
{
    int r = 0;

    for (size_t i = 0; i < s->n && r == 0; i++) {
        r = read_report(rpc, s, &s->entries[i], reterr);
    }
    return r;
}

static void find_testers(struct site_state *s)
{
    const struct apply_report *r = &s->running->report;

    s->testers = json_object();
    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        const bool has_files = row->result == REPORT_TESTING || row->result == REPORT_PASSED;
        json_auto_t *names = has_files && row->step != STEP_WITNESS ? report_row_hosts(row) : NULL;

        v3_for_each (name, names) {
            (void)json_object_set_new(s->testers, json_string_value(name), json_true());
        }
    }
}

static const char *const keys[PARTS] = {
    VERSIONS_LOG, VERSIONS_UNWRITTEN, VERSIONS_RESTARTS, VERSIONS_OUTCOMES, PLAN_OPEN, SITE_FREEZE};

void site_state_want(struct read_list *reads)
{
    for (size_t i = 0; i < PARTS; i++) {
        read_list_add(reads, keys[i]);
    }
}

int site_state_read(struct rpc *rpc, struct site_state *ret, struct err *reterr)
{
    json_t *ranges = json_array();
    json_auto_t *reply = NULL;
    int r;

    for (size_t i = 0; i < PARTS; i++) {
        (void)json_array_append_new(
            ranges, json_pack("{s:o}", "request_range", range_of(ret, keys[i])));
    }
    r = rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", ranges), &reply, reterr);
    if (r == V3_REFUSED && reterr != NULL) {
        err_prefix(reterr, "cannot read the site (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
    for (enum part part = LOG; part <= RESTARTS; part++) {
        add_entries(ret, part_of(reply, part));
    }
    ret->freeze = operator_hold_parse(
        &ret->memory, value_of(&ret->memory, json_array_get(part_of(reply, FREEZE), 0)));
    if (ret->n == 0) {
        return r;
    }
    qsort(ret->entries, ret->n, sizeof(*ret->entries), by_age);
    add_outcomes(ret, part_of(reply, OUTCOMES));
    find_newest(ret, json_array_get(part_of(reply, OPEN_PLAN), 0));
    for (struct site_entry *e = ret->entries; e < ret->entries + ret->n && r == 0; e++) {
        r = e == ret->running || e == ret->failed ? read_report(rpc, ret, e, reterr) : 0;
    }
    if (ret->running != NULL && site_entry_number(ret->running) != 0) {
        find_testers(ret);
    }
    return r;
}

void site_state_deinit(struct site_state *s)
{
    free(s->entries);
    json_decref(s->changed_at);
    json_decref(s->testers);
    arena_deinit(&s->memory);
}

int64_t site_entry_number(const struct site_entry *e)
{
    if (e->record.restarted[0] != '\0') {
        return 0;
    }
    return e->record.number != 0 ? e->record.number : e->record.after + 1;
}

const struct site_entry *site_state_find(const struct site_state *s, int64_t number)
{
    for (size_t i = 0; i < s->n && number != 0; i++) {
        if (s->entries[i].record.number == number) {
            return &s->entries[i];
        }
    }
    return NULL;
}

/* ---- the version of a host ---- */

static void take_group_key(struct site_state *s, const json_t *kv)
{
    _cleanup_free_ char *group = key_behind(kv, SITE_GROUPS);
    char *rest = strchrnul(group, '/');

    if (strcmp(rest, SITE_CURRENT) == 0 || strcmp(rest, SITE_PROOF) == 0) {
        *rest = '\0';
        (void)json_object_set_new(s->changed_at, group,
            json_integer(MAX(v3_int(kv, "mod_revision"), field_count(s->changed_at, group))));
    }
}

int site_state_read_groups(struct rpc *rpc, struct site_state *s, struct err *reterr)
{
    _cleanup_key_pages_ struct key_pages pages = {
        rpc, SITE_GROUPS, SITE_KEYS "groups0", .is_serializable = true, .keys_only = true};
    int r = 0;

    s->changed_at = json_object();
    while (r == 0 && s->live != NULL && !pages.is_done) {
        json_auto_t *kvs = NULL;

        r = key_pages_next(&pages, &kvs, reterr);
        v3_for_each (kv, kvs) {
            take_group_key(s, kv);
        }
    }
    return r;
}

/* A service that is down or edited has still taken its newest files. */
static bool has_newest_files(const struct service_line *s)
{
    if (s->is_behind || s->is_redefined || s->state == SERVICE_PAUSED) {
        return false;
    }
    return service_state_has(s->state, TRAIT_CURRENT) || service_state_has(s->state, TRAIT_WORKS);
}

/* Up to this revision, the host has all changes. */
static int64_t revision_of_host(const struct host_record *host)
{
    int64_t revision = host->head.site_revision;

    host_record_for_each (s, host) {
        if (s->from[0] != '\0' && !has_newest_files(s)) {
            revision = MIN(revision, s->rendered_revision);
        }
    }
    return revision;
}

struct host_version site_state_host_version(
    const struct site_state *s, const struct host_record *host)
{
    struct host_version ret = {.is_testing = json_object_get(s->testers, host->head.name) != NULL};
    const int64_t has = revision_of_host(host);
    int64_t needs = 0;

    if (host->head.held_serial != 0 ||
        pin_refuses(host->head.pin)) { /* the store may lack its version */
        return ret;
    }
    for (size_t i = 0; i < host->head.groups.n; i++) {
        needs = MAX(needs, field_count(s->changed_at, host->head.groups.items[i]));
    }
    for (size_t i = 0; i < s->n && needs != 0 && ret.number == 0; i++) {
        const struct version_record *v = &s->entries[i].record;

        ret.number = has >= needs || has >= v->revision ? v->number : 0;
    }
    return ret;
}
