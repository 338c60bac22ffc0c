/* Writes a version. Large files and bundles are stored first, under their digests. Then a single
 * txn makes the version current:
 *
 *     if    the live version is still the version that was compared, nobody has put a changed key
 *           since, the plan is still open, and the command has seen all answers of the hosts
 *     then  write the values; SITE_CURRENT, the proof, the serial and the notice of each touched
 *           group; the version's record; the outcome of the previous version; the replaced values;
 *           and the small parts. Also delete the unused parts.
 *
 * The txn may delete parts that a concurrent apply has uploaded. That does no harm, since the txn
 * of the other apply then fails. */
#include <inttypes.h>

#include "apply_state.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "public_twins.h"
#include "replaced_values.h"
#include "request_limits.h"
#include "signed_scopes.h"
#include "signed_store_calls.h"
#include "site_freeze.h"
#include "values_txn.h"

enum {
    GUARDS_MAX = TXN_OPS_MAX - 2 * NESTED_MAX - 3,
    INCIDENT_GUARDS_MAX = NESTED_MAX, /* these guards must fit into a txn beside nested calls */
    TRIES_MAX = 20, /* a guard on a range also fails if another key in the range changes */
    /* After so many tries, the txn ignores new answers. Otherwise a compromised host could block
     * each apply by answering endlessly. */
    ANSWER_TRIES_MAX = 10,
};

struct version {
    const struct site *site;
    const struct tree *writes;
    const struct version_record *record;
    const struct snapshot *before;
    int64_t head_revision, values_revision;
    const json_t *further_guards;
};

/* ---- the txn ---- */

/* Adds a put of the text to the list, or a deletion if the text is NULL. */
static void add_text(json_t *list, char *key_consume, const char *text)
{
    _cleanup_free_ char *key = key_consume;

    values_txn_add(list,
        &(struct tree_entry){.key = bytes_str(key),
            .value = bytes_str(text != NULL ? text : ""),
            .is_deleted = text == NULL});
}

static void add_group(
    json_t *list, const struct version *v, const char *name, const json_t *current)
{
    _cleanup_free_ char *text = json_dumps(current, JSON_COMPACT);

    if (!json_equal(snapshot_group(v->before, name)->current, current)) {
        add_text(list, xasprintf(SITE_GROUPS "%s" SITE_CURRENT, name), text);
    }
    if (current == NULL) {
        add_text(list, xasprintf(SITE_GROUPS "%s" SITE_PROOF, name), NULL);
    }
}

static struct bytes top_directory(struct bytes key)
{
    return bytes_make(key.data, bytes_find(key, BYTES_LITERAL("/"), 1));
}

/* Returns the comparisons (guards) of the version's txn: the live version and the written keys are
 * unchanged. Each key gets a guard of its own if the txn has room. Otherwise several keys share a
 * guard on a range. The user needs the permission to read the whole range, so a range stays within
 * a top-level prefix such as /web/ where possible. */
static json_t *guards(const struct version *v)
{
    const struct tree_entry *e = v->writes->entries;
    const size_t n = v->writes->n, share = n <= GUARDS_MAX ? 1 : n / (GUARDS_MAX / 2) + 1;
    json_t *list = json_pack("[o]",
        v3_compare_mod(
            v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}), "EQUAL", v->head_revision));

    v3_for_each (guard, v->further_guards) {
        json_array_append(list, guard);
    }
    for (size_t first = 0, last = 0; first < n; first = ++last) {
        while (last + 1 < MIN(n, first + share) &&
            (json_array_size(list) > GUARDS_MAX / 2 ||
                bytes_eq(top_directory(e[first].key), top_directory(e[last + 1].key)))) {
            last++;
        }
        /* A tree keeps a NUL after each key, so len + 1 gives the end of a range that includes
         * the last key. */
        json_array_append_new(list,
            v3_compare_mod(
                v3_keys(e[first].key,
                    bytes_make(e[last].key.data, last > first ? e[last].key.len + 1 : 0)),
                "LESS", v->values_revision + 1));
    }
    return list;
}

static json_t *transaction(const struct version *v, json_t *list_consume)
{
    const int64_t number = v->record->number;
    _cleanup_free_ char *head = xasprintf("%" PRId64, number);
    _cleanup_free_ char *record = version_record_format(v->record);

    for (size_t i = 0; i < v->writes->n; i++) {
        values_txn_add(list_consume, &v->writes->entries[i]);
    }
    for (size_t i = 0; i < v->site->n_groups; i++) {
        add_group(list_consume, v, v->site->groups[i].name, v->site->groups[i].current);
    }
    snapshot_for_each_group (g, v->before) {
        if (g->current != NULL && site_find_group(v->site, g->name) == NULL) {
            add_group(list_consume, v, g->name, NULL);
        }
    }
    add_text(list_consume, xstrdup(VERSIONS_HEAD), head);
    add_text(list_consume, xasprintf(VERSIONS_LOG "%010" PRId64, number), record);
    add_text(list_consume, xasprintf(VERSIONS_LOG "%010" PRId64, number - VERSIONS_KEPT), NULL);
    add_text(list_consume, outcome_key(number - VERSIONS_KEPT), NULL);
    /* A stale outcome may remain if the log was deleted by hand. */
    add_text(list_consume, outcome_key(number), NULL);
    return json_pack("{s:o, s:o}", "compare", guards(v), "success",
        txn_nest(txn_nest(public_twins_add(list_consume))));
}

/* ---- replaced values ---- */

static int seal_replaced(struct apply *a)
{
    const struct changeset *c = &a->change;
    const size_t room = a->store.is_on_etcd ? VALUES_TXN_USUAL_BYTES_MAX : VALUES_TXN_BYTES_MAX;
    struct strbuf *sealed = &a->commit.replaced;
    int r;

    strbuf_clear(sealed);
    r = replaced_values_seal(a->cli->rpc, &c->replaced, sealed, &a->error);
    if (r != 0 || sealed->len + values_count_bytes(c) <= room) {
        return r;
    }
    return replaced_values_upload(
        (struct put_batch){a->cli->rpc, 0, &a->progress}, apply_number(a), sealed, &a->error);
}

static bool must_seal(const struct apply *a)
{
    return a->change.replaced.n > 0 && !a->commit.has_sealed;
}

/* Deletes the keys of all versions dropped from the log. It deletes a whole range, since a command
 * of an earlier release may have left some of these keys behind. */
static void drop_old_keys(const struct apply *a, const char *prefix, json_t *operations)
{
    _cleanup_free_ char *oldest =
        version_key(prefix, MAX(apply_number(a) - VERSIONS_KEPT + 1, INT64_C(0)));

    json_array_append_new(operations,
        json_pack("{s:o}", "request_delete_range", v3_keys(bytes_str(prefix), bytes_str(oldest))));
}

static void add_replaced(const struct apply *a, struct tree *puts)
{
    _cleanup_free_ char *own = version_key(VERSIONS_REPLACED, apply_number(a));

    if (a->commit.replaced.len > 0) {
        tree_add(puts,
            (struct tree_entry){.key = bytes_str(own), .value = strbuf_bytes(&a->commit.replaced)});
    }
}

/* ---- the commit ---- */

static int64_t revision_in(const struct tree *t, struct bytes key)
{
    const struct tree_entry *e = tree_find(t, key);

    return e != NULL ? e->revision : 0;
}

static int check_plan(struct apply *a)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o]}", "compare", open_plan_guard(&a->plan)), &reply, &a->error);

    if (r != 0) {
        return r;
    }
    return v3_bool(reply, "succeeded") ? 0 : open_plan_say_ended(&a->plan, &a->error);
}

static void set_written(struct apply *a, int64_t revision)
{
    a->result.is_written = true;
    a->result.version = apply_number(a);
    a->result.revision = revision;
}

/* If the reply to this command's own write was lost, this also finds the version in the log, and
 * sets result.is_written. */
int apply_is_overtaken(struct apply *a, bool *ret)
{
    _cleanup_versions_ struct versions now = {0};
    const int r = versions_read(a->cli->rpc, &now, &a->error);
    const struct version_record *next = versions_get(&now, apply_number(a));
    const bool is_own = next != NULL && next->time_ms == a->record.time_ms &&
        strcmp(next->author, a->record.author) == 0;

    if (is_own && a->commit.is_unsure) {
        set_written(a, next->revision);
    }
    *ret = r == 0 && (now.n > 0 ? now.all[0].revision : 0) != a->store.head->revision;
    return r;
}

static int check_revisions(struct apply *a, const struct tree *now)
{
    for (size_t i = 0; i < a->change.writes.n; i++) {
        struct bytes key = a->change.writes.entries[i].key;

        if (revision_in(now, key) != revision_in(&a->store.keys.values, key)) {
            _cleanup_free_ char *escaped = text_escaped(key);

            return err_set(&a->error, CMD_SAID_NO,
                "somebody has just changed %s, so this version is not written; run the command "
                "again",
                escaped);
        }
    }
    return 0;
}

static int check_freeze(struct apply *a)
{
    return apply_heeds_freeze(a) ? site_freeze_check(a->cli->rpc, &a->error) : 0;
}

int apply_check_incident(struct apply *a)
{
    _cleanup_tree_ struct tree now = {0};
    struct read_list reads = {0};
    int r;

    read_list_add(&reads, SITE_FREEZE);
    rpc_read_ahead(a->cli->rpc, &reads);
    values_read_ahead(a->cli->rpc, &a->change.writes);
    r = check_freeze(a);
    if (r != 0) {
        rpc_drop_ahead(a->cli->rpc);
        return r;
    }
    r = values_read(a->cli->rpc, &a->change.writes, &now, &a->error);
    rpc_drop_ahead(a->cli->rpc);
    if (r != 0) {
        return r;
    }
    return check_revisions(a, &now);
}

/* The guard on the freeze fails if SITE_FREEZE was written after the current version. An older
 * freeze needs no guard, since the command has checked for it at its start. */
json_t *apply_guard_incident(const struct apply *a)
{
    json_t *list;

    if (a->change.writes.n > INCIDENT_GUARDS_MAX) {
        return NULL;
    }
    list = json_array();
    if (apply_heeds_freeze(a)) {
        json_array_append_new(list,
            v3_compare_mod(v3_keys(BYTES_LITERAL(SITE_FREEZE), (struct bytes){0}), "LESS",
                a->store.head->revision + 1));
    }
    for (size_t i = 0; i < a->change.writes.n; i++) {
        const struct bytes key = a->change.writes.entries[i].key;

        json_array_append_new(list,
            v3_compare_mod(
                v3_keys(key, (struct bytes){0}), "EQUAL", revision_in(&a->store.keys.values, key)));
    }
    return list;
}

/* Checks that no other apply and no put has come since the comparison, and sets *ret_revision to
 * the revision of this check. The turns of the hosts take long, and a guard on a range would often
 * fail over this time. So the guards of the txn cover only the time after this check. */
static int check_unchanged(struct apply *a, int64_t *ret_revision)
{
    _cleanup_tree_ struct tree now = {0};
    bool is_overtaken = false;
    int r = values_read(a->cli->rpc, &a->change.writes, &now, &a->error);

    if (r != 0) {
        return r;
    }
    r = apply_is_overtaken(a, &is_overtaken);
    if (r != 0 || a->result.is_written) {
        return r;
    }
    if (is_overtaken) {
        return err_set(&a->error, CMD_SAID_NO,
            "another apply came first, so this version is not written; see decree site log, and "
            "run the command again");
    }
    r = check_revisions(a, &now);
    *ret_revision = now.revision;
    if (r != 0) {
        return r;
    }
    return a->plan.number != 0 && a->commit.n_tries > 0 ? check_plan(a) : 0;
}

int apply_check_unchanged(struct apply *a)
{
    int64_t unused;

    return check_unchanged(a, &unused);
}

static bool changes_secret(const struct apply *a)
{
    for (const struct tree_entry *e = a->change.writes.entries;
        e < a->change.writes.entries + a->change.writes.n; e++) {
        if (tree_find(&a->store.last.secrets.values, e->key) != NULL ||
            tree_find(&a->change.secrets.supplied.values, e->key) != NULL) {
            return true;
        }
    }
    return false;
}

static void add_findings(const struct apply *a, json_t *list)
{
    const struct version_record *oldest =
        versions_get(&a->store.versions, apply_number(a) - VERSIONS_KEPT);

    if (oldest != NULL) {
        json_array_append_new(list, report_deletion(oldest->time_ms));
    }
    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        _cleanup_free_ char *proof = texts_have(a->touched, g->name) ? apply_proof(a, g) : NULL;

        if (proof != NULL) {
            add_text(list, xasprintf(SITE_GROUPS "%s" SITE_PROOF, g->name), proof);
        }
    }
    if (a->store.head->number != 0) {
        add_text(list, outcome_key(a->store.head->number),
            version_outcome_names[a->store.head->outcome]);
    }
    if (a->store.head->number != 0 && a->commit.replaced.len == 0 && changes_secret(a)) {
        add_text(list, xstrdup(VERSIONS_SECRETS), "");
    }
    add_text(list, unwritten_key(a->record.time_ms), NULL);
}

/* The notice makes each host of the group read the site, and say whether it has this version. */
static void add_notices(const struct apply *a, json_t *list)
{
    const struct site_serial next =
        site_serial_next(a->store.reach.serial, a->store.reach.held_serial, a->record.time_ms);
    _cleanup_free_ char *serial = json_take_text(site_serial_json(next));
    _cleanup_free_ char *number = xasprintf("%" PRId64, apply_number(a));

    for (size_t i = 0; i < a->touched.n; i++) {
        const char *group = a->touched.items[i];

        add_text(list, xasprintf(SITE_GROUP_VALUES "%s" SITE_NOTICE, group), number);
        add_text(list, xasprintf(SITE_GROUPS "%s" SITE_SERIAL, group), serial);
    }
    snapshot_for_each_group (g, &a->store) {
        if (g->is_marked) {
            add_text(list, xasprintf(SITE_GROUPS "%s" SITE_RESTORED, g->name), NULL);
        }
    }
}

/* After a lost connection, the txn may arrive so late that a host's refusal has expired with its
 * lease, and would go unnoticed. So the txn requires that the answer of each passed host still
 * exists. These guards take only the room left by the guards of the values. */
static void guard_holding_hosts(const struct apply *a, json_t *guards)
{
    host_table_for_each (h, a->turns.all) {
        if (h->turn.state == TURN_HOLDING &&
            json_array_size(guards) + a->change.writes.n < GUARDS_MAX) {
            _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", h->candidate.host);

            json_array_append_new(
                guards, v3_compare_mod(v3_keys(bytes_str(key), (struct bytes){0}), "GREATER", 0));
        }
    }
}

static json_t *plan_guards(const struct apply *a)
{
    json_t *guards = json_array();

    if (a->plan.number != 0) {
        json_array_append_new(guards, open_plan_guard(&a->plan));
    }
    if (a->turns.choice.n > 0 && a->commit.n_tries < ANSWER_TRIES_MAX) {
        json_array_append_new(guards, open_plan_guard_answers(&a->plan));
        guard_holding_hosts(a, guards);
    }
    return guards;
}

/* Sends the txn of the version, with its statement. An unsigned version deletes the statement of
 * a signed version before it. */
static int send_version(struct apply *a, const struct version *v, json_t *further, json_t **ret)
{
    const struct signing *s = &a->change.signing;
    const struct statement *statement = &a->signature.statement;
    _cleanup_tree_ struct tree all = {0};

    decree_assert(s->is_on == (statement->purpose == STATEMENT_FOR_APPLY));
    signed_store_list_writes(&s->store, statement, s->renews && a->policy.reads_directory, &all);
    add_replaced(a, &all);
    drop_old_keys(a, VERSIONS_REPLACED, further);
    drop_old_keys(a, VERSIONS_SEEN, further);
    for (size_t i = 0; i < all.n; i++) {
        values_txn_add(further, &all.entries[i]);
    }
    /* values_txn_send chooses its kind of request by the size of all writes, so add the values. */
    for (size_t i = 0; i < a->change.writes.n && all.n > 0; i++) {
        tree_add(&all, a->change.writes.entries[i]);
    }
    return values_txn_send(a->cli->rpc, all.n > 0 ? &all : &a->change.writes,
        transaction(v, json_incref(further)), ret, &a->error);
}

/* Starts all reads of the steps before the write, so that they take a single round trip. After a
 * lost reply it starts none: the version may then be written at any moment, so the order of the
 * reads matters. */
static void read_before_write(struct apply *a)
{
    struct read_list reads = {0};

    rpc_drop_ahead(a->cli->rpc);
    if (a->commit.is_unsure) {
        return;
    }
    read_list_add(&reads, SITE_FREEZE);
    read_list_add(&reads, VERSIONS_LOG);
    apply_want_parts(a, &reads);
    rpc_read_ahead(a->cli->rpc, &reads);
    rpc_call_ahead(a->cli->rpc, "/auth/status", json_object());
    if (must_seal(a)) {
        rpc_call_ahead(a->cli->rpc, REPLACED_KEY_PATH, json_object());
    }
    values_read_ahead(a->cli->rpc, &a->change.writes);
    apply_read_proposed_ahead(a);
}

/* Checks that the proposed values are intact. They also vanish when the plan ends, so after a
 * failure it checks the plan, to report the true cause. */
static int check_proposal(struct apply *a)
{
    const int r = apply_check_proposed(a);
    int plan_outcome;

    if (r != CMD_SAID_NO) {
        return r;
    }
    plan_outcome = check_plan(a);
    return plan_outcome != 0 ? plan_outcome : r;
}

/* A host's failure between its last confirmation and the commit would go unnoticed. So this time
 * must be short, and large uploads happen before it. */
int apply_upload_ahead(struct apply *a, bool *ret_has_worked)
{
    json_auto_t *unused = json_array();
    int r;

    *ret_has_worked = apply_has_large_parts(a);
    if (!*ret_has_worked) {
        return 0;
    }
    r = must_seal(a) ? seal_replaced(a) : 0;
    if (r != 0) {
        return r;
    }
    a->commit.has_sealed = true;
    r = apply_grant(a); /* setting up the first group deletes all keys of the site */
    if (r != 0) {
        return r;
    }
    return apply_write_parts(a, unused);
}

/* Runs the last checks, and stores the version's permissions and parts. Adds the small parts to
 * `operations`. *ret_revision is the revision at which the values were unchanged. */
static int prepare_write(struct apply *a, json_t *operations, int64_t *ret_revision)
{
    int r = check_freeze(a);

    if (r != 0) {
        return r;
    }
    r = a->commit.is_unsure ? 0 : check_proposal(a);
    if (r != 0) {
        return r;
    }
    r = apply_grant(a);
    if (r != 0) {
        return r;
    }
    r = apply_write_parts(a, operations);
    if (r != 0) {
        return r;
    }
    r = signed_store_copy_history(&a->change.signing.store, a->cli->rpc, &a->error);
    if (r != 0) {
        return r;
    }
    r = check_unchanged(a, ret_revision);
    if (r != 0) {
        return r;
    }
    return apply_check_token_hold(a);
}

int apply_commit(struct apply *a)
{
    const struct digest_id digest = site_digest(strbuf_bytes(&a->change.packed));
    json_auto_t *further = json_array(), *guards = plan_guards(a), *reply = NULL;
    struct version_record record = a->record;
    struct version v = {
        &a->change.site, &a->change.writes, &record, &a->store, a->store.head->revision, 0, guards};
    int r;

    if (a->commit.n_tries == TRIES_MAX && a->commit.is_unsure) {
        rpc_outlast(a->cli->rpc, 0);
        return err_set(&a->error, V3_UNREACHABLE, "the store answers no write");
    }
    if (a->commit.n_tries == TRIES_MAX) {
        return err_set(&a->error, CMD_SAID_NO,
            "keys beside the values of the site change all the time, so this version is not "
            "written; change at most %d values at once",
            GUARDS_MAX);
    }
    record.number = apply_number(a);
    record.digest = digest.text;
    record.has_pieces = a->change.site.has_large_files;
    read_before_write(a);
    r = a->commit.is_unsure ? apply_check_unchanged(a) : 0;
    if (r != 0) {
        return r;
    }
    r = must_seal(a) ? seal_replaced(a) : 0;
    if (r != 0 || a->result.is_written) {
        return r;
    }
    a->commit.has_sealed = true;
    record.has_replaced = a->commit.replaced.len > 0;
    add_findings(a, further);
    add_notices(a, further);
    signed_scopes_write(&a->change.site, a->change.signing.is_on, further);
    r = prepare_write(a, further, &v.values_revision);
    if (r != 0) {
        return r;
    }
    if (!a->result.is_written && !open_plan_defers_write(&a->plan)) {
        r = send_version(a, &v, further, &reply);
        a->commit.n_tries++;
        a->commit.is_unsure = a->commit.is_unsure || r == V3_UNREACHABLE;
    }
    if (v3_bool(reply, "succeeded")) {
        set_written(a, v3_revision(reply));
    }
    return r;
}
