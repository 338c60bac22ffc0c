/* Does the work of the tryout's state machine. It either gives the runner new inputs (struct
 * runner_terms) and an event, or starts a job on a worker thread. The runner is halted during a
 * job, so only one thread uses the checkpoint at a time.
 *
 * A failed job leaves an undecided change on the disk, which the next ordinary round rolls back. */
#include "tryout_service.h"

#include "change_undo.h"
#include "log.h"
#include "state_queue.h"
#include "unit_helper.h"
#include "unit_notes.h"

/* ---- jobs ---- */

static void run_job(uv_work_t *request)
{
    struct tryout_service *x = container_of(request, struct tryout_service, job.request);

    state_queue_flush(x->checkpoint.dir);
    if (x->job.work == TRYOUT_COMMIT) {
        (void)checkpoint_commit(&x->checkpoint, x->job.revision, &x->job.error);
    } else if (x->job.work == TRYOUT_NOTE_UNITS) {
        x->job.must_stop_units = change_undo_prepare(&x->undone);
    } else if (x->job.work == TRYOUT_RESTORE) {
        checkpoint_close(&x->checkpoint);
        (void)change_undo(&x->undone, &x->job.error);
    } else {
        (void)change_undo_finish(&x->undone, &x->job.error);
    }
    if (x->job.work == TRYOUT_COMMIT || x->job.work == TRYOUT_CLOSE) {
        unit_notes_end(x->checkpoint.dir->fd, x->name);
    }
}

static void on_job(uv_work_t *request, int status _unused_)
{
    struct tryout_service *x = container_of(request, struct tryout_service, job.request);
    const struct service_set_listener *listener = &x->entry->set->listener;

    if (x->job.error.text != NULL) {
        log_warn("cannot %s, and tries again: %s service=%s",
            x->job.work == TRYOUT_COMMIT ? "record the new files" : "put the previous files back",
            x->job.error.text, x->name);
    } else if (x->job.work == TRYOUT_COMMIT) {
        runner_keep_files(x->entry->runner, tryout_service_values(x), x->job.revision);
    }
    if (x->job.error.text != NULL && x->job.work == TRYOUT_RESTORE) {
        x->machine.aftermath = "it cannot put the previous files back yet";
    }
    service_set_end_stop(x->entry);
    x->job.work = TRYOUT_WAIT;
    listener->on_step(listener->data);
}

static void start_job(struct tryout_service *x, enum tryout_work work, int64_t revision)
{
    int rc;

    x->job.work = work;
    x->job.revision = revision;
    x->undone.s = x->version.s;
    rc = uv_queue_work(x->entry->set->runners.command.loop, &x->job.request, run_job, on_job);
    decree_assert(rc == 0);
}

static void on_stop(struct service_command *c)
{
    struct tryout_service *x = container_of(c, struct tryout_service, stop);
    const struct service_set_listener *listener = &x->entry->set->listener;

    x->job.work = TRYOUT_WAIT;
    listener->on_step(listener->data);
}

static void stop_units(struct tryout_service *x)
{
    x->job.work = TRYOUT_STOP_UNITS;
    x->entry->stops_units = true;
    service_command_start_helper(&x->stop, x->version.s, UNITS_STOP, 0, on_stop);
}

/* ---- terms ---- */

/* Returns the definition from before the version, or NULL. A switched-off service counts as new,
 * since its verify cannot judge the previous state. */
static const struct service *previous_of(const struct tryout_service *x)
{
    const struct runner *r = x->entry->runner;

    return runner_is_installed_off(r) ? NULL : runner_installed(r);
}

static void tell(const struct tryout_service *x, enum cycle_event_kind kind)
{
    runner_tell(
        x->entry->runner, (struct cycle_event){.kind = kind, .abandons = x->machine.is_abandoned});
}

static struct runner_terms terms_of_version(struct tryout_service *x)
{
    return (struct runner_terms){.s = x->version.s,
        .values = x->version.values,
        .policy = tryout_policy(&x->machine),
        .checkpoint = &x->checkpoint,
        .is_retired = x->version.is_retired,
        .paths = x->version.paths,
        .rollback = x->version.rollback,
        .leaves_setups = x->version.leaves_setups,
        .had_instance = x->machine.instance == BASELINE_PASSES};
}

/* Returns the runner's inputs for a rollback. A new service has no previous files, so it only
 * gets a reload without its files, and the reload may fail. */
static struct runner_terms terms_of_rollback(struct tryout_service *x)
{
    const struct service *previous = previous_of(x);

    return (struct runner_terms){.s = previous != NULL ? previous : x->version.s,
        .values = x->moved,
        .policy = tryout_policy(&x->machine),
        .undone = &x->undone,
        .is_retired = previous == NULL};
}

static void start(struct tryout_service *x, struct runner_terms terms, enum cycle_event_kind kind)
{
    runner_set_terms(x->entry->runner, &terms);
    tell(x, kind);
}

/* Returns whether the call runs a setup that a rollback or a failed apply has skipped. Such a
 * setup counts as a changed command, so a reload and a verify follow it. */
static bool runs_left_setup(const struct tryout_service *x, const struct host_call *call)
{
    if (!call->runs_left_setups || x->version.is_retired) {
        return false;
    }
    return setups_is_left(&x->entry->set->setups, x->version.s);
}

static void install(struct tryout_service *x, const struct host_call *call)
{
    const struct service *previous = previous_of(x);
    struct runner_terms terms = terms_of_version(x);

    /* The version may have the first secrets of this host, and their files must be private. */
    if (call->marks != NULL && call->marks[0] != '\0') {
        marks_set(x->entry->set->runners.marks, call->marks);
    }
    terms.is_new_version = true;
    terms.repairs = call->repairs;
    terms.version = (struct version_place){call->plan, call->reverts_to, call->reverts_until};
    terms.is_resumed = checkpoint_is_open(&x->checkpoint);
    /* A resumed installation leaves these flags false, since the previous agent process has already
     * tried the new commands. */
    if (!terms.is_resumed) {
        terms.is_proposed = previous == NULL || !service_equal(previous, terms.s);
        terms.has_new_commands = service_set_has_new_commands(x->entry->set, previous, terms.s);
        terms.has_new_check = previous != NULL && !service_checks_alike(previous, terms.s);
    }
    if (runs_left_setup(x, call)) {
        terms.runs_left_setups = terms.is_proposed = terms.has_new_commands = true;
    }
    start(x, terms, EVENT_WAKE);
}

/* After the installation, lets the service follow the live keys. It wakes the cycle if they have
 * changed in the meantime. */
static void follow(struct tryout_service *x, const struct host_call *call)
{
    struct runner_terms terms = terms_of_version(x);
    const struct cycle *c = x->machine.cycle;

    terms.version.planned_at = call->plan;
    runner_set_terms(x->entry->runner, &terms);
    if (c->values.newest != terms.values || c->lacks_values) {
        tell(x, EVENT_WAKE);
    }
}

static void work(
    struct tryout_service *x, enum tryout_work what, const struct tryout_orders *orders)
{
    switch (what) {
    case TRYOUT_WAIT:
    case TRYOUT_GO_ON:
        break;
    case TRYOUT_RECALL:
        runner_recall_files(x->entry->runner, x->entry->is_guest || x->entry->is_retiring);
        break;
    case TRYOUT_INSTALL:
        install(x, orders->call);
        break;
    case TRYOUT_FOLLOW:
        follow(x, orders->call);
        break;
    case TRYOUT_REFRESH:
        start(x, terms_of_rollback(x), EVENT_WAKE);
        break;
    case TRYOUT_RELOAD:
        start(x, x->machine.role == TRYOUT_RESTARTS ? terms_of_version(x) : terms_of_rollback(x),
            EVENT_RELOAD);
        break;
    case TRYOUT_SWAP:
        tell(x, EVENT_SWAP);
        break;
    case TRYOUT_HALT:
        tell(x, EVENT_HALT);
        break;
    case TRYOUT_INTERRUPT:
        tell(x, EVENT_INTERRUPT);
        break;
    case TRYOUT_STOP_UNITS:
        stop_units(x);
        break;
    case TRYOUT_COMMIT:
    case TRYOUT_NOTE_UNITS:
    case TRYOUT_RESTORE:
    case TRYOUT_CLOSE:
        start_job(x, what, orders->written_revision);
        break;
    }
}

static bool has_undone(const struct tryout_service *x)
{
    return x->job.error.text == NULL &&
        (x->undone.n > 0 || runner_has_unit_tasks(x->entry->runner));
}

bool tryout_service_step(struct tryout_service *x, const struct tryout_orders *orders)
{
    const enum tryout_state before = x->machine.state;
    const bool was_at_risk = x->machine.may_be_left_down;
    enum tryout_work what;

    if (orders->goal == GOAL_ABANDON) {
        service_command_cancel(&x->stop);
    }
    if (before == TRYOUT_ENDED || x->job.work != TRYOUT_WAIT) {
        return false;
    }
    if (before == TRYOUT_RESTORED && previous_of(x) != NULL) {
        inputs_replace(&x->moved, runner_moved_values(x->entry->runner));
    }
    what = tryout_step(&x->machine,
        &(struct tryout_facts){.goal = orders->goal,
            .call = orders->call,
            .slowest = orders->slowest,
            .n_delayed = orders->n_delayed,
            .awaits_drain = orders->awaits_drain,
            .signs = runner_monitor_facts(x->entry->runner),
            .excuses = runner_excuses(x->entry->runner),
            .has_previous = previous_of(x) != NULL,
            .must_stop_units = x->job.must_stop_units,
            .has_undone = has_undone(x),
            .has_moved = x->moved != NULL});
    if (before == TRYOUT_REFRESHING && x->machine.state != before && x->moved != NULL) {
        runner_keep_files(x->entry->runner, tryout_service_values(x), 0);
    }
    if (x->machine.may_be_left_down != was_at_risk) {
        runner_set_left_down(x->entry->runner, x->machine.may_be_left_down);
    }
    work(x, what, orders);
    return what != TRYOUT_WAIT;
}

/* ---- life ---- */

struct tryout_service *tryout_service_new(
    struct service_set *set, const struct service *s, enum tryout_role role)
{
    struct tryout_service *x = xcalloc(1, sizeof(*x));

    x->name = xstrdup(s->name);
    x->version.s = service_ref(s);
    x->entry = service_set_begin_tryout(set, s);
    x->machine = (struct tryout){.cycle = runner_tryout_cycle(x->entry->runner), .role = role};
    x->checkpoint = (struct checkpoint){.dir = set->runners.dir, .service = x->name};
    x->stop = set->runners.command;
    x->undone.dir = set->runners.dir;
    return x;
}

void tryout_service_reopen(struct tryout_service *x, struct inputs *left_consume)
{
    x->left = left_consume;
    x->machine.has_checkpoint = checkpoint_reopen(&x->checkpoint) == 0;
}

struct inputs *tryout_service_values(const struct tryout_service *x)
{
    const struct cycle *c = x->machine.cycle;

    return x->entry != NULL && c->aside.is_set ? c->values.kept : x->left;
}

void tryout_service_set_version(struct tryout_service *x, const struct service_version *version)
{
    decree_assert(x->machine.state <= TRYOUT_HALTED);
    service_replace(&x->version.s, version->s);
    inputs_replace(&x->version.values, inputs_ref(version->values));
    runner_expect_setup(x->entry->runner, version->is_retired ? NULL : version->s);
    x->version.is_retired = version->is_retired;
    x->version.rollback = version->rollback;
    x->version.leaves_setups = version->leaves_setups;
    wanted_paths_replace(&x->version.paths, version->paths);
}

void tryout_service_set_values(struct tryout_service *x, struct inputs *values_consume)
{
    inputs_replace(&x->version.values, values_consume);
    if (x->machine.state == TRYOUT_SERVING) {
        runner_set_values(x->entry->runner, x->version.values);
    }
}

void tryout_service_free(struct tryout_service *x)
{
    decree_assert(x->entry == NULL);
    checkpoint_close(&x->checkpoint);
    service_command_deinit(&x->stop);
    change_deinit(&x->undone);
    finding_clear(&x->machine.failure);
    err_clear(&x->job.error);
    (void)inputs_unref(x->moved);
    (void)inputs_unref(x->left);
    (void)inputs_unref(x->version.values);
    wanted_paths_replace(&x->version.paths, NULL);
    (void)service_free(x->version.s);
    free(x->name);
    free(x);
}
