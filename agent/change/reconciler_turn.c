/* Joins a reconciler to its rollout. A change is compared with the files first, and staged only in
 * the host's turn, or while the host claims it. The rendered files wait in memory, so the host
 * takes exactly the values for which it has asked. */
#include <inttypes.h>

#include "log.h"
#include "reconciler_impl.h"

/* Only a host that other hosts wait for pays for a probe. */
static void begin_turn(struct reconciler *r)
{
    if (rollout_is_awaited(r->rollout) || rollout_has_fallen(r->rollout)) {
        r->health = HEALTH_WANTED;
    }
}

static void stage(struct reconciler *r)
{
    decree_assert(r->state == STATE_ASKING);
    r->retries_refused = r->retries_refused || r->change.retries_refused;
    change_deinit(&r->change);
    reconciler_start_stage(r, false);
}

static void on_claim(void *data)
{
    struct reconciler *r = data;

    r->turn = TURN_CLAIMED;
    stage(r);
}

static void on_lost(void *data)
{
    struct reconciler *r = data;

    decree_assert(r->turn == TURN_CLAIMED);
    r->turn = TURN_LOST;
    reconciler_step(r, EVENT_TURN);
}

static void on_go(void *data)
{
    struct reconciler *r = data;

    if (r->status.condition == SERVICE_QUEUED || r->status.condition == SERVICE_HELD) {
        r->awaited.text[0] = '\0';
        reconciler_set_condition(r, SERVICE_QUEUED, "takes the change now");
    }
    begin_turn(r);
    if (r->turn == TURN_CLAIMED) {
        r->turn = TURN_SURE;
        reconciler_step(r, EVENT_TURN);
    } else {
        stage(r);
    }
}

/* Gives the rendered files up. The next cycle inherits the operator's request. */
static void drop_wish(struct reconciler *r)
{
    decree_assert(r->state == STATE_ASKING || r->turn == TURN_LOST);
    r->retries_refused = r->retries_refused || r->change.retries_refused;
    reconciler_end_cycle(r);
}

void reconciler_ask_again(struct reconciler *r)
{
    drop_wish(r);
    reconciler_wait_quiet(r);
}

static void on_past(void *data, struct mirror *past_consume, int64_t revision)
{
    struct reconciler *r = data;

    drop_wish(r);
    r->past = past_consume;
    r->revision = revision;
    begin_turn(r);
    reconciler_render(r);
}

static void on_wait(void *data, const struct rollout_wait *wait)
{
    struct reconciler *r = data;

    if (wait != NULL && strcmp(wait->why, r->error) != 0) {
        log_info("the change is %s: %s service=%s rev=%" PRId64, wait->is_held ? "held" : "queued",
            wait->why, r->s->name, r->revision);
        r->awaited = rollout_text_of(bytes_str(wait->host));
        reconciler_set_condition(r, wait->is_held ? SERVICE_HELD : SERVICE_QUEUED, wait->why);
    }
    if (r->is_dirty) {
        rollout_withdraw(r->rollout);
        reconciler_ask_again(r);
    }
}

void reconciler_join_rollout(struct reconciler *r)
{
    static const struct rollout_handler handler = {on_go, on_past, on_wait, on_claim, on_lost};

    r->rollout = rollout_configure(r->env.rollouts, r->rollout, r->s, &handler, r);
}

void reconciler_ask_turn(struct reconciler *r)
{
    const struct change *c = &r->change;
    struct rollout_wish wish = {.version = r->version,
        .files_revision = MAX(c->record.revision, r->status.rendered_revision),
        .is_first = c->is_first,
        .needs_repair = c->is_owed};

    for (size_t i = 0; i < c->n; i++) {
        wish.needs_repair = wish.needs_repair ||
            (c->files[i].is_edited && (c->repairs_drift || !c->files[i].now.exists));
    }
    if (r->is_stopping) {
        reconciler_end(r);
    } else {
        reconciler_set_state(r, STATE_ASKING);
        rollout_ask(r->rollout, &wish);
    }
}

static enum rollout_outcome outcome_of(const struct reconciler *r, enum service_condition c)
{
    if (r->change.stays_down) {
        return ROLLOUT_FELL;
    }
    switch (c) {
    case SERVICE_OK:
        return (r->is_swapped || r->change.is_owed) && !r->is_unproven ? ROLLOUT_TAKEN
                                                                       : ROLLOUT_SAME;
    case SERVICE_EDITED:
        return ROLLOUT_SAME;
    case SERVICE_CHECK_FAILED:
    case SERVICE_RELOAD_FAILED:
    case SERVICE_VERIFY_FAILED:
        return ROLLOUT_REFUSED;
    case SERVICE_DOWN:
        return r->is_swapped ? ROLLOUT_DOWN : ROLLOUT_STILL_DOWN;
    case SERVICE_WRITE_FAILED:
        return ROLLOUT_DOWN;
    default:
        return ROLLOUT_UNTRIED;
    }
}

void reconciler_end_turn(struct reconciler *r, enum service_condition c, const char *why)
{
    if (r->rollout != NULL) {
        /* Other hosts read the reason, and must not see the output of commands. */
        _cleanup_free_ char *reason = xasprintf("%s: %s", service_condition_text(c),
            r->s->reports_output ? "see decree agent status" : why);

        rollout_tell(r->rollout, outcome_of(r, c), r->version, reason);
    }
}

void reconciler_note_change(struct reconciler *r, int64_t revision)
{
    bool is_idle = r->state == STATE_IDLE || (r->state == STATE_STAGING && r->change.is_look);

    if (r->rollout != NULL &&
        (revision == 0 || (is_idle && !r->is_dirty && r->status.condition == SERVICE_OK))) {
        rollout_note_change(r->rollout, revision);
    }
}
