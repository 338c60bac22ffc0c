/* A run is all that happens within one hold of the lock:
 *
 *     the command -> after a failure: a pause, and the command again -> its background processes
 *
 * The next holder may repeat a run whose record has no exit code. So the code is stored as soon as
 * it is certain that nobody shall repeat the run, even while processes are left. */
#include <signal.h>

#include "job_results.h"
#include "job_shell.h"
#include "local_job.h"
#include "once_job.h"
#include "once_mask.h"
#include "output_tail.h"
#include "subprocess.h"
#include "table.h"

enum {
    OUTPUT_LOOK_MS = 10,
    PAUSE_MS_MIN = 10 * 1000,
    PAUSE_MS_MAX = 10 * 60 * 1000,
    BACKGROUND_MS = 60 * 60 * 1000, /* without a timeout */
};

struct run {
    struct job *job;
    json_t *record;   /* a reference */
    int64_t began_ms; /* by the clock of this host */
    int64_t n_retried;
    bool is_aborted;
};

/* ---- the record ---- */

static void take_system_state(void *is_up, const char *line)
{
    static const char *const states[] = {"starting", "running", "degraded", "maintenance"};

    *(bool *)is_up = names_find(states, ARRAY_SIZE(states), line) >= 0;
}

/* During a shutdown, systemd says "stopping", or gives no answer. */
static bool host_stays_up(void)
{
    bool is_up = false;

    (void)subprocess_run(
        (const char *[]){"systemctl", "is-system-running", NULL}, take_system_state, &is_up);
    return is_up;
}

/* A full disk must not stop the job, which may be there to clean it. */
void once_save_runs(const struct job *j)
{
    const int r = local_job_save((struct local_job){j->section.state_dir, j->name}, j->runs);

    if (r < 0) {
        text_printf(stderr,
            "decree: cannot record this run in %s, so %s may count as missed or lost: %s\n",
            j->section.state_dir, j->name, strerror(-r));
    }
}

static void store(const struct run *run)
{
    _cleanup_err_ struct err e = {0};

    if (run->job->section.is_local) {
        once_save_runs(run->job);
    } else if (once_update_run(run->job, run->record, &e) != 0) {
        (void)fprintf(stderr, "decree: the result is not confirmed, so %s may count as lost: %s\n",
            run->job->name, e.text);
    }
}

static void set_exit_code(const struct run *run, int code)
{
    (void)json_object_set_new(run->record, "exit_code", json_integer(code));
}

/* The runs, without the earlier failures that a version has caused. The caller's. */
static json_t *unblamed_runs(const struct job *j)
{
    const int64_t correction_ms = job_now_ms(j) - (int64_t)clock_wall_ms();
    const int64_t blamed_ms = job_results_blamed_ms(j->section.state_dir, j->section.unit);
    json_t *runs = json_array();

    for (size_t i = 0; i < json_array_size(j->runs); i++) {
        json_t *run = json_array_get(j->runs, i);
        const bool is_later = field_count(run, "started_ms") > blamed_ms + correction_ms;

        if (i == 0 || is_later || job_status_of(run, 0, 0).state != JOB_FAILED) {
            (void)json_array_append(runs, run);
        }
    }
    return runs;
}

/* Tells the agent, which may be testing a version. */
static void note_result(const struct run *run, int exit_code)
{
    const struct job *j = run->job;
    json_auto_t *runs = unblamed_runs(j);
    const int64_t first_ms = job_failing_since_ms(runs);
    const int64_t skew_ms = run->began_ms - v3_int(run->record, "started_ms");
    struct job_results news = {0};

    if (exit_code == 0) {
        news.good_ms = run->began_ms;
    } else if (first_ms != 0) {
        news.failed_ms = run->began_ms;
        news.failing_since_ms = first_ms + skew_ms;
    }
    job_results_report(j->section.state_dir, j->section.unit, news);
}

/* If the command ignores the signal, systemd kills this process too. */
static void on_signal(void *data)
{
    struct run *run = data;

    if (json_object_get(run->record, "exit_code") == NULL && host_stays_up()) {
        run->is_aborted = true;
        field_set_flag(run->record, "aborted", true);
        set_exit_code(run, EXIT_SIGNAL_BASE + SIGTERM);
        store(run);
    }
}

static void on_background(void *data, int exit_code)
{
    struct run *run = data;

    set_exit_code(run, exit_code);
    store(run);
    note_result(run, exit_code);
}

static void record_end(const struct run *run, const struct guard_result *result)
{
    struct job *j = run->job;
    const int64_t took_ms = job_now_ms(j) - v3_int(run->record, "started_ms");
    const bool is_cut_short = result->exit_code != 0 && result->was_asked_to_end;

    (void)json_object_set_new(run->record, "took_ms", json_integer(took_ms));
    field_set_text(run->record, "stopped", result->stopped);
    if (result->exit_code != 0) {
        field_set_text(run->record, "output", strbuf_cstr(&j->output));
    }
    /* After a shutdown of this host, or without the program, the next host may take over. */
    if (result->cannot_start) {
        (void)json_object_set_new(run->record, "start_error", json_integer(result->exit_code));
    } else if (!is_cut_short || run->is_aborted) {
        set_exit_code(run, result->exit_code);
    }
    store(run);
    if (job_is_section(j) && !result->was_asked_to_end) {
        note_result(run, result->exit_code);
    }
}

/* ---- the command ---- */

static struct guard_terms terms_of(struct run *run)
{
    const struct job *j = run->job;
    const int64_t next_ms = j->calendar.schedule.next_ms;
    const uint64_t timeout_ms = j->section.timeout_ms;

    if (!job_is_section(j)) {
        return (struct guard_terms){.as = &j->as};
    }
    return (struct guard_terms){.as = &j->as,
        .timeout_ms = timeout_ms,
        .background_ms = timeout_ms != 0 ? timeout_ms : BACKGROUND_MS,
        .background_end_ms =
            next_ms > j->boot_time_ms ? (uint64_t)(next_ms - j->boot_time_ms) : UINT64_MAX,
        .is_repeated = run->n_retried < j->n_retries,
        .on_signal = on_signal,
        .on_background = on_background,
        .data = run};
}

/* bash would run such a script for the search too. */
static bool has_startup_script(const struct job *j)
{
    for (size_t i = 0; i < j->as.variables.n; i++) {
        if (bytes_starts_with(bytes_str(j->as.variables.items[i]), BYTES_LITERAL("BASH_ENV="))) {
            return true;
        }
    }
    return getenv("BASH_ENV") != NULL;
}

static char *program_behind_shell(const struct job *j)
{
    char *const *argv = j->argv;

    if (!job_is_section(j) || !job_shell_is_known(argv[0]) || argv[1] == NULL) {
        return NULL;
    }
    if (strcmp(argv[1], "-c") != 0 || argv[2] == NULL) {
        return NULL;
    }
    return job_shell_program(argv[2], j->as.dir != NULL ? "." : NULL);
}

/* The exit code 127 of a shell does not tell whether some work is done. So a shell with the user
 * and the PATH of the command looks for the program first. */
static int start_command(struct job *j, struct guard_result *ret, struct err *reterr)
{
    static char search[] = "command -v -- \"$0\" >/dev/null";
    _cleanup_free_ char *program = program_behind_shell(j);

    if (j->section.is_local) { /* no other host could take over */
        return guard_run(j->lock.rpc, NULL, j->argv, &j->lock.terms, ret, reterr);
    }
    if (program != NULL && !has_startup_script(j)) {
        const int r = lock_run(
            &j->lock, (char *[]){j->argv[0], j->argv[1], search, program, NULL}, ret, reterr);

        if (r != 0 || ret->cannot_start) {
            return r;
        }
        if (ret->was_asked_to_end) {
            ret->exit_code = EXIT_SIGNAL_BASE + SIGTERM;
            return 0;
        }
        if (ret->exit_code != 0) {
            text_printf(stderr, "decree: cannot run %s: this host has no such program\n", program);
            *ret = (struct guard_result){.exit_code = EXIT_NOT_FOUND, .cannot_start = true};
            return 0;
        }
    }
    return lock_run(&j->lock, j->argv, ret, reterr);
}

static int run_with_tail(struct job *j, struct guard_result *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf mask = {0};
    struct output_tail tail;
    int r = output_tail_begin(&tail, reterr);

    if (r != 0) {
        return r;
    }
    if (job_is_section(j)) {
        once_mask_read(j->section.state_dir, &mask);
    }
    r = start_command(j, ret, reterr);
    output_tail_close(&tail);
    /* The reader may be slow. If the lock ended meanwhile, another host would run the job again. */
    while (!tail.is_passed_on && rpc_idle(j->lock.rpc, OUTPUT_LOOK_MS) == 0) {}
    strbuf_clear(&j->output);
    output_tail_end(&tail, &j->output);
    if (job_is_section(j) && ret->exit_code != 0 && j->output.len > 0) {
        once_mask_apply(j->section.state_dir, strbuf_bytes(&mask), &j->output);
    }
    return r;
}

static int try_command(struct run *run, struct guard_result *ret, struct err *reterr)
{
    struct job *j = run->job;
    int r;

    j->lock.terms = terms_of(run);
    r = (j->reports_output ? run_with_tail : start_command)(j, ret, reterr);
    j->lock.terms = (struct guard_terms){0};
    if (r == 0 && ret->has_timed_out) {
        text_printf(stderr, "decree: stopped %s after its timeout of %s\n", j->name,
            text_age((int64_t)j->section.timeout_ms).text);
    }
    if (r == 0 && ret->stopped[0] != '\0') {
        text_printf(
            stderr, "decree: stopped the background processes of %s: %s\n", j->name, ret->stopped);
    }
    return r;
}

static bool needs_retry(const struct run *run, const struct guard_result *result)
{
    if (result->cannot_start || result->was_asked_to_end) {
        return false;
    }
    return result->exit_code != 0 && run->n_retried < run->job->n_retries;
}

/* A host that takes this run over must know how many retries are left. */
static void count_retry(struct run *run)
{
    field_set_count(run->record, "retries", ++run->n_retried);
    store(run);
}

int once_run(struct job *j, struct guard_result *ret, struct err *reterr)
{
    json_auto_t *record = json_incref(json_array_get(j->runs, 0));
    struct run run = {j, record, .began_ms = (int64_t)clock_wall_ms(),
        .n_retried = field_count(record, "retries")};
    int pause_ms = PAUSE_MS_MIN, r;

    j->unstarted_token = 0;
    r = try_command(&run, ret, reterr);
    while (r == 0 && needs_retry(&run, ret)) {
        text_printf(stderr, "decree: %s has failed with %d; retry %d of %d follows in %s\n",
            j->name, ret->exit_code, (int)run.n_retried + 1, (int)j->n_retries,
            text_age(pause_ms).text);
        r = rpc_idle(j->lock.rpc, pause_ms);
        if (r == 0) {
            count_retry(&run);
            pause_ms = MIN(2 * pause_ms, (int)PAUSE_MS_MAX);
            r = try_command(&run, ret, reterr);
        }
    }
    if (r == 0) {
        record_end(&run, ret);
    } else if (r == RPC_INTERRUPTED && job_is_section(j)) {
        on_signal(&run);
    }
    return r;
}
