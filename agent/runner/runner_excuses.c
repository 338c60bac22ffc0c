/* A rollback must not be stopped by a test that the bad version has broken already.
 * rollback_rules.c decides which failures are excused. This file gathers the facts for the
 * decision, and reports the excused failures. */
#include "log.h"
#include "runner_impl.h"

/* Returns the facts for a rollback that reaches the service through the store, without a tryout,
 * as with `rollout = all`. Its kind is ROLLBACK_NONE if the current change is no such rollback. */
static struct rollback_facts rollback_by_store(const struct runner *r)
{
    const struct version_proof *proof =
        host_site_group_proof(site_follower_site(r->env->feeds->site), r->s->group);
    const struct attempt *a = &r->cycle.attempt;

    if (proof == NULL || a->staged.revision == 0 || a->is_live_only) {
        return (struct rollback_facts){.kind = ROLLBACK_NONE};
    }
    if (a->staged.revision >= proof->revision || r->changes.put_revision > proof->revision) {
        return (struct rollback_facts){.kind = ROLLBACK_NONE};
    }
    return (struct rollback_facts){rollback_kind_of(proof->is_revert, proof->is_forced),
        .was_up = !a->staged.needs_reload && !finding_is_set(&r->cycle.monitor.unhealthy),
        .had_instance = a->needs_instance};
}

bool runner_has_working_page(const struct runner *r)
{
    const struct service *s = r->installed;

    if (s == NULL || runner_is_installed_off(r) || !s->verify.has_urls) {
        return false;
    }
    return pages_any_works(runner_has_terms(r) ? &r->pages.of_apply : &r->pages.latest);
}

struct excuses runner_excuses(const struct runner *r)
{
    const struct runner_terms *t = &r->terms;
    struct rollback_facts f = {
        t->rollback, .was_up = t->policy.is_up, .had_instance = t->had_instance};

    if (!runner_has_terms(r)) {
        f = rollback_by_store(r);
    }
    f.had_page = r->s->verify.has_urls && runner_has_working_page(r);
    f.verify = r->installed != NULL ? r->installed->verify.argv : NULL;
    f.target_verify = r->s->verify.argv;
    return rollback_excuses(&f);
}

void runner_note_excused(struct runner *r, const char *failure)
{
    _cleanup_free_ char *line = xasprintf("%s; this does not stop a rollback", failure);

    if (!str_list_has(&r->evidence.gaps, line)) {
        log_warn("%s service=%s", line, r->s->name);
        str_list_put(&r->evidence.gaps, line);
    }
}
