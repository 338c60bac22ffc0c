/* News from the reconciler go into struct rollout_host, and start the timer of the next step. */
#include "clock.h"
#include "rollout_impl.h"

void rollout_begin(struct rollout *r)
{
    r->host.phase = ROLLOUT_BUSY;
    r->claim = r->claim == CLAIM_ANNOUNCED ? CLAIM_LOST : r->claim;
}

static void set_values(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    struct rollout_view *v = &r->reading.view;
    struct rollout_host *h = &r->host;

    if (kept == NULL || h->kept == NULL ? kept != h->kept : kept->stamp != h->kept->stamp) {
        rollout_past_forget(r, ROLLOUT_PAST_REFUSED); /* their changes began at other values */
    }
    h->wish = *wish;
    inputs_replace(&h->newest, inputs_ref(newest));
    inputs_replace(&h->kept, inputs_ref(kept));
    if (v->revision > 0 && newest != NULL) { /* the store has come at least as far */
        v->revision = MAX(v->revision, newest->version.revision);
    }
    r->fresh_until_ms = r->watch != NULL ? r->fresh_until_ms : 0;
    rollout_wake(r);
}

void rollout_ask(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    r->host.phase = ROLLOUT_ASKS;
    r->waits_since_ms = r->waits_since_ms != 0 ? r->waits_since_ms : clock_boot_ms();
    set_values(r, wish, newest, kept);
}

void rollout_rest(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    r->claim = CLAIM_NONE;
    r->waits_since_ms = r->free_since_ms = 0;
    r->host.phase = ROLLOUT_RESTS;
    if (newest != NULL && rollout_change_is_empty(&wish->change)) {
        r->host.has_refused = false;
    }
    set_values(r, wish, newest, kept);
}

void rollout_tell(struct rollout *r, const struct rollout_verdict *verdict, bool has_files)
{
    r->host.verdict = *verdict;
    r->request_tells = false;
    r->host.failed_revision = has_files ? 0 : verdict->change.version.revision;
    r->verdict_at_ms = clock_boot_ms();
    rollout_wake(r);
}

void rollout_set_broken(struct rollout *r, bool is_broken)
{
    r->host.is_broken = is_broken;
}

void rollout_note_change(struct rollout *r, int64_t revision)
{
    struct rollout_host *h = &r->host;

    h->kept_until = revision > 0 ? revision - 1 : 0;
    if (revision == 0) {
        h->failed_revision = h->retried_record = r->reading.view.revision = 0;
        rollout_past_forget(r, ROLLOUT_PASTS);
    }
}

bool rollout_is_awaited(const struct rollout *r)
{
    /* A new definition from the store has a new group. Its canary may be there before the rest. */
    bool others_come =
        r->s->group != NULL && r->host.kept != NULL && r->host.wish.change.has_new_templates;

    return r->reading.view.own.has_slot && (r->reading.view.n_listed > 0 || others_come);
}

const char *rollout_denial(const struct rollout *r)
{
    return r->denial;
}
