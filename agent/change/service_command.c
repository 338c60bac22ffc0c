#include "service_command.h"

#include <errno.h>

#include "argv.h"
#include "file.h"
#include "foreign_path.h"
#include "key_memory.h"
#include "log.h"
#include "manager.h"
#include "outside.h"
#include "replace.h"
#include "service_impl.h"
#include "unit_helper.h"
#include "unit_job.h"

/* ---- the result ---- */

/* Our own words contain no secrets. */
static bool has_own_words(const struct service_command *c)
{
    if (c->verdict == RELOAD_REJECTED) {
        return false;
    }
    return c->is_impossible || c->has_no_result || c->is_job;
}

/* A relative path has its own remedy, and a setup has the words of its shell. */
static bool lacks_program(const struct service_command *c, const struct hook_result *r)
{
    enum { NOT_FOUND = 127 }; /* from a shell, and from each helper */

    if (c->is_setup) {
        return false;
    }
    if (r->outcome == HOOK_NOT_STARTED && r->code == -ENOENT) {
        return r->program[0] == '/' || strchr(r->program, '/') == NULL;
    }
    return r->outcome == HOOK_EXITED && r->code == NOT_FOUND;
}

/* The reason may outlast a secret in it, so the mask comes at once. The planner has its own. */
static void append_reported(
    const struct service_command *c, struct bytes output, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf masked = {0};

    if (c->mask != NULL && !c->is_plan) {
        c->mask(c->mask_data, output, &masked);
        output = strbuf_bytes(&masked);
    }
    strbuf_append(out, output.data, MIN(output.len, (size_t)SERVICE_COMMAND_TEXT_MAX));
}

static char *describe(struct service_command *c, const struct hook_result *r, struct bytes cause)
{
    _cleanup_free_ char *name = xasprintf("%s%s", c->s->name, c->is_plan ? ".plan" : "");
    struct strbuf text = {0};
    struct bytes output = r->output;
    int rc;

    while (output.len > 0 && strchr(" \t\r\n", output.data[output.len - 1]) != NULL) {
        output.len--;
    }
    if (has_own_words(c) && r->outcome == HOOK_EXITED) {
        size_t skip = c->is_impossible ? strlen(TRIAL_IMPOSSIBLE_TEXT) : 0;

        strbuf_append(&text, output.data + skip, output.len - skip);
        return strbuf_take_cstr(&text);
    }
    if (c->verdict == RELOAD_REJECTED) {
        strbuf_append_bytes(&text, cause);
    } else {
        hook_describe(r, &text);
    }
    if (lacks_program(c, r)) {
        strbuf_append_str(&text, " (a missing program can come from a setup)");
    }
    if (c->paths != NULL) {
        foreign_path_explain(c->paths, c->s->name, output, &text);
    }
    if (output.len == 0 || c->output_fd < 0) {
        return strbuf_take_cstr(&text);
    }
    if (c->s->reports_output) {
        strbuf_append_str(&text, ": ");
        append_reported(c, output, &text);
    }
    if (c->s->reports_output && !c->is_plan) { /* the answer to a plan has no output */
        return strbuf_take_cstr(&text);
    }
    rc = file_write_at(c->output_fd, name, r->output);
    if (rc == 0) {
        c->output_path = xasprintf("%s/output/%s", c->state_dir, name);
    } else {
        log_warn("cannot write the output of a command to %s/output/%s: %s", c->state_dir, name,
            strerror(-rc));
    }
    return strbuf_take_cstr(&text);
}

/* Without /proc, the agent cannot run itself. */
static bool is_impossible(const struct service_command *c, const struct hook_result *r)
{
    return c->trial != NULL &&
        ((r->outcome == HOOK_NOT_STARTED && r->code == -ENOENT) ||
            (r->outcome == HOOK_EXITED && r->code == TRIAL_IMPOSSIBLE &&
                bytes_starts_with(r->output, bytes_str(TRIAL_IMPOSSIBLE_TEXT))));
}

/* A program that has not started yet counts as a stopped unit does. */
static void on_program(struct program_request *request, enum program_answer answer)
{
    struct service_command *c = container_of(request, struct service_command, request);

    c->awaits_program = c->timed_out = c->has_no_result = c->is_impossible = false;
    c->ok = answer != PROGRAM_DIED;
    c->found_stopped = answer == PROGRAM_NOT_RUNNING;
    free(c->error);
    c->error =
        c->ok ? NULL : xasprintf("the program ended with code %d", program_exit_code(c->program));
    c->done(c);
}

static void ask_program(struct service_command *c, bool only_watches)
{
    c->awaits_program = true;
    c->request.only_watches = only_watches;
    c->request.done = on_program;
    program_tell(c->program, &c->request);
}

static bool cut_ending(struct bytes *text, struct bytes ending)
{
    if (text->len < ending.len || !bytes_eq(bytes_skip(*text, text->len - ending.len), ending)) {
        return false;
    }
    text->len -= ending.len;
    return true;
}

static void on_hook(void *data, const struct hook_result *whole)
{
    struct service_command *c = data;
    struct hook_result result = *whole, *r = &result;
    struct bytes cause = {0};

    if (c->has_guard) {
        c->verdict = reload_guard_take_verdict(&r->output, &cause);
    }
    c->is_blind = c->trial != NULL && (cut_ending(&r->output, bytes_str(TRIAL_UNREAD_TEXT)) || r->output_cut);
    c->running = NULL;
    c->ok = hook_ok(r);
    c->timed_out = r->outcome == HOOK_TIMED_OUT;
    c->is_impossible = is_impossible(c, r);
    c->has_no_result = r->outcome == HOOK_EXITED && r->code == MANAGER_NO_RESULT &&
        bytes_starts_with(r->output, bytes_str(MANAGER_NO_RESULT_TEXT));
    c->found_stopped = c->ok && c->is_job && bytes_eq(r->output, bytes_str(UNIT_JOB_STOPPED_TEXT));
    c->found_stopped = c->found_stopped || c->verdict == RELOAD_SPARED;
    c->took_ms = r->took_ms;
    if (((c->ok && c->is_job) || c->is_plan) && r->output.len > 0) {
        c->remarks = xstrndup((const char *)r->output.data, r->output.len);
    }
    free(c->error);
    c->error = c->ok ? NULL : describe(c, r, cause);
    if (c->program != NULL && c->is_reload && (c->ok || program_recovers(c->program))) {
        ask_program(c, !c->always_signals || !c->ok);
    } else {
        c->done(c);
    }
}

/* ---- the command line ---- */

char *service_command_helper(const char *name)
{
    _cleanup_free_ char *path = program_path(name);

    return path[0] == '/' ? TAKE_PTR(path) : xstrdup("/proc/self/exe");
}

/* No service has the placeholder, so verify fails with files of an unknown stamp. */
static const char *stamp_of(const struct service_command *c)
{
    return c->stamp.text[0] != '\0' ? c->stamp.text : SERVICE_STAMP_PLACEHOLDER;
}

static const char *mode_of_units(const struct reload_guard *guard)
{
    if (guard != NULL && guard->is_rollback) {
        return UNITS_BACK;
    }
    return guard != NULL && guard->spares_stopped ? UNITS_LIVE : UNITS_ALL;
}

/* The arguments of unit_helper.h. */
static struct str_list words_of_units(const struct service_command *c)
{
    char *state_dir = realpath(c->state_dir, NULL);
    struct str_list words = {0};

    LIST_ADD(words.items, words.n) = state_dir != NULL ? state_dir : xstrdup(c->state_dir);
    LIST_ADD(words.items, words.n) = xstrdup(c->s->name);
    LIST_ADD(words.items, words.n) = xstrdup(mode_of_units(c->guard));
    for (size_t i = 0; i < c->s->n_files; i++) {
        if (c->s->files[i].unit != NULL) {
            LIST_ADD(words.items, words.n) = xstrdup(c->s->files[i].dest);
        }
    }
    if (c->named_units != NULL) {
        str_list_put_all(&words, c->named_units);
    }
    return words;
}

static void add_words(char ***argv, size_t *n, const struct str_list *words)
{
    for (size_t i = 0; i < words->n; i++) {
        LIST_ADD(*argv, *n) = xstrdup(words->items[i]);
    }
}

/* The words of the command, after the words of the helpers that it needs. */
static char **make_argv(const struct service_command *c, const struct command *command,
    const struct str_list *guard, const char *src, const char *dest)
{
    char **argv = NULL;
    size_t n = 0;

    /* A job too: it may still wait for its result when the agent stops. */
    if (c->is_sandboxed && !c->only_asks) {
        LIST_ADD(argv, n) = service_command_helper("decreed-agent");
        LIST_ADD(argv, n) = xstrdup(OUTSIDE_PROXY_WORD);
        LIST_ADD(argv, n) = xasprintf("%" PRIu64, command->timeout_ms);
    }
    if (guard->n > 0) {
        LIST_ADD(argv, n) = service_command_helper("decreed-trial");
        add_words(&argv, &n, guard);
    }
    if (c->trial != NULL) {
        LIST_ADD(argv, n) = service_command_helper("decreed-trial");
        LIST_ADD(argv, n) = xstrdup(TRIAL_WORD);
    }
    if (c->is_job || unit_helper_is_named(command->argv[0])) {
        LIST_ADD(argv, n) = service_command_helper("decreed-agent");
    }
    for (char *const *words = command->argv; *words != NULL; words++) {
        _cleanup_free_ char *text =
            c->s->has_stamp ? text_replace(*words, SERVICE_STAMP, stamp_of(c)) : xstrdup(*words);
        struct strbuf word = {0};

        if (src == NULL && dest != NULL) {
            _cleanup_free_ char *filled = text_replace(text, SERVICE_DEST, dest);

            strbuf_append_str(&word, filled);
        } else if (src == NULL || strstr(text, "{{") == NULL) {
            strbuf_append_str(&word, text);
        } else { /* was tried when the configuration was read */
            (void)command_expand(text, src, dest, &word, NULL);
        }
        LIST_ADD(argv, n) = strbuf_take_cstr(&word);
    }
    if (unit_helper_is_named(command->argv[0])) {
        _cleanup_str_list_ struct str_list words = words_of_units(c);

        add_words(&argv, &n, &words);
    }
    LIST_ADD(argv, n) = NULL;
    return argv;
}

/* The list ends with NULL. */
static struct str_list make_env(const struct service_command *c, const char *src, const char *dest)
{
    const struct service_file *keys = service_file_for(c->s, PURPOSE_KEYS);
    struct str_list env = {0};

    if (c->s->has_stamp) {
        LIST_ADD(env.items, env.n) = xasprintf("DECREE_STAMP=%s", stamp_of(c));
    }
    LIST_ADD(env.items, env.n) = xasprintf("DECREE_SERVICE=%s", c->s->name);
    if (dest != NULL) {
        LIST_ADD(env.items, env.n) = xasprintf("DECREE_DEST=%s", dest);
    }
    if (src != NULL) {
        LIST_ADD(env.items, env.n) = xasprintf("DECREE_SRC=%s", src);
    }
    if (c->hook_directory != NULL) {
        LIST_ADD(env.items, env.n) =
            xasprintf("DECREE_VALUES=%s/" KEY_MEMORY_VALUES, c->hook_directory);
        LIST_ADD(env.items, env.n) =
            xasprintf("DECREE_CHANGED=%s/" KEY_MEMORY_CHANGED, c->hook_directory);
    } else if (keys != NULL) {
        LIST_ADD(env.items, env.n) = xasprintf("DECREE_VALUES=%s", keys->dest);
    }
    LIST_ADD(env.items, env.n) = NULL;
    return env;
}

static bool is_job(const char *word)
{
    return unit_job_is_named(word) || (unit_helper_is_named(word) && strcmp(word, UNITS_CHECK) != 0);
}

void service_command_start(struct service_command *c, const struct service *s,
    const struct command *command, const char *src, const char *dest, const struct trial *trial,
    void (*done)(struct service_command *c))
{
    _cleanup_str_list_ struct str_list env = {0};
    _cleanup_close_ int list = trial != NULL ? trial_list(trial) : -1;
    struct hook_spec spec = {.inherits = s->is_confd,
        .in_fd = MAX(list, c->input_fd), /* without a list the trial says so, and fails */
        .timeout_ms = command->timeout_ms,
        .grace_ms = c->is_sandboxed ? OUTSIDE_GRACE_MS : HOOK_GRACE_MS};
    _cleanup_str_list_ struct str_list guard = {0};
    char **argv;

    decree_assert(c->running == NULL && command->argv != NULL);
    service_command_deinit(c);
    c->s = service_ref(s);
    c->only_asks = unit_job_only_asks(command->argv) || unit_helper_stays_inside(command->argv[0]);
    if (c->guard != NULL) {
        guard = reload_guard_words(c->guard, &command->units);
    }
    c->has_guard = guard.n > 0;
    c->verdict = RELOAD_UNPROVEN;
    c->trial = trial;
    c->done = done;
    c->is_reload = command->argv == s->reload.argv;
    if (c->program != NULL &&
        (strcmp(command->argv[0], SERVICE_COMMAND_PROGRAM) == 0 ||
            (command->argv == s->verify.argv && program_is_unstarted(c->program)))) {
        c->took_ms = 0;
        ask_program(c, false);
        return;
    }
    c->is_job = is_job(command->argv[0]);
    argv = make_argv(c, command, &guard, src, dest);
    env = make_env(c, src, dest);
    spec.argv = (const char *const *)argv;
    spec.env = (const char *const *)env.items;
    c->running = hook_start(c->loop, &spec, on_hook, c);
    argv_free(argv);
}

void service_command_start_helper(struct service_command *c, const struct service *s, const char *verb, uint64_t timeout_ms, void (*done)(struct service_command *c))
{
    _cleanup_free_ char *word = xstrdup(verb);
    const struct command command = {(char *[]){word, NULL}, .timeout_ms = timeout_ms};

    service_command_start(c, s, &command, NULL, NULL, NULL, done);
}

void service_command_fail(struct service_command *c, const struct service *s, const char *path,
    int error, void (*done)(struct service_command *c))
{
    service_command_deinit(c);
    c->s = service_ref(s);
    c->is_job = c->is_reload = c->has_guard = c->only_asks = false;
    c->verdict = RELOAD_UNPROVEN;
    c->trial = NULL;
    c->done = done;
    c->running = hook_start(c->loop,
        &(struct hook_spec){.argv = (const char *const[]){path, NULL}, .error = error}, on_hook, c);
}

void service_command_start_probe(struct service_command *c, const struct service *s,
    const struct page_probe_spec *spec, void (*done)(struct service_command *c))
{
    service_command_deinit(c);
    c->s = service_ref(s);
    c->only_asks = c->has_no_result = c->found_stopped = false;
    c->done = done;
    c->probe = page_probe_start(spec);
}

void service_command_end_probe(struct service_command *c, struct pages_verdict verdict)
{
    c->probe = NULL;
    c->ok = verdict.ok;
    c->timed_out = !verdict.ok && verdict.has_hung;
    c->has_bad_page = verdict.cause != NULL;
    c->error = verdict.cause;
    c->done(c);
}

bool service_command_is_running(const struct service_command *c)
{
    return c->running != NULL || c->probe != NULL;
}

static const char *failed_unit(const struct service_command *c)
{
    const char *mark = c->is_job && c->error != NULL ? strstr(c->error, MANAGER_FAILED_UNIT_TEXT) : NULL;
    const char *unit = mark != NULL ? mark + strlen(MANAGER_FAILED_UNIT_TEXT) : "";

    return unit_job_is_unit_name(unit) ? unit : NULL;
}

struct reason service_command_reason(const struct service_command *c)
{
    return (struct reason){.cause = c->found_stopped ? UNIT_JOB_STOPPED_TEXT : c->error,
        .output_path = c->output_path,
        .unit = failed_unit(c)};
}

/* systemd ends a job when the unit is ready. If the unit is not active afterwards, further tries
 * would only keep it down for longer. */
bool service_command_is_final(const struct service_command *c, const struct service *s)
{
    const bool awaits_job =
        s->reload.argv != NULL ? unit_job_is_named(s->reload.argv[0]) : service_owns_units(s);

    if (awaits_job && c->only_asks && !c->has_no_result) {
        return true;
    }
    return c->program != NULL && program_recovers(c->program);
}

void service_command_cancel(struct service_command *c)
{
    if (c->running != NULL) {
        hook_cancel(c->running);
    }
    if (c->probe != NULL) {
        page_probe_cancel(c->probe);
    }
}

void service_command_abandon(struct service_command *c)
{
    if (c->awaits_program) {
        c->awaits_program = false;
        list_del(&c->request.link);
    }
    if (c->running != NULL) {
        hook_abandon(c->running);
        c->running = NULL;
    }
}

void service_command_deinit(struct service_command *c)
{
    decree_assert(!service_command_is_running(c));
    c->has_bad_page = false;
    free(c->error);
    c->error = NULL;
    free(TAKE_PTR(c->output_path));
    free(TAKE_PTR(c->remarks));
    c->s = service_free(c->s);
}
