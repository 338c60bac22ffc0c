/* For each check:
 *
 *     TRYING ──fails or warns──> CONTROLLING ──passes after a failure──> CONFIRMING
 *
 * A real change or another program may have disturbed the first run, so a failure must come twice.
 */
#include "other_checks.h"

#include "check_warnings.h"
#include "why_keys.h"

enum run_state { RUN_TRYING, RUN_CONTROLLING, RUN_CONFIRMING };

struct other_checks {
    struct other_checks_env env;
    struct other_checks_list list;
    struct service_command command;
    struct step_base base;
    struct trial trial;
    size_t at; /* the running check */
    enum run_state state;
    bool is_canceled;
    struct strbuf warnings; /* the new warnings of the current service */
    size_t n_warnings;
};

static void on_command(struct service_command *c);

static struct other_check *current(const struct other_checks *o)
{
    return &o->list.checks[o->at];
}

static void run(struct other_checks *o, enum run_state state)
{
    const struct other_check *x = current(o);

    if (state != RUN_CONTROLLING && !step_base_is_current(&o->base, 0)) {
        step_base_renew(&o->base, &o->list.files, 0);
    }
    o->state = state;
    o->trial = (struct trial){.base = &o->base.trial, .disarms_chown = check_would_chown(x->s)};
    o->command.stamp = x->stamp;
    o->command.output_fd = state == RUN_CONFIRMING ? o->env.command.output_fd : -1;
    service_command_start(&o->command, x->s, x->command, x->dest, x->dest,
        state != RUN_CONTROLLING ? &o->trial : nullptr, on_command);
}

static void begin_check(struct other_checks *o)
{
    run(o, current(o)->warning_output != nullptr ? RUN_CONTROLLING : RUN_TRYING);
}

static void finish(struct other_checks *o)
{
    o->env.done(o->env.data);
    service_command_deinit(&o->command);
    wanted_paths_replace(&o->env.paths, nullptr);
    trial_base_close(&o->base.trial);
    other_checks_list_deinit(&o->list);
    strbuf_deinit(&o->warnings);
    free(o);
}

/* ---- lines ---- */

static void tell(const struct other_checks *o, struct plan_line line)
{
    line.service = current(o)->s->name;
    line.reload = "";
    o->env.on_line(o->env.data, current(o)->s, &line);
}

static void tell_warning(const struct other_checks *o, const char *text, const char *output_path)
{
    tell(o,
        (struct plan_line){.result = PLAN_NO_CHECK,
            .reason = {.cause = "", .output_path = output_path},
            .warnings = {&(struct diagnostic){.cause = text}, 1}});
}

/* With report_output, the error has the output, which may quote proposed values. */
static void tell_failure(const struct other_checks *o)
{
    const struct service *s = current(o)->s;
    _cleanup_free_ char *cause =
        xasprintf("the check of %s passes with the present files, but with the new files it %s",
            s->name, s->reports_output ? "fails" : o->command.error);

    if (o->env.only_warns) {
        tell_warning(o, cause, o->command.output_path);
        return;
    }
    tell(o,
        (struct plan_line){.result = PLAN_REFUSED,
            .reason = {.cause = cause, .output_path = o->command.output_path},
            .control = PLAN_CONTROL_PASSED});
}

/* An answer has no output, so the command fetches the warnings as it does for a failed check. */
static void tell_new_warnings(const struct other_checks *o)
{
    const struct service_command *given = &o->env.command;
    _cleanup_free_ char *name = xasprintf("%s.plan", current(o)->s->name);
    _cleanup_free_ char *path = xasprintf("%s/output/%s", given->state_dir, name);
    _cleanup_free_ char *cause =
        xasprintf("the check has %zu new warning%s", o->n_warnings, o->n_warnings == 1 ? "" : "s");

    (void)file_write_at(given->output_fd, name, strbuf_bytes(&o->warnings));
    tell(o,
        (struct plan_line){.result = PLAN_PASSED, .reason = {.cause = cause, .output_path = path}});
}

/* ---- steps ---- */

static bool is_last_of_service(const struct other_checks *o)
{
    return o->at + 1 == o->list.n_checks || current(o)[1].s != current(o)->s;
}

static void end_check(struct other_checks *o)
{
    if (is_last_of_service(o) && o->n_warnings > 0) {
        tell_new_warnings(o);
        strbuf_clear(&o->warnings);
        o->n_warnings = 0;
    }
    if (++o->at < o->list.n_checks) {
        begin_check(o);
    } else {
        finish(o);
    }
}

/* The service has a single file for its output, so its further checks do not run. */
static void end_service_with_failure(struct other_checks *o)
{
    tell_failure(o);
    strbuf_clear(&o->warnings);
    o->n_warnings = 0;
    while (!is_last_of_service(o)) {
        o->at++;
    }
    end_check(o);
}

static void end_without_trial(struct other_checks *o)
{
    _cleanup_free_ char *text = xasprintf(
        "the checks of unchanged services cannot see the new files: %s", o->command.error);

    tell_warning(o, text, nullptr);
    finish(o);
}

static void after_trial(struct other_checks *o)
{
    struct service_command *c = &o->command;

    if (c->is_impossible || c->has_no_result) {
        end_without_trial(o);
    } else if (c->ok && c->remarks != nullptr && check_output_warns(c->remarks)) {
        current(o)->warning_output = TAKE_PTR(c->remarks);
        run(o, RUN_CONTROLLING);
    } else if (c->ok) {
        end_check(o);
    } else if (o->state == RUN_TRYING) {
        run(o, RUN_CONTROLLING);
    } else {
        end_service_with_failure(o);
    }
}

static void after_control(struct other_checks *o)
{
    const char *output = current(o)->warning_output, *before = o->command.remarks;

    if (output == nullptr && o->command.ok) {
        run(o, RUN_CONFIRMING);
        return;
    }
    if (output != nullptr && o->warnings.len < WHY_OUTPUT_BYTES_MAX) {
        o->n_warnings +=
            check_warnings_add_new(output, before != nullptr ? before : "", &o->warnings);
    }
    end_check(o);
}

static void on_command(struct service_command *c)
{
    struct other_checks *o = container_of(c, struct other_checks, command);

    if (o->is_canceled) {
        finish(o);
    } else if (o->state == RUN_CONTROLLING) {
        after_control(o);
    } else {
        after_trial(o);
    }
}

struct other_checks *other_checks_start(
    const struct other_checks_env *env, struct other_checks_list *list_consume)
{
    struct other_checks *o = xmalloc(sizeof(*o));

    *o = (struct other_checks){.env = *env, .list = *list_consume, .command = env->command};
    *list_consume = (struct other_checks_list){};
    o->env.paths = nullptr;
    wanted_paths_replace(&o->env.paths, env->paths);
    o->command.paths = o->env.paths;
    o->command.is_plan = true;
    o->command.program = nullptr;
    begin_check(o);
    return o;
}

void other_checks_cancel(struct other_checks *o)
{
    o->is_canceled = true;
    service_command_cancel(&o->command);
}
