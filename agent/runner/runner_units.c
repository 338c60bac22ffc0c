/* Handles the systemd units of a service around its reloads. The swap leaves tasks on disk
 * (unit_swap.h), such as restarting a changed unit. They run before the service's own reloads,
 * and a last step judges whether the units work. */
#include <inttypes.h>

#include "log.h"
#include "runner_impl.h"
#include "unit_helper.h"
#include "unit_plan.h"

enum { GRACE_MIN_MS = 30 * 1000 };

static void clear(struct str_list *list)
{
    str_list_deinit(list);
    *list = (struct str_list){0};
}

void runner_find_unit_tasks(struct runner *r)
{
    struct runner_units *u = &r->units;
    const int fd = r->env->dir->fd;

    u->has_tasks = unit_tasks_exist(fd, r->s->name);
    str_list_deinit(&u->changed);
    u->changed = unit_note_load(fd, NOTE_CHANGED, r->s->name);
    u->has_unwatched = unit_note_exists(fd, NOTE_UNWATCHED, r->s->name);
    u->has_jobs = unit_note_exists(fd, NOTE_JOBS, r->s->name);
    str_list_deinit(&u->interrupted);
    u->interrupted = unit_note_load(fd, NOTE_INTERRUPTED, r->s->name);
    for (size_t i = 0; i < u->interrupted.n; i++) {
        if (unit_name_is(u->interrupted.items[i], ".service")) {
            r->env->on_unit(r->data, u->interrupted.items[i]);
        }
    }
}

bool runner_has_unit_tasks(const struct runner *r)
{
    return r->units.has_tasks;
}

bool runner_monitors_units(const struct runner *r)
{
    if (!runner_has_terms(r) || runner_is_off(r)) {
        return false;
    }
    return r->units.changed.n > 0 || r->units.has_jobs || r->units.interrupted.n > 0;
}

void runner_deinit_units(struct runner *r)
{
    str_list_deinit(&r->units.owned);
    str_list_deinit(&r->units.interrupted);
    str_list_deinit(&r->units.named);
    str_list_deinit(&r->units.changed);
    str_list_deinit(&r->units.spared);
    str_list_deinit(&r->units.retries.exited);
}

/* ---- crashes ---- */

static void watch(struct runner *r, char *unit_consume)
{
    LIST_ADD(r->units.owned.items, r->units.owned.n) = unit_consume;
    r->env->on_unit(r->data, unit_consume);
}

static void watch_file(struct runner *r, const struct rendered_file *f)
{
    _cleanup_(unit_file_deinit) struct unit_file file = unit_file_parse(strbuf_bytes(&f->contents));

    if (!unit_name_is_template(f->file->unit)) {
        watch(r, xstrdup(f->file->unit));
    }
    for (size_t i = 0; i < file.instances.n; i++) {
        watch(r, unit_name_with(f->file->unit, file.instances.items[i]));
    }
}

void runner_watch_units(struct runner *r)
{
    clear(&r->units.owned);
    for (size_t i = 0; i < r->renderer.files.n; i++) {
        const struct rendered_file *f = &r->renderer.files.files[i];

        if (f->file->unit != NULL && unit_name_is(f->file->unit, ".service")) {
            watch_file(r, f);
        }
    }
}

/* ---- dependents that retry ---- */

static uint64_t monotonic_ms(void)
{
    return uv_hrtime() / 1000000;
}

static void add_grace(struct unit_grace grace, struct str_list *words)
{
    LIST_ADD(words->items, words->n) =
        xasprintf(UNITS_GRACE "%" PRIu64 ",%" PRIu64, grace.since_ms, grace.until_ms);
}

void runner_begin_grace(struct runner *r)
{
    struct unit_grace *grace = &r->units.retries.grace;

    /* A change of live keys that restarts nothing must not prolong the grace period of a version
     * in its tryout. */
    if (!r->terms.policy.is_live_only || r->units.named.n > 0) {
        grace->since_ms = monotonic_ms();
        grace->until_ms = grace->since_ms + MAX(r->s->verify.timeout_ms, (uint64_t)GRACE_MIN_MS);
    }
    add_grace(*grace, &r->units.named);
}

/* Returns whether a dependent unit may still exit and retry without counting as a crash. It may
 * until the reload ends, and during a tryout until the grace period is over. */
static bool is_in_grace(const struct runner *r)
{
    const enum attempt_state state = r->cycle.attempt.state;

    if (state >= ATTEMPT_STOPPING_UNITS && state <= ATTEMPT_RELOADING) {
        return true;
    }
    return runner_has_terms(r) && monotonic_ms() <= r->units.retries.grace.until_ms;
}

bool runner_take_retry(struct runner *r, const char *unit)
{
    struct runner_units *u = &r->units;

    if (!str_list_has(&u->interrupted, unit) || !is_in_grace(r)) {
        return false;
    }
    if (!r->reloads.is_back && !str_list_has(&u->changed, unit)) {
        log_info("waits for a dependent that has exited unit=%s service=%s", unit, r->s->name);
        str_list_put(&u->retries.exited, unit);
        u->retries.has_news = true;
        r->cycle.monitor.watch.awaits_dependent = true;
        monitor_ask(&r->cycle.monitor);
    }
    return true;
}

static void forget_exits(struct runner *r)
{
    clear(&r->units.retries.exited);
    r->cycle.monitor.watch.awaits_dependent = false;
}

/* If a dependent has exited, the test gets no timeout, since the grace period limits its wait. */
void runner_start_unit_test(
    struct runner *r, const struct service *s, void (*done)(struct service_command *c))
{
    struct runner_retries *retries = &r->units.retries;
    const uint64_t timeout_ms = retries->exited.n > 0 ? 0 : s->verify.timeout_ms;
    _cleanup_str_list_ struct str_list words = {0};

    add_grace(retries->grace, &words);
    for (size_t i = 0; i < retries->exited.n; i++) {
        LIST_ADD(words.items, words.n) = xasprintf(UNITS_EXITED "%s", retries->exited.items[i]);
    }
    retries->has_news = false;
    r->signs.verify.named_units = &words;
    service_command_start_helper(&r->signs.verify, s, UNITS_RUNNING, timeout_ms, done);
    r->signs.verify.named_units = NULL;
}

void runner_end_unit_test(struct runner *r)
{
    char *lines = r->signs.verify.remarks;

    while (lines != NULL && lines[0] != '\0') {
        str_list_put(&r->evidence.closed_gaps, strsep(&lines, "\n"));
    }
    if (r->signs.verify.ok && !r->units.retries.has_news) {
        forget_exits(r);
    }
}

/* ---- the stop ---- */

static void on_stop(struct service_command *c)
{
    runner_take(container_of(c, struct runner, command),
        (struct cycle_event){.kind = EVENT_DONE, .ok = true});
}

void runner_stop_units(struct runner *r)
{
    const struct attempt *a = &r->cycle.attempt;

    if (r->job.must_stop_units && a->stop == STOP_NONE && !a->is_interrupted) {
        service_command_start_helper(&r->command, r->s, UNITS_STOP, 0, on_stop);
    } else {
        runner_take_kind(r, EVENT_DONE);
    }
}

/* ---- around the reloads ---- */

/* Before a reload, a step notes the dependents of the units that the reload may interrupt. This
 * returns the systemd verbs that need this step. For live keys only restarts count: these changes
 * must be quick, and a reload or an `update` interrupts no other unit. */
static unsigned verbs_to_note(const struct runner *r)
{
    if (!r->reloads.is_live) {
        return UNIT_MAY_RELOAD | UNIT_RESTARTS;
    }
    return r->s->proxy.socket != NULL ? UNIT_RESTARTS : UNIT_MAY_RESTART;
}

static struct str_list list_named(const struct runner *r)
{
    struct str_list words = {0};

    for (size_t i = 0; i < r->reloads.n; i++) {
        const struct unit_command *c = &r->reloads.list[i].command->units;

        for (size_t k = 0; k < c->n; k++) {
            _cleanup_free_ char *word = xasprintf("%s=%d", c->uses[k].unit, (int)c->uses[k].verb);

            if ((c->uses[k].verb & verbs_to_note(r)) != 0) {
                str_list_put(&words, word);
            }
        }
    }
    return words;
}

static void add_words_of_version(const struct runner *r, struct str_list *words)
{
    LIST_ADD(words->items, words->n) = xasprintf(UNITS_BEGAN "%" PRIu64, r->units.version_began_ms);
    if (r->reloads.has_other_files) {
        str_list_put(words, UNITS_OTHER_FILES);
    }
}

static void prepend(struct reloads *all, struct reload step)
{
    LIST_ADD(all->list, all->n) = step;
    memmove(all->list + 1, all->list, (all->n - 1) * sizeof(*all->list));
    all->list[0] = step;
}

void runner_add_unit_steps(struct runner *r)
{
    static char apply[] = UNITS_APPLY, restart[] = UNITS_RESTART, note[] = UNITS_NOTE,
                judge[] = UNITS_JUDGE;
    static char *lines[][2] = {{apply}, {restart}, {note}, {judge}};
    const uint64_t timeout_ms = r->s->reload.timeout_ms;
    struct runner_units *u = &r->units;
    struct reloads *all = &r->reloads;

    if (!r->terms.policy.is_live_only) {
        forget_exits(r);
    }
    str_list_deinit(&u->named);
    u->named = list_named(r);
    r->command.named_units = &u->named;
    u->apply = (struct command){lines[all->restarts_units ? 1 : 0], .timeout_ms = timeout_ms};
    u->note = (struct command){lines[2], .timeout_ms = timeout_ms};
    u->judge = (struct command){lines[3], .timeout_ms = timeout_ms};
    if (u->named.n > 0 && unit_plan_is_possible()) {
        prepend(all, (struct reload){&u->note, .may_fail = true});
    }
    if (r->terms.is_new_version && !all->is_back && !runner_excuses(r).jobs) {
        add_words_of_version(r, &u->named);
    }
    if (runner_excuses(r).dependents) {
        str_list_put(&u->named, UNITS_EXCUSE_DEPENDENTS);
    }
    if (u->has_tasks || all->restarts_units) {
        prepend(all, (struct reload){.command = &u->apply});
    }
    if (all->n > 0 && unit_plan_is_possible()) {
        LIST_ADD(all->list, all->n) = (struct reload){.command = &u->judge};
    }
}

bool runner_needs_unit_judge(const struct runner *r)
{
    const struct runner_units *u = &r->units;

    if (u->has_tasks || u->has_unwatched || u->interrupted.n > 0) {
        return true;
    }
    if (r->reloads.is_back) {
        return u->changed.n > 0;
    }
    /* A version that restarts or owns units needs the step too, since the step reports the units
     * whose health it cannot prove, and judges the jobs. */
    return r->terms.is_new_version && (r->s->reload.units.restarts || service_owns_units(r->s));
}
