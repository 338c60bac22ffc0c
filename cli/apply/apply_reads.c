/* Reads the store before the comparison, in three round trips:
 *
 *     1. all keys with fixed names, at a single revision
 *     2. the keys that those name: the files of versions, and the state and the role of each group
 *     3. the values that the files name (apply_values.c)
 *
 * The head is in the first round, so its guard at the write covers all later reads. */
#include "apply.h"

#include "arrival.h"
#include "cluster_keys.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "groups.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "secret_keys.h"
#include "secret_marks.h"
#include "site_freeze.h"
#include "site_place.h"

static void find_used_groups(struct apply *a)
{
    const json_t *groups;
    const char *host;

    json_object_foreach(a->hosts, host, groups)
    {
        v3_for_each (group, groups) {
            (void)json_object_set_new(a->used_groups, json_string_value(group), json_true());
        }
    }
}

static int check_authentication(struct apply *a)
{
    json_auto_t *auth = NULL;
    int r = rpc_call(a->cli->rpc, V3_READ, "/auth/status", json_object(), &auth, &a->error);

    if (r == 0 && !v3_bool(auth, "enabled")) {
        return err_set(&a->error, V3_REFUSED,
            "services run commands as root, so a site needs a store with authentication: start it "
            "with --secure, or see decree auth enable");
    }
    return r;
}

/* A revert or a restart brings no new site, so it goes to any cluster. */
static int check_cluster(struct apply *a)
{
    int r = cluster_name_read(a->cli->rpc, &a->cluster, &a->error);

    if (r == 0 && a->options.directory != NULL) {
        r = site_check_cluster(&a->site, a->cluster.text, &a->error);
    }
    if (r == 0 && a->cluster.text[0] != '\0') {
        apply_say(a, "Cluster: %s\n\n", a->cluster.text);
    }
    return r;
}

int apply_check_freeze(struct apply *a)
{
    return apply_heeds_freeze(a) ? site_freeze_check(a->cli->rpc, &a->error) : 0;
}

void apply_read_ahead(struct apply *a)
{
    static const char *const keys[] = {CLUSTER_NAME_KEY, PLAN_OPEN, PLAN_TICKETS, VERSIONS_LOG,
        VERSIONS_OUTCOMES, SITE_HOSTS, SECRET_MARKS, SITE_FREEZE};
    static const char *const listed[] = {SITE_GROUPS, VERSIONS_PARTS, SITE_VERSIONS_PIECES};
    struct read_list reads = {0};

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        read_list_add(&reads, keys[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(listed); i++) {
        read_list_add_keys(&reads, listed[i], 0);
    }
    brief_hosts_want(&reads);
    if (a->options.is_revert) {
        unwritten_want(&reads);
    }
    rpc_call_ahead(a->cli->rpc, "/auth/status", json_object());
    rpc_call_ahead(a->cli->rpc, "/auth/role/list", json_object());
    rpc_read_ahead(a->cli->rpc, &reads);
}

static int make_way(struct apply *a)
{
    const int r = open_plan_make_way(&a->plan, &a->error);
    const bool has_waited = a->plan.queue.arrived_at != 0;

    if (r == 0 && has_waited) {
        rpc_drop_ahead(a->cli->rpc);
        apply_read_ahead(a);
    }
    return r;
}

/* A pinned host hears nothing of a further group, so the apply must not wait for it there. The
 * host may not have reported that group yet. */
static void heed_pins(struct apply *a)
{
    json_auto_t *waiting = json_array();

    a->signing.stored_hosts = json_copy(a->hosts);
    for (size_t i = 0; i < a->fleet.n; i++) {
        const struct host_head *host = &a->fleet.hosts[i]->head;

        if (host->pin == PIN_PASSED &&
            pin_lacks_groups(host->groups, field_texts(&a->memory, a->hosts, host->name))) {
            (void)json_object_set_new(a->hosts, host->name, texts_json(host->groups));
            (void)json_array_append_new(waiting, text_json(host->name));
        }
    }
    if (json_array_size(waiting) > 0) {
        _cleanup_free_ char *names = names_brief(waiting);
        _cleanup_free_ char *text = xasprintf("new groups wait for sudo decree pin on: %s", names);

        apply_warn(a, bytes_str(text));
    }
}

static int read_fleet(struct apply *a)
{
    const int r = fleet_read_brief(a->cli->rpc, &a->fleet, &a->error);

    if (r == V3_REFUSED) {
        (void)arrival_try(a->cli, &a->error); /* names the missing permission */
    }
    heed_pins(a);
    return r;
}

/* The hosts may still change the verdict on the current version, and so the target. */
static const struct version_record *guess_target(const struct apply *a)
{
    const struct version_record *target = NULL;

    if (a->options.target == NULL) {
        return versions_revert_target(&a->versions);
    }
    (void)versions_find(&a->versions, a->options.target, 0, &target, NULL);
    return target;
}

static int ask_second_round(struct apply *a, const struct version_record *head)
{
    _cleanup_tree_ struct tree keys = {0};
    struct read_list reads = {0};
    int r = groups_list_state(a->cli->rpc, &keys, &a->error);

    r = r != 0 ? r : signed_store_list_keys(a->cli->rpc, &keys, &a->error);
    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < keys.n; i++) {
        read_list_add_range(&reads, v3_keys(keys.entries[i].key, (struct bytes){0}));
    }
    versions_want_files(&reads, head);
    if (a->options.is_revert && head != NULL) {
        versions_want_files(&reads, guess_target(a));
    }
    rpc_read_ahead(a->cli->rpc, &reads);
    rpc_call_ahead(a->cli->rpc, "/site/roles", json_pack("{s:O}", "groups", a->groups));
    return 0;
}

/* A rollback has no directory. But a site at the usual place has most pieces of large files, and
 * their digests tell which. */
static int load_last(struct apply *a, const struct version_record *head)
{
    _cleanup_site_ struct site nearby = {0};
    _cleanup_err_ struct err unused = {0};
    const char *cluster = a->cluster.text[0] != '\0' ? a->cluster.text : NULL;
    const struct site *known = &a->site;

    if (head != NULL && head->has_pieces && a->options.directory == NULL &&
        site_load(&nearby, site_place_of(&(struct args){0}), cluster, &unused) == 0) {
        known = &nearby;
    }
    return versions_load(a->cli->rpc, head, known, &a->last, &a->error);
}

int apply_read_store(struct apply *a)
{
    struct rpc *rpc = a->cli->rpc;
    const struct version_record *head = NULL;
    int r;

    apply_read_ahead(a);
    r = check_authentication(a);
    if (r == 0) { /* a store that is away from the start is reported at once */
        rpc_outlast(rpc, APPLY_TTL_S);
    }
    r = r != 0 ? r : check_cluster(a);
    r = r != 0 ? r : make_way(a);
    r = r != 0 ? r : versions_read(rpc, &a->versions, &a->error);
    if (a->versions.n > 0) {
        a->head = head = &a->versions.all[0];
    }
    a->progress = progress_of(a->cli, apply_number(a));
    r = r != 0 ? r : outcomes_read(rpc, &a->versions, &a->error);
    r = r != 0 ? r : groups_read_names(rpc, &a->groups, &a->error);
    r = r != 0 ? r : groups_read_hosts(rpc, &a->hosts, &a->error);
    r = r != 0 ? r : secret_marks_read(rpc, &a->marks, &a->error);
    find_used_groups(a);

    r = r != 0 ? r : ask_second_round(a, head);
    r = r != 0 ? r : groups_read_current(rpc, &a->current, &a->error);
    r = r != 0 ? r : load_last(a, head);
    return r != 0 ? r : read_fleet(a);
}
