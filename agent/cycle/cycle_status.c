/* The life of a cycle, the news that start no work, and the questions about it. */
#include "cycle.h"

void cycle_init(struct cycle *c, uint64_t seed)
{
    *c = (struct cycle){.memory.chance = seed, .news.has_other = true};
    finding_set(&c->status.whole, SERVICE_WAITING, NULL);
}

void cycle_deinit(struct cycle *c)
{
    cycle_release_round(c);
    cycle_values_deinit(&c->values);
    finding_clear(&c->memory.unsound);
    finding_clear(&c->recheck.unhealthy);
    finding_clear(&c->status.whole);
    finding_clear(&c->status.local);
}

void cycle_release_round(struct cycle *c)
{
    (void)inputs_unref(c->round.past);
    (void)inputs_unref(c->round.wanted);
    (void)inputs_unref(c->round.next);
    finding_clear(&c->round.shrunk);
    c->round = (struct cycle_round){0};
    attempt_deinit(&c->attempt);
}

/* ---- news ---- */

void cycle_redefine(struct cycle *c, bool retries_refused)
{
    c->status.is_redefined = true;
    c->status.tried_revision = 0;
    c->news.retries_refused = c->news.retries_refused || retries_refused;
}

void cycle_adopt_values(struct cycle *c, struct inputs *kept_consume, bool forgets_refusal)
{
    struct cycle_values *v = &c->values;

    v->to_try = v->tried = 0;
    inputs_replace(&v->kept, kept_consume);
    if (forgets_refusal) {
        inputs_replace(&v->refused, NULL);
    }
    if (v->kept != NULL) {
        c->status.rendered_revision = MAX(c->status.rendered_revision, v->kept->version.revision);
    }
}

void cycle_drop_values(struct cycle *c)
{
    cycle_values_deinit(&c->values);
    finding_clear(&c->status.local);
}

void cycle_forget_store(struct cycle *c)
{
    struct inputs *all[] = {c->values.kept, c->round.next};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        if (all[i] != NULL) {
            all[i]->version = (struct rollout_version){0};
            all[i]->stamp = 0;
        }
    }
    inputs_replace(&c->values.refused, NULL);
    c->values.to_try = 0;
    c->status.rendered_revision = c->status.tried_revision = 0;
}

void cycle_note_taken(struct cycle *c, const struct cycle_facts *facts)
{
    recheck_reset(&c->recheck, facts);
    inputs_replace(&c->values.refused, NULL);
}

void cycle_touch(struct cycle *c, int64_t revision)
{
    if (!c->status.is_redefined) {
        c->status.rendered_revision = revision;
    }
}

/* ---- questions ---- */

const struct finding *cycle_finding(const struct cycle *c)
{
    const struct finding *whole = &c->status.whole;

    if (finding_is_set(&c->status.local) &&
        (whole->state == SERVICE_HELD || whole->state == SERVICE_QUEUED)) {
        return &c->status.local;
    }
    return finding_is_set(&c->recheck.unhealthy) && service_state_has(whole->state, TRAIT_WORKS)
        ? &c->recheck.unhealthy
        : whole;
}

bool cycle_is_current(const struct cycle *c)
{
    return c->state == CYCLE_IDLE && !c->news.is_dirty && c->status.whole.state == SERVICE_OK;
}

bool cycle_is_settled(const struct cycle *c, const struct cycle_facts *facts)
{
    return !c->news.is_dirty && !facts->is_redefined && !c->lacks_values &&
        (c->state == CYCLE_IDLE || c->state == CYCLE_BACKOFF ||
            (c->state == CYCLE_ASKING && c->round.is_held));
}

bool cycle_is_at_rest(const struct cycle *c)
{
    return (c->state == CYCLE_IDLE && !c->news.is_dirty) || c->state == CYCLE_BACKOFF ||
        c->state == CYCLE_ASKING || c->state == CYCLE_STOPPED;
}

bool cycle_is_preparing(const struct cycle *c)
{
    return !cycle_is_at_rest(c) && c->attempt.state < ATTEMPT_READY;
}

bool cycle_is_holding(const struct cycle *c)
{
    return c->attempt.state == ATTEMPT_HOLDING;
}

bool cycle_is_ready(const struct cycle *c)
{
    return c->attempt.state == ATTEMPT_READY;
}

bool cycle_is_failing(const struct cycle *c)
{
    const struct attempt *a = &c->attempt;

    if (a->is_withdrawn || a->is_renewed) {
        return false;
    }
    return a->state == ATTEMPT_RESTORING || a->files == FILES_BACK;
}

bool cycle_is_writing(const struct cycle *c)
{
    enum attempt_state state = c->attempt.state;

    if (c->state == CYCLE_RENDERING || c->state == CYCLE_STAGING) {
        return true;
    }
    return state == ATTEMPT_CHECKING || state == ATTEMPT_SWAPPING || state == ATTEMPT_RESTORING;
}

bool cycle_can_roll_back(const struct cycle *c)
{
    return c->attempt.files == FILES_NEW && c->attempt.state != ATTEMPT_ACCEPTING;
}
