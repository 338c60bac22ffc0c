/* A host does not know the number of its version, since it never hears of a version that leaves its
 * groups alone. So the number follows from revisions: of the versions, and of the host's files. */
#include "site_state.h"

#include "key_pages.h"
#include "plan_keys.h"
#include "public_record.h"
#include "selection.h"
#include "version_keys.h"

enum part { LOG, UNWRITTEN, RESTARTS, OUTCOMES, OPEN_PLAN, FREEZE, PARTS };

static bool is_private(const char *key)
{
    return bytes_starts_with(bytes_str(key), BYTES_LITERAL(SITE_VERSIONS));
}

static json_t *range_of(const struct site_state *s, const char *key)
{
    _cleanup_free_ char *chosen =
        s->is_public && is_private(key) ? public_record_key(bytes_str(key)) : xstrdup(key);
    json_t *range = selection_keys((struct selection){chosen, key[strlen(key) - 1] == '/'});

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

static void finish(struct site_timeline *t, const json_t *open_plan)
{
    site_timeline_finish(t,
        (struct timeline_key){.value = value_of(&t->memory, open_plan),
            .create_revision = v3_int(open_plan, "create_revision")});
}

static void add_keys(struct site_state *s, const json_t *kvs,
    void (*add)(struct site_timeline *t, struct timeline_key k))
{
    v3_for_each (kv, kvs) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        add(&s->timeline,
            (struct timeline_key){v3_bytes(kv, "key", &key), v3_bytes(kv, "value", &value),
                v3_int(kv, "create_revision"), v3_int(kv, "mod_revision")});
    }
}

/* ---- reports ---- */

static void take_report(struct site_state *s, struct site_entry *e, const json_t *kv)
{
    _cleanup_arena_ struct arena text = {0};

    e->report = apply_report_parse(&s->timeline.memory, value_of(&text, kv));
    /* A killed command has left its last report, but calls no further host. */
    for (size_t i = 0; i < e->report.n_rows && !e->is_running; i++) {
        struct report_row *row = &e->report.rows[i];

        if (e->record.outcome == VERSION_INTERRUPTED && row->result == REPORT_WAITING) {
            row->result = REPORT_UNTOUCHED;
        }
    }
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

    for (size_t i = 0; i < s->timeline.n && r == 0; i++) {
        r = read_report(rpc, s, &s->timeline.entries[i], reterr);
    }
    return r;
}

static void find_testers(struct site_state *s)
{
    const struct apply_report *r = &s->timeline.running->report;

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

static int read_parts(struct rpc *rpc, const struct site_state *s, json_t **ret, struct err *reterr)
{
    json_t *ranges = json_array();

    for (size_t i = 0; i < PARTS; i++) {
        (void)json_array_append_new(
            ranges, json_pack("{s:o}", "request_range", range_of(s, keys[i])));
    }
    return rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", ranges), ret, reterr);
}

/* The private records come first, since they also have the applies of earlier releases. */
static int read_allowed_parts(
    struct rpc *rpc, struct site_state *s, json_t **ret, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int r = read_parts(rpc, s, ret, &e);

    if (r == V3_REFUSED && e.cause == DECREE_EPERMISSION_DENIED) {
        err_clear(&e);
        s->is_public = true;
        r = read_parts(rpc, s, ret, &e);
    }
    if (r == V3_REFUSED) {
        err_prefix(&e, "cannot read the versions (it needs the role " SITE_READ_ROLE ")");
    }
    if (e.text != NULL) {
        (void)err_copy(reterr, &e);
    }
    return r;
}

int site_state_read(struct rpc *rpc, struct site_state *ret, struct err *reterr)
{
    struct site_timeline *t = &ret->timeline;
    json_auto_t *reply = NULL;
    int r = read_allowed_parts(rpc, ret, &reply, reterr);

    for (enum part part = LOG; part <= RESTARTS; part++) {
        add_keys(ret, part_of(reply, part), site_timeline_add_record);
    }
    ret->freeze = operator_hold_parse(&ret->timeline.memory,
        value_of(&ret->timeline.memory, json_array_get(part_of(reply, FREEZE), 0)));
    add_keys(ret, part_of(reply, OUTCOMES), site_timeline_add_outcome);
    finish(t, json_array_get(part_of(reply, OPEN_PLAN), 0));
    for (struct site_entry *e = t->entries; e < t->entries + t->n && r == 0; e++) {
        r = e == t->running || e == t->failed ? read_report(rpc, ret, e, reterr) : 0;
    }
    if (ret->timeline.running != NULL && site_entry_number(ret->timeline.running) != 0) {
        find_testers(ret);
    }
    return r;
}

void site_state_deinit(struct site_state *s)
{
    site_timeline_deinit(&s->timeline);
    json_decref(s->changed_at);
    json_decref(s->testers);
}

/* ---- the version of a host ---- */

/* A public key that was written later has the revision of its original as its value. */
static void take_group_key(struct site_state *s, const char *prefix, const json_t *kv)
{
    _cleanup_free_ char *group = key_behind(kv, prefix), *value = NULL;
    const bool has_value = v3_bytes(kv, "value", &value).len > 0;
    const int64_t revision = has_value ? strtoll(value, NULL, 10) : v3_int(kv, "mod_revision");
    char *rest = strchrnul(group, '/');

    if (strcmp(rest, SITE_CURRENT) == 0 || strcmp(rest, SITE_PROOF) == 0) {
        *rest = '\0';
        (void)json_object_set_new(
            s->changed_at, group, json_integer(MAX(revision, field_count(s->changed_at, group))));
    }
}

int site_state_read_groups(struct rpc *rpc, struct site_state *s, struct err *reterr)
{
    _cleanup_key_pages_ struct key_pages pages = {rpc,
        s->is_public ? SITE_HISTORY "groups/" : SITE_GROUPS,
        s->is_public ? SITE_HISTORY "groups0" : SITE_KEYS "groups0", .is_serializable = true,
        .keys_only = !s->is_public};
    int r = 0;

    s->changed_at = json_object();
    while (r == 0 && s->timeline.live != NULL && !pages.is_done) {
        json_auto_t *kvs = NULL;

        r = key_pages_next(&pages, &kvs, reterr);
        v3_for_each (kv, kvs) {
            take_group_key(s, pages.start, kv);
        }
    }
    return r;
}

/* Up to this revision, the host has all changes. */
static int64_t revision_of_host(const struct host_record *host)
{
    int64_t revision = host->head.site_revision;

    host_record_for_each (s, host) {
        /* A pause keeps the files, also if the state names a dead program instead. */
        const bool may_lack_changes = host->head.pause.is_set || !service_line_has_newest_files(s);

        if (s->from[0] != '\0' && may_lack_changes) {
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
    for (size_t i = 0; i < s->timeline.n && needs != 0 && ret.number == 0; i++) {
        const struct version_record *v = &s->timeline.entries[i].record;

        ret.number = has >= needs || has >= v->revision ? v->number : 0;
    }
    return ret;
}
