/* The public side of a reconciler: its life, its status, and news for it. */
#include "reconciler.h"

#include "clock.h"
#include "log.h"
#include "reconciler_impl.h"
#include "scope.h"

/* ---- status ---- */

static const struct {
    const char *text;
    bool is_right;
} conditions[] = {
#define X(id, text, is_right) {text, is_right},
    SERVICE_CONDITIONS(X)
#undef X
};

const char *service_condition_text(enum service_condition c)
{
    decree_assert(c < SERVICE_CONDITION_END_);
    return conditions[c].text;
}

bool service_condition_is_right(enum service_condition c)
{
    decree_assert(c < SERVICE_CONDITION_END_);
    return conditions[c].is_right;
}

void reconciler_set_text(char **slot, const char *text)
{
    char *copy = text != NULL ? xstrdup(text) : NULL;

    free(*slot);
    *slot = copy;
}

void reconciler_set_condition(struct reconciler *r, enum service_condition c, const char *error)
{
    char *text = xstrdup(error); /* error may be r->error */
    bool is_waiting = c == SERVICE_HELD || c == SERVICE_QUEUED;

    if (r->status.condition != c) {
        r->status.since_ms = clock_wall_ms();
    }
    r->status.condition = c;
    r->status.waits_for = is_waiting && r->awaited.text[0] != '\0' ? r->awaited.text : NULL;
    free(r->error);
    r->error = text;
    r->env.on_status(r->env.data);
}

void reconciler_set_config_error(struct reconciler *r, const char *text)
{
    reconciler_set_text(&r->notes.config_error, text);
    r->env.on_status(r->env.data);
}

bool reconciler_set_denial(struct reconciler *r, const char *text)
{
    r->growth.is_unplanned = false;
    if (text == NULL || r->notes.denial == NULL ? text == r->notes.denial
                                                : strcmp(text, r->notes.denial) == 0) {
        return false;
    }
    if (text != NULL) {
        log_error("permission denied, the files stay as they are: %s service=%s", text, r->s->name);
    } else {
        log_info("the keys may be read now service=%s", r->s->name);
    }
    reconciler_set_text(&r->notes.denial, text);
    r->status.since_ms = clock_wall_ms();
    r->env.on_status(r->env.data);
    return true;
}

void reconciler_set_no_keys(struct reconciler *r, const char *text)
{
    if (text != NULL || r->notes.no_keys != NULL) {
        reconciler_set_text(&r->notes.no_keys, text);
        r->status.since_ms = clock_wall_ms();
        r->env.on_status(r->env.data);
    }
}

void reconciler_forget_store(struct reconciler *r)
{
    r->status.rendered_revision = r->status.tried_revision = r->shrink.used_revision = 0;
    reconciler_shrink_end(r);
    reconciler_values_forget_store(r);
    reconciler_note_change(r, 0);
}

struct service_status reconciler_status(const struct reconciler *r)
{
    struct service_status s = r->status;

    s.error = r->error;
    s.is_settled = !r->is_dirty && r->next == NULL && !r->lacks_values &&
        (r->state == STATE_IDLE || r->state == STATE_BACKOFF ||
            (r->state == STATE_ASKING && r->cycle.is_held));
    s.group = r->rollout != NULL || r->shrink.consent != NULL ? r->group : NULL;
    if (r->notes.config_error != NULL) {
        s.condition = SERVICE_CONFIG_ERROR;
        s.error = r->notes.config_error;
    } else if (r->notes.denial != NULL) {
        s.condition = SERVICE_DENIED;
        s.error = r->notes.denial;
        s.is_stale = false;
    } else if (r->notes.no_keys != NULL) {
        s.condition = SERVICE_NO_KEYS;
        s.error = r->notes.no_keys;
    } else if (r->values.local_error != NULL &&
        (s.condition == SERVICE_HELD || s.condition == SERVICE_QUEUED)) {
        s.condition = r->values.local_failure;
        s.error = r->values.local_error;
    } else if (s.condition == SERVICE_OK && r->rollout != NULL &&
        rollout_denial(r->rollout) != NULL) {
        s.error = rollout_denial(r->rollout);
    } else if (s.condition == SERVICE_OK && r->notes.no_trial != NULL) {
        s.error = r->notes.no_trial;
    }
    return s;
}

unsigned reconciler_taken_kinds(const struct reconciler *r)
{
    const struct values *v = &r->values;

    return v->kept != NULL && v->newest != NULL ? INPUT_ALL & ~inputs_differ(v->kept, v->newest)
                                                : 0;
}

/* ---- life ---- */

static void on_lookups(void *data)
{
    reconciler_step(data, EVENT_LOOKUPS);
}

struct reconciler *reconciler_new(const struct reconciler_env *env, struct service *s_consume)
{
    struct reconciler *r = xcalloc(1, sizeof(*r));

    r->env = *env;
    r->s = s_consume;
    r->error = xstrdup("");
    r->status.since_ms = clock_wall_ms();
    r->command.loop = env->loop;
    r->command.output_fd = env->output_fd;
    r->command.is_sandboxed = env->is_sandboxed;
    r->command.program = env->program;
    r->command.always_signals = env->always_signals;
    r->command.state_dir = env->state_dir;
    r->lookups = lookups_new(env->loop, on_lookups, r);
    (void)uv_timer_init(env->loop, &r->timer);
    r->timer.data = r;
    reconciler_join_rollout(r);
    return r;
}

void reconciler_free_closed(uv_handle_t *timer)
{
    struct reconciler *r = timer->data;

    r->env.on_stopped(r->env.data);
    readset_deinit(&r->reads);
    service_command_deinit(&r->command);
    err_clear(&r->job_err);
    free(r->why);
    free(r->error);
    free(r->notes.config_error);
    free(r->notes.denial);
    free(r->notes.no_keys);
    free(r->notes.no_trial);
    free(r->notes.unsound);
    free(r->group);
    reconciler_values_deinit(&r->values);
    service_free(r->s);
    service_free(r->next);
    service_free(r->former);
    free(r);
}

void reconciler_stop(struct reconciler *r)
{
    if (!r->is_stopping) {
        r->is_stopping = true;
        reconciler_step(r, EVENT_STOP);
    }
}

void reconciler_abandon(struct reconciler *r)
{
    decree_assert(r->is_stopping);
    r->is_abandoned = true;
    reconciler_step(r, EVENT_STOP);
}

/* ---- news ---- */

const struct service *reconciler_service(const struct reconciler *r)
{
    return r->next != NULL ? r->next : r->s;
}

void reconciler_set_service(struct reconciler *r, struct service *s_consume)
{
    decree_assert(strcmp(s_consume->name, r->s->name) == 0);
    service_free(r->next);
    r->next = s_consume;
    r->status.is_redefined = true;
    r->status.tried_revision = 0;
    r->growth.n_passes = 0;
    /* A refused definition from the store stays refused when it is applied again. */
    r->retries_refused = r->retries_refused || s_consume->group == NULL;
    reconciler_set_config_error(r, NULL);
}

bool reconciler_reads(const struct reconciler *r, struct bytes key)
{
    const struct service *s = r->s;
    /* The last render may have left keys out, or a canary may have these newer values. */
    bool is_apart = r->status.condition == SERVICE_TOO_FEW ||
        (r->values.newest != NULL &&
            (r->values.tried != 0 || !rollout_change_is_empty(&r->values.wish.change)));

    return service_render_reads(&r->reads, key) ||
        (is_apart &&
            (scopes_cover(s->parts.values.scopes, s->parts.values.n, key) ||
                scopes_cover(s->parts.catalog.scopes, s->parts.catalog.n, key)));
}

void reconciler_wake(struct reconciler *r)
{
    r->is_dirty = true;
    r->is_look = false;
    reconciler_step(r, EVENT_WAKE);
}

void reconciler_look(struct reconciler *r)
{
    if (r->next != NULL) {
        reconciler_wake(r);
    } else if (r->state == STATE_IDLE && !r->is_stopping) {
        reconciler_begin(r);
    }
}

void reconciler_look_for_edits(struct reconciler *r)
{
    enum service_condition c = r->status.condition;
    bool is_refused = c == SERVICE_CHECK_FAILED || c == SERVICE_RELOAD_FAILED ||
        c == SERVICE_VERIFY_FAILED || c == SERVICE_PARTIAL;

    if (r->state == STATE_ASKING) {
        reconciler_wake(r);
    } else if (r->state == STATE_IDLE && !is_refused) {
        r->is_look = c == SERVICE_OK || c == SERVICE_EDITED || c == SERVICE_RENDER_ERROR ||
            c == SERVICE_MISSING_KEY;
        reconciler_look(r);
    }
}

void reconciler_retry(struct reconciler *r)
{
    r->retries_refused = true;
    reconciler_wake(r);
}

void reconciler_touch(struct reconciler *r)
{
    const struct mirror *m;
    int64_t revision;

    if (r->state != STATE_IDLE || r->is_dirty || r->status.condition != SERVICE_OK ||
        !r->env.source(r->env.data, &m, &revision, &r->status.is_stale)) {
        return;
    }
    if (r->lacks_values) { /* the last news have not reached the files */
        reconciler_wake(r);
    } else if (!r->status.is_redefined) {
        r->status.rendered_revision = revision;
    }
}

bool reconciler_is_writing(const struct reconciler *r)
{
    return r->state == STATE_MARKING || r->state == STATE_STAGING || r->state == STATE_CHECKING ||
        r->state == STATE_SWAPPING;
}

bool reconciler_can_go_back(const struct reconciler *r)
{
    return r->cycle.is_swapped && !r->cycle.is_back && r->state != STATE_ACCEPTING;
}

bool reconciler_is_quiet(const struct reconciler *r)
{
    return r->state == STATE_QUIET;
}

bool reconciler_is_at_rest(const struct reconciler *r)
{
    return (r->state == STATE_IDLE && !r->is_dirty) || r->state == STATE_BACKOFF ||
        r->state == STATE_ASKING || r->state == STATE_STOPPED;
}
