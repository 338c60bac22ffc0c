/* Notes the workers of each master, runs the command, and waits for new workers (master.h). The
 * verdict is the last line of the output.
 *
 * Where the helper cannot tell, it claims no failure: a script may reload its unit only under some
 * condition, and may as well replace the master. */
#include "reload_guard.h"

#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "master_log.h"
#include "stale_mount.h"
#include "subprocess.h"
#include "unit_kind.h"

#define VERDICT_LINE "\ndecree-reload "

enum { NOT_STARTED = 127 };

/* Each option has a value, and "--" ends them. */
enum option {
    OPTION_PIDFILE,
    OPTION_UNIT,
    OPTION_SPARE,
    OPTION_EXCUSE,
    OPTION_RESET,
    OPTION_REVIVE,
    OPTION_FILE,
    OPTIONS
};
static const char *const option_names[OPTIONS] = {
    "--pidfile", "--unit", "--spare", "--excuse", "--reset", "--revive", "--file"};
static const char *const verdict_names[RELOAD_VERDICTS] = {
    "unproven", "proven", "started", "unfinished", "spared", "rejected"};

/* ---- in the agent ---- */

static void add_option(
    struct str_list *words, enum option option, const char *const *values, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (words->n == 0) {
            LIST_ADD(words->items, words->n) = xstrdup(RELOAD_GUARD_WORD);
        }
        LIST_ADD(words->items, words->n) = xstrdup(option_names[option]);
        LIST_ADD(words->items, words->n) = xstrdup(values[i]);
    }
}

struct str_list reload_guard_words(const struct reload_guard *g, const struct unit_command *command)
{
    _cleanup_str_list_ struct str_list reloaded = {0}, named = {0};
    struct str_list words = {0};

    if (sd_booted() > 0) {
        unit_command_list(command, UNIT_MAY_RELOAD, &reloaded);
        unit_command_list(command, UNIT_GETS_JOB, &named);
    }
    if (g->pidfile != NULL) {
        add_option(&words, OPTION_PIDFILE, &g->pidfile, 1);
    } else {
        add_option(&words, OPTION_UNIT, reloaded.items, reloaded.n);
    }
    if (words.n > 0) {
        add_option(&words, OPTION_FILE, g->replaced.items, g->replaced.n);
    }
    if (g->spares_stopped && command->leaves_stopped) {
        add_option(&words, OPTION_EXCUSE, named.items, named.n);
    } else if (g->spares_stopped && !command->does_more) {
        add_option(&words, OPTION_SPARE, named.items, named.n);
    }
    /* After a reset, `try-restart` would take a failed unit for a stopped unit. */
    if (g->is_rollback && !command->leaves_stopped) {
        add_option(&words, OPTION_RESET, named.items, named.n);
    }
    for (size_t i = 0; i < reloaded.n; i++) {
        if (str_list_has(&g->ran, reloaded.items[i])) {
            add_option(&words, OPTION_REVIVE, &reloaded.items[i], 1);
        }
    }
    if (words.n > 0) {
        LIST_ADD(words.items, words.n) = xstrdup("--");
    }
    return words;
}

enum reload_verdict reload_guard_take_verdict(struct bytes *output, struct bytes *ret_cause)
{
    const uint8_t *end = output->len > 0 ? memrchr(output->data, '\n', output->len) : NULL;
    const size_t len = end != NULL ? (size_t)(end - output->data) : 0;
    struct bytes word;

    if (end == NULL || !bytes_starts_with(bytes_skip(*output, len), bytes_str(VERDICT_LINE))) {
        return RELOAD_UNPROVEN;
    }
    *ret_cause = bytes_skip(*output, len + strlen(VERDICT_LINE));
    word = bytes_cut(ret_cause, ' ');
    output->len = len;
    for (enum reload_verdict v = 0; v < RELOAD_VERDICTS; v++) {
        if (bytes_is(word, verdict_names[v])) {
            return v;
        }
    }
    return RELOAD_UNPROVEN;
}

const char *reload_guard_program_of(char *const *command)
{
    static const char *const programs[] = {"nginx", "haproxy"};

    for (size_t i = 0; command != NULL && i < ARRAY_SIZE(programs); i++) {
        _cleanup_free_ char *pattern =
            xasprintf("?(*[![:alnum:]_.])%s?(.service|.pid)?([![:alnum:]_./-]*)", programs[i]);

        for (char *const *word = command; *word != NULL; word++) {
            if (fnmatch(pattern, *word, FNM_EXTMATCH) == 0) {
                return programs[i];
            }
        }
    }
    return NULL;
}

/* ---- a master and its proof ---- */

struct proof {
    const char *pidfile;
    struct unit unit; /* unless there is a pidfile */
    uint64_t unit_changed_us;
    struct master master;
    struct master_log log;
};

static _noreturn_ void conclude(enum reload_verdict verdict, const char *cause)
{
    (void)fprintf(stderr, VERDICT_LINE "%s %s", verdict_names[verdict], cause);
    _exit(verdict == RELOAD_REJECTED ? 1 : 0);
}

static struct master find_master(const struct proof *p)
{
    return p->pidfile != NULL ? master_find_by_pidfile(p->pidfile) : master_find_by_unit(p->unit);
}

static uint64_t unit_changed_us(const struct proof *p)
{
    return unit_number(p->unit, OF_UNIT, "StateChangeTimestampMonotonic", 't');
}

static void begin_proof(struct proof *p)
{
    master_lock(&p->master);
    if (!master_note_workers(&p->master)) {
        return;
    }
    p->log = master_log_open(&p->master, p->unit.name);
    if (p->pidfile == NULL) {
        p->unit_changed_us = unit_changed_us(p);
    }
}

static int by_pid(const void *a, const void *b)
{
    return ((const struct proof *)a)->master.pid - ((const struct proof *)b)->master.pid;
}

/* The order prevents a deadlock, and a script may name a unit twice. Returns the new number. */
static size_t begin_proofs(struct proof *proofs, size_t n)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < n; i++) {
        proofs[i].master = find_master(&proofs[i]);
    }
    qsort(proofs, n, sizeof(*proofs), by_pid);
    for (size_t i = 0; i < n; i++) {
        if (proofs[i].master.kind == MASTER_NONE) {
            proofs[n_kept++] = proofs[i];
        } else if (i == 0 || by_pid(&proofs[i - 1], &proofs[i]) != 0) {
            begin_proof(&proofs[i]);
            proofs[n_kept++] = proofs[i];
        }
    }
    return n_kept;
}

static bool has_new_master(const struct proof *p)
{
    const struct master now = find_master(p);

    return now.kind != MASTER_NONE && now.pid != p->master.pid && master_is_younger(&now);
}

static _noreturn_ void reject(
    const struct proof *p, enum master_state state, struct str_list alerts)
{
    const char *deed = state == MASTER_GONE ? "exited during the reload" : "rejected the reload";

    for (size_t i = 0; i < alerts.n; i++) {
        (void)fprintf(stderr, "%s\n", alerts.items[i]);
    }
    conclude(RELOAD_REJECTED,
        xasprintf("%s %s%s", master_name(&p->master), deed,
            alerts.n > 0 ? "" : ": it has started no new workers; see its log"));
}

static enum reload_verdict end_proof(const struct proof *p)
{
    _cleanup_str_list_ struct str_list alerts = {0};
    enum master_state state;

    if (has_new_master(p)) {
        return RELOAD_STARTED;
    }
    if (p->master.n_workers == 0) {
        return RELOAD_UNPROVEN;
    }
    state = master_await(&p->master);
    if (state == MASTER_RENEWED) {
        return RELOAD_PROVEN;
    }
    if (has_new_master(p)) {
        return RELOAD_STARTED;
    }
    if (state == MASTER_LOADING) {
        return RELOAD_UNFINISHED;
    }
    if (p->pidfile == NULL && unit_changed_us(p) == p->unit_changed_us) {
        return RELOAD_UNPROVEN;
    }
    alerts = master_log_alerts(&p->log);
    if (state == MASTER_MIXED && alerts.n == 0) {
        return RELOAD_UNPROVEN;
    }
    reject(p, state, alerts);
}

static void reject_stale_mounts(const struct proof *p, const struct str_list *replaced)
{
    const struct master m = find_master(p);
    const char *path = m.kind != MASTER_NONE ? stale_mount_find(m.pid, replaced) : NULL;

    if (path != NULL) {
        conclude(RELOAD_REJECTED,
            xasprintf("%s still sees the old %s, since its container has this single file mounted; "
                      "mount the directory",
                master_name(&m), path));
    }
}

/* ---- the helper ---- */

static bool are_stopped(sd_bus *bus, const struct str_list *names)
{
    for (size_t i = 0; i < names->n; i++) {
        if (!unit_is_stopped_daemon((struct unit){bus, names->items[i]})) {
            return false;
        }
    }
    return names->n > 0;
}

/* A bad file may have ended the program, and a reload starts nothing. The reload still follows, so
 * the new process first gets a second in which to set up its signals. */
static void revive(struct unit u)
{
    struct unit_request job = {.unit = u.name, .method = "StartUnit"};

    if (!unit_has_ended(u) || unit_may_end(u)) {
        return;
    }
    unit_reset_failed(u);
    (void)unit_run_jobs(u.bus, &job, 1, UINT64_MAX, NULL);
    (void)unit_stays_active(u);
}

static void on_terminate(int number _unused_) {}

/* Returns only after a success. The command gets SIGTERM too, and needs its time to exit. */
static void run_command(char *const *command, bool is_excused)
{
    int status;

    (void)signal(SIGTERM, on_terminate);
    status = subprocess_run((const char *const *)command, NULL, NULL);
    (void)signal(SIGTERM, SIG_DFL);
    if (status != 0 && is_excused) { /* a stopped unit cannot reload */
        conclude(RELOAD_SPARED, "");
    }
    if (status < 0) {
        (void)fprintf(stderr, "could not be started: %s: %s", command[0], strerror(-status));
        _exit(NOT_STARTED);
    }
    if (WIFSIGNALED(status)) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)raise(WTERMSIG(status));
    }
    if (status != 0) {
        _exit(MAX(WEXITSTATUS(status), 1));
    }
}

/* Returns the command. */
static char *const *read_options(char *const *words, struct str_list options[OPTIONS])
{
    for (; words[0] != NULL && words[1] != NULL; words += 2) {
        const int option = names_find(option_names, OPTIONS, words[0]);

        if (option < 0) {
            return words + 1;
        }
        LIST_ADD(options[option].items, options[option].n) = words[1];
    }
    manager_give_up(RELOAD_GUARD_WORD " needs a command");
}

void reload_guard_main(char *const *words)
{
    struct str_list options[OPTIONS] = {0};
    char *const *command = read_options(words, options);
    struct proof *proofs = xcalloc(options[OPTION_UNIT].n + 1, sizeof(*proofs));
    enum reload_verdict verdict = RELOAD_UNPROVEN;
    sd_bus *bus = NULL;
    bool is_excused = false;
    size_t n = 0;

    if (sd_booted() > 0 && manager_open(&bus) == 0) {
        for (size_t i = 0; i < options[OPTION_REVIVE].n; i++) {
            revive((struct unit){bus, options[OPTION_REVIVE].items[i]});
        }
        if (are_stopped(bus, &options[OPTION_SPARE])) {
            conclude(RELOAD_SPARED, "");
        }
        is_excused = are_stopped(bus, &options[OPTION_EXCUSE]);
        for (size_t i = 0; i < options[OPTION_RESET].n; i++) {
            unit_reset_failed((struct unit){bus, options[OPTION_RESET].items[i]});
        }
        for (; n < options[OPTION_UNIT].n; n++) {
            proofs[n].unit = (struct unit){bus, options[OPTION_UNIT].items[n]};
        }
    }
    if (options[OPTION_PIDFILE].n > 0) {
        proofs[n++].pidfile = options[OPTION_PIDFILE].items[0];
    }
    n = begin_proofs(proofs, n);
    run_command(command, is_excused);
    for (size_t i = 0; i < n; i++) {
        const enum reload_verdict found = end_proof(&proofs[i]);

        reject_stale_mounts(&proofs[i], &options[OPTION_FILE]);
        verdict = MAX(verdict, found);
    }
    conclude(is_excused ? RELOAD_SPARED : verdict, "");
}
