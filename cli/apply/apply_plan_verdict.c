/* Gathers the facts by which fleet/plan_verdict.h judges the answers of the hosts, and explains a
 * plan that has not passed. */
#include "apply_state.h"
#include "plan_verdict.h"
#include "presence.h"

/* ---- facts ---- */

bool apply_needs_answers(const struct apply *a)
{
    return !a->policy.is_lenient && !a->options.writes_first && a->options.restarted == NULL;
}

bool apply_wants_edits(const struct apply *a)
{
    return a->options.repairs || a->options.is_dry_run || a->is_for_edits;
}

struct plan_terms apply_plan_terms(struct apply *a)
{
    const struct site *site = &a->change.site;
    struct plan_terms terms = {.writes = &a->change.writes,
        .has_bundles = a->proposal.bundles.n > 0,
        .is_signed = a->change.signing.is_on,
        .would_leak = apply_would_leak(a),
        .failed = a->store.reach.failed,
        .was_signed = a->store.is_signed,
        .is_rollback = a->policy.is_lenient,
        .is_strict = a->options.is_strict,
        .stores_version = a->policy.writes,
        .skips_checks = a->options.skips_checks,
        .needs_answers = apply_needs_answers(a),
        .wants_edits = apply_wants_edits(a),
        .retries = a->retries,
        .runs_setups = a->runs_setups};

    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        texts_add(&a->memory, &terms.groups, g->name);
        if (apply_proposes(a, g)) {
            texts_add(&a->memory, &terms.proposed, g->name);
        }
        if (apply_awaits_grant(a, g->name)) {
            texts_add(&a->memory, &terms.lacking, g->name);
        }
    }
    return terms;
}

void apply_describe_asked_hosts(struct apply *a)
{
    plan_hosts_for_each (h, plan_answers_hosts(&a->answers)) {
        h->groups = snapshot_groups_of(&a->store, h->name);
        h->record = fleet_find(&a->store.fleet, h->name);
    }
}

bool apply_weigh_answers(struct apply *a)
{
    const struct plan_terms terms = apply_plan_terms(a);

    apply_describe_asked_hosts(a);
    return plan_verdict_weigh(&terms, plan_answers_hosts(&a->answers)) == OBJECTION_NONE;
}

/* ---- words ---- */

static void explain(struct apply *a, enum objection objection, const json_t *names)
{
    _cleanup_free_ char *hosts = names_brief(names);
    const size_t n = json_array_size(names);
    const char *ending = n == 1 ? "" : "s", *to_pause = n == 1 ? hosts : "HOST";

    switch (objection) {
    case OBJECTION_REFUSED:
        apply_say(a, "The plan has failed on %zu host%s. Nothing is written.\n", n, ending);
        break;
    case OBJECTION_NO_ANSWER:
        apply_say(a, "The plan has no answer from %s. Nothing is written.\n" PAUSE_ADVICE, hosts,
            to_pause);
        break;
    case OBJECTION_UNCHECKED:
        apply_say(a, "The version could not be checked on %s. Nothing is written.\n" PAUSE_ADVICE,
            hosts, to_pause);
        break;
    case OBJECTION_NO_PERMISSION:
        apply_say(a,
            "The version could not be checked on %s. To let the hosts read the new keys for the "
            "time of the plan, add --yes.\n",
            hosts);
        break;
    default:
        apply_say(a,
            "--strict needs all hosts, but %zu host%s cannot take part. Nothing is written.\n", n,
            ending);
    }
}

/* Only the most serious objection gets a sentence, since the printed table shows all of them. */
void apply_explain_plan(struct apply *a)
{
    const struct plan_terms terms = apply_plan_terms(a);

    for (enum objection objection = 0; objection < OBJECTION_NONE; objection++) {
        json_auto_t *names = json_array();

        for (size_t i = 0; i < a->answers.n; i++) {
            if (plan_verdict_on_host(&terms, &a->answers.hosts[i]) == objection) {
                json_array_append_new(names, text_json(a->answers.hosts[i].name));
            }
        }
        if (json_array_size(names) > 0) {
            explain(a, objection, names);
            return;
        }
    }
}
