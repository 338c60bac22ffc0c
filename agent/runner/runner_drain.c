/* Takes a service out of its balancers for a change, and brings it back (drains.h). During a turn,
 * the claim belongs to the turn, which ends it for all services together. */
#include "runner_impl.h"

static struct drain_claimant claimant_of(const struct runner *r)
{
    return (struct drain_claimant){r->s->name, .is_of_turn = runner_has_terms(r)};
}

/* A late host may take a service of a forced rollback as it takes a put. */
static bool is_forced(const struct runner *r)
{
    const struct version_proof *proof = runner_facts(r).last_version;

    if (runner_has_terms(r)) {
        return r->env->is_turn_forced;
    }
    return r->cycle.values.wish.is_revert && proof != nullptr && proof->is_forced;
}

/* Only a service that does nothing but reload nginx or HAProxy is known to spare the visitors on
 * open connections. */
static bool may_restart(const struct runner *r)
{
    const struct service *s = r->s;

    if (r->terms.policy.is_restart || service_owns_units(s)) {
        return true;
    }
    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].reload.argv != nullptr) {
            return true;
        }
    }
    return reload_guard_program_of(s->reload.argv) == nullptr || s->reload.units.restarts;
}

void runner_claim_drain(struct runner *r)
{
    const struct service *announced = r->env->announced(r->data);

    if (!runner_facts(r).drains) {
        return;
    }
    drains_claim(r->env->drains,
        &(struct drain_wish){.who = claimant_of(r),
            .wait_ms = r->s->announce.drain_ms,
            .takes_host = service_drains_host(r->s),
            .is_forced = is_forced(r),
            .may_restart = may_restart(r),
            .instance = announced != nullptr ? &announced->announce : nullptr});
}

bool runner_awaits_drain(const struct runner *r)
{
    return drains_wait(r->env->drains, claimant_of(r));
}

bool runner_end_drain(struct runner *r)
{
    const struct drain_claimant who = {r->s->name, .is_of_turn = false};

    drains_note_gap(r->env->drains, who, r->cycle.revision);
    return drains_end(r->env->drains, who);
}

struct cycle_event runner_return_event(const struct runner *r)
{
    const char *failure = host_drain_return_failure(drains_host(r->env->drains));

    return (struct cycle_event){
        .kind = EVENT_DONE, .ok = failure == nullptr, .reason.cause = failure};
}
