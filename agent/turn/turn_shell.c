/* Each callback only wakes `step`, which gathers the facts and does the machine's work. Beside
 * that, the shell keeps the details of the first failure for the answer, and lets live keys reach
 * the services while the host holds the version. */
#include "turn_shell.h"

#include <inttypes.h>

#include "clock.h"
#include "host_tests.h"
#include "log.h"
#include "proposed_runners.h"
#include "restart_run.h"
#include "seal.h"
#include "why_keys.h"

enum { TICK_MS = 20 }; /* runners do not tell of each step that the machine waits for */

/* All owned. */
struct current_turn {
    struct proposal *proposal;
    bool is_read, is_renewing;
    int64_t put_revision;
    struct restart_run *restart; /* in place of a proposal */
    struct host_tests *tests;
    enum changes_state trouble; /* found before any runner starts; else CHANGES_NONE */
    bool is_committed;
    bool has_failure;
    struct call_answer failure; /* only its details */
    struct strbuf output;       /* of the failure; masked */
    uint64_t began_ms;          /* since 1970 */
    struct arena memory;        /* of the failure */
};

struct turn_shell {
    struct turn_env env;
    struct participant machine;
    struct call_link link;
    struct proposed_runners runners;
    struct current_turn now;
    struct unit_journal journal; /* of the failure; it is read during the rollback */
    uv_timer_t timer;
    bool is_stopping;
};

static void step(uv_timer_t *timer);

static void wake(struct turn_shell *t)
{
    (void)uv_timer_start(&t->timer, step, 0, 0);
}

/* ---- the first failure ---- */

/* The proposed definition, else the present one; or NULL. */
static const struct service *find_service(const struct turn_shell *t, const char *name)
{
    const struct service_entry *e = service_set_find(t->env.set, name);

    for (size_t i = 0; i < t->runners.n; i++) {
        if (strcmp(t->runners.services[i]->name, name) == 0) {
            return t->runners.services[i];
        }
    }
    return e != NULL ? e->feed->s : NULL;
}

static void fill_mask(const struct turn_shell *t, struct mask *mask)
{
    mask->marks = bytes_str(t->link.call.marks);
    for (size_t i = 0; i < t->runners.n; i++) {
        service_set_mask_proposed(
            t->env.set, t->runners.services[i], t->runners.values.mirror, mask);
    }
    service_set_fill_mask(t->env.set, mask);
}

static void read_output(
    struct turn_shell *t, const char *service, struct bytes quoted, struct strbuf *ret_masked)
{
    const int output_fd = t->env.set->runners.dir->output_fd;
    _cleanup_mask_ struct mask mask = {0};
    _cleanup_strbuf_ struct strbuf raw = {0};

    if (quoted.len == 0) {
        (void)file_read_at(output_fd, service, WHY_OUTPUT_BYTES_MAX, &raw, NULL);
        (void)unlinkat(output_fd, service, 0); /* it may quote proposed secrets */
    }
    fill_mask(t, &mask);
    mask_apply(&mask, quoted.len > 0 ? quoted : strbuf_bytes(&raw), ret_masked);
    ret_masked->len = MIN(ret_masked->len, (size_t)WHY_OUTPUT_BYTES_MAX);
}

static void on_journal(struct unit_journal *journal, struct bytes lines)
{
    struct turn_shell *t = container_of(journal, struct turn_shell, journal);
    _cleanup_mask_ struct mask mask = {0};

    fill_mask(t, &mask);
    unit_journal_append(&mask, lines, &t->now.output);
    wake(t);
}

/* quotes: the cause may have the output of a command. */
static void note_failure(
    struct turn_shell *t, const char *service, const struct finding *f, bool quotes)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    struct arena *memory = &t->now.memory;
    const struct service *s = find_service(t, service);
    const char *path = f->reason.output_path;

    if (quotes || (path != NULL && path[0] != '\0')) {
        read_output(t, service, bytes_str(quotes ? f->reason.cause : ""), &output);
    }
    if (t->now.has_failure) {
        return;
    }
    t->now.has_failure = true;
    t->now.failure = (struct call_answer){.service = text_keep(memory, service),
        .state = f->state,
        .reason.cause = quotes ? "see its output" : text_keep(memory, f->reason.cause)};
    strbuf_append_bytes(&t->now.output, strbuf_bytes(&output));
    if (s != NULL && unit_journal_explains(s, f->state) && !t->is_stopping) {
        unit_journal_start(&t->journal, s, (struct journal_span){t->now.began_ms, 0});
    }
}

static void note_trouble(
    struct turn_shell *t, enum changes_state trouble, const char *service, const char *cause)
{
    const enum service_state state =
        trouble == CHANGES_FAILED ? SERVICE_CONFIG_ERROR : SERVICE_UNKNOWN;

    t->now.trouble = t->now.trouble != CHANGES_NONE ? t->now.trouble : trouble;
    note_failure(t, service, &(struct finding){.state = state, .reason.cause = cause}, false);
    wake(t);
}

static void on_runner_failure(
    struct proposed_runners *r, const struct service *s, const struct finding *f)
{
    note_failure(container_of(r, struct turn_shell, runners), s->name, f, s->reports_output);
}

static void note_failed_test(struct turn_shell *t)
{
    const char *service;
    const struct finding *f = host_tests_failure(t->now.tests, &service);
    const struct service *s = find_service(t, service);

    note_failure(t, service, f, s != NULL && s->reports_output);
}

/* ---- the proposal ---- */

static bool is_wanted(void *data, const struct service *s, bool is_new _unused_)
{
    return s->group != NULL && texts_have(((struct turn_shell *)data)->link.call.services, s->name);
}

static void on_fault(void *data, const struct plan_line *line)
{
    note_trouble(data, line->result == PLAN_REFUSED ? CHANGES_FAILED : CHANGES_UNFIT, line->service,
        line->reason.cause);
}

static void on_read(void *data, const char *failure)
{
    struct turn_shell *t = data;

    if (failure != NULL) {
        note_trouble(t, CHANGES_UNFIT, "", failure);
    }
    t->now.is_read = failure == NULL;
    wake(t);
}

static struct proposal_handler handler_of(struct turn_shell *t)
{
    return (struct proposal_handler){is_wanted, on_fault, on_read, t};
}

/* The stored values are always read anew, since a put may have come since the plan. */
static void read_proposal(struct turn_shell *t)
{
    const struct host_call *call = &t->link.call;

    t->now.began_ms = clock_wall_ms();
    if (call->role == CALL_WITNESS || call->is_restart) {
        t->now.is_read = true;
        return;
    }
    t->now.proposal = t->env.take_proposal(t->env.data, call->plan);
    if (t->now.proposal != NULL) {
        proposal_read_again(t->now.proposal, handler_of(t));
        return;
    }
    t->now.proposal = proposal_read(&(struct proposal_env){.set = t->env.set,
        .number = call->plan,
        .lease = t->link.plan_lease,
        .has_site = call->has_site,
        .handler = handler_of(t)});
}

/* A dead backend must leave the files, however long the apply takes. */
static void renew_live_keys(struct turn_shell *t)
{
    if (t->now.is_renewing && t->now.is_read) {
        t->now.is_renewing = false;
        proposed_runners_renew(&t->runners, t->now.proposal);
    } else if (!t->now.is_renewing && proposed_runners_take_live_news(&t->runners)) {
        t->now.is_renewing = true;
        t->now.is_read = false;
        proposal_read_again(t->now.proposal, handler_of(t));
    }
}

/* ---- the machine's work ---- */

static const struct runner *find_proposed(void *data, const char *name)
{
    return proposed_runners_find(&((struct turn_shell *)data)->runners, name);
}

static void on_tests(void *data)
{
    wake(data);
}

static void on_restart_failure(void *data, const struct service *s, const struct finding *f)
{
    note_failure(data, s->name, f, s->reports_output);
}

static void borrow_for_restart(struct turn_shell *t, const char *service)
{
    t->now.restart = restart_run_new(
        &(struct restart_run_env){t->env.set, service, on_tests, on_restart_failure, t});
    if (t->now.restart == NULL) {
        note_trouble(t, CHANGES_UNFIT, service, "the host has no restart command for it");
    }
}

static void borrow(struct turn_shell *t)
{
    const struct host_call *call = &t->link.call;

    if (t->now.proposal != NULL) {
        proposed_runners_borrow(&t->runners, t->now.proposal, call);
        t->now.put_revision = proposed_runners_put_revision(&t->runners);
    } else if (call->is_restart && call->services.n > 0) {
        borrow_for_restart(t, call->services.items[0]);
    }
    t->now.tests =
        host_tests_new(&(struct host_tests_env){t->env.set, find_proposed, on_tests, t, true},
            call->has_baseline ? &call->baseline : NULL);
}

static void prepare(struct turn_shell *t)
{
    _cleanup_err_ struct err e = {0};

    if (t->now.restart != NULL) {
        restart_run_start(t->now.restart);
    }
    if (t->link.call.is_restart) {
        return;
    }
    log_info("takes a proposed version%s plan=%" PRId64 " services=%zu",
        t->link.call.role == CALL_CANARY ? " as its canary" : "", t->link.call.plan, t->runners.n);
    if (proposed_runners_start(&t->runners, t->now.proposal, &e) < 0) {
        note_trouble(t, CHANGES_UNFIT, "", e.text);
    }
}

/* The changed services have just verified, so their tests begin with the next round. */
static void test(struct turn_shell *t, enum participant_state before)
{
    host_tests_ask(t->now.tests, true);
    if (before == PARTICIPANT_INSTALLING && t->now.restart != NULL) {
        host_tests_add(t->now.tests, t->link.call.services.items[0]);
    }
    if (before != PARTICIPANT_INSTALLING || t->link.call.is_restart) {
        return;
    }
    for (size_t i = 0; i < t->runners.n; i++) {
        host_tests_add(t->now.tests, t->runners.services[i]->name);
    }
    service_set_hold(t->env.set, t->runners.services, t->runners.n);
    site_follower_offer(t->env.set->runners.feeds->site, &t->now.proposal->site);
}

static void answer(struct turn_shell *t)
{
    const struct participant *m = &t->machine;
    const bool is_paused = t->env.set->runners.feeds->is_paused;
    _cleanup_strbuf_ struct strbuf sealed = {0};
    struct call_answer a = t->now.failure;

    /* Only after a call-off is a service that stays down more important than the cause. */
    if (!t->now.has_failure || (m->cause != NULL && m->result != CALL_BACK)) {
        a = (struct call_answer){
            .state = is_paused ? SERVICE_PAUSED : SERVICE_UNKNOWN, .reason.cause = m->cause};
    } else if (t->now.output.len > 0) {
        const struct service *s = find_service(t, a.service);

        (void)seal_close(t->link.call.seal_key, strbuf_bytes(&t->now.output), &sealed);
        a.output = strbuf_bytes(&sealed);
        if (s != NULL) {
            t->env.on_failure(t->env.data, s, t->link.call.plan, strbuf_bytes(&t->now.output));
        }
    }
    a.result = m->result;
    a.round = m->round;
    a.revision = t->runners.values.revision;
    call_link_answer(&t->link, a);
}

static void begin_end(struct turn_shell *t)
{
    if (host_tests_state(t->now.tests) == HEALTH_FAILED) {
        note_failed_test(t);
    }
    restart_run_end(t->now.restart);
    t->now.tests = host_tests_free(t->now.tests);
    t->now.proposal = proposal_free(t->now.proposal);
    t->now.trouble = CHANGES_NONE;
}

/* The lines of a version that is not written may quote secrets, which no mask knows after the turn.
 * Several services may have the same unit. */
static void skip_journals(const struct turn_shell *t)
{
    const uint64_t since_ms = t->now.is_committed ? t->now.began_ms : clock_wall_ms();

    service_set_for_each (e, t->env.set) {
        for (size_t i = 0; i < t->runners.n; i++) {
            if (unit_journal_is_shared(e->feed->s, t->runners.services[i])) {
                runner_skip_journal(e->runner, since_ms);
            }
        }
    }
}

static void finish(struct turn_shell *t)
{
    struct service_set *set = t->env.set;

    if (t->link.call.role != CALL_WITNESS && !t->link.call.is_restart) {
        log_info("its turn has ended: %s plan=%" PRId64,
            t->now.is_committed ? "the version is written" : "it has its previous files",
            t->link.call.plan);
        site_follower_offer(set->runners.feeds->site, &(struct host_site){0});
        skip_journals(t);
    }
    if (t->now.is_committed) {
        service_set_keep_conditions(set);
    }
    service_set_hold(set, NULL, 0);
    proposed_runners_end(&t->runners, t->now.is_committed);
    (void)restart_run_free(t->now.restart);
    unit_journal_cancel(&t->journal);
    strbuf_deinit(&t->now.output);
    arena_deinit(&t->now.memory);
    t->now = (struct current_turn){0};
    call_link_end(&t->link);
    set->on_status(set->data, true);
}

static void work(struct turn_shell *t, enum participant_work what, enum participant_state before)
{
    switch (what) {
    case PARTICIPANT_WAIT:
        break;
    case PARTICIPANT_READ:
        read_proposal(t);
        break;
    case PARTICIPANT_BORROW:
        borrow(t);
        break;
    case PARTICIPANT_PREPARE:
        prepare(t);
        break;
    case PARTICIPANT_SWAP:
        proposed_runners_swap(&t->runners);
        break;
    case PARTICIPANT_TEST:
        test(t, before);
        break;
    case PARTICIPANT_SWEEP:
        host_tests_ask(t->now.tests, false);
        break;
    case PARTICIPANT_ANSWER:
        answer(t);
        break;
    case PARTICIPANT_COMMIT:
        t->now.is_committed = true;
        begin_end(t);
        break;
    case PARTICIPANT_ROLL_BACK:
        service_set_hold(t->env.set, NULL, 0);
        begin_end(t);
        break;
    case PARTICIPANT_FINISH:
        finish(t);
        break;
    }
}

/* ---- steps ---- */

static enum changes_state look_at_changes(struct turn_shell *t)
{
    const bool is_witness = t->link.call.role == CALL_WITNESS;
    enum changes_state state;

    if (t->machine.state >= PARTICIPANT_COMMITTING) {
        proposed_runners_conclude(&t->runners, t->now.is_committed ? t->link.written_revision : 0);
    } else if (is_witness && t->now.tests != NULL && host_tests_are_useless(t->now.tests)) {
        note_trouble(t, CHANGES_UNFIT, "", "its services fail already");
    }
    state = t->now.restart != NULL ? restart_run_state(t->now.restart)
                                   : proposed_runners_look(&t->runners);
    if (unit_journal_is_running(&t->journal) && !t->is_stopping) { /* the answer waits for it */
        state = MAX(state, CHANGES_INSTALLING);
    }
    return MAX(t->now.trouble, state);
}

static struct participant_facts facts_of(struct turn_shell *t)
{
    const struct host_site *site = site_follower_site(t->env.set->runners.feeds->site);
    const bool is_borrowing = t->machine.state == PARTICIPANT_BORROWING;

    return (struct participant_facts){.now_ms = clock_boot_ms(),
        .call = t->link.state == LINK_CLAIMED ? &t->link.call : NULL,
        .fate = t->link.fate,
        .is_stopping = t->is_stopping,
        .is_paused = t->env.set->runners.feeds->is_paused,
        .is_read = t->now.is_read,
        .put_revision = t->now.put_revision,
        .is_at_rest = is_borrowing && proposed_runners_are_free(&t->runners),
        .changes = look_at_changes(t),
        .health = host_tests_state(t->now.tests),
        .has_version = site->read_revision >= t->link.written_revision};
}

static void set_timer(struct turn_shell *t, const struct participant_facts *f)
{
    const enum participant_state state = t->machine.state;
    const uint64_t deadline_ms = participant_deadline_ms(&t->machine);

    if (state == PARTICIPANT_IDLE || uv_is_active((uv_handle_t *)&t->timer)) {
        return;
    }
    if (state != PARTICIPANT_HOLDING || f->changes > CHANGES_HOLDING) {
        (void)uv_timer_start(&t->timer, step, TICK_MS, 0);
    } else if (deadline_ms != 0) {
        (void)uv_timer_start(&t->timer, step, deadline_ms - MIN(deadline_ms, f->now_ms) + 1, 0);
    }
}

static void step(uv_timer_t *timer)
{
    struct turn_shell *t = timer->data;
    struct participant_facts f;
    enum participant_work what;

    do {
        const enum participant_state before = t->machine.state;

        f = facts_of(t);
        what = participant_step(&t->machine, &f);
        work(t, what, before);
    } while (what != PARTICIPANT_WAIT);
    if (t->machine.state == PARTICIPANT_HOLDING && f.changes == CHANGES_HOLDING) {
        renew_live_keys(t);
    }
    set_timer(t, &f);
    if (t->is_stopping && !turn_shell_is_busy(t)) {
        t->env.set->on_status(t->env.set->data, true);
    }
}

static void on_link(struct call_link *l)
{
    wake(container_of(l, struct turn_shell, link));
}

static void on_runners(struct proposed_runners *r)
{
    wake(container_of(r, struct turn_shell, runners));
}

/* ---- life ---- */

struct turn_shell *turn_shell_new(const struct turn_env *env)
{
    struct turn_shell *t = xmalloc(sizeof(*t));

    *t = (struct turn_shell){.env = *env,
        .link = {env->set, env->reporter, env->watch, env->lease, .on_news = on_link},
        .runners = {env->set, on_runners, .on_failure = on_runner_failure},
        .journal = {env->set->runners.command.loop, .done = on_journal}};
    call_link_init(&t->link);
    proposed_runners_init(&t->runners);
    (void)uv_timer_init(env->set->runners.command.loop, &t->timer);
    t->timer.data = t;
    return t;
}

void turn_shell_recover(struct turn_shell *t)
{
    proposed_runners_recover(&t->runners);
}

void turn_shell_see(struct turn_shell *t)
{
    call_link_see(&t->link);
    if (t->machine.state != PARTICIPANT_IDLE) {
        wake(t);
    }
}

bool turn_shell_is_busy(const struct turn_shell *t)
{
    return t->link.state != LINK_IDLE;
}

void turn_shell_stop(struct turn_shell *t)
{
    t->is_stopping = true;
    call_link_stop(&t->link);
    wake(t);
}

void turn_shell_abandon(struct turn_shell *t)
{
    proposed_runners_abandon(&t->runners);
    restart_run_abandon(t->now.restart);
}

void turn_shell_close(struct turn_shell *t)
{
    unit_journal_cancel(&t->journal);
    call_link_close(&t->link);
    uv_close((uv_handle_t *)&t->timer, NULL);
}

void turn_shell_free(struct turn_shell *t)
{
    strbuf_deinit(&t->now.output);
    call_link_deinit(&t->link);
    free(t);
}
