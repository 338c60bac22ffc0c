/* Joins a reconciler to its rollout. A change is compared with the files first, and staged only in
 * the host's turn, or while the host claims it. The rendered files wait in memory, so the host
 * takes exactly the values for which it has asked. */
#include <inttypes.h>

#include "log.h"
#include "reconciler_impl.h"
#include "service_inputs.h"

/* ---- answers ---- */

static void stage(struct reconciler *r)
{
    decree_assert(r->state == STATE_ASKING);
    (void)uv_timer_stop(&r->timer);
    r->retries_refused = r->retries_refused || r->change.retries_refused;
    r->cycle.is_guarded = r->cycle.is_shrunk = false; /* the rules have heard of it */
    change_deinit(&r->change);
    reconciler_start_stage(r, false);
}

static void on_claim(void *data)
{
    struct reconciler *r = data;

    /* Files that were refused before have nothing to prepare, and their verdict needs the turn. */
    if (!r->change.is_refused) {
        r->cycle.turn = TURN_CLAIMED;
        stage(r);
    }
}

static void on_lost(void *data)
{
    struct reconciler *r = data;

    if (r->cycle.turn == TURN_CLAIMED) {
        r->cycle.turn = TURN_LOST;
        reconciler_step(r, EVENT_TURN);
    } else {
        reconciler_begin_again(r);
    }
}

static void on_go(void *data, enum rollout_role role)
{
    struct reconciler *r = data;
    bool is_staged = r->cycle.turn == TURN_CLAIMED;

    /* Without verify, only a reload of the present files shows that the service is still down.
     * After a crash in its turn, a canary needs this reload too: its service runs the untested
     * files. */
    if (!is_staged && role == (r->s->verify.argv == NULL ? ROLE_UNJUDGED : ROLE_CANARY) &&
        r->change.is_owed && reconciler_values_split(r, INPUT_LIVE)) {
        reconciler_begin_again(r);
        return;
    }
    if (r->status.condition == SERVICE_QUEUED || r->status.condition == SERVICE_HELD) {
        r->awaited.text[0] = '\0';
        reconciler_set_condition(r, SERVICE_QUEUED, "takes the change now");
    }
    r->cycle.turn = TURN_GIVEN;
    r->cycle.role = role;
    if (is_staged) {
        reconciler_step(r, EVENT_TURN);
    } else {
        stage(r);
    }
}

static void on_past(void *data, struct inputs *past)
{
    struct reconciler *r = data;
    unsigned omits = r->cycle.omits;

    (void)uv_timer_stop(&r->timer);
    r->retries_refused = r->retries_refused || r->change.retries_refused;
    reconciler_end_cycle(r);
    r->cycle = (struct cycle){.omits = omits, .past = inputs_ref(past), .turn = TURN_GIVEN};
    reconciler_render(r);
}

/* The reason of a refusal begins with its condition. */
static bool show_refusal(struct reconciler *r, const char *reason)
{
    for (enum service_condition c = SERVICE_CHECK_FAILED; c <= SERVICE_VERIFY_FAILED; c++) {
        _cleanup_free_ char *start = xasprintf("%s: ", service_condition_text(c));

        if (strncmp(reason, start, strlen(start)) == 0) {
            if (r->status.condition != c) {
                reconciler_set_condition(r, c, reason + strlen(start));
            }
            return true;
        }
    }
    return false;
}

static void show_wait(struct reconciler *r, const struct rollout_wait *wait)
{
    enum service_condition c = wait->action == ROLLOUT_WAIT_HELD ? SERVICE_HELD : SERVICE_QUEUED;
    const char *why = wait->why;
    _cleanup_free_ char *both = NULL;

    if (wait->action == ROLLOUT_WAIT_CONSENT) {
        c = SERVICE_SHRUNK;
        why = r->job_err.text;
    } else if (wait->own_refusal != NULL && show_refusal(r, wait->own_refusal)) {
        return;
    } else if (r->notes.unsound != NULL) {
        c = SERVICE_BROKEN;
        why = r->notes.unsound;
    } else if (r->s->live.n > 0 && r->values.kept != NULL && !reconciler_values_can_blend(r)) {
        why = both = xasprintf("live keys wait too; %s", why);
    }
    if (strcmp(why, r->error) != 0) {
        log_info("the %s is %s: %s service=%s rev=%" PRId64,
            c == SERVICE_BROKEN ? "host" : "change", service_condition_text(c), why, r->s->name,
            r->revision);
        r->awaited = rollout_text_of(bytes_str(wait->host));
        reconciler_set_condition(r, c, why);
    }
}

/* Whether the files need work also with their present values. */
static bool needs_repair(const struct reconciler *r)
{
    const struct change *c = &r->change;
    bool ret = c->is_owed || c->is_first || c->retries_refused || lookups_are_used(r->lookups);

    for (size_t i = 0; i < c->n; i++) {
        ret = ret || (c->files[i].is_edited && (c->repairs_drift || !c->files[i].now.exists));
    }
    return ret;
}

static void on_wait(void *data, const struct rollout_wait *wait)
{
    struct reconciler *r = data;
    unsigned kinds =
        reconciler_values_apart(r) & (wait != NULL ? INPUT_LIVE | INPUT_OWN : INPUT_LIVE);
    bool is_held =
        wait != NULL && (wait->action == ROLLOUT_WAIT_HELD || wait->action == ROLLOUT_WAIT_CONSENT);

    if (is_held != r->cycle.is_held) {
        r->cycle.is_held = is_held;
        r->env.on_status(r->env.data);
    }
    if (wait != NULL) {
        kinds |= needs_repair(r) ? INPUT_LIVE : 0;
        if (kinds == 0 && r->values.local_error != NULL) { /* the failed keys are reverted */
            reconciler_set_text(&r->values.local_error, NULL);
            r->env.on_status(r->env.data);
        }
        show_wait(r, wait);
    }
    if (r->quiet_deadline_ms == 0 && (reconciler_values_split(r, kinds) || r->is_dirty)) {
        reconciler_begin_again(r);
    }
}

static void on_retry(void *data)
{
    reconciler_retry(data);
}

static void on_rights(void *data)
{
    struct reconciler *r = data;

    r->env.on_status(r->env.data);
}

void reconciler_join_rollout(struct reconciler *r)
{
    static const struct rollout_handler handler = {on_go, on_past, on_wait, on_claim, on_lost,
        on_retry, on_rights, reconciler_values_describe};

    if (r->env.rollouts != NULL) {
        service_set_host(r->s, rollouts_env_of(r->env.rollouts)->host);
    }
    free(r->group);
    r->group = service_group(r->s);
    r->rollout = rollout_configure(r->env.rollouts, r->rollout, r->s, &handler, r);
    reconciler_shrink_end(r);
    reconciler_values_configure(r);
}

void reconciler_ask_turn(struct reconciler *r)
{
    const struct change *c = &r->change;
    struct values *v = &r->values;

    if (r->is_stopping) {
        reconciler_end(r);
        return;
    }
    v->wish.files_revision = v->kept != NULL ? v->kept->version.revision : c->record.revision;
    v->wish.is_first = c->is_first && v->kept_service == NULL;
    v->wish.is_owed = c->is_owed;
    v->wish.is_shrunk = r->cycle.is_shrunk;
    /* A restart may have brought other commands. */
    v->wish.insists = c->retries_refused ||
        (r->status.condition == SERVICE_WAITING && c->record.refused != 0 && !c->is_refused);
    reconciler_set_state(r, STATE_ASKING);
    rollout_ask(r->rollout, &v->wish, v->newest, v->kept);
    if (r->is_dirty) {
        reconciler_wait_quiet(r);
    } else if (reconciler_again_ms(r) != 0) {
        reconciler_start_timer(r, reconciler_again_ms(r));
    }
}

/* ---- the end of a cycle ---- */

static bool is_refusal(enum service_condition c)
{
    return c == SERVICE_CHECK_FAILED || c == SERVICE_RELOAD_FAILED || c == SERVICE_VERIFY_FAILED;
}

static void note_health(struct reconciler *r, enum service_condition c, const char *why)
{
    bool is_broken = c == SERVICE_DOWN || c == SERVICE_BROKEN || c == SERVICE_WRITE_FAILED ||
        r->change.stays_down || r->cycle.is_unproven || (r->change.is_first && is_refusal(c));
    /* Without its control, a failed check says nothing about the host. A host with all its files
     * counts as sound, until the next control. */
    bool is_tested = r->cycle.failed_check != 0
        ? r->cycle.turn == TURN_GIVEN
        : r->cycle.is_swapped || (c == SERVICE_OK && (r->change.is_owed || r->cycle.omits == 0));

    if (is_broken || is_tested) {
        rollout_set_broken(r->rollout, is_broken);
        reconciler_set_text(
            &r->notes.unsound, is_broken && c != SERVICE_OK && !r->change.stays_down ? why : NULL);
    }
}

/* Other hosts read the reason, and must not see the output of commands. */
static struct rollout_text reason_of(
    const struct reconciler *r, enum service_condition c, const char *why)
{
    const char *text = r->s->reports_output ? "see decree agent status" : why;
    const char *here = strstr(text, "this host");
    _cleanup_free_ char *reason = here == NULL
        ? xasprintf("%s: %s", service_condition_text(c), text)
        : xasprintf("%s: %.*s%s%s", service_condition_text(c), (int)(here - text), text,
              rollouts_env_of(r->env.rollouts)->host, here + strlen("this host"));

    return rollout_text_of(bytes_str(reason));
}

static void give_verdict(
    struct reconciler *r, enum service_condition c, const char *why, bool has_files)
{
    struct rollout_verdict v = {.change = r->cycle.what};

    if (c == SERVICE_OK && (r->cycle.is_swapped || r->change.is_owed) && !r->cycle.is_unproven) {
        v.outcome = ROLLOUT_TAKEN;
    } else if (r->cycle.health == HEALTH_DEAF && !r->change.is_owed) {
        v.outcome = ROLLOUT_UNSURE;
    } else if (is_refusal(c) && (!r->change.is_first || r->cycle.health == HEALTH_UP)) {
        v.outcome = ROLLOUT_REFUSED;
        v.reason = reason_of(r, c, why);
        v.cause = c == SERVICE_CHECK_FAILED && !r->cycle.is_swapped ? ROLLOUT_BY_CHECK
            : r->change.stays_down                                  ? ROLLOUT_BY_DEATH
            : c == SERVICE_RELOAD_FAILED && r->cycle.is_swapped     ? ROLLOUT_BY_RELOAD
                                                                    : ROLLOUT_BY_HARM;
    }
    rollout_tell(r->rollout, &v, has_files);
}

/* The cycle has failed. Returns whether the shared keys are tried alone next. */
static bool split(struct reconciler *r, enum service_condition c)
{
    struct values *v = &r->values;
    unsigned kinds = reconciler_values_apart(r);
    bool is_hopeless = r->change.stays_down || c == SERVICE_BROKEN || c == SERVICE_WRITE_FAILED;

    if (r->cycle.omits == 0 && __builtin_popcount(kinds) > 1) {
        /* A shrunk change is judged again after the live keys. */
        (void)reconciler_values_split(
            r, is_hopeless || c == SERVICE_SHRUNK ? kinds & INPUT_LIVE : kinds);
    }
    if ((v->to_try & INPUT_SHARED) != 0) {
        return true;
    }
    if (is_refusal(c) && c != SERVICE_CHECK_FAILED && r->cycle.past == NULL &&
        (kinds | INPUT_LIVE) != INPUT_LIVE && (v->to_try == 0 || r->cycle.omits != 0)) {
        inputs_replace(&v->refused, inputs_ref(v->newest));
        v->tried |= INPUT_LIVE & ~kinds;
    }
    return false;
}

void reconciler_end_turn(struct reconciler *r, enum service_condition c, const char *why)
{
    struct values *v = &r->values;
    bool has_files =
        c == SERVICE_OK || c == SERVICE_EDITED || (c == SERVICE_DOWN && !r->change.stays_down);

    if (r->rollout != NULL) {
        note_health(r, c, why);
    }
    if (has_files) {
        reconciler_values_keep(r);
    }
    if (!has_files && (is_refusal(c) || c == SERVICE_RENDER_ERROR || c == SERVICE_MISSING_KEY) &&
        !r->change.stays_down) {
        reconciler_values_split_removals(r);
    }
    if (reconciler_is_local(r) || (!has_files && c != SERVICE_WAITING && split(r, c))) {
        return;
    }
    if (has_files && r->cycle.omits == 0 && r->cycle.past == NULL) {
        reconciler_shrink_end(r);
    }
    if (r->cycle.turn == TURN_GIVEN) {
        give_verdict(r, c, why, has_files);
    }
    if (has_files && r->cycle.past == NULL) {
        v->wish.change.n_keys = 0;
        v->wish.change.has_new_templates = false;
    }
    if (r->rollout != NULL) {
        rollout_rest(r->rollout, &v->wish, c != SERVICE_WAITING ? v->newest : NULL, v->kept);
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
