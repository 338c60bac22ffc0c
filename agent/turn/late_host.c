/* Since the apply, the store may have got an untested or refused put. So the turn installs the
 * values of the version itself, and ordinary rollouts bring later puts afterwards.
 *
 * A service that cannot test the version, for example because it is down, is *waived*: it is left
 * out of the turn, and takes its files as it would take a put. That works even if its program is
 * stopped. The turn is then repeated without this service. */
#include "late_host.h"

#include "crash_watch.h"
#include "late_rules.h"
#include "reloads.h"
#include "service_facts.h"
#include "service_inputs.h"

#define late_for_each(e, l)                                                                        \
    service_set_for_each (e, (l)->gate.set)                                                        \
        if (late_gate_has_stopped(&(l)->gate, e))

static const struct host_site *site_of(const struct late_host *l)
{
    return site_follower_site(l->gate.set->runners.feeds->site);
}

static const struct version_proof *proof_of(
    const struct late_host *l, const struct service_entry *e)
{
    return host_site_group_proof(site_of(l), e->feed->s->group);
}

static const struct cycle_values *values_of(const struct service_entry *e)
{
    return cycle_own_values(runner_cycle(e->runner));
}

/* ---- values ---- */

static bool has_current_values(struct late_host *l)
{
    late_for_each (e, l) {
        struct feed_values v;

        if (!feed_values(e->feed, &v) || v.is_stale) {
            return false;
        }
    }
    return true;
}

/* Returns the newest values of the service. The caller must unref them. */
static struct inputs *newest_values(const struct service_entry *e)
{
    return service_inputs(e->feed->s, e->feed->feeds->mirror, feed_revision(e->feed));
}

/* Returns the values to install with the version, or NULL if they must be read from the store
 * first. The caller must unref them. */
static struct inputs *version_values(const struct late_host *l, const struct service_entry *e)
{
    _cleanup_inputs_ struct inputs *newest = newest_values(e), *written = NULL;

    if (l->takes_puts || cycle_values_are_proven(values_of(e), proof_of(l, e), newest)) {
        return TAKE_PTR(newest);
    }
    if (l->written.is_loaded) {
        written = service_inputs(e->feed->s, l->written.mirror, l->version_revision);
    } else if (!l->written.has_failed) {
        return NULL;
    }
    return late_values(
        proof_of(l, e), runner_installed(e->runner), values_of(e)->kept, written, newest);
}

static void read_written(struct late_host *l)
{
    service_set_for_each (e, l->gate.set) {
        if (late_gate_of(&l->gate, e) != NULL && e->feed->group != FEED_NO_GROUP &&
            !e->is_dropped) {
            (void)key_view_add(&l->written, e->feed->s->n_scopes, e->feed->s->scopes);
        }
    }
    key_view_start(&l->written, l->version_revision);
}

static bool has_values_already(const struct service_entry *e, const struct inputs *values)
{
    const struct inputs *kept = values_of(e)->kept;

    if (kept == NULL || kept->definition != values->definition) {
        return false;
    }
    return (inputs_differ(kept, values) & (INPUT_SHARED | INPUT_OWN)) == 0;
}

/* Returns whether each waiting service has its values. */
static bool find_values(struct late_host *l)
{
    bool has_all = true;

    late_for_each (e, l) {
        _cleanup_inputs_ struct inputs *values = version_values(l, e);

        if (values != NULL && !has_values_already(e, values)) {
            continue;
        }
        has_all = false;
        if (values != NULL) {
            late_gate_waive(&l->gate, e);
        } else if (l->written.sync == NULL) {
            read_written(l);
        }
    }
    return has_all;
}

/* ---- before the turn ---- */

static bool has_failed(struct late_host *l)
{
    const struct late_record *r = &l->gate.record;

    late_for_each (e, l) {
        const struct cycle *c = runner_cycle(e->runner);
        const bool is_staged = c->state == CYCLE_ASKING && !c->news.is_dirty;
        const unsigned kinds = is_staged ? late_gate_corrections(&l->gate, e) : 0;

        if (kinds != 0) {
            l->takes_puts = l->takes_puts || kinds != INPUT_LIVE;
            late_gate_forget_failure(&l->gate);
        }
    }
    return finding_is_set(&r->failure);
}

/* Returns the pace at which late hosts may change this service. It is not yet known which files
 * change, so the pace assumes that every command of the service runs. */
static struct amount pace_of(const struct service_entry *e)
{
    const struct change any = {.s = e->feed->s};
    _cleanup_str_list_ struct str_list units = service_units(any.s, UNIT_RELOADS_OR_RESTARTS);
    bool restarts = reloads_restart(&any, runner_installed(e->runner));

    restarts = restarts || setups_lack(&e->set->setups, any.s) || runner_has_stale_units(e->runner);
    for (size_t i = 0; i < units.n; i++) {
        restarts = restarts || crash_watch_cannot_reload(e->set->crashes, units.items[i]);
    }
    return reloads_pace(any.s, restarts);
}

/* Returns the service's `order` label, from the installed definition if it has a label. If the
 * undone version has introduced the order, the rollback must follow this order too. */
static const char *order_of(const struct service_entry *e)
{
    const struct service *current = runner_installed(e->runner);

    return current != NULL && current->order != NULL ? current->order : e->feed->s->order;
}

bool late_host_is_outdated(const struct late_host *l)
{
    return l->version_revision != site_of(l)->written_revision;
}

void late_host_stand_back(struct late_host *l)
{
    late_slot_leave(&l->slot, 0);
    key_view_stop(&l->written);
}

bool late_host_step(struct late_host *l)
{
    if (late_host_is_outdated(l)) {
        late_host_stand_back(l);
        l->version_revision = site_of(l)->written_revision;
        l->takes_puts = false;
    }
    if (!late_gate_step(&l->gate) || !has_current_values(l) || has_failed(l)) {
        late_host_stand_back(l);
        return false;
    }
    if (!find_values(l)) {
        return false;
    }
    if (l->slot.n_groups == 0) {
        late_for_each (e, l) {
            late_slot_want(&l->slot, e->feed->s->group, proof_of(l, e), pace_of(e));
            late_slot_heed_order(&l->slot, order_of(e));
        }
    }
    return late_slot_step(&l->slot, l->standing);
}

/* ---- the turn ---- */

static void add_removed_services(const struct late_host *l, struct tryouts *tryouts)
{
    service_set_for_each (e, l->gate.set) {
        if (e->is_dropped) {
            struct tryout_service *x = tryouts_add(tryouts, e->feed->s, TRYOUT_CHANGES);

            tryout_service_set_version(x,
                &(struct service_version){
                    x->version.s, .is_retired = true, .paths = e->set->paths});
        }
    }
}

void late_host_begin(struct late_host *l, struct tryouts *tryouts)
{
    l->seen_revision = l->version_revision;
    late_for_each (e, l) {
        _cleanup_inputs_ struct inputs *values = version_values(l, e);
        struct tryout_service *x;

        l->call = late_call(proof_of(l, e), l->gate.set->o->name);
        l->seen_revision = MAX(l->seen_revision, feed_revision(e->feed));
        x = tryouts_add(tryouts, e->feed->s, TRYOUT_CHANGES);
        tryout_service_set_version(x,
            &(struct service_version){.s = x->version.s,
                .values = values,
                .paths = e->set->paths,
                .rollback = rollback_kind_of(l->call.is_revert, l->call.is_forced),
                /* A late host usually runs setups, since nobody waits for it. A forced rollback
                 * skips them: it makes all hosts late, and is urgent. */
                .leaves_setups = l->call.is_revert && l->call.is_forced});
    }
    add_removed_services(l, tryouts);
    l->revision = l->takes_puts ? l->seen_revision : l->version_revision;
    key_view_stop(&l->written);
    key_view_stop(&l->slot.view);
}

void late_host_end(struct late_host *l, enum call_result result, const struct turn_failure *failure)
{
    struct service_entry *e;

    late_slot_leave(&l->slot, result == CALL_PASSED ? l->standing.lease : 0);
    if (!finding_is_set(&failure->finding) || result == CALL_BACK || late_host_is_outdated(l)) {
        return;
    }
    e = service_set_find(l->gate.set, failure->service);
    if (e != NULL && (result == CALL_UNFIT || failure->was_broken)) {
        late_gate_waive(&l->gate, e);
    } else {
        late_gate_fail(&l->gate, failure->service, &failure->finding, l->seen_revision);
    }
}

/* ---- life ---- */

void late_host_init(
    struct late_host *l, struct service_set *set, void (*on_news)(void *data), void *data)
{
    *l = (struct late_host){.gate.set = set, .written = {set->source, on_news, .data = data}};
    late_slot_init(&l->slot, set->source, on_news, data);
}

void late_host_close(struct late_host *l)
{
    key_view_stop(&l->written);
    late_slot_close(&l->slot);
    late_gate_deinit(&l->gate);
}
