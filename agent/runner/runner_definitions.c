/* Keeps the stored definitions of a service, and the rollout and the kept values that belong to
 * them. A new definition waits for the next round, so a round never mixes two of them. */
#include "runner_impl.h"
#include "saved_values.h"
#include "service_inputs.h"

/* ---- the rollout ---- */

static void on_go(void *data, enum rollout_role role)
{
    runner_take(data, (struct cycle_event){.kind = EVENT_GO, .role = role});
}

static void on_past(void *data, struct inputs *past)
{
    runner_take(data, (struct cycle_event){.kind = EVENT_PAST, .past = past});
}

static void on_wait(void *data, const struct rollout_wait *wait)
{
    runner_take(data, (struct cycle_event){.kind = EVENT_WAIT, .wait = wait});
}

static void on_claim(void *data)
{
    runner_take_kind(data, EVENT_CLAIM);
}

static void on_lost(void *data)
{
    runner_take_kind(data, EVENT_LOST);
}

static void on_retry(void *data)
{
    if (!runner_has_terms(data)) {
        runner_take_kind(data, EVENT_RETRY);
    }
}

static void on_rights(void *data)
{
    runner_show_status(data);
}

static void describe_past(void *data, struct inputs *past, struct rollout_change *ret)
{
    struct runner *r = data;
    const struct cycle_values *v = cycle_own_values(&r->cycle);
    _cleanup_inputs_ struct inputs *wanted = cycle_values_blend(v, r->cycle.round.omits, past);

    renderer_describe(&r->renderer, r->stored, v->kept, wanted, ret);
}

static void tell_rollout(struct runner *r, unsigned notices)
{
    const struct cycle *c = &r->cycle;

    if ((notices & NOTICE_HEALTH) != 0) {
        rollout_set_broken(r->rollout, c->memory.is_broken);
    }
    if ((notices & NOTICE_VERDICT) != 0) {
        rollout_tell(r->rollout, &c->verdict, c->has_files);
    }
    if ((notices & NOTICE_REST) != 0) {
        rollout_rest(
            r->rollout, &c->values.wish, c->has_values ? c->values.newest : NULL, c->values.kept);
    }
    if ((notices & NOTICE_ASK) != 0) {
        rollout_ask(r->rollout, &c->values.wish, c->values.newest, c->values.kept);
    }
    if ((notices & NOTICE_NUDGE) != 0) {
        rollout_wake(r->rollout);
    }
}

/* ---- definitions ---- */

bool runner_keeps_values(const struct runner *r)
{
    if (r->env->rollouts == NULL || r->is_retired) {
        return false;
    }
    if (r->s->live.n > 0 || r->s->verify.keys.n > 0) {
        return true;
    }
    return r->rollout != NULL || service_is_tested_in_applies(r->s);
}

/* Returns whether the kept values were rendered with the definition in use. For a signed
 * service, equal digests are not enough: the signed values of this host or of its other groups
 * may differ. */
static bool has_kept_definition(const struct runner *r, const struct inputs *kept)
{
    if (r->s->signed_values != NULL && r->kept != NULL && !service_equal(r->kept, r->s)) {
        return false;
    }
    return kept->definition == service_definition(r->s);
}

static void adopt_values(struct runner *r)
{
    struct inputs *known = r->cycle.values.kept;
    _cleanup_inputs_ struct inputs *before =
        known != NULL ? inputs_ref(known) : saved_values_load(r->env->dir, r->s->name);
    struct inputs *kept = before != NULL ? service_adopt_inputs(r->s, before) : NULL;

    /* A service from the store forgets its refused values here. It still does not retry the refused
     * files, since its record on the disk remembers them. */
    cycle_adopt_values(&r->cycle, kept, r->s->group != NULL);
    if (kept != NULL && has_kept_definition(r, kept)) {
        service_replace(&r->kept, r->s);
    } else if (kept != NULL && r->kept != NULL && !kept_templates_fit(r->kept, r->s)) {
        service_replace(&r->kept, NULL);
    }
}

/* This also runs whenever r->s is replaced, or the service begins to follow other keys. */
void runner_configure(struct runner *r)
{
    static const struct rollout_handler handler = {
        on_go, on_past, on_wait, on_claim, on_lost, on_retry, on_rights, describe_past};

    if (r->env->rollouts != NULL) {
        service_set_host(r->s, r->env->host);
    }
    free(r->cohort);
    r->cohort = service_group(r->s);
    r->rollout = r->is_retired ? rollout_quit(r->rollout)
                               : rollout_configure(r->env->rollouts, r->rollout, r->s, &handler, r);
    shrink_guard_end(&r->guards.shrink);
    if (runner_keeps_values(r)) {
        adopt_values(r);
        return;
    }
    cycle_drop_values(&r->cycle);
    service_replace(&r->kept, NULL);
    if (r->env->rollouts != NULL) {
        saved_values_save(r->env->dir, r->s->name, NULL);
    }
}

static void take_next(struct runner *r)
{
    const bool is_installed = r->installed != NULL && service_equal(r->installed, r->next);

    r->is_retired = r->will_retire;
    if (r->former == NULL && r->next->group != NULL && !is_installed) {
        r->former = service_ref(r->s);
    }
    service_replace(&r->stored, r->next);
    service_replace(&r->s, r->next);
    r->next = service_free(r->next);
    runner_configure(r);
    r->renderer.forgives = true;
}

void runner_begin_round(struct runner *r)
{
    lookups_clear(r->renderer.lookups);
    if (runner_has_terms(r)) {
        return;
    }
    if (r->next != NULL && !r->cycle.aside.is_set) {
        take_next(r);
    }
    if (r->rollout != NULL) {
        rollout_begin(r->rollout);
    }
}

void runner_note_stored(struct runner *r, unsigned notices)
{
    if ((notices & NOTICE_NO_FORMER) != 0) {
        r->former = service_free(r->former);
    }
    if ((notices & NOTICE_SAVE) != 0) {
        saved_values_save(r->env->dir, r->s->name, r->cycle.values.kept);
    }
    if ((notices & NOTICE_KEEP) != 0) {
        service_replace(&r->kept, r->s);
    }
    if ((notices & (NOTICE_KEEP | NOTICE_CURRENT)) != 0) {
        service_replace(&r->installed, r->s);
        r->conditions.is_installed_off = runner_is_off(r);
        r->env->on_kept(r->data);
    }
    if ((notices & NOTICE_CURRENT) != 0) {
        shrink_guard_end(&r->guards.shrink);
    }
    tell_rollout(r, notices);
    if ((notices & NOTICE_RELEASE) != 0 && r->env->preview == NULL && r->s->parts.catalog.n > 0) {
        kept_recall_save(r->env->dir, r->s->name, &r->renderer.recall);
    }
}

void runner_set_service(struct runner *r, struct service *s_consume)
{
    decree_assert(strcmp(s_consume->name, r->s->name) == 0);
    (void)service_free(r->next);
    r->feed.s = r->next = s_consume;
    r->will_retire = false;
    if (!r->feed.is_in_tryout) {
        runner_expect_setup(r, s_consume);
    }
    r->renderer.n_passes = 0;
    /* A refused definition from the store stays refused when it is applied again. */
    cycle_redefine(&r->cycle, s_consume->group == NULL);
    runner_set_config_error(r, NULL);
}

void runner_offer_previous(struct runner *r, const struct service *s)
{
    const struct inputs *kept = r->cycle.values.kept;

    if (kept == NULL || kept->definition != service_definition(s) || service_equal(s, r->s)) {
        return;
    }
    value_gate_follow_pin(s, r->s->signed_values != NULL, kept);
    service_replace(&r->installed, s);
    r->conditions.is_installed_off = false;
    service_replace(&r->former, s);
    service_replace(&r->kept, kept_templates_fit(s, r->s) ? s : NULL);
}

const struct service *runner_installed(const struct runner *r)
{
    return r->installed;
}
