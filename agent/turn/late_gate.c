/* A service waits for a version if the version's record of tests (its proof) covers the service,
 * its files are older, and the host has had an earlier version in this group. So a new host never
 * waits. If the version does not change the files of a service, the service stops waiting by
 * itself, since its next round records the new revision.
 *
 * A host that the apply has skipped under max_failures is late too, and counts as having failed
 * the version. */
#include "late_gate.h"

#define KEEPS_FILES                                                                                \
    "this host has failed the current version, and keeps its previous files. Fix the cause, and "  \
    "run decree apply again"

static const struct host_site *site_of(const struct late_gate *g)
{
    return site_follower_site(g->set->runners.feeds->site);
}

/* ---- the failure ---- */

static void describe_other_failure(struct late_gate *g)
{
    const struct late_record *r = &g->record;

    if (r->service != NULL && r->service[0] != '\0') {
        finding_setf(&g->other_failure, SERVICE_VERIFY_FAILED, NULL,
            "see the service %s: " KEEPS_FILES, r->service);
    } else {
        finding_set(&g->other_failure, r->failure.state, &r->failure.reason);
    }
}

void late_gate_note_turn(struct late_gate *g, int64_t plan, const struct finding *why)
{
    if (finding_is_set(why) && service_state_has(why->state, TRAIT_REFUSAL)) {
        g->failed_plan = plan;
        g->failed_state = why->state;
    }
}

static enum service_state state_after(const struct late_gate *g, const struct version_proof *proof)
{
    return proof->plan != 0 && proof->plan == g->failed_plan ? g->failed_state
                                                             : SERVICE_VERIFY_FAILED;
}

/* When a new version is written, forgets the failure of the previous version. The new version
 * counts as failed only if its proof lists this host as failed. */
static void see_version(struct late_gate *g)
{
    const struct host_site *site = site_of(g);
    struct late_record *r = &g->record;

    if (r->revision == site->written_revision ||
        site_follower_is_unread(g->set->runners.feeds->site)) {
        return;
    }
    r->revision = r->failed_revision = site->written_revision;
    finding_clear(&r->failure);
    free(TAKE_PTR(r->service));
    for (size_t i = 0; i < site->n; i++) {
        if (texts_have(site->proofs[i].failed, g->set->o->name) &&
            site->proofs[i].revision == r->revision) {
            finding_setf(&r->failure, state_after(g, &site->proofs[i]), NULL, KEEPS_FILES);
        }
    }
    describe_other_failure(g);
}

static void save_and_show(struct late_gate *g)
{
    g->is_saved = true;
    late_record_save(g->set->runners.dir, &g->record);
    service_set_for_each (e, g->set) {
        if (late_gate_has_stopped(g, e)) {
            runner_wake(e->runner, EVENT_WAKE);
        }
    }
}

void late_gate_fail(
    struct late_gate *g, const char *service, const struct finding *why, int64_t revision)
{
    const struct service_entry *e = service_set_find(g->set, service);
    const bool is_shown = e != NULL && late_gate_has_stopped(g, e);
    const enum service_state state =
        service_state_has(why->state, TRAIT_REFUSAL) ? why->state : SERVICE_VERIFY_FAILED;
    struct late_record *r = &g->record;

    free(r->service);
    r->service = xstrdup(is_shown ? service : "");
    r->failed_revision = revision;
    if (is_shown || e == NULL) {
        finding_setf(&r->failure, state, &why->reason, "%s; " KEEPS_FILES, why->reason.cause);
    } else {
        /* The failed service does not wait at the gate, so other services show this failure.
         * They cannot mask its output, so the text leaves any output out. */
        finding_setf(&r->failure, state, NULL, "the unchanged service %s: %s; " KEEPS_FILES,
            service, e->feed->s->reports_output ? "it fails" : why->reason.cause);
    }
    describe_other_failure(g);
    save_and_show(g);
}

void late_gate_forget_failure(struct late_gate *g)
{
    if (finding_is_set(&g->record.failure)) {
        finding_clear(&g->record.failure);
        save_and_show(g);
    }
}

/* While the shrink guard (shrink_max) holds the files, no changed key justifies another try of the
 * failed version. Live keys change often, so they justify a try only after a failed check, which
 * can be repeated without harm. */
unsigned late_gate_corrections(const struct late_gate *g, const struct service_entry *e)
{
    const struct late_record *r = &g->record;
    const struct cycle *c = runner_cycle(e->runner);
    const struct inputs *all = c->values.newest;
    unsigned kinds = runner_put_revision(e->runner) > r->failed_revision ? INPUT_SHARED : 0;

    if (!finding_is_set(&r->failure) || all == NULL || c->attempt.staged.is_shrunk) {
        return 0;
    }
    for (size_t i = 0; i < all->n; i++) {
        if (all->list[i].mod_revision > r->failed_revision) {
            kinds |= all->list[i].kind;
        }
    }
    return r->failure.state == SERVICE_CHECK_FAILED ? kinds : kinds & ~(unsigned)INPUT_LIVE;
}

/* ---- the gate ---- */

/* Returns the revision of the missed, tested version for this service, or 0. */
static int64_t missed_revision(const struct late_gate *g, const struct service *s)
{
    const struct host_site *base = &g->record.base;
    const struct version_proof *p = host_site_group_proof(site_of(g), s->group);
    const char *host = g->set->o->name;

    if (p == NULL) {
        return 0;
    }
    if (site_follower_is_unread(g->set->runners.feeds->site)) {
        /* The agent has not read the site since its start, and the saved site has no proofs. So
         * the saved record decides. */
        return g->is_saved ? g->record.revision : 0;
    }
    if (!texts_have(p->failed, host) &&
        (base->written_revision >= p->revision || !host_site_had_version(base, s->group))) {
        return 0;
    }
    return version_proof_vouches(p, s->name, host) ? p->revision : 0;
}

/* Returns whether the installed files are older than this revision. Files from another store
 * (revision 0) do not count, since the proof says nothing about a change from them. */
static bool has_older_files(const struct service_entry *e, int64_t revision)
{
    const struct inputs *kept = cycle_own_values(runner_cycle(e->runner))->kept;

    return kept == NULL || (kept->version.revision != 0 && kept->version.revision < revision);
}

/* Returns whether the service must wait for the missed version. A service that the version has
 * removed waits too, since the version may have deleted the values that it reads. It does not wait
 * if the host has left its group. */
static bool lacks_version(const struct late_gate *g, const struct service_entry *e)
{
    const int64_t revision = missed_revision(g, e->feed->s);

    if (e->waived_revision == g->record.revision) {
        return false;
    }
    if (e->is_dropped) {
        return host_site_group_proof(site_of(g), e->feed->s->group) != NULL;
    }
    return revision != 0 && service_is_tested_in_applies(e->feed->s) &&
        has_older_files(e, revision);
}

static bool is_removed(const struct service_entry *e)
{
    return e->is_dropped || e->is_retiring || e->is_leaving;
}

const struct finding *late_gate_of(struct late_gate *g, const struct service_entry *e)
{
    static const struct finding queued = {SERVICE_QUEUED,
        .reason.cause =
            "this host has missed the current version, and takes it in turn with other late hosts"};
    const struct late_record *r = &g->record;

    see_version(g);
    if (!lacks_version(g, e)) {
        return NULL;
    }
    if (!finding_is_set(&r->failure) || late_gate_corrections(g, e) != 0) {
        return &queued;
    }
    return r->service != NULL && strcmp(r->service, e->name) == 0 ? &r->failure : &g->other_failure;
}

bool late_gate_has_stopped(struct late_gate *g, const struct service_entry *e)
{
    if (is_removed(e) || feed_trouble(e->feed) != NULL) {
        return false;
    }
    return cycle_own_status(runner_cycle(e->runner))->awaits_version && late_gate_of(g, e) != NULL;
}

void late_gate_waive(struct late_gate *g, struct service_entry *e)
{
    e->waived_revision = g->record.revision;
    service_set_end_dropped(g->set);
    runner_wake(e->runner, EVENT_WAKE);
}

/* ---- the host ---- */

static bool is_on_its_way(struct late_gate *g, const struct service_entry *e)
{
    if (late_gate_of(g, e) == NULL || feed_trouble(e->feed) != NULL || is_removed(e)) {
        return false;
    }
    if (e->feed->is_dirty || feed_is_withheld(e->feed)) {
        return true;
    }
    return !late_gate_has_stopped(g, e) && !runner_status(e->runner).is_settled;
}

static void take_base(struct late_gate *g)
{
    struct host_site *base = &g->record.base;

    host_site_deinit(base);
    host_site_share(base, site_of(g));
    base->read_revision = site_of(g)->read_revision;
    base->written_revision = site_of(g)->written_revision;
}

static void catch_up(struct late_gate *g)
{
    take_base(g);
    finding_clear(&g->record.failure);
    if (g->is_saved) {
        g->is_saved = false;
        late_record_save(g->set->runners.dir, NULL);
    }
    service_set_end_dropped(g->set);
}

bool late_gate_step(struct late_gate *g)
{
    bool has_stopped = false, has_all = true;

    if (site_of(g)->n + g->record.base.n == 0 ||
        site_follower_is_unread(g->set->runners.feeds->site)) {
        return false;
    }
    service_set_for_each (e, g->set) {
        has_stopped = has_stopped || late_gate_has_stopped(g, e);
        has_all = has_all && !is_on_its_way(g, e);
    }
    if (has_stopped && !g->is_saved) {
        g->is_saved = true;
        late_record_save(g->set->runners.dir, &g->record);
    }
    if (has_stopped || !has_all) {
        return has_all;
    }
    if (g->is_saved || g->record.base.read_revision != site_of(g)->read_revision) {
        catch_up(g);
    }
    return false;
}

/* ---- life ---- */

static bool has_files(const struct late_gate *g, const struct service *s)
{
    _cleanup_record_set_ struct record_set record =
        record_store_service(g->set->runners.dir, s->name);

    for (size_t i = 0; i < g->set->n_faults; i++) {
        if (strcmp(g->set->faults[i].name, s->name) == 0) {
            return false;
        }
    }
    return service_is_tested_in_applies(s) && record.revision != 0;
}

/* After a restart, gives the runners their definitions from before the missed version. They need
 * these templates to follow live keys while they wait. */
static void offer_previous(const struct late_gate *g)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};

    (void)source_load_config(g->set->source, &g->record.base, &c, NULL);
    for (size_t i = 0; i < c.n; i++) {
        const struct service_entry *e = service_set_find(g->set, c.services[i]->name);

        if (e != NULL && c.services[i]->group != NULL) {
            runner_offer_previous(e->runner, c.services[i]);
        } else if (e == NULL && has_files(g, c.services[i])) {
            service_set_add_dropped(g->set, c.services[i]);
        }
    }
}

void late_gate_load(struct late_gate *g)
{
    g->is_saved = g->set->o->takes_site && late_record_load(g->set->runners.dir, &g->record);
    if (!g->is_saved) {
        take_base(g);
        return;
    }
    describe_other_failure(g);
    offer_previous(g);
    service_set_announce(g->set);
}

void late_gate_deinit(struct late_gate *g)
{
    late_record_deinit(&g->record);
    finding_clear(&g->other_failure);
}
