/* RENDERING ──> COMPARING ──> CHECKING ──> CONFIRMING ──> (CONTROLLING) ──> done
 *     ^                                         │ a real change has swapped a file
 *     └─────────────────────────────────────────┘
 *
 * A real change never waits for a plan. But its swap takes the mount of the trial along, and the
 * check may then read the real file. So such a check does not count. */
#include "plan_service.h"

#include <errno.h>

#include "change_tests.h"
#include "host_record.h"
#include "plan_files.h"
#include "plan_keys.h"
#include "scope.h"
#include "sieve.h"

enum {
    TRIES_MAX = 3,
    TEXT_MAX = 1024, /* of a note or a command in the answer */
};

enum try_state { TRY_RENDERING, TRY_COMPARING, TRY_CHECKING, TRY_CONFIRMING, TRY_CONTROLLING };

struct plan_service {
    struct plan_service_env env;
    struct service *s; /* a reference */
    enum try_state state;
    bool is_canceled;
    unsigned tries;
    uv_timer_t timer; /* the start: the loop has a turn between two services */
    struct lookups *lookups;
    uv_work_t work;

    /* Of one try; all owned. */
    struct rendered rendered;
    struct change change;
    struct trial_file *trial_files;
    struct trial trial;
    struct sieve sieve;
    bool has_passed;   /* the last check, without the members that are left out */
    size_t next_check; /* 0 is the check of the service, and the checks of its files follow */
    struct service_command control;
    json_t *answer;
    struct strbuf diff;
    int job_rc;
    struct err error;
};

static void step(struct plan_service *t);

/* ---- the end ---- */

static void end_try(struct plan_service *t)
{
    sieve_deinit(&t->sieve);
    change_deinit(&t->change);
    rendered_deinit(&t->rendered);
    free(TAKE_PTR(t->trial_files));
    t->next_check = 0;
    json_decref(TAKE_PTR(t->answer));
    strbuf_clear(&t->diff);
    err_clear(&t->error);
}

static void on_closed(uv_handle_t *timer)
{
    struct plan_service *t = timer->data;

    t->env.done(t->env.data,
        json_object_get(t->answer, "result") != NULL && !t->is_canceled ? t->answer : NULL,
        strbuf_bytes(&t->diff));
    end_try(t);
    strbuf_deinit(&t->diff);
    service_command_deinit(&t->env.command);
    service_command_deinit(&t->control);
    service_free(t->s);
    free(t);
}

static json_t *short_text(const char *text)
{
    _cleanup_free_ char *cut = xasprintf("%.*s", TEXT_MAX, text);

    return text_json(cut);
}

static json_t *describe(const struct service *s, const char *result, const char *note)
{
    _cleanup_strbuf_ struct strbuf reload = {0};

    for (size_t i = 0; s->reload.argv != NULL && s->reload.argv[i] != NULL; i++) {
        strbuf_printf(&reload, "%s%s", i > 0 ? " " : "", s->reload.argv[i]);
    }
    return json_pack("{s:o, s:s, s:o, s:o}", "service", text_json(s->name), "result", result,
        "note", short_text(note), "reload", short_text(strbuf_cstr(&reload)));
}

json_t *plan_service_untried(const struct service *s, const char *why)
{
    return describe(s, PLAN_NOT_CHECKED, why);
}

/* result is NULL if there is nothing to tell. */
static void finish(struct plan_service *t, const char *result, const char *note)
{
    _cleanup_free_ char *left_out = rendered_describe_left_out(&t->rendered);

    if (result != NULL) {
        note = note[0] == '\0' && left_out != NULL ? left_out : note;
        (void)json_object_update_new(t->answer, describe(t->s, result, note));
    }
    t->lookups = lookups_free(t->lookups);
    uv_close((uv_handle_t *)&t->timer, on_closed);
}

/* ---- jobs ---- */

static void run_job(uv_work_t *work)
{
    struct plan_service *t = container_of(work, struct plan_service, work);

    if (t->state == TRY_CONFIRMING) {
        t->job_rc = plan_files_have_moved(&t->change) ? -ESTALE : 0;
        return;
    }
    t->job_rc = change_compare(&t->change, &t->error);
    if (t->job_rc == 0) {
        t->job_rc = plan_files_describe(
            &t->change, t->answer, t->env.wants_diff ? &t->diff : NULL, &t->error);
    }
}

static void on_job_done(uv_work_t *work, int status)
{
    decree_assert(status == 0); /* jobs are never canceled */
    step(container_of(work, struct plan_service, work));
}

static void start_job(struct plan_service *t, enum try_state state)
{
    t->state = state;
    (void)uv_queue_work(t->timer.loop, &t->work, run_job, on_job_done);
}

/* ---- steps ---- */

static void compare(struct plan_service *t)
{
    struct change *c = &t->change;

    *c = (struct change){.services_fd = t->env.services_fd,
        .s = t->s,
        .files = xcalloc(t->rendered.n + 1, sizeof(*c->files))};
    for (size_t i = 0; i < t->rendered.n; i++) {
        const struct rendered_file *f = &t->rendered.files[i];

        if (f->error != NULL) {
            finish(t, PLAN_REFUSED, f->error);
            return;
        }
        c->files[c->n++] = change_file_of(f);
    }
    start_job(t, TRY_COMPARING);
}

static void render(struct plan_service *t)
{
    _cleanup_(readset_deinit) struct readset reads = {.marks = t->env.marks};
    bool reads_plan = t->env.is_new;
    int rc;

    end_try(t);
    t->answer = json_object();
    t->state = TRY_RENDERING;
    rc = service_render(t->s, t->env.values, t->lookups, &reads, &t->rendered, &t->error);
    for (size_t i = 0; i < t->env.changed->n && !reads_plan; i++) {
        reads_plan = service_render_reads(&reads, t->env.changed->entries[i].key);
    }
    if (rc == SERVICE_RENDER_WAITS) {
        lookups_start(t->lookups);
    } else if (rc < 0) {
        finish(t, rc == -EAGAIN ? PLAN_NOT_CHECKED : PLAN_REFUSED, t->error.text);
    } else if (reads_plan) {
        compare(t);
    } else {
        finish(t, NULL, NULL);
    }
}

static void on_command(struct service_command *command)
{
    step(container_of(command, struct plan_service, env.command));
}

/* No staged file exists, so {{.src}} is the destination within the trial. */
static bool start_next_check(struct plan_service *t)
{
    while (t->next_check <= t->rendered.n) {
        size_t i = t->next_check++;
        const struct command *c =
            i == 0 ? &t->s->check : change_check_of(&t->change, &t->rendered, i - 1);
        const char *dest = i == 0 ? NULL : t->rendered.files[i - 1].dest;

        if (c != NULL && c->argv != NULL) {
            t->state = TRY_CHECKING;
            service_command_start(&t->env.command, t->s, c, dest, dest, &t->trial, on_command);
            return true;
        }
    }
    return false;
}

/* Whether the plan changes only live keys of the service, which shrink_max does not count. */
static bool is_live(const struct plan_service *t)
{
    for (size_t i = 0; i < t->env.changed->n; i++) {
        struct bytes key = t->env.changed->entries[i].key;

        if (scopes_cover(t->s->parts.values.scopes, t->s->parts.values.n, key) &&
            !scopes_cover(t->s->live.scopes, t->s->live.n, service_setting_of(t->s, key))) {
            return false;
        }
    }
    return t->s->live.n > 0 && !t->env.is_new;
}

static void judge_files(struct plan_service *t)
{
    const struct change *c = &t->change;

    if (t->job_rc == 0 && (c->n_changed == 0 || c->only_drift)) {
        finish(t, t->rendered.n_left_out > 0 ? PLAN_NO_CHECK : NULL, "");
    } else if (t->job_rc < 0) {
        finish(t, PLAN_REFUSED, t->error.text);
    } else if (!is_live(t) && change_is_shrunk(c, &t->rendered, &t->error)) {
        _cleanup_free_ char *note = xasprintf("%s, against shrink_max. If this is meant, write the "
                                              "keys, then run: decree rollout resume",
            t->error.text);

        finish(t, PLAN_REFUSED, note);
    } else if (c->is_refused) {
        finish(t, PLAN_REFUSED, "the service has refused these files before");
    } else {
        t->trial_files = change_trial_files(c);
        t->trial = (struct trial){t->trial_files, c->n_changed};
        if (!start_next_check(t)) {
            finish(t, PLAN_NO_CHECK, "");
        }
    }
}

/* After a check. The output of a command may quote proposed values, so the sieve gets none. */
static bool goes_on(struct plan_service *t)
{
    const struct service_command *c = &t->env.command;
    enum sieve_step next = c->is_impossible || c->has_no_result || c->timed_out
        ? SIEVE_FAILED
        : sieve_step(&t->sieve, &t->change, &t->rendered, c->ok ? NULL : "failed");

    t->has_passed = next == SIEVE_PASSED;
    if (next == SIEVE_AGAIN) {
        t->trial = t->sieve.trial;
        t->next_check = 0;
    }
    return next != SIEVE_FAILED;
}

static void judge_check(struct plan_service *t)
{
    const struct service_command *c = &t->env.command;
    _cleanup_free_ char *note = c->ok ? NULL : xasprintf("the check %s", c->error);

    if (t->has_passed) {
        finish(t, PLAN_PASSED, "");
    } else if (c->is_impossible || c->has_no_result) {
        finish(t, PLAN_NOT_CHECKED, c->error);
    } else if (t->s->reports_output) { /* it may quote proposed values */
        if (t->env.wants_diff) {
            strbuf_printf(&t->diff, "# %s\n", note);
        }
        finish(t, PLAN_REFUSED, "the check failed; --diff HOST shows its output");
    } else {
        finish(t, PLAN_REFUSED, note);
    }
}

static void on_control(struct service_command *command)
{
    step(container_of(command, struct plan_service, control));
}

static void start_control(struct plan_service *t)
{
    const struct rendered_file *f =
        t->next_check > 1 ? &t->rendered.files[t->next_check - 2] : NULL;
    const char *dest = f != NULL ? f->dest : NULL;

    t->state = TRY_CONTROLLING;
    service_command_start(&t->control, t->s, f != NULL ? &f->file->check : &t->s->check, dest, dest,
        NULL, on_control);
}

static void step(struct plan_service *t)
{
    if (t->is_canceled) {
        finish(t, NULL, NULL);
        return;
    }
    switch (t->state) {
    case TRY_RENDERING:
        render(t);
        break;
    case TRY_COMPARING:
        judge_files(t);
        break;
    case TRY_CHECKING:
        if (!goes_on(t) || !start_next_check(t)) {
            start_job(t, TRY_CONFIRMING);
        }
        break;
    case TRY_CONTROLLING:
        (void)json_object_set_new(t->answer, "broken", json_boolean(!t->control.ok));
        judge_check(t);
        break;
    case TRY_CONFIRMING:
        if (t->job_rc == 0 && t->env.wants_control && !t->has_passed) {
            start_control(t);
        } else if (t->job_rc == 0) {
            judge_check(t);
        } else if (++t->tries < TRIES_MAX) {
            render(t);
        } else {
            finish(t, PLAN_NOT_CHECKED, "the files on the host changed during each check");
        }
        break;
    }
}

/* ---- the start ---- */

static void on_timer(uv_timer_t *timer)
{
    step(timer->data);
}

static void step_soon(void *data)
{
    (void)uv_timer_start(&((struct plan_service *)data)->timer, on_timer, 0, 0);
}

struct plan_service *plan_service_start(const struct plan_service_env *env, const struct service *s)
{
    struct plan_service *t = xcalloc(1, sizeof(*t));
    _cleanup_free_ char *output = xasprintf("%s.plan", s->name);

    (void)unlinkat(env->command.output_fd, output, 0); /* it may quote secrets of an earlier plan */
    *t = (struct plan_service){.env = *env, .s = service_ref(s)};
    t->env.command.is_plan = true;
    t->control = t->env.command;
    t->control.output_fd = -1; /* the output of the check stays */
    t->lookups = lookups_new(env->command.loop, step_soon, t);
    (void)uv_timer_init(env->command.loop, &t->timer);
    t->timer.data = t;
    step_soon(t);
    return t;
}

void plan_service_cancel(struct plan_service *t)
{
    if (!t->is_canceled) {
        t->is_canceled = true;
        service_command_cancel(&t->env.command);
        service_command_cancel(&t->control);
    }
}
