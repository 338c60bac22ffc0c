/* Turns the keys of the store into the first part of a snapshot.
 *
 * A version touches a group if anything changes for its hosts. Only such a group gets a notice and
 * a new proof, so the hosts of all other groups have no work. Thus each group has its own last
 * version, and a host is judged by the last version of its groups. */
#include "secret_keys.h"
#include "signed_store.h"
#include "snapshot.h"
#include "version_proof.h"

/* Returns the entries below the prefix, which ends with a slash. */
static struct tree_span below(const struct tree *t, const char *prefix)
{
    return tree_below(t, bytes_make(prefix, strlen(prefix) - 1));
}

static struct bytes keep_value(struct snapshot *s, const struct tree *keys, const char *key)
{
    const struct tree_entry *e = tree_find(keys, bytes_str(key));

    return e != NULL ? arena_copy(&s->memory, e->value) : (struct bytes){0};
}

/* ---- versions, groups and hosts ---- */

static void take_versions(struct snapshot *s, const struct tree *keys)
{
    const struct tree_span log = below(keys, VERSIONS_LOG);
    struct versions *v = &s->versions;

    for (size_t i = (size_t)(log.end - log.first); i-- > 0;) {
        struct version_record record = version_record_parse(&v->memory, log.first[i].value);
        _cleanup_free_ char *key = version_key(VERSIONS_OUTCOMES, record.number);
        const struct tree_entry *outcome = tree_find(keys, bytes_str(key));

        record.revision = log.first[i].revision;
        if (outcome != NULL && outcome->revision > record.revision) {
            record.outcome = version_outcome_find((const char *)outcome->value.data);
        }
        LIST_ADD(v->all, v->n) = record;
    }
    s->kept = arena_calloc(&s->memory, v->n + 1, sizeof(*s->kept));
    s->head = v->n > 0 ? v->all : s->head;
}

static void take_seen_notes(struct snapshot *s, const struct tree *keys)
{
    const struct tree_span stored = below(keys, VERSIONS_SEEN);
    struct versions *notes = &s->seen_notes;

    for (const struct tree_entry *e = stored.first; e != stored.end; e++) {
        struct version_record note = version_record_parse(&notes->memory, e->value);

        note.revision = e->revision;
        LIST_ADD(notes->all, notes->n) = note;
    }
}

static struct group_state *ensure_group(struct snapshot *s, const char *name)
{
    size_t i = 0;

    while (i < s->n_groups && strcmp(s->groups[i].name, name) < 0) {
        i++;
    }
    if (i == s->n_groups || strcmp(s->groups[i].name, name) != 0) {
        LIST_ADD(s->groups, s->n_groups) = (struct group_state){0};
        memmove(s->groups + i + 1, s->groups + i, (s->n_groups - 1 - i) * sizeof(*s->groups));
        s->groups[i] = (struct group_state){.name = text_keep(&s->memory, name)};
    }
    return &s->groups[i];
}

void snapshot_add_host(struct snapshot *s, const char *name, struct texts groups)
{
    size_t i = s->n_hosts;

    LIST_ADD(s->hosts, s->n_hosts) = (struct membership){0};
    for (; i > 0 && strcmp(s->hosts[i - 1].host, name) > 0; i--) {
        s->hosts[i] = s->hosts[i - 1];
    }
    s->hosts[i] = (struct membership){text_keep(&s->memory, name), groups, groups};
}

static void take_membership(struct snapshot *s, const struct tree_entry *e)
{
    json_auto_t *json = json_of_text(e->value);
    const struct texts groups = field_texts(&s->memory, json, "groups");

    snapshot_add_host(s, (const char *)e->key.data + strlen(SITE_HOSTS), groups);
    for (size_t i = 0; i < groups.n; i++) {
        ensure_group(s, groups.items[i])->has_hosts = true;
    }
}

static const char *name_in_group(const struct tree_entry *e)
{
    return strchrnul((const char *)e->key.data + strlen(SITE_GROUPS), '/');
}

void snapshot_take_site_keys(struct snapshot *s, const struct tree *keys)
{
    const struct tree_span hosts = below(keys, SITE_HOSTS), listed = below(&s->listed, SITE_GROUPS);

    s->marks = keep_value(s, keys, SECRET_MARKS);
    s->freeze = keep_value(s, keys, SITE_FREEZE);
    take_versions(s, keys);
    take_seen_notes(s, keys);
    for (const struct tree_entry *e = hosts.first; e != hosts.end; e++) {
        take_membership(s, e);
    }
    for (const struct tree_entry *e = listed.first; e != listed.end; e++) {
        const char *start = (const char *)e->key.data + strlen(SITE_GROUPS);
        _cleanup_free_ char *name = xstrndup(start, strcspn(start, "/"));

        if (strcmp(name_in_group(e), SITE_CURRENT) == 0) {
            (void)ensure_group(s, name);
        }
    }
}

void snapshot_choose_group_keys(const struct snapshot *s, struct tree *ret)
{
    static const char *const names[] = {SITE_CURRENT, SITE_PROOF, SITE_RESTORED, SITE_SERIAL};
    const struct tree_span listed = below(&s->listed, SITE_GROUPS);

    for (const struct tree_entry *e = listed.first; e != listed.end; e++) {
        if (names_find(names, ARRAY_SIZE(names), name_in_group(e)) >= 0) {
            tree_add(ret, (struct tree_entry){.key = e->key});
        }
    }
    signed_store_choose_keys(&s->listed, ret);
    (void)tree_sort(ret);
}

/* ---- the last version of each group ---- */

static const struct tree_entry *find_key(
    const struct snapshot *s, const char *group, const char *name)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s%s", group, name);

    return tree_find(&s->group_values, bytes_str(key));
}

static int64_t revision_of(const struct tree_entry *e)
{
    return e != NULL ? e->revision : 0;
}

static void take_version(struct snapshot *s, struct group_state *g)
{
    const struct tree_entry *current = find_key(s, g->name, SITE_CURRENT);
    const struct tree_entry *proof = find_key(s, g->name, SITE_PROOF);
    struct texts failed = {0};

    g->current = current != NULL ? json_of_text(current->value) : NULL;
    if (g->current == NULL) {
        return;
    }
    g->changed_at = MAX(revision_of(proof), current->revision);
    if (revision_of(proof) == g->changed_at && proof != NULL) {
        failed = version_proof_parse(&s->memory, proof->value, proof->revision).failed;
    }
    for (size_t i = 0; i < failed.n; i++) {
        texts_add(&s->memory, &s->reach.failed, failed.items[i]);
    }
}

static void settle_head(struct snapshot *s)
{
    struct version_record *all = s->versions.all;
    struct outcome_tally tally = {.revision = all[0].revision};
    const enum version_outcome noted[2] = {
        all[0].outcome, s->versions.n > 1 ? all[1].outcome : VERSION_UNKNOWN};

    snapshot_for_each_host (h, s) {
        const int64_t changed_at = snapshot_changed_at(s, h->groups);

        if (changed_at != 0) {
            outcome_tally_add(&tally, fleet_find(&s->fleet, h->host), changed_at);
        }
    }
    all[0].outcome = outcome_settle(&tally, noted);
}

/* If a pinned host is added to a group, it ignores this group until `decree pin`, so the apply must
 * not wait for the host there. The host may not have noticed the new group yet, so this compares
 * the groups in its record with its groups in the store. */
static void heed_pin(struct snapshot *s, const struct host_head *host)
{
    const struct membership *h = snapshot_host(s, bytes_str(host->name));
    struct texts pinned = {0};

    if (h == NULL || host->pin != PIN_PASSED || !pin_lacks_groups(host->groups, h->groups)) {
        return;
    }
    for (size_t i = 0; i < host->groups.n; i++) {
        texts_add(&s->memory, &pinned, host->groups.items[i]);
    }
    s->hosts[h - s->hosts].groups = pinned;
    texts_add(&s->memory, &s->reach.unpinned, host->name);
}

/* ---- a store that has gone back ---- */

/* Reads the group's serial, and the key SITE_RESTORED, which a restore of the store leaves. This
 * key counts only if no version has touched the group since, because a command of an earlier
 * release does not delete it. */
static void take_marks(struct snapshot *s, struct group_state *g)
{
    const struct tree_entry *stored = find_key(s, g->name, SITE_SERIAL);
    json_auto_t *json = stored != NULL ? json_of_text(stored->value) : NULL;
    const struct site_serial serial = site_serial_read(json);
    const int64_t marked_at = revision_of(find_key(s, g->name, SITE_RESTORED));

    if (serial.number > s->reach.serial.number) {
        s->reach.serial = serial;
    }
    g->is_marked = marked_at != 0;
    g->is_outdated = g->changed_at != 0 && marked_at >= g->changed_at;
    s->reach.has_gone_back |= g->is_outdated;
    s->is_signed |= find_key(s, g->name, SITE_SIGNED) != NULL;
}

/* Returns whether the host keeps a newer site than the store has, as after a restore from a backup.
 * A new version ends this state, and the host's record may not show this yet. So the record counts
 * only if the host has read the last version of one of its groups. */
static bool is_ahead(const struct snapshot *s, const struct host_head *host, struct texts groups)
{
    for (size_t i = 0; i < groups.n && host->held_serial != 0; i++) {
        const int64_t serial_at = revision_of(find_key(s, groups.items[i], SITE_SERIAL));
        const int64_t changed_at = snapshot_group(s, groups.items[i])->changed_at;

        if (host->site_revision >= MAX(serial_at, changed_at)) {
            return true;
        }
    }
    return false;
}

static void take_host(struct snapshot *s, const struct host_head *host)
{
    const struct texts groups = snapshot_groups_of(s, host->name);

    if (host->has_failed_version && !texts_have(s->reach.failed, host->name)) {
        texts_add(&s->memory, &s->reach.failed, host->name);
    }
    if (!is_ahead(s, host, groups)) {
        return;
    }
    s->reach.held_serial = MAX(s->reach.held_serial, host->held_serial);
    s->reach.has_gone_back = true;
    for (size_t i = 0; i < groups.n; i++) {
        ensure_group(s, groups.items[i])->is_outdated = true;
    }
}

static bool is_listed(const struct group_state *g, const struct texts *roles)
{
    /* The name comes from the store, and becomes a path in a site, so it must be checked. */
    if (!site_is_group_name(g->name)) {
        return false;
    }
    if (roles != NULL) {
        return texts_have(*roles, g->name);
    }
    return g->has_hosts || json_object_size(json_object_get(g->current, "services")) > 0;
}

void snapshot_take_groups(struct snapshot *s, const struct texts *roles)
{
    for (size_t i = 0; roles != NULL && i < roles->n; i++) {
        (void)ensure_group(s, roles->items[i]);
    }
    for (struct group_state *g = s->groups; g < s->groups + s->n_groups; g++) {
        take_version(s, g);
        g->is_listed = is_listed(g, roles);
        if (g->is_listed) {
            take_marks(s, g);
        }
    }
    for (size_t i = 0; i < s->fleet.n; i++) {
        heed_pin(s, &s->fleet.hosts[i]->head);
        take_host(s, &s->fleet.hosts[i]->head);
    }
    if (s->versions.n > 0) {
        settle_head(s);
    }
}
