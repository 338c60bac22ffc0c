/* A version touches a group if anything changes for its hosts. Only such a group gets a notice and
 * a new proof, so the hosts of all other groups have no work. Thus each group has its own last
 * version, and a host is judged by the last version of its groups. */
#include "apply.h"
#include "groups.h"
#include "version_proof.h"

/* ---- the earlier versions ---- */

static const struct tree_entry *find_key(const struct tree *t, const char *group, const char *name)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s%s", group, name);

    return tree_find(t, bytes_str(key));
}

static int64_t revision_of(const struct tree_entry *e)
{
    return e != NULL ? e->revision : 0;
}

static void touch(struct apply *a, const char *group)
{
    json_object_set_new(a->reach.touched, group, json_true());
}

static void take_group(struct apply *a, const struct tree *stored, const char *group)
{
    const struct tree_entry *proof = find_key(stored, group, SITE_PROOF);
    const int64_t changed_at =
        MAX(revision_of(proof), revision_of(find_key(stored, group, SITE_CURRENT)));
    const struct texts failed = proof != NULL && proof->revision == changed_at
        ? version_proof_parse(&a->memory, proof->value, proof->revision).failed
        : (struct texts){0};

    json_object_set_new(a->reach.changed_at, group, json_integer(changed_at));
    for (size_t i = 0; i < failed.n; i++) {
        texts_add(&a->memory, &a->reach.failed, failed.items[i]);
    }
}

int64_t apply_changed_at(const struct apply *a, const json_t *groups)
{
    int64_t ret = 0;

    v3_for_each (group, groups) {
        const json_t *revision = json_object_get(a->reach.changed_at, json_string_value(group));

        ret = MAX(ret, (int64_t)json_integer_value(revision));
    }
    return ret;
}

static void settle_head(struct apply *a)
{
    struct version_record *all = a->versions.all;
    struct outcome_tally tally = {.revision = all[0].revision};
    const enum version_outcome noted[2] = {
        all[0].outcome, a->versions.n > 1 ? all[1].outcome : VERSION_UNKNOWN};
    const json_t *groups;
    const char *host;

    json_object_foreach(a->hosts, host, groups)
    {
        const int64_t changed_at = apply_changed_at(a, groups);

        if (changed_at != 0) {
            outcome_tally_add(&tally, fleet_find(&a->fleet, host), changed_at);
        }
    }
    all[0].outcome = outcome_settle(&tally, noted);
}

/* ---- a store that has gone back ---- */

static void take_serial(struct apply *a, const struct tree_entry *e)
{
    json_auto_t *json = e != NULL ? json_of_text(e->value) : NULL;
    const struct site_serial serial = site_serial_read(json);

    if (serial.number > a->reach.serial.number) {
        a->reach.serial = serial;
    }
}

/* Commands before 0.5.0 leave the mark of a restore behind. */
static void take_mark(struct apply *a, const struct tree *stored, const char *group)
{
    const int64_t marked_at = revision_of(find_key(stored, group, SITE_RESTORED));
    const int64_t changed_at = field_count(a->reach.changed_at, group);

    field_set_flag(a->reach.marked, group, marked_at != 0);
    field_set_flag(a->reach.outdated, group, changed_at != 0 && marked_at >= changed_at);
}

/* The record of a silent or slow host may be older than the version that releases the host. */
static bool is_ahead(const struct apply *a, const struct tree *stored, const struct host_head *host)
{
    v3_for_each (name, host->held_serial != 0 ? json_object_get(a->hosts, host->name) : NULL) {
        const char *group = json_string_value(name);
        const int64_t serial_at = revision_of(find_key(stored, group, SITE_SERIAL));

        if (host->site_revision >= MAX(serial_at, field_count(a->reach.changed_at, group))) {
            return true;
        }
    }
    return false;
}

static void take_host(struct apply *a, const struct tree *stored, const struct host_head *host)
{
    if (host->has_failed_version && !texts_have(a->reach.failed, host->name)) {
        texts_add(&a->memory, &a->reach.failed, host->name);
    }
    if (!is_ahead(a, stored, host)) {
        return;
    }
    a->reach.held_serial = MAX(a->reach.held_serial, host->held_serial);
    v3_for_each (group, json_object_get(a->hosts, host->name)) {
        field_set_flag(a->reach.outdated, json_string_value(group), true);
    }
}

/* ---- reading ---- */

int apply_read_groups(struct apply *a)
{
    _cleanup_tree_ struct tree keys = {0}, stored = {0};
    const json_t *unused;
    const char *group;
    int r = groups_list_state(a->cli->rpc, &keys, &a->error);

    r = r != 0 ? r : values_read(a->cli->rpc, &keys, &stored, &a->error);
    if (r != 0) {
        return r;
    }
    json_object_foreach(a->current, group, unused)
    {
        take_group(a, &stored, group);
    }
    v3_for_each (name, a->groups) {
        take_serial(a, find_key(&stored, json_string_value(name), SITE_SERIAL));
        take_mark(a, &stored, json_string_value(name));
        a->reach.is_signed |= find_key(&stored, json_string_value(name), SITE_SIGNED) != NULL;
    }
    for (size_t i = 0; i < a->fleet.n; i++) {
        take_host(a, &stored, &a->fleet.hosts[i]->head);
    }
    if (a->versions.n > 0) {
        settle_head(a);
    }
    return 0;
}

static bool keeps_previous_files(const struct host_record *record)
{
    host_record_for_each (s, record) {
        if (s->from[0] != '\0' && service_state_has(s->state, TRAIT_REFUSAL)) {
            return true;
        }
    }
    return false;
}

bool apply_has_failed_hosts(const struct apply *a)
{
    for (size_t i = 0; i < a->reach.failed.n; i++) {
        const struct host_record *record = fleet_find(&a->fleet, a->reach.failed.items[i]);

        if (record != NULL && record->is_alive && keeps_previous_files(record)) {
            return true;
        }
    }
    return false;
}

/* ---- this version ---- */

/* A command of 0.2.0 waits until each host has read the newest version. */
static bool has_old_programs(const struct apply *a)
{
    for (size_t i = 0; i < a->versions.n; i++) {
        if (a->versions.all[i].release[0] == '\0') {
            return true;
        }
    }
    for (size_t i = 0; i < a->fleet.n; i++) {
        if (host_head_is_old(&a->fleet.hosts[i]->head)) {
            return true;
        }
    }
    return false;
}

static bool sees_key(const struct apply *a, const struct site_group *g, struct bytes key)
{
    const struct layered_key k = layered_key_parse(key);

    if (k.host.len > 0) {
        const json_t *groups = json_object_getn(a->hosts, (const char *)k.host.data, k.host.len);

        return groups_index(groups, g->name) >= 0;
    }
    return k.group.len > 0 ? bytes_is(k.group, g->name) : site_group_reader(g, key) != NULL;
}

bool apply_concerns_group(const struct apply *a, const struct site_group *g)
{
    if (apply_changes_group(a, g) || json_object_get(a->rights.grants, g->name) != NULL) {
        return true;
    }
    for (size_t i = 0; i < a->writes.n; i++) {
        if (sees_key(a, g, a->writes.entries[i].key)) {
            return true;
        }
    }
    return false;
}

static void touch_groups_of_lines(struct apply *a, const struct plan_answer *answer)
{
    for (size_t i = 0; i < answer->n_lines; i++) {
        const char *group = answer->lines[i].canary.group;

        if (group != NULL && site_find_group(&a->site, group) != NULL) {
            touch(a, group);
        }
    }
}

void apply_find_touched(struct apply *a)
{
    const bool has_new_marks = json_array_size(a->new_marks) > 0;
    const bool moves_edits = a->options.repairs || a->revert.is_for_edits;
    const bool retries_blindly = a->retries && apply_is_forced(a);
    const bool asks_all = moves_edits || retries_blindly;
    const bool touches_all = asks_all || has_new_marks || has_old_programs(a);
    const json_t *unused;
    const char *group;

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        if (touches_all || apply_concerns_group(a, g)) {
            touch(a, g->name);
        }
    }
    json_object_foreach(a->current, group, unused)
    {
        if (site_find_group(&a->site, group) == NULL) {
            touch(a, group);
        }
    }
    v3_for_each (name, apply_concerns_all(a) ? a->groups : NULL) {
        touch(a, json_string_value(name));
    }
    for (size_t i = 0; i < a->answers.n; i++) {
        touch_groups_of_lines(a, &a->answers.hosts[i].answer);
    }
}

bool apply_touches(const struct apply *a, const char *group)
{
    return json_object_get(a->reach.touched, group) != NULL;
}
