/* News from the cycle go into struct rollout_host, and start the timer of the next step. */
#include "clock.h"
#include "rollout_impl.h"

void rollout_begin(struct rollout *r)
{
    r->host.phase = ROLLOUT_BUSY;
    r->claim = r->claim == CLAIM_ANNOUNCED ? CLAIM_LOST : r->claim;
}

static void set_values(struct rollout *r, enum rollout_phase phase, const struct rollout_wish *wish,
    struct inputs *newest, struct inputs *kept)
{
    struct rollout_view *v = &r->reading.view;

    rollout_host_wish(&r->host, phase, wish, newest, kept);
    if (v->revision > 0 && newest != NULL) { /* the store has come at least as far */
        v->revision = MAX(v->revision, newest->version.revision);
    }
    r->fresh_until_ms = r->watch != NULL ? r->fresh_until_ms : 0;
    rollout_wake(r);
}

void rollout_ask(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    r->waits_since_ms = r->waits_since_ms != 0 ? r->waits_since_ms : clock_boot_ms();
    set_values(r, ROLLOUT_ASKS, wish, newest, kept);
}

void rollout_rest(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept)
{
    r->claim = CLAIM_NONE;
    r->waits_since_ms = r->free_since_ms = 0;
    set_values(r, ROLLOUT_RESTS, wish, newest, kept);
}

void rollout_tell(struct rollout *r, const struct rollout_verdict *verdict, bool has_files)
{
    rollout_host_tell(&r->host, verdict, has_files);
    r->request_tells = false;
    r->verdict_at_ms = clock_boot_ms();
    rollout_wake(r);
}

void rollout_set_broken(struct rollout *r, bool is_broken)
{
    r->host.is_broken = is_broken;
}

void rollout_set_restarts(struct rollout *r, bool restarts)
{
    r->host.restarts = restarts;
}

void rollout_note_change(struct rollout *r, int64_t revision)
{
    struct rollout_host *h = &r->host;

    h->kept_until = revision > 0 ? revision - 1 : 0;
    if (revision == 0) {
        r->trusts_proofs = false;
        h->failed_revision = h->retried_record = r->reading.view.revision = 0;
        rollout_host_forget_pasts(&r->host, ROLLOUT_PASTS);
    }
}

bool rollout_is_awaited(const struct rollout *r)
{
    return rollout_host_is_awaited(&r->reading.view, &r->host, r->s->group != NULL);
}

const char *rollout_denial(const struct rollout *r)
{
    return r->denial;
}
