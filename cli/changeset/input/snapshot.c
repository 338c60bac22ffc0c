/* Looks things up in a snapshot. If a stage looks up a key without having asked for it to be read,
 * this is a bug. The lookup then fails an assertion, so that an unread key is never mistaken for an
 * absent key. */
#include "snapshot.h"

#include <inttypes.h>

const struct version_record snapshot_no_version = {.digest = "",
    .release = "",
    .statement = "",
    .author = "",
    .checkout = {.commit = "", .ancestors = "", .place = ""}};

void snapshot_init(struct snapshot *s)
{
    *s = (struct snapshot){.cluster = "", .user = "", .head = &snapshot_no_version};
}

void snapshot_deinit(struct snapshot *s)
{
    struct tree *trees[] = {&s->listed, &s->group_values, &s->keys.values, &s->keys.read,
        &s->keys.denied, &s->keys.past, &s->keys.permissions};

    for (size_t i = 0; i < ARRAY_SIZE(trees); i++) {
        tree_deinit(trees[i]);
    }
    for (size_t i = 0; i < s->versions.n; i++) {
        tree_deinit(&s->kept[i].files);
        tree_deinit(&s->kept[i].replaced);
        err_clear(&s->kept[i].problem);
    }
    for (size_t i = 0; i < s->n_groups; i++) {
        json_decref(s->groups[i].current);
    }
    free(s->groups);
    free(s->hosts);
    versions_deinit(&s->versions);
    versions_deinit(&s->unwritten);
    versions_deinit(&s->seen_notes);
    git_history_deinit(&s->history);
    site_deinit(&s->last);
    fleet_deinit(&s->fleet);
    arena_deinit(&s->memory);
}

/* ---- groups and hosts ---- */

static int compare_group(const void *name, const void *group)
{
    return strcmp(name, ((const struct group_state *)group)->name);
}

const struct group_state *snapshot_group(const struct snapshot *s, const char *name)
{
    static const struct group_state unknown = {.name = ""};
    const struct group_state *g =
        s->n_groups > 0 ? bsearch(name, s->groups, s->n_groups, sizeof(*g), compare_group) : NULL;

    return g != NULL ? g : &unknown;
}

static int compare_host(const void *name, const void *host)
{
    return bytes_cmp(
        *(const struct bytes *)name, bytes_str(((const struct membership *)host)->host));
}

const struct membership *snapshot_host(const struct snapshot *s, struct bytes name)
{
    if (s->n_hosts == 0) {
        return NULL;
    }
    return bsearch(&name, s->hosts, s->n_hosts, sizeof(*s->hosts), compare_host);
}

struct texts snapshot_groups_of(const struct snapshot *s, const char *host)
{
    const struct membership *h = snapshot_host(s, bytes_str(host));

    return h != NULL ? h->groups : (struct texts){0};
}

int64_t snapshot_changed_at(const struct snapshot *s, struct texts groups)
{
    int64_t ret = 0;

    for (size_t i = 0; i < groups.n; i++) {
        ret = MAX(ret, snapshot_group(s, groups.items[i])->changed_at);
    }
    return ret;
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

bool snapshot_has_failed_hosts(const struct snapshot *s)
{
    for (size_t i = 0; i < s->reach.failed.n; i++) {
        const struct host_record *record = fleet_find(&s->fleet, s->reach.failed.items[i]);

        if (record != NULL && record->is_alive && keeps_previous_files(record)) {
            return true;
        }
    }
    return false;
}

/* ---- the answers to needs ---- */

const struct tree_entry *snapshot_value(const struct snapshot *s, struct bytes key)
{
    decree_assert(tree_find(&s->keys.read, key) != NULL);
    return tree_find(&s->keys.values, key);
}

/* Returns the name of this key and revision in `keys.past`. The caller frees it. */
static char *name_in_past(struct bytes key, int64_t revision)
{
    return xasprintf("%" PRId64 " %.*s", revision, (int)key.len, (const char *)key.data);
}

/* An entry of a tree has no member for the state, so its `revision` holds the state. */
void snapshot_add_past_value(
    struct snapshot *s, struct bytes key, int64_t revision, struct past_value past)
{
    _cleanup_free_ char *name = name_in_past(key, revision);

    tree_add(&s->keys.past,
        (struct tree_entry){.key = bytes_str(name), .value = past.value, .revision = past.state});
}

struct past_value snapshot_past_value(const struct snapshot *s, struct bytes key, int64_t revision)
{
    _cleanup_free_ char *name = name_in_past(key, revision);
    const struct tree_entry *e = tree_find(&s->keys.past, bytes_str(name));

    if (e == NULL) {
        return (struct past_value){.state = PAST_UNREAD};
    }
    return (struct past_value){(enum past_state)e->revision, e->value};
}

bool snapshot_may_read(const struct snapshot *s, const char *key)
{
    const struct tree_entry *e = tree_find(&s->keys.permissions, bytes_str(key));

    decree_assert(e != NULL);
    return !e->is_skipped;
}

const struct kept_version *snapshot_version(
    const struct snapshot *s, const struct version_record *record)
{
    decree_assert(record >= s->versions.all && record < s->versions.all + s->versions.n);
    return &s->kept[record - s->versions.all];
}

int snapshot_load_site(const struct snapshot *s, const struct version_record *record,
    struct site *ret, struct err *reterr)
{
    const struct kept_version *kept = snapshot_version(s, record);
    int r;

    decree_assert(kept->knows[VERSION_FILES]);
    version_read_secrets(record, &ret->secrets);
    tree_add_all(&ret->files, &kept->files);
    r = kept->problem.code != 0 ? err_copy(reterr, &kept->problem) : site_parse(ret, reterr);
    if (r != 0) {
        err_prefix(reterr, "version %" PRId64, record->number);
    }
    return r;
}
