/* The functions of cycle.h that start no work: they create and free a cycle, record news, save
 * and restore its state around a tryout, and answer questions. */
#include "cycle.h"

void cycle_init(struct cycle *c, uint64_t seed)
{
    *c = (struct cycle){.memory.chance = seed, .news.has_other = true};
    finding_set(&c->status.whole, SERVICE_WAITING, NULL);
}

void cycle_deinit(struct cycle *c)
{
    cycle_release_round(c);
    cycle_take_back(c);
    cycle_values_deinit(&c->values);
    finding_clear(&c->memory.why_broken);
    monitor_deinit(&c->monitor);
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

static struct cycle_status *own_status(struct cycle *c)
{
    return c->aside.is_set ? &c->aside.status : &c->status;
}

void cycle_redefine(struct cycle *c, bool retries_refused)
{
    own_status(c)->is_redefined = true;
    own_status(c)->tried_revision = 0;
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
    struct inputs *all[] = {c->values.kept, c->round.next, c->aside.values.kept};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        if (all[i] != NULL) {
            all[i]->version = (struct rollout_version){0};
            all[i]->stamp = 0;
        }
    }
    inputs_replace(&c->values.refused, NULL);
    inputs_replace(&c->aside.values.refused, NULL);
    c->values.to_try = 0;
    own_status(c)->rendered_revision = own_status(c)->tried_revision = 0;
}

void cycle_touch(struct cycle *c, int64_t revision)
{
    if (!c->status.is_redefined) {
        c->status.rendered_revision = revision;
    }
}

/* ---- a halted cycle ---- */

void cycle_resume(struct cycle *c)
{
    c->halt = HALT_NONE;
    c->values.to_try = c->values.tried = 0;
    c->memory.last_reload = LAST_RELOAD_NONE;
}

void cycle_put_aside(struct cycle *c)
{
    decree_assert(cycle_is_halted(c));
    if (c->aside.is_set) {
        return;
    }
    c->aside = (struct cycle_aside){true, c->status, c->values};
    c->status = (struct cycle_status){0};
    c->values = (struct cycle_values){0};
    finding_set(&c->status.whole, SERVICE_WAITING, NULL);
}

/* The kept values get the version's revision. Otherwise the rollout could send the host back to
 * the values of a put made during the apply. */
void cycle_keep_values(struct cycle *c, int64_t revision)
{
    struct cycle_values *own = &c->aside.values;

    cycle_put_aside(c);
    inputs_replace(&own->kept, inputs_ref(c->values.kept));
    if (revision == 0) {
        return;
    }
    inputs_replace(&own->refused, NULL);
    c->aside.status.awaits_version = false;
    if (own->kept != NULL) {
        own->kept->version.revision = revision;
    }
}

void cycle_take_back(struct cycle *c)
{
    if (!c->aside.is_set) {
        return;
    }
    cycle_values_deinit(&c->values);
    finding_clear(&c->status.whole);
    finding_clear(&c->status.local);
    c->status = c->aside.status;
    c->values = c->aside.values;
    c->aside = (struct cycle_aside){0};
}

/* ---- questions ---- */

const struct cycle_status *cycle_own_status(const struct cycle *c)
{
    return c->aside.is_set ? &c->aside.status : &c->status;
}

const struct cycle_values *cycle_own_values(const struct cycle *c)
{
    return c->aside.is_set ? &c->aside.values : &c->values;
}

const struct finding *cycle_finding(const struct cycle *c)
{
    const struct cycle_status *s = cycle_own_status(c);
    const enum service_state state = s->whole.state;

    if (finding_is_set(&s->local) && (state == SERVICE_HELD || state == SERVICE_QUEUED)) {
        return &s->local;
    }
    if (finding_is_set(&c->monitor.unhealthy) && service_state_has(state, TRAIT_WORKS)) {
        return &c->monitor.unhealthy;
    }
    return &s->whole;
}

bool cycle_is_current(const struct cycle *c)
{
    return c->state == CYCLE_IDLE && !c->news.is_dirty && c->status.whole.state == SERVICE_OK;
}

bool cycle_is_settled(const struct cycle *c, const struct cycle_facts *facts)
{
    if (c->news.is_dirty || facts->is_redefined || c->lacks_values) {
        return false;
    }
    if (c->state == CYCLE_ASKING) {
        return c->round.is_held;
    }
    return c->state == CYCLE_IDLE || c->state == CYCLE_BACKOFF;
}

bool cycle_is_at_rest(const struct cycle *c)
{
    if (c->state == CYCLE_IDLE) {
        return !c->news.is_dirty;
    }
    return c->state == CYCLE_BACKOFF || c->state == CYCLE_ASKING || c->state == CYCLE_STOPPED;
}

bool cycle_is_halted(const struct cycle *c)
{
    return c->halt != HALT_NONE && c->state <= CYCLE_QUIET;
}

struct monitor_facts cycle_monitor_facts(const struct cycle *c, const struct cycle_facts *f)
{
    const bool is_changing = c->state == CYCLE_ATTEMPTING || c->stop != STOP_NONE;
    /* The monitor tests an idle service only if its state says that it works. In other states
     * the cycle already shows a failure, and retries by itself. */
    const bool works = !c->aside.is_set && service_state_has(c->status.whole.state, TRAIT_WORKS);

    return (struct monitor_facts){.now_ms = f->now_ms,
        .service = f->service,
        .has_sign = {f->signs.has_verify, f->signs.has_instance},
        .timeout_ms = f->signs.timeout_ms,
        .interval_ms = f->signs.interval_ms,
        .is_changing = is_changing,
        .is_at_rest = works && !is_changing};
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
