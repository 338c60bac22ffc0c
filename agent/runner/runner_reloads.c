/* Makes the program load its new files. The reloads of a change run in their order, each under a
 * guard that checks whether the reload has taken effect (reload_guard.h). For live keys, `update`
 * may take the place of the service's own reload. */
#include <inttypes.h>

#include "argv.h"
#include "change_undo.h"
#include "clock.h"
#include "log.h"
#include "runner_impl.h"
#include "service_facts.h"
#include "unit_helper.h"

/* A rollback normally uses the commands of the previous definition. Returns true if there are
 * none, so that the rollback tries the commands of the undone version, and ignores their
 * failure. A hook of `keys` is never borrowed, since it would lack its keys. */
static bool borrows_reload(const struct runner *r)
{
    const struct change *undone = r->terms.undone;

    if (undone == NULL || service_is_told(r->s)) {
        return false;
    }
    return undone->s == NULL || service_file_for(undone->s, PURPOSE_KEYS) == NULL;
}

static const struct reload *current(const struct runner *r)
{
    return &r->reloads.list[r->reloads.next - 1];
}

static bool is_of_service(const struct runner *r, const struct reload *x)
{
    return argv_equal(x->command->argv, r->s->reload.argv);
}

/* ---- results ---- */

static void note_missing_proof(struct runner *r)
{
    const struct service *s = r->s;
    const char *program = service_proxy_program(s);
    struct str_list *gaps = &r->evidence.gaps;

    if (service_verifies_stamp(s) || s->reload.units.restarts) {
        return;
    }
    if (s->proxy.pidfile != NULL) {
        LIST_ADD(gaps->items, gaps->n) =
            xstrdup("nothing proves the reload, since pidfile names no master of nginx or HAProxy");
    } else if (program != NULL) {
        LIST_ADD(gaps->items, gaps->n) =
            xasprintf("nothing proves that %s has loaded the files. Use reload = "
                      "systemd:reload-or-restart %s, or name its master with pidfile = /run/%s.pid",
                program, program, program);
    }
}

static void note_unproven_units(struct runner *r, char *lines)
{
    struct str_list *gaps = &r->evidence.gaps;

    while (lines != NULL && lines[0] != '\0') {
        const char *line = strsep(&lines, "\n");

        log_info("%s service=%s", line, r->s->name);
        if (!r->terms.policy.is_live_only) {
            LIST_ADD(gaps->items, gaps->n) = xstrdup(line);
        }
    }
}

static void count_reload(struct runner_updates *u, const char *service)
{
    u->counts.of[u->job.outcome]++;
    if (u->job.outcome != UPDATE_NOT_LIVE) {
        log_info("the update has become a reload: %s service=%s", u->job.cause, service);
        free(u->why_reloaded);
        u->why_reloaded = xstrdup(u->job.cause);
    }
}

static void note_own_reload(struct runner *r, const struct service_command *c)
{
    r->evidence.is_proven = c->verdict == RELOAD_PROVEN;
    if (c->ok && c->verdict == RELOAD_UNPROVEN && !r->terms.policy.is_live_only) {
        note_missing_proof(r);
    }
    if (c->verdict == RELOAD_UNFINISHED) {
        str_list_put(&r->evidence.gaps,
            "nothing proves the reload, since the program was still loading after two minutes");
    }
    if (r->s->proxy.socket != NULL) {
        count_reload(&r->updates, r->s->name);
    }
}

static void log_success(struct runner *r, const char *deed, uint64_t took_ms)
{
    log_info("%s%s service=%s rev=%" PRId64 " took_ms=%" PRIu64, deed,
        r->reloads.is_back ? " with the previous files" : "", r->s->name, r->cycle.revision,
        took_ms);
    r->times.reloaded_ms = clock_wall_ms();
}

/* ---- commands ---- */

static void start_next(struct runner *r);

/* Returns whether the next command runs even if the current command fails. In some changes, such as
 * the removal of a service, a failure is ignored anyway. Their remaining commands still run if
 * tasks for units are pending, since only the last step completes these tasks. */
static bool may_fail(const struct runner *r)
{
    const bool is_ignored = runner_is_retired(r) || runner_is_off(r) || borrows_reload(r);

    return current(r)->may_fail || (is_ignored && r->units.has_tasks);
}

static bool has_next(const struct runner *r)
{
    const struct reloads *all = &r->reloads;

    if (all->next == all->n) {
        return false;
    }
    return all->list[all->next].command != &r->units.judge || runner_needs_unit_judge(r);
}

/* Records which stopped units the command has left alone, and whether it may have reached a
 * program. A script may reload other programs even if its units are stopped. */
static void note_effect(struct runner *r, const struct service_command *c)
{
    const struct command *command = current(r)->command;

    if (c->verdict == RELOAD_SPARED) {
        unit_command_list(&command->units, UNIT_GETS_JOB, &r->units.spared);
    }
    if (command != &r->units.note && (!c->found_stopped || command->units.does_more)) {
        r->reloads.has_run = true;
    }
    r->reloads.found_stopped = c->found_stopped;
}

/* Returns whether this round has left a stopped unit of this command alone. A repeated reload
 * and a rollback must not start the unit either. */
static bool was_spared(const struct runner *r, const struct unit_command *command)
{
    for (size_t i = 0; i < command->n; i++) {
        if (str_list_has(&r->units.spared, command->uses[i].unit)) {
            return true;
        }
    }
    return false;
}

static void on_reload(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);
    struct cycle_event e = runner_command_event(c);

    r->hook = key_memory_end(r->hook, c->ok && !c->found_stopped);
    r->reloads.took_ms += c->took_ms;
    if (current(r)->command == &r->s->restart) {
        r->restart = c->ok ? RESTART_DONE : RESTART_NOT_DONE;
    }
    if (is_of_service(r, current(r)) && !c->found_stopped) {
        note_own_reload(r, c);
    }
    if (current(r)->command == &r->units.judge) {
        note_unproven_units(r, c->remarks);
    } else {
        note_effect(r, c);
    }
    if (unit_helper_is_named(current(r)->command->argv[0])) {
        runner_find_unit_tasks(r);
    }
    if (has_next(r) && (c->ok || may_fail(r))) {
        start_next(r);
        return;
    }
    if (r->cycle.attempt.state == ATTEMPT_STARTING_UNITS) {
        log_info("%s service=%s", c->ok ? "its units run again" : c->error, r->s->name);
    } else if (c->verdict == RELOAD_SPARED) {
        log_info("left its stopped unit alone service=%s", r->s->name);
    } else if (c->ok) {
        log_success(r, r->terms.policy.is_restart ? "restarted" : "reloaded", r->reloads.took_ms);
    }
    e.ok = e.ok || borrows_reload(r);
    e.command.found_stopped = e.ok && r->reloads.found_stopped;
    e.command.has_run = r->reloads.has_run;
    e.command.is_proven = r->evidence.is_proven;
    runner_take(r, e);
}

static struct str_list replaced_files(const struct runner *r)
{
    const struct change *c = &r->job.change;
    struct str_list paths = {0};

    for (size_t i = 0; i < c->n && paths.n < RELOAD_GUARD_FILES_MAX; i++) {
        if (c->files[i].kind == CHANGE_REPLACE && !r->reloads.is_back) {
            str_list_put(&paths, c->files[i].dest);
        }
    }
    return paths;
}

/* hook_directory is NULL unless the command is the hook of `keys`. */
static void run_command(struct runner *r, const char *hook_directory)
{
    _cleanup_str_list_ struct str_list replaced = replaced_files(r);
    const struct reload *x = current(r);
    const struct reload_guard guard = {.pidfile = is_of_service(r, x) ? r->s->proxy.pidfile : NULL,
        .spares_stopped = r->reloads.is_live || was_spared(r, &x->command->units),
        .is_rollback = r->reloads.is_back,
        .ran = r->reloads.is_back ? r->units.changed : (struct str_list){0},
        .replaced = replaced};

    r->command.guard = &guard;
    r->command.hook_directory = hook_directory;
    r->command.input_fd = hook_directory != NULL ? r->hook->lock_fd : 0;
    service_command_start(&r->command, r->s, x->command, NULL, x->dest, NULL, on_reload);
    r->command.guard = NULL;
    r->command.hook_directory = NULL;
    r->command.input_fd = 0;
}

/* ---- the hook of `keys` ---- */

enum { EARLIER_HOOK_MS = 5 * 60 * 1000 };

static void start_command(struct runner *r);

static void on_earlier_hook(struct service_command *c)
{
    if (c->ok) {
        start_command(container_of(c, struct runner, command));
    } else {
        on_reload(c);
    }
}

static void await_earlier_hook(struct runner *r, char *directory)
{
    static char word[] = KEY_MEMORY_WAIT_WORD;
    _cleanup_free_ char *agent = service_command_helper("decreed-agent");
    const uint64_t limit_ms =
        r->s->reload.timeout_ms != 0 ? r->s->reload.timeout_ms : EARLIER_HOOK_MS;
    _cleanup_free_ char *seconds = xasprintf("%" PRIu64, (limit_ms + 999) / 1000);
    const struct command wait = {.argv = (char *[]){agent, word, directory, seconds, NULL}};

    log_info("waits for the hook of the last agent service=%s", r->s->name);
    service_command_start(&r->command, r->s, &wait, NULL, NULL, NULL, on_earlier_hook);
}

static void start_hook(struct runner *r, const struct service_file *keys)
{
    const int state_dir_len = (int)(keys->dirs.from - strlen(STATE_GENERATED));
    _cleanup_free_ char *directory =
        xasprintf("%.*s" STATE_HOOKS "/%s", state_dir_len, keys->dest, r->s->name);
    const int rc =
        key_memory_begin((struct key_run){directory, keys->dest, r->s->reload.argv}, &r->hook);

    if (rc == 0) {
        run_command(r, directory);
    } else if (rc == -EWOULDBLOCK) {
        await_earlier_hook(r, directory);
    } else {
        service_command_fail(&r->command, r->s, directory, rc, on_reload);
    }
}

/* Starts the current command. The hook of `keys` gets its keys, unless the service is removed or
 * switched off: then the command only tells the program that its files are gone. */
static void start_command(struct runner *r)
{
    const struct service_file *keys = service_file_for(r->s, PURPOSE_KEYS);

    if (keys != NULL && is_of_service(r, current(r)) && !runner_is_retired(r) &&
        !runner_is_off(r)) {
        start_hook(r, keys);
    } else {
        run_command(r, NULL);
    }
}

/* ---- their order ---- */

static void on_update(struct proxy_update *u)
{
    struct runner *r = container_of(u, struct runner, updates.job);

    if (u->outcome != UPDATE_DONE) {
        start_command(r);
        return;
    }
    r->updates.counts.of[UPDATE_DONE]++;
    log_info("updated without a reload service=%s rev=%" PRId64, r->s->name, r->cycle.revision);
    if (has_next(r)) {
        start_next(r);
    } else {
        runner_take(r, (struct cycle_event){.kind = EVENT_DONE, .ok = true});
    }
}

static bool start_update(struct runner *r)
{
    struct proxy_update *u = &r->updates.job;

    u->loop = r->command.loop;
    u->done = on_update;
    u->outcome = UPDATE_NOT_LIVE;
    if (r->s->proxy.socket == NULL || !r->reloads.is_live) {
        return false;
    }
    return is_of_service(r, current(r)) && proxy_update_start(u, &r->job.change);
}

static void start_next(struct runner *r)
{
    r->reloads.next++;
    if (current(r)->command == &r->units.judge) {
        runner_begin_grace(r);
    }
    if (!start_update(r)) {
        start_command(r);
    }
}

/* A removed service reloads only to tell its program that its files are gone. Without file
 * sections it had no such files, and skips the reload. */
static bool has_nothing_to_tell(const struct runner *r)
{
    return runner_is_retired(r) && service_file_for(r->s, PURPOSE_SECTION) == NULL;
}

static void choose_reloads(struct runner *r, const struct cycle_action *a)
{
    struct change *undone = r->terms.undone;

    if (a->work == WORK_START_UNITS || has_nothing_to_tell(r)) {
        reloads_deinit(&r->reloads);
        r->reloads.is_live = a->is_live;
    } else if (r->terms.policy.is_restart) {
        reloads_deinit(&r->reloads);
        LIST_ADD(r->reloads.list, r->reloads.n) = (struct reload){.command = &r->s->restart};
        r->restart = RESTART_UNKNOWN;
    } else if (undone != NULL) {
        change_undo_add(undone, &r->job.change, a->is_back);
        reloads_choose(&r->reloads, undone, borrows_reload(r) ? undone->s : r->s, true);
    } else {
        reloads_choose(&r->reloads, &r->job.change, r->s, a->is_back);
        r->reloads.is_live = a->is_live;
    }
}

bool runner_start_reload(struct runner *r, const struct cycle_action *a)
{
    choose_reloads(r, a);
    runner_add_restarts(r);
    runner_add_unit_steps(r);
    if (!r->terms.policy.is_live_only) {
        /* A reload for live keys keeps the evidence, since the turn still needs it for the
         * version. */
        runner_clear_evidence(r);
    }
    r->command.stamp = r->stamp;
    r->command.request.is_back = r->reloads.is_back;
    if (!r->reloads.is_back) {
        r->times.tried_ms = clock_wall_ms();
    }
    if (r->reloads.n > 0) {
        start_next(r);
    }
    return r->reloads.n > 0;
}

void runner_clear_evidence(struct runner *r)
{
    str_list_deinit(&r->evidence.gaps);
    str_list_deinit(&r->evidence.closed_gaps);
    r->evidence = (struct reload_evidence){0};
}

const struct reload_evidence *runner_evidence(const struct runner *r)
{
    return &r->evidence;
}

void runner_deinit_reloads(struct runner *r)
{
    r->hook = key_memory_leave(r->hook);
    runner_clear_evidence(r);
    reloads_deinit(&r->reloads);
    runner_deinit_restarts(r);
    proxy_update_deinit(&r->updates.job);
    free(r->updates.why_reloaded);
}
