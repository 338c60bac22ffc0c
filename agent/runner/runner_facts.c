/* Fills struct cycle_facts before each step of the cycle. The facts come from the definition in
 * use, and either from the stored site and the rollout, or from the inputs that a tryout has set
 * (struct runner_terms). */
#include "clock.h"
#include "runner_impl.h"
#include "service_facts.h"

const struct service *runner_judged(const struct runner *r)
{
    if (runner_is_retired(r)) {
        return NULL;
    }
    if (runner_has_terms(r)) {
        return r->s;
    }
    return r->installed != NULL || r->feed.is_in_tryout ? r->installed : r->s;
}

/* Returns why a change must wait, or NULL. A round that began before its service was removed
 * must wait too, since it may have rendered the files without the deleted values. */
static const struct finding *awaited_version(const struct runner *r)
{
    static const struct finding removed = {
        SERVICE_QUEUED, .reason.cause = "the service is removed"};
    const struct finding *why = r->env->awaits_version(r->data);

    return why == NULL && r->will_retire && !r->is_retired ? &removed : why;
}

static struct cycle_facts facts_by_store(const struct runner *r)
{
    const struct runner_env *env = r->env;
    const struct host_site *site = site_follower_site(env->feeds->site);
    struct cycle_facts f = service_facts(r->s, runner_is_off(r), r->feed.s, r->former);

    f.is_paused = env->feeds->is_paused;
    f.has_rollout = r->rollout != NULL;
    f.is_awaited = r->rollout != NULL && rollout_is_awaited(r->rollout);
    f.has_kept_templates = r->kept != NULL;
    f.is_redefined = r->next != NULL;
    f.proof = host_site_proof(site, r->s, env->host);
    f.last_version = host_site_group_proof(site, r->s->group);
    f.defined_at = r->s->group != NULL ? site->written_revision : 0;
    f.is_of_new_host = r->feed.is_of_new_host;
    f.awaits_version = awaited_version(r);
    if (r->cycle.values.wish.is_revert) {
        f.settle_ms = 0;
    }
    f.checks_return = f.drains && service_drains_host(r->s) && !r->cycle.values.wish.is_revert;
    /* As in consul-template, the first files of a service are written without the quiet time. */
    if (env->is_once || (r->feed.s->is_confd && r->times.file_changed_ms == 0)) {
        f.quiet_min_ms = 0;
    }
    return f;
}

/* During a tryout, the cycle runs no second verify. The turn runs it, so that the cycle is free
 * to follow live keys meanwhile. */
static struct cycle_facts facts_by_terms(const struct runner *r)
{
    const struct runner_terms *t = &r->terms;
    struct cycle_facts f = service_facts(r->s, runner_is_off(r), r->s, NULL);

    f.policy = t->policy;
    f.awaits_swap = r->cycle.attempt.state == ATTEMPT_YIELDING && t->is_new_version &&
        r->env->others_swap(r->data);
    f.settle_ms = f.second_verify_ms = 0;
    if (t->policy.is_single) {
        f.quiet_min_ms = 0;
        f.restarts = false;
    }
    if (t->policy.is_restart) {
        f.has_reload = true;
        f.drains = r->s->announce.drain_ms != 0;
    }
    if (t->undone != NULL && service_first_reload(t->undone->s) != NULL) {
        f.has_reload = true;
    }
    return f;
}

struct cycle_facts runner_facts(const struct runner *r)
{
    const struct runner_env *env = r->env;
    struct cycle_facts f = runner_has_terms(r) ? facts_by_terms(r) : facts_by_store(r);

    f.now_ms = clock_boot_ms();
    f.has_reload = f.has_reload || r->units.has_tasks;
    f.excuses = runner_excuses(r);
    f.host = env->host;
    f.cohort = r->cohort;
    f.uses_lookups = r->renderer.lookups != NULL && lookups_are_used(r->renderer.lookups);
    f.reads_paths = r->renderer.reads.paths.len > 0;
    f.is_once = env->is_once;
    f.leftover = &r->renderer.leftover;
    if (runner_judged(r) != NULL && !env->is_once) {
        const bool is_in_use = runner_judged(r) == r->s;

        f.signs = service_signs(
            runner_judged(r), is_in_use ? runner_is_off(r) : runner_is_installed_off(r));
        f.signs.has_verify = f.signs.has_verify || runner_monitors_units(r);
    }
    if (env->announcer == NULL) {
        f.has_instance = f.signs.has_instance = f.drains = false;
    }
    if (runner_is_retired(r)) {
        f.is_retired = true;
        f.has_check = f.has_verify = f.has_instance = f.has_live_keys = f.drains = false;
    }
    return f;
}

struct monitor_facts runner_monitor_facts(const struct runner *r)
{
    const struct cycle_facts f = runner_facts(r);

    return cycle_monitor_facts(&r->cycle, &f);
}
