/* The sieve may ask for the checks again, with fewer files in the trial. A check that was cut short
 * says nothing about a file, so it ends the run.
 *
 * A check also reads the files of other services, which change meanwhile: `nginx -t` fails if a
 * file vanishes between its listing and its reading. So a failure counts only if the agent has
 * written no file during the check. The same holds for a success that would put the blame on an
 * edit. */
#include "check_run.h"

#include "argv.h"
#include "change_edits.h"
#include "check_warnings.h"
#include "file_put.h"

enum { REPETITIONS_MAX = 3 }; /* live keys may change files all the time */

static void on_check(struct service_command *command);

/* A plan writes nothing outside its trial, so there {{.src}} is the destination. */
static const char *source_for(struct check_run *run, const struct change_file *f)
{
    if (f == NULL) {
        return NULL;
    }
    if (run->place != CHECK_IN_TRIAL || f->kind == CHANGE_NONE) {
        return f->notes.stage_path != NULL ? f->notes.stage_path : f->dest;
    }
    if (f->has_source_check && !run->command.is_plan && !S_ISLNK(f->attrs.mode)) {
        check_source_make(&run->source, f);
    }
    run->trial.alias = run->source.top;
    run->trial.aliased = f->dest;
    return run->source.path != NULL ? run->source.path : f->dest;
}

static void remove_source(struct check_run *run)
{
    run->trial.alias = NULL;
    check_source_remove(&run->source);
}

/* Without a changed file, the live files serve each check. */
static bool runs_here(const struct check_run *run, const struct command *c)
{
    if (run->place == CHECK_IN_TRIAL || run->change->n_changed == 0) {
        return true;
    }
    return command_names_src(c) == (run->place == CHECK_STAGED);
}

/* Other services go on meanwhile, so each command asks for their files anew. */
static void start_command(
    struct check_run *run, const struct command *c, const struct change_file *f)
{
    const char *src = source_for(run, f); /* it adds to the trial */
    const bool has_trial = run->place == CHECK_IN_TRIAL;

    run->trial.base =
        has_trial && run->find_base != NULL && !run->is_alone ? run->find_base(run) : NULL;
    service_command_start(&run->command, run->change->s, c, src, f != NULL ? f->dest : NULL,
        has_trial ? &run->trial : NULL, on_check);
}

/* `nginx -t` gives the directories of the running workers to the user in the new files. */
bool check_would_chown(const struct service *s)
{
    const char *program = service_proxy_program(s);

    return program != NULL && strcmp(program, "nginx") == 0;
}

static bool start_next(struct check_run *run)
{
    const size_t last = run->place == CHECK_LIVE && run->is_blind ? 0 : run->rendered->n;

    run->trial.disarms_chown = check_would_chown(run->change->s);
    while (run->next <= last) {
        size_t i = run->next++;
        const struct change_file *f = i > 0 ? &run->change->files[i - 1] : NULL;
        const struct command *c =
            i > 0 ? change_check_of(run->change, run->rendered, i - 1) : &run->change->s->check;

        if (c != NULL && c->argv != NULL && runs_here(run, c)) {
            start_command(run, c, f);
            return true;
        }
    }
    return false;
}

static bool is_cut_short(const struct check_run *run)
{
    const struct service_command *c = &run->command;

    return run->is_canceled || c->timed_out || c->is_impossible || c->has_no_result;
}

static void make_trial(struct check_run *run)
{
    free(run->trial_files);
    run->trial_files = change_trial_files(run->change);
    run->trial = (struct trial){.files = run->trial_files, .n = run->change->n_changed};
}

static void undo_sieve(struct check_run *run)
{
    struct change *c = run->change;

    sieve_deinit(&run->sieve);
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        f->is_left_out = f->is_left_out && f->kind == CHANGE_NONE;
    }
    make_trial(run);
}

/* Returns whether the checks begin again. A sieve that has judged a member has also seen the edits
 * pass. */
static bool retry_without_edits(struct check_run *run)
{
    struct change *c = run->change;

    if (run->place != CHECK_IN_TRIAL || is_cut_short(run) || run->sieve.next > 0) {
        return false;
    }
    if (!change_edits_try_without(c, &run->n_tries_without_edits)) {
        return false;
    }
    undo_sieve(run);
    run->next = 0;
    return start_next(run);
}

static bool is_judging_edits(const struct check_run *run)
{
    return run->n_tries_without_edits > 0 && run->sieve.next == 0;
}

static bool is_doubtful(const struct check_run *run)
{
    if (is_cut_short(run) || run->n_repetitions == REPETITIONS_MAX) {
        return false;
    }
    if (file_put_has_run_since(run->put_mark)) {
        return !run->command.ok || is_judging_edits(run);
    }
    if (run->command.ok || run->place == CHECK_LIVE) {
        return false;
    }
    /* Other programs can disturb a check too, so a single failure costs no edit. */
    return run->n_repetitions == 0 && change_edits_digest(run->change) != 0;
}

static void note_repetition(struct check_run *run)
{
    run->n_repetitions++;
    run->put_mark = file_put_mark();
}

static bool repeat(struct check_run *run)
{
    note_repetition(run);
    if (is_judging_edits(run)) {
        run->n_tries_without_edits = 0;
        change_edits_keep_all(run->change);
        undo_sieve(run);
        run->next = 0;
    } else {
        run->next--;
    }
    return start_next(run);
}

static enum sieve_step sift(struct check_run *run)
{
    const struct service_command *c = &run->command;

    if (is_cut_short(run)) {
        return SIEVE_FAILED;
    }
    if (run->place != CHECK_IN_TRIAL) {
        return c->ok ? SIEVE_PASSED : SIEVE_FAILED;
    }
    return sieve_step(&run->sieve, run->change, run->rendered,
        c->ok                   ? NULL
            : run->hides_causes ? "failed"
                                : c->error);
}

/* The checks of single files follow after the swap too, since they have not run. */
static void on_blind_control(struct service_command *command)
{
    struct check_run *run = container_of(command, struct check_run, command);

    command->output_fd = run->output_fd;
    if (!command->ok && !is_cut_short(run)) {
        undo_sieve(run);
        run->result = CHECK_UNDECIDED;
        run->is_blind = false;
    }
    run->done(run);
}

static void start_blind_control(struct check_run *run)
{
    const struct service *s = run->change->s;

    run->output_fd = run->command.output_fd;
    run->command.output_fd = -1; /* the output of the check stays */
    run->command.stamp = run->change->record.stamp;
    service_command_start(&run->command, s, &s->check, NULL, NULL, NULL, on_blind_control);
}

bool check_is_known(const struct service *s, const struct service *installed)
{
    return installed != NULL && argv_equal(s->check.argv, installed->check.argv);
}

static bool has_failed_blindly(const struct check_run *run)
{
    if (!run->is_known) {
        return false;
    }
    if (run->place != CHECK_IN_TRIAL || run->result != CHECK_FAILED || is_cut_short(run)) {
        return false;
    }
    return run->is_blind && run->next == 1 && run->sieve.next == 0;
}

/* A place that no trial can cover, such as a new file in /, must not cost other services theirs. */
static bool repeat_alone(struct check_run *run)
{
    if (!run->command.is_impossible || run->is_canceled || run->trial.base == NULL) {
        return false;
    }
    run->is_alone = true;
    run->next--;
    return start_next(run);
}

static void forget_warnings(struct check_run *run, size_t first_position)
{
    while (run->n_warned > 0 && run->warned[run->n_warned - 1].position >= first_position) {
        free(run->warned[--run->n_warned].output);
    }
}

/* The checks may begin again with other files, and only their last round counts. */
static void note_warnings(struct check_run *run)
{
    struct service_command *c = &run->command;

    forget_warnings(run, run->next - 1);
    if (c->is_plan && c->ok && c->remarks != NULL && check_output_warns(c->remarks)) {
        LIST_ADD(run->warned, run->n_warned) =
            (struct warned_check){run->next - 1, TAKE_PTR(c->remarks)};
    }
}

static void on_check(struct service_command *command)
{
    struct check_run *run = container_of(command, struct check_run, command);
    enum sieve_step step;

    remove_source(run);
    note_warnings(run);
    if (repeat_alone(run) || (is_doubtful(run) && repeat(run))) {
        return;
    }
    step = sift(run);
    if (run->place == CHECK_IN_TRIAL && run->next == 1) {
        run->is_blind = run->is_blind && command->is_blind;
    }
    if (!command->ok) {
        struct reason reason = service_command_reason(command);

        finding_set(&run->failure, SERVICE_CHECK_FAILED, &reason);
    }
    if (step == SIEVE_AGAIN) {
        run->trial = run->sieve.trial;
        run->next = 0;
    }
    if (step != SIEVE_FAILED && start_next(run)) {
        return;
    }
    if (step == SIEVE_FAILED && retry_without_edits(run)) {
        return;
    }
    run->has_verdict = !command->is_impossible && !command->has_no_result;
    run->result = step != SIEVE_FAILED                ? CHECK_PASSED
        : command->is_impossible && run->sieve.n == 0 ? CHECK_IMPOSSIBLE
                                                      : CHECK_FAILED;
    if (has_failed_blindly(run)) {
        start_blind_control(run);
    } else {
        run->done(run);
    }
}

/* Without a trial, the edits can only be checked with the present files. */
static void on_check_of_edits(struct service_command *command)
{
    struct check_run *run = container_of(command, struct check_run, command);
    const struct service *s = run->change->s;

    if (is_doubtful(run)) {
        note_repetition(run);
        service_command_start(command, s, &s->check, NULL, NULL, NULL, on_check_of_edits);
        return;
    }
    if (!command->ok && !is_cut_short(run)) {
        change_edits_drop_spared(run->change);
        command->ok = true; /* the check after the swap decides */
    }
    on_check(command);
}

bool check_run_start(struct check_run *run, enum check_place place)
{
    const struct service *s = run->change->s;

    if (run->rendered->is_off) {
        return false;
    }
    run->place = place;
    run->next = 0;
    run->command.stamp = run->rendered->stamp;
    run->command.paths = run->change->paths.wanted;
    run->n_tries_without_edits = 0;
    run->n_repetitions = 0;
    run->put_mark = file_put_mark();
    if (place == CHECK_IN_TRIAL) {
        run->is_blind =
            s->check.argv != NULL && !command_names_src(&s->check) && run->change->n_changed > 0;
        make_trial(run);
    }
    if (place == CHECK_STAGED && s->check.argv != NULL && change_edits_are_spared(run->change)) {
        service_command_start(&run->command, s, &s->check, NULL, NULL, NULL, on_check_of_edits);
        return true;
    }
    return start_next(run);
}

static void on_control(struct service_command *command)
{
    struct check_run *run = container_of(command, struct check_run, command);

    run->done(run);
}

const struct rendered_file *check_run_checked_file(const struct check_run *run)
{
    return run->next > 1 ? &run->rendered->files[run->next - 2] : NULL;
}

void check_run_control(struct check_run *run)
{
    const struct service *s = run->change->s;
    const struct rendered_file *f = check_run_checked_file(run);
    const char *dest = f != NULL ? f->dest : NULL;

    run->command.stamp = run->change->record.stamp;
    service_command_start(
        &run->command, s, f != NULL ? &f->file->check : &s->check, dest, dest, NULL, on_control);
}

void check_run_cancel(struct check_run *run)
{
    run->is_canceled = run->is_canceled || service_command_is_running(&run->command);
    service_command_cancel(&run->command);
}

void check_run_reset(struct check_run *run)
{
    remove_source(run);
    sieve_deinit(&run->sieve);
    free(TAKE_PTR(run->trial_files));
    forget_warnings(run, 0);
    free(TAKE_PTR(run->warned));
    finding_clear(&run->failure);
    service_command_deinit(&run->command);
    run->command.paths = NULL;
    run->is_canceled = run->is_blind = run->is_alone = false;
}
