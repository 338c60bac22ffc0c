/* How a reconciler's cycle begins, and the ways in which it ends. */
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
    uint64_t ms;

    if (r->state != STATE_QUIET) {
        reconciler_set_state(r, STATE_QUIET);
        r->quiet_deadline_ms = now + s->quiet_max_ms;
    }
    ms = r->quiet_deadline_ms > now && !r->env.is_once
        ? MIN(s->quiet_min_ms, r->quiet_deadline_ms - now)
        : 0;
    ms = MAX(ms, restart_wait_ms(r, now));
    if (ms == 0) {
        reconciler_begin(r);
    } else {
        reconciler_start_timer(r, ms);
    }
}

void reconciler_begin(struct reconciler *r)
{
    (void)uv_timer_stop(&r->timer);
    if (r->next != NULL) {
        service_free(r->s);
        r->s = TAKE_PTR(r->next);
        reconciler_join_rollout(r);
    }
    lookups_clear(r->lookups);
    reconciler_render(r);
}

/* Leaves out the files with errors. */
static void drop_errors(struct reconciler *r)
{
    struct rendered *all = &r->rendered;
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++) {
        struct rendered_file *f = &all->files[i];

        if (f->error == NULL) {
            all->files[n++] = *f;
            continue;
        }
        log_warn("cannot render, left the file alone: %s file=%s service=%s rev=%" PRId64, f->error,
            f->dest, r->s->name, r->revision);
        free(r->render_error);
        r->render_error = f->error;
        free(f->dest);
        strbuf_deinit(&f->contents);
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
        .files = xcalloc(r->rendered.n + 1, sizeof(*c->files)),
        .revision = r->revision,
        .is_stale = r->status.is_stale,
        .retries_refused = r->retries_refused,
        .needs_turn = needs_turn,
        .stays_staged = r->health == HEALTH_WANTED || r->turn != TURN_SURE,
        .is_look = r->is_look,
        .repairs_drift = s->repairs_drift || r->env.repairs_drift};
    r->retries_refused = r->is_look = false;
    for (size_t i = 0; i < r->rendered.n; i++) {
        const struct rendered_file *f = &r->rendered.files[i];

        c->files[c->n++] = (struct change_file){.dest = f->dest,
            .set = f->file->each != NULL ? f->file->name : NULL,
            .contents = strbuf_bytes(&f->contents),
            .attrs = f->file->attrs};
    }
    reconciler_start_job(r, STATE_STAGING, reconciler_stage);
}

void reconciler_render(struct reconciler *r)
{
    _cleanup_err_ struct err e = {0};
    const struct mirror *m = r->past;
    int rc;

    r->is_dirty = m != NULL; /* the present values come next */
    if (m == NULL && !r->env.source(r->env.data, &m, &r->revision, &r->status.is_stale)) {
        /* The next news wake the service. Its condition stays. */
        reconciler_end_turn(r, SERVICE_WAITING, "");
        reconciler_set_state(r, STATE_IDLE);
        if (r->is_stopping) {
            reconciler_end(r);
        }
        return;
    }
    if (r->rollout != NULL) {
        r->version = rollout_version_of(r->s, m, r->revision);
    }
    rc = service_render(r->s, m, r->lookups, &r->reads, &r->rendered, &e);
    if (rc == SERVICE_RENDER_WAITS) {
        reconciler_set_state(r, STATE_RESOLVING);
        lookups_start(r->lookups);
    } else if (rc < 0) {
        reconciler_fail(r, SERVICE_RENDER_ERROR, "cannot render, touched nothing", e.text);
    } else if (r->env.preview != NULL) {
        r->env.preview(r->env.data, &r->rendered);
        reconciler_rest(r, SERVICE_OK, "");
    } else {
        drop_errors(r);
        reconciler_start_stage(r,
            r->rollout != NULL && r->past == NULL && !rollout_has_applied(r->rollout, r->version));
    }
}

/* ---- ending ---- */

void reconciler_end_cycle(struct reconciler *r)
{
    change_deinit(&r->change);
    rendered_deinit(&r->rendered);
    free(TAKE_PTR(r->trial_files));
    free(TAKE_PTR(r->render_error));
    r->next_check = 0;
    r->health = HEALTH_UNKNOWN;
    r->turn = TURN_SURE;
    r->is_swapped = r->is_told = r->is_reloaded = r->is_back = r->is_settling = r->is_unproven =
        false;
    r->past = mirror_free(r->past);
}

void reconciler_end(struct reconciler *r)
{
    reconciler_end_cycle(r);
    reconciler_set_state(r, STATE_STOPPED);
    r->rollout = rollout_leave(r->rollout);
    r->lookups = lookups_free(r->lookups);
    uv_close((uv_handle_t *)&r->timer, reconciler_free_closed);
}

/* Goes on with the next cycle, if anything has changed. Returns whether there was a reason. */
static bool go_on(struct reconciler *r)
{
    if (r->is_stopping) {
        reconciler_end(r);
    } else if (r->is_dirty || r->next != NULL) {
        r->failures = 0;
        reconciler_wait_quiet(r);
    } else {
        return false;
    }
    return true;
}

void reconciler_succeed(struct reconciler *r)
{
    r->status.rendered_revision = r->revision;
    reconciler_end_turn(r, SERVICE_OK, "");
    if (r->status.condition != SERVICE_OK) { /* what failed commands said is history */
        (void)unlinkat(r->env.output_fd, r->s->name, 0);
    }
    if (r->render_error != NULL) {
        reconciler_rest(r, SERVICE_RENDER_ERROR, r->render_error);
    } else {
        reconciler_rest(r, SERVICE_OK, "");
    }
}

void reconciler_rest(struct reconciler *r, enum service_condition c, const char *error)
{
    r->failures = 0;
    reconciler_set_condition(r, c, error);
    reconciler_end_cycle(r);
    reconciler_set_state(r, STATE_IDLE);
    (void)go_on(r);
}

void reconciler_fail(
    struct reconciler *r, enum service_condition c, const char *what, const char *why)
{
    uint64_t ms = backoff_ms(&retry, ++r->failures);

    log_warn("%s: %s service=%s rev=%" PRId64 " retry_ms=%" PRIu64, what, why, r->s->name,
        r->revision, ms);
    reconciler_end_turn(r, c, why);
    reconciler_set_condition(r, c, why);
    reconciler_end_cycle(r);
    if (!go_on(r)) {
        reconciler_set_state(r, STATE_BACKOFF);
        reconciler_start_timer(r, ms);
    }
}
