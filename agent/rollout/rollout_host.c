/* The news of a cycle change what the rules know of their host. Pure, so that tests/fleet runs it.
 */
#include "rollout_rules.h"

void rollout_host_forget_pasts(struct rollout_host *h, enum rollout_past_id end)
{
    for (enum rollout_past_id id = 0; id < end; id++) {
        (void)inputs_unref(h->pasts[id].inputs);
        h->pasts[id] = (struct rollout_past){0};
    }
}

void rollout_host_wish(struct rollout_host *h, enum rollout_phase phase,
    const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    if (kept == NULL || h->kept == NULL ? kept != h->kept : kept->stamp != h->kept->stamp) {
        rollout_host_forget_pasts(
            h, ROLLOUT_PAST_REFUSED); /* their changes began at other values */
    }
    if (phase == ROLLOUT_RESTS && newest != NULL && rollout_change_is_empty(&wish->change)) {
        h->has_refused = false;
    }
    h->phase = phase;
    h->wish = *wish;
    inputs_replace(&h->newest, inputs_ref(newest));
    inputs_replace(&h->kept, inputs_ref(kept));
}

void rollout_host_tell(
    struct rollout_host *h, const struct rollout_verdict *verdict, bool has_files)
{
    h->verdict = *verdict;
    h->failed_revision = has_files ? 0 : verdict->change.version.revision;
}

struct rollout_policy rollout_host_policy(const struct rollout_host *h)
{
    const bool is_default = h->policy.mode == ROLLOUT_CANARY && !h->policy.is_chosen;

    if ((h->wish.is_proven && h->policy.is_paced) || (h->restarts && is_default)) {
        return (struct rollout_policy){.mode = ROLLOUT_PERCENT, .width = 25};
    }
    return h->policy;
}

bool rollout_host_is_awaited(
    const struct rollout_view *v, const struct rollout_host *h, bool is_of_site)
{
    /* A new definition from the store has a new cohort. Its canary may be there before the rest. */
    bool others_come = is_of_site && h->kept != NULL && h->wish.change.has_new_templates;

    return v->own.has_slot && (v->n_listed > 0 || others_come);
}
