/* After the write, the records of the hosts tell whether the version is live (cli/wait/arrival.h).
 * Most hosts have it already, and only need to say so. The wait is for the untested hosts. */
#include <inttypes.h>

#include "apply_state.h"
#include "arrival.h"
#include "clock.h"
#include "outcomes.h"

/* Even if the waves have used up --wait-timeout, the hosts with the version need a moment to write
 * their records. The wait is brief if some hosts have had no turn, since it cannot succeed then. */
enum { REPORT_MS = 5000, BRIEF_REPORT_MS = 500 };

/* ---- the hosts ---- */

static bool is_in_site(const struct apply *a, struct texts groups)
{
    for (size_t i = 0; i < groups.n; i++) {
        const char *name = groups.items[i];

        if (site_find_group(&a->change.site, name) != NULL ||
            snapshot_group(&a->store, name)->current != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_touched(const struct apply *a, struct texts groups)
{
    for (size_t i = 0; i < groups.n; i++) {
        if (a->result.is_written && texts_have(a->touched, groups.items[i])) {
            return true;
        }
    }
    return false;
}

static bool is_held_by_any_host(const struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        if (apply_host_changes(h) && h->turn.state == TURN_HOLDING) {
            return true;
        }
    }
    return false;
}

/* Returns the groups in which the version adds, changes or removes a service. */
static struct texts list_redefined_groups(struct apply *a)
{
    struct texts names = {0};

    for (size_t i = 0; i < a->touched.n; i++) {
        const char *name = a->touched.items[i];
        const struct site_group *g = site_find_group(&a->change.site, name);

        if (g == NULL || changeset_redefined(&a->change, g, &a->memory).n > 0) {
            texts_add(&a->memory, &names, name);
        }
    }
    return names;
}

static struct site_host describe_host(
    struct apply *a, const char *name, struct texts groups, struct texts redefined_groups)
{
    const struct apply_host *called = apply_host_named(a, name);
    const bool has_failed = called != NULL && called->turn.state == TURN_FAILED;
    const struct turn_row *failure = has_failed ? turn_rows_failure(&a->result.turns, name) : NULL;
    const bool is_concerned = is_touched(a, groups);
    const struct site_host_facts facts = {.name = name,
        .record = fleet_find(&a->store.fleet, name),
        .asked = plan_answers_find(&a->answers, name),
        .entry = called,
        .has_failed_live_version = texts_have(a->store.reach.failed, name),
        .is_redefined = texts_meet(groups, redefined_groups),
        .is_left_alone = a->result.is_written && !is_concerned,
        .has_plan = a->answers.n > 0,
        .is_strict = a->options.is_strict};
    struct site_host host = site_host_of(&facts, &a->memory);

    host.revision = is_concerned ? a->result.revision : snapshot_changed_at(&a->store, groups);
    if (failure != NULL) {
        host.service = failure->service;
        host.failure = failure->role != CALL_WITNESS ? "it has failed, and keeps its previous files"
                                                     : "it has failed as a witness";
    }
    return host;
}

static struct site_host *list_hosts(struct apply *a, size_t *ret_n)
{
    const struct texts redefined_groups = list_redefined_groups(a);
    struct site_host *hosts = NULL;

    snapshot_for_each_host (h, &a->store) {
        if (is_in_site(a, h->groups)) {
            LIST_ADD(hosts, *ret_n) = describe_host(a, h->host, h->groups, redefined_groups);
        }
    }
    return hosts;
}

/* ---- the change ---- */

static void add_service(struct tree *services, const char *group, const char *service)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", group, service);

    tree_add(services, (struct tree_entry){.key = bytes_str(name)});
}

static void list_redefined(const struct apply *a, struct tree *ret)
{
    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        _cleanup_arena_ struct arena memory = {0};
        const struct texts services = changeset_redefined(&a->change, g, &memory);

        for (size_t i = 0; i < services.n; i++) {
            add_service(ret, g->name, services.items[i]);
        }
    }
    /* Derived keys and repairs change a service too. */
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            if (h->answer.lines[i].canary.group != NULL) {
                add_service(ret, h->answer.lines[i].canary.group, h->answer.lines[i].service);
            }
        }
    }
    (void)tree_sort(ret);
}

/* Adds the services that try a refused version again. The site is unchanged, and with
 * --write-first no plan names them, so they come from the records of the failed hosts. */
static void list_retried(const struct apply *a, struct tree *ret)
{
    for (size_t i = 0; i < a->store.reach.failed.n && a->retries; i++) {
        const struct host_record *record =
            fleet_find(&a->store.fleet, a->store.reach.failed.items[i]);

        host_record_for_each (s, record) {
            if (s->from[0] != '\0' && service_state_has(s->state, TRAIT_REFUSAL)) {
                add_service(ret, s->from, s->name);
            }
        }
    }
}

static void describe_change(const struct apply *a, struct arrival *arrival)
{
    const bool is_written = a->result.is_written;

    arrival->change.revision = a->result.revision;
    arrival->change.needs_all_services = arrival->change.is_repeated = !is_written;
    arrival->change.is_rollback = a->policy.is_lenient && !a->options.is_strict;
    list_retried(a, &arrival->change.redefined);
    list_redefined(a, &arrival->change.redefined);
    for (size_t i = 0; i < a->change.writes.n; i++) {
        arrival_add_changed(arrival, a->change.writes.entries[i].key, a->result.revision);
    }
    for (size_t i = 0; i < a->store.keys.values.n && !is_written; i++) {
        arrival_add_unchanged(
            arrival, a->store.keys.values.entries[i].key, a->store.keys.values.entries[i].revision);
    }
}

/* ---- the wait ---- */

/* A given --wait-timeout counts from the end of the canaries. */
static uint64_t time_left_ms(const struct apply *a)
{
    const uint64_t timeout_ms = a->options.timeout_ms;
    uint64_t used_ms;

    if (!a->options.has_timeout || a->turns.wave == 0) {
        return timeout_ms;
    }
    if (a->turns.is_out_of_time) {
        return BRIEF_REPORT_MS;
    }
    used_ms = MIN(clock_boot_ms() - a->turns.waves_began_ms, timeout_ms);
    return MAX(timeout_ms - used_ms, (uint64_t)REPORT_MS);
}

static enum version_outcome outcome_of(const struct arrival *arrival)
{
    switch (arrival->outcome) {
    case OUTCOME_ARRIVED:
        return arrival->is_unused ? VERSION_UNUSED : VERSION_ARRIVED;
    case OUTCOME_REFUSED:
        return arrival->blames_change || arrival->is_lost ? VERSION_REFUSED : VERSION_PARTIAL;
    case OUTCOME_HELD:
        return VERSION_HELD;
    default:
        return VERSION_TIMEOUT;
    }
}

struct followed apply_follow(struct apply *a)
{
    struct apply_result *result = &a->result;
    _cleanup_arrival_ struct arrival arrival = {
        .timeout_ms = time_left_ms(a), .is_wanted = true, .is_strict = a->options.is_strict};
    _cleanup_free_ struct site_host *hosts = NULL;
    json_auto_t *json = json_object(), *unpinned = apply_list_unpinned(a);
    bool has_outcome;
    int code;

    if (!result->is_written) {
        result->version = a->store.head->number;
        result->revision = a->store.head->revision;
    }
    arrival.tells_of_write = result->is_written;
    if (!result->is_written) {
        apply_say(a, "Version %" PRId64 " is unchanged.\n", result->version);
    }
    hosts = list_hosts(a, &arrival.n_site_hosts);
    arrival.site_hosts = hosts;
    arrival.version = result->version;
    arrival.is_untested = result->is_written && !is_held_by_any_host(a);
    arrival.signer = result->is_written ? a->record.signer : NULL;
    result->signer = arrival.signer;
    describe_change(a, &arrival);
    fleet_deinit(&a->store.fleet); /* the wait reads the records anew */
    code = arrival_wait(&arrival, a->cli, json);
    if (code == EXIT_UNREACHABLE) {
        apply_say_lost(a,
            result->is_written ? xasprintf("Version %" PRId64 " is written", result->version)
                               : xstrdup("Nothing is written"));
        return (struct followed){.code = code};
    }
    apply_name_pins(a, unpinned);
    result->arrival = json_incref(json_object_get(json, "arrival"));
    has_outcome = result->is_written ? result->arrival != NULL : code == EXIT_DONE;
    apply_publish_end(
        a, has_outcome ? outcome_operation(result->version, outcome_of(&arrival)) : NULL);
    if (code == EXIT_DONE && arrival.is_unheard && apply_needs_answers(a)) {
        return (struct followed){EXIT_WAIT_OVER, .has_no_host = true};
    }
    /* If a service works on no host although the site is unchanged, it needs a repair, and a
     * rollback would not help. */
    if (!result->is_written && arrival.is_lost) {
        return (struct followed){.code = code};
    }
    return (struct followed){
        .code = code, .wants_revert = code == EXIT_HOST_REFUSED && arrival.blames_change};
}
