/* Runs the scenarios in cycle/ against cycle_step. Each line has an event, an arrow, and the work
 * that the cycle asks for. A change of the service's state follows in brackets.
 *
 *     test_cycle_scenarios [FILE...]    CYCLE_REWRITE=1 writes the actual work into the files
 *
 *   given WORD...    facts about the service, from now on; see take_fact
 *   ok WORD...       the last work has succeeded; see take_detail
 *   fail WORD...     it has failed
 *   timer            the clock moves on to the deadline of the cycle
 *   pass MS          time passes during the work
 *
 * The table `events` has the other events. verify_timeout is 10 s. */
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>

#include "cycle.h"
#include "file.h"

enum {
    VERIFY_TIMEOUT_MS = 10 * 1000,
    SECOND_VERIFY_MS = 1000,
    SETTLE_MS = 5000,
    SCENARIO_BYTES_MAX = 64 * 1024
};

struct scenario {
    struct cycle cycle;
    struct cycle_facts facts;
    struct inputs *values; /* owned */
    struct strbuf trace;
};

struct flag {
    const char *word;
    bool *value;
};

static const char *const events[] = {[EVENT_WAKE] = "wake",
    [EVENT_RETRY] = "retry",
    [EVENT_TIMER] = "timer",
    [EVENT_DONE] = "ok",
    [EVENT_OBSOLETE] = "obsolete",
    [EVENT_RECHECKED] = "rechecked",
    [EVENT_CLAIM] = "claim",
    [EVENT_GO] = "go",
    [EVENT_LOST] = "lost",
    [EVENT_SWAP] = "swap",
    [EVENT_INTERRUPT] = "interrupt",
    [EVENT_CRASH] = "crash",
    [EVENT_STOP] = "stop"};

static const char *const works[] = {"wait", "read", "render", "stage", "check", "check again",
    "check the present files", "check the instance", "verify", "stop units", "start units", "swap",
    "drain", "yield", "reload", "return", "accept", "keep", "restore", "refuse", "reapply", "end"};
static_assert(ARRAY_SIZE(works) == WORK_END + 1, "each work has a name");

/* ---- events ---- */

static int find_word(const char *const *words, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++) {
        if (words[i] != NULL && strcmp(words[i], word) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static void set_flag(const struct flag *flags, const char *word)
{
    for (; flags->word != NULL; flags++) {
        if (strcmp(flags->word, word) == 0) {
            *flags->value = true;
            return;
        }
    }
    decree_fatal("a scenario has the unknown word \"%s\"", word);
}

static void take_fact(struct cycle_facts *f, const char *word)
{
    const struct flag flags[] = {{"check", &f->has_check}, {"reload", &f->has_reload},
        {"verify", &f->has_verify}, {"rollout", &f->has_rollout}, {"drain", &f->drains},
        {"return", &f->checks_return}, {"instance", &f->has_instance},
        {"healthy", &f->policy.is_up}, {"canary", &f->policy.is_canary},
        {"awaited", &f->is_awaited}, {"monitor", &f->signs.has_verify},
        {"new-host", &f->is_of_new_host}, {}};

    if (strcmp(word, "settle") == 0) {
        f->settle_ms = SETTLE_MS;
        return;
    }
    if (strcmp(word, "others-swap") == 0 || strcmp(word, "others-have-swapped") == 0) {
        f->awaits_swap = strcmp(word, "others-swap") == 0;
        return;
    }
    if (strcmp(word, "rollback") == 0) {
        f->excuses =
            rollback_excuses(&(struct rollback_facts){ROLLBACK_TESTED, .was_up = f->policy.is_up});
        return;
    }
    if (strcmp(word, "apply") != 0) {
        set_flag(flags, word);
        return;
    }
    f->second_verify_ms = 0;
    f->policy = (struct attempt_policy){.knows_health = true,
        .needs_instance = true,
        .waits_before_swap = true,
        .leaves_failure = true,
        .is_single = true};
}

static void take_detail(struct cycle_event *e, const char *word)
{
    static const char *const results[] = {[STAGED_SAME] = "same",
        [STAGED_REFUSED] = "refused-before",
        [STAGED_COMPARED] = "compared",
        [STAGED_READY] = "changed"};
    const struct flag flags[] = {{"live", &e->is_live}, {"first", &e->staged.is_first},
        {"unloaded", &e->staged.needs_reload}, {"units", &e->staged.has_units},
        {"timeout", &e->command.timed_out}, {"proven", &e->command.is_proven},
        {"empty", &e->check.is_empty}, {"ran", &e->command.has_run},
        {"new-check", &e->staged.has_new_check}, {"stopped", &e->command.found_stopped}, {}};
    const int result = find_word(results, ARRAY_SIZE(results), word);

    if (result >= 0) {
        e->staged.as = (enum staged_as)result;
    } else if (strcmp(word, "follower") == 0) {
        e->role = ROLE_FOLLOWER;
    } else if (strcmp(word, "fail") == 0) {
        e->ok = false;
    } else {
        set_flag(flags, word);
    }
}

static struct cycle_event event_of(const struct scenario *s, const char *verb, char *details)
{
    static const struct rollout_change change = {.version.revision = 2, .has_new_templates = true};
    const bool fails = strcmp(verb, "fail") == 0;
    const int kind = fails ? EVENT_DONE : find_word(events, ARRAY_SIZE(events), verb);
    struct cycle_event e = {.kind = (enum cycle_event_kind)kind,
        .ok = !fails && kind != EVENT_TIMER,
        .failure = SERVICE_RENDER_ERROR,
        .reason.cause = "exited with status 1",
        .unit = "app.service",
        .role = ROLE_CANARY,
        .read = {.newest = s->facts.has_rollout ? s->values : NULL, .revision = 2},
        .render = {.change = &change, .next = s->values}};

    if (kind < 0) {
        decree_fatal("a scenario has the unknown event \"%s\"", verb);
    }
    while (details != NULL) {
        take_detail(&e, strsep(&details, " "));
    }
    e.has_live = e.is_live;
    e.staged.was_taken = !e.staged.is_first && !s->facts.is_of_new_host;
    e.staged.revision = e.staged.was_taken ? 1 : 0;
    return e;
}

/* ---- the trace ---- */

static void print_action(struct scenario *s, const struct cycle_action *a)
{
    static const struct {
        unsigned bit;
        const char *text;
    } notices[] = {{NOTICE_CANCEL, "cancel the command"}, {NOTICE_ASK, "ask for a turn"},
        {NOTICE_VERDICT, "tell the other hosts"}, {NOTICE_RECHECK, "recheck"},
        {NOTICE_EXCUSED, "report the failure"}, {NOTICE_REVIEW, "compare with the newest values"}};
    const uint64_t deadline_ms = cycle_deadline_ms(&s->cycle, &s->facts);

    for (size_t i = 0; i < ARRAY_SIZE(notices); i++) {
        if ((a->notices & notices[i].bit) != 0) {
            strbuf_printf(&s->trace, "%s, ", notices[i].text);
        }
    }
    strbuf_append_str(&s->trace, cycle_is_halted(&s->cycle) ? "halt" : works[a->work]);
    if (a->retries_refused) {
        strbuf_append_str(&s->trace, " refused files too");
    }
    if (a->work == WORK_NONE && !cycle_is_halted(&s->cycle) && deadline_ms > s->facts.now_ms) {
        strbuf_printf(&s->trace, " %" PRIu64 " ms", deadline_ms - s->facts.now_ms);
    }
    if (a->timeout_ms != 0 && a->timeout_ms != VERIFY_TIMEOUT_MS) {
        strbuf_printf(&s->trace, " within %" PRIu64 " ms", a->timeout_ms);
    }
}

static void step(struct scenario *s, struct cycle_event e)
{
    const enum service_state before = cycle_finding(&s->cycle)->state;
    struct cycle_action action;

    if (e.kind == EVENT_TIMER) {
        s->facts.now_ms = MAX(s->facts.now_ms, cycle_deadline_ms(&s->cycle, &s->facts));
    }
    action = cycle_step(&s->cycle, &s->facts, &e);
    print_action(s, &action);
    if (cycle_finding(&s->cycle)->state != before) {
        strbuf_printf(&s->trace, " [%s]", service_state_name(cycle_finding(&s->cycle)->state));
    }
}

static void run_line(struct scenario *s, struct bytes line)
{
    const size_t len =
        MIN(bytes_find(line, BYTES_LITERAL("  "), 0), bytes_find(line, BYTES_LITERAL(" ->"), 0));
    _cleanup_free_ char *command = xstrndup((const char *)line.data, len);
    char *words = command;
    const char *verb = strsep(&words, " ");

    if (strcmp(verb, "given") == 0) {
        while (words != NULL) {
            take_fact(&s->facts, strsep(&words, " "));
        }
    } else if (strcmp(verb, "pass") == 0 && words != NULL) {
        s->facts.now_ms += strtoull(words, NULL, 10);
    } else if (verb[0] != '#' && verb[0] != '\0') {
        strbuf_printf(&s->trace, "%-18.*s -> ", (int)len, (const char *)line.data);
        step(s, event_of(s, verb, words));
        return;
    }
    strbuf_append_bytes(&s->trace, line);
}

/* The caller's. */
static char *trace_of(struct bytes text)
{
    static const struct finding no_leftover = {.state = SERVICE_OK};
    struct scenario s = {.values = inputs_new(&(struct inputs){.version.revision = 2}),
        .facts = {.now_ms = 1,
            .host = "web1",
            .service = "app",
            .cohort = "app",
            .verify_timeout_ms = VERIFY_TIMEOUT_MS,
            .second_verify_ms = SECOND_VERIFY_MS,
            .signs = {.timeout_ms = VERIFY_TIMEOUT_MS, .interval_ms = VERIFY_TIMEOUT_MS},
            .leftover = &no_leftover}};

    cycle_init(&s.cycle, 1);
    while (text.len > 0) {
        run_line(&s, bytes_cut(&text, '\n'));
        strbuf_append_char(&s.trace, '\n');
    }
    cycle_deinit(&s.cycle);
    (void)inputs_unref(s.values);
    return strbuf_take_cstr(&s.trace);
}

static bool holds(const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_free_ char *trace = NULL;

    if (file_read(path, SCENARIO_BYTES_MAX, &text, NULL) < 0) {
        decree_fatal("cannot read %s", path);
    }
    trace = trace_of(strbuf_bytes(&text));
    if (getenv("CYCLE_REWRITE") != NULL) {
        return file_write_at(AT_FDCWD, path, bytes_str(trace)) == 0;
    }
    if (strcmp(trace, strbuf_cstr(&text)) != 0) {
        (void)printf("%s differs from the actual work:\n\n%s\n", path, trace);
        return false;
    }
    return true;
}

int main(int argc, char **argv)
{
    glob_t found = {0};
    int n_failed = 0;

    if (argc == 1 && glob("cycle/*.txt", 0, NULL, &found) != 0) {
        decree_fatal("there are no scenarios in cycle/");
    }
    for (char **path = argc > 1 ? argv + 1 : found.gl_pathv; *path != NULL; path++) {
        n_failed += !holds(*path);
    }
    globfree(&found);
    return n_failed > 0;
}
