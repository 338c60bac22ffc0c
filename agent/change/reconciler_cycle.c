/* How a reconciler's cycle begins, and the ways in which it ends. */
#include <errno.h>
#include <inttypes.h>

#include "backoff.h"
#include "clock.h"
#include "log.h"
#include "reconciler_impl.h"
#include "unit_job.h"

static const struct backoff retry = {RECONCILER_RETRY_MIN_MS, RECONCILER_RETRY_MAX_MS};

/* ---- beginning ---- */

/* Whether the command starts the service anew. `systemctl reload-or-restart` only reloads a service
 * that runs. */
static bool restarts(const struct command *c)
{
    static const char word[] = "restart", either[] = "reload-or-";

    if (c->argv != NULL && unit_job_is_named(c->argv[0])) {
        return false; /* a job follows the real limit of its unit */
    }
    for (size_t i = 0; c->argv != NULL && c->argv[i] != NULL; i++) {
        for (const char *at = c->argv[i]; (at = strstr(at, word)) != NULL; at += strlen(word)) {
            size_t before = (size_t)(at - c->argv[i]);

            if (before < strlen(either) ||
                memcmp(at - strlen(either), either, strlen(either)) != 0) {
                return true;
            }
        }
    }
    return false;
}

/* Returns how long a change must wait until its restart may begin. */
static uint64_t restart_wait_ms(const struct reconciler *r, uint64_t now)
{
    uint64_t oldest = r->reloads_ms[r->n_reloads % ARRAY_SIZE(r->reloads_ms)];

    return restarts(&reconciler_service(r)->reload) && r->n_reloads >= ARRAY_SIZE(r->reloads_ms) &&
            oldest + RECONCILER_RELOADS_WINDOW_MS > now
        ? oldest + RECONCILER_RELOADS_WINDOW_MS - now
        : 0;
}

void reconciler_wait_quiet(struct reconciler *r)
{
    const struct service *s = reconciler_service(r);
    uint64_t now = clock_boot_ms();
    bool is_first = s->is_confd && r->status.file_changed_ms == 0; /* as in consul-template */
    uint64_t ms;

    if (r->state != STATE_QUIET && r->state != STATE_ASKING) {
        reconciler_set_state(r, STATE_QUIET);
    }
    if (r->quiet_deadline_ms == 0) {
        r->quiet_deadline_ms = now + s->quiet_max_ms;
    }
    ms = r->quiet_deadline_ms > now && !r->env.is_once && !is_first
        ? MIN(s->quiet_min_ms, r->quiet_deadline_ms - now)
        : 0;
    ms = MAX(ms, restart_wait_ms(r, now));
    /* An asking host spends its quiet time beside the wait, so it follows an acceptance at once. */
    if (ms != 0) {
        reconciler_start_timer(r, ms);
    } else if (r->state == STATE_ASKING) { /* its wish gets an answer first, or it might get none */
        r->quiet_deadline_ms = 0;
        rollout_wake(r->rollout);
    } else {
        reconciler_begin(r);
    }
}

void reconciler_begin(struct reconciler *r)
{
    (void)uv_timer_stop(&r->timer);
    if (r->next != NULL) {
        if (r->former == NULL && r->next->group != NULL) {
            r->former = service_ref(r->s);
        }
        service_free(r->s);
        r->s = TAKE_PTR(r->next);
        reconciler_join_rollout(r);
    }
    if (r->rollout != NULL) {
        rollout_begin(r->rollout);
    }
    r->quiet_deadline_ms = 0;
    lookups_clear(r->lookups);
    reconciler_render(r);
}

/* The next cycle inherits the operator's request. */
void reconciler_begin_again(struct reconciler *r)
{
    r->retries_refused = r->retries_refused || r->change.retries_refused;
    if (r->cycle.is_obsolete && !reconciler_is_local(r)) {
        (void)reconciler_values_split(
            r, reconciler_values_apart(r) != 0 && r->s->live.n > 0 ? INPUT_LIVE : 0);
    }
    reconciler_end_cycle(r);
    if (r->is_stopping) {
        reconciler_end(r);
    } else {
        reconciler_begin(r);
    }
}

uint64_t reconciler_again_ms(const struct reconciler *r)
{
    uint64_t ms = r->failures > 0 ? backoff_ms(&retry, r->failures) : UINT64_MAX;

    if (lookups_are_used(r->lookups) && !r->env.is_once) {
        ms = MIN(ms, (uint64_t)RECONCILER_LOOKUPS_MS);
    }
    if (r->reads.paths.len > 0 && r->failures == 0 && !r->env.is_once) {
        ms = MIN(ms, (uint64_t)RECONCILER_PATHS_MS);
    }
    return ms != UINT64_MAX ? ms : 0;
}

/* Leaves out the files with errors. */
static void drop_errors(struct reconciler *r)
{
    struct rendered *all = &r->cycle.rendered;
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++) {
        struct rendered_file *f = &all->files[i];

        if (f->error == NULL) {
            all->files[n++] = *f;
            continue;
        }
        log_warn("cannot render, left the file alone: %s file=%s service=%s rev=%" PRId64, f->error,
            f->dest, r->s->name, r->revision);
        if (r->cycle.render_error == NULL || !f->awaits_key) {
            reconciler_set_text(&r->cycle.render_error, f->error);
            r->cycle.awaits_key = f->awaits_key;
        }
        rendered_file_deinit(f);
    }
    all->n = n;
}

void reconciler_start_stage(struct reconciler *r, bool needs_turn)
{
    const struct service *s = r->s;
    struct change *c = &r->change;

    *c = (struct change){.services_fd = r->env.services_fd,
        .replaced_fd = r->env.replaced_fd,
        .s = s,
        .files = xcalloc(r->cycle.rendered.n + 1, sizeof(*c->files)),
        .revision = r->revision,
        .is_stale = r->status.is_stale,
        .retries_refused = r->retries_refused,
        .needs_turn = needs_turn,
        .stays_staged = r->rollout != NULL,
        .is_look = r->is_look,
        .repairs_drift = s->repairs_drift || r->env.repairs_drift};
    r->retries_refused = r->retries_refused && reconciler_is_local(r);
    r->is_look = false;
    for (size_t i = 0; i < r->cycle.rendered.n; i++) {
        c->files[c->n++] = change_file_of(&r->cycle.rendered.files[i]);
    }
    reconciler_start_job(r, STATE_STAGING, reconciler_stage);
}

/* Waits for news, or for the time of the next try. */
static void idle(struct reconciler *r)
{
    uint64_t ms = reconciler_again_ms(r);

    reconciler_set_state(r, r->failures > 0 ? STATE_BACKOFF : STATE_IDLE);
    if (ms != 0) {
        reconciler_start_timer(r, ms);
    }
    if (r->status.condition != SERVICE_OK) {
        r->env.on_status(r->env.data); /* it is settled now */
    }
}

void reconciler_stage_rendered(struct reconciler *r)
{
    r->cycle.is_guarded = r->cycle.is_guarded && !reconciler_shrink_is_accepted(r);
    reconciler_start_stage(
        r, r->rollout != NULL && r->cycle.past == NULL && !rollout_change_is_empty(&r->cycle.what));
}

void reconciler_render(struct reconciler *r)
{
    _cleanup_err_ struct err e = {0};
    const struct mirror *m = NULL;
    int rc;

    r->lacks_values =
        r->cycle.past == NULL && !r->env.source(r->env.data, &m, &r->revision, &r->status.is_stale);
    if (r->lacks_values) {
        /* The next news wake the service. Its condition stays. */
        r->is_dirty = false;
        reconciler_end_cycle(r);
        reconciler_end_turn(r, SERVICE_WAITING, "");
        reconciler_set_state(r, STATE_IDLE);
        if (r->is_stopping) {
            reconciler_end(r);
        } else {
            reconciler_review_growth(r);
        }
        return;
    }
    if (r->cycle.past == NULL) {
        r->values.tried = r->is_dirty ? 0 : r->values.tried;
        r->is_dirty = false;
        if (!reconciler_values_choose(r, m)) {
            if (r->rollout != NULL) {
                rollout_rest(r->rollout, &r->values.wish, r->values.newest, r->values.kept);
            }
            idle(r);
            return;
        }
    }
    r->reads.marks = marks_known(r->env.marks);
    rc = reconciler_values_render(r, m, &e);
    r->growth.n_passes = rc == -EAGAIN ? r->growth.n_passes : 0;
    if (rc == SERVICE_RENDER_WAITS) {
        reconciler_set_state(r, STATE_RESOLVING);
        lookups_start(r->lookups);
    } else if (rc == -EAGAIN) {
        reconciler_grow(r);
    } else if (rc < 0) {
        reconciler_fail(r,
            rc == -ENODATA      ? SERVICE_TOO_FEW
                : rc == -ENOKEY ? SERVICE_MISSING_KEY
                                : SERVICE_RENDER_ERROR,
            "cannot render, touched nothing", e.text);
    } else if (r->env.preview != NULL) {
        r->env.preview(r->env.data, &r->cycle.rendered);
        reconciler_rest(r, SERVICE_OK, "");
    } else {
        drop_errors(r);
        reconciler_read_marks(r);
    }
}

/* ---- ending ---- */

void reconciler_end_cycle(struct reconciler *r)
{
    marks_cancel(&r->cycle.marks_waiter);
    sieve_deinit(&r->cycle.sieve);
    change_deinit(&r->change);
    rendered_deinit(&r->cycle.rendered);
    free(TAKE_PTR(r->cycle.trial_files));
    free(TAKE_PTR(r->cycle.render_error));
    (void)inputs_unref(r->cycle.past);
    (void)inputs_unref(r->cycle.next);
    r->cycle = (struct cycle){0};
}

void reconciler_end(struct reconciler *r)
{
    reconciler_end_cycle(r);
    reconciler_set_state(r, STATE_STOPPED);
    r->rollout = rollout_leave(r->rollout);
    reconciler_shrink_end(r);
    r->lookups = lookups_free(r->lookups);
    uv_close((uv_handle_t *)&r->timer, reconciler_free_closed);
}

/* A cycle for some of the keys shows only its failure: the rest of the change still waits. */
static void show(struct reconciler *r, enum service_condition c, const char *error)
{
    if (r->cycle.omits == INPUT_ALL) {
        return; /* the failure of the other live keys stands */
    }
    if (reconciler_is_local(r)) {
        r->values.local_failure = c;
        reconciler_set_text(&r->values.local_error, c != SERVICE_OK ? error : NULL);
        r->env.on_status(r->env.data);
    } else if (r->cycle.omits == 0 || c != SERVICE_OK) {
        reconciler_set_text(&r->values.local_error, NULL);
        r->status.tried_revision = r->next == NULL ? r->revision : 0;
        reconciler_set_condition(r, c, error);
    }
}

/* Ends the cycle, and goes on with the next, if there is a reason. */
static void go_on(struct reconciler *r, enum service_condition c, const char *error)
{
    bool was_partial = r->cycle.omits != 0 || r->cycle.past != NULL;

    show(r, c, error);
    reconciler_end_cycle(r);
    reconciler_set_state(r, STATE_IDLE);
    if (r->is_stopping) {
        reconciler_end(r);
    } else if (r->values.to_try == 0 && (r->is_dirty || r->next != NULL)) {
        r->failures = 0;
        reconciler_wait_quiet(r);
    } else if (r->values.to_try != 0 || was_partial) {
        reconciler_begin(r);
    } else {
        idle(r);
    }
}

void reconciler_succeed(struct reconciler *r)
{
    _cleanup_free_ char *left_out = rendered_describe_left_out(&r->cycle.rendered);

    reconciler_end_turn(r, SERVICE_OK, "");
    if (r->cycle.omits == 0) {
        r->status.rendered_revision = r->revision;
        r->status.is_redefined = r->next != NULL;
    }
    if (r->status.condition != SERVICE_OK && left_out == NULL &&
        r->cycle.omits == 0) { /* what failed commands said is history */
        (void)unlinkat(r->env.output_fd, r->s->name, 0);
    }
    if (r->cycle.render_error != NULL) {
        reconciler_rest(r, r->cycle.awaits_key ? SERVICE_MISSING_KEY : SERVICE_RENDER_ERROR,
            r->cycle.render_error);
    } else if (left_out != NULL) {
        log_warn("%s service=%s rev=%" PRId64, left_out, r->s->name, r->revision);
        reconciler_rest(r, SERVICE_PARTIAL, left_out);
    } else {
        reconciler_rest(r, SERVICE_OK, "");
    }
}

void reconciler_rest(struct reconciler *r, enum service_condition c, const char *error)
{
    r->failures = r->cycle.omits == 0 ? 0 : r->failures;
    go_on(r, c, error);
}

void reconciler_fail(
    struct reconciler *r, enum service_condition c, const char *what, const char *why)
{
    r->failures++;
    log_warn("%s: %s service=%s rev=%" PRId64 " retry_ms=%" PRIu64, what, why, r->s->name,
        r->revision, reconciler_again_ms(r));
    reconciler_end_turn(r, c, why);
    go_on(r, c, why);
}
