/* Each callback only wakes `step`, which gathers the facts and does the participant's work. A
 * host has one turn at a time. Its call comes from a command, or from the host itself if it is
 * late. Files from the previous agent process are committed, rolled back or taken over first. */
#include "turn_shell.h"

#include <inttypes.h>

#include "clock.h"
#include "host_tests.h"
#include "late_rules.h"
#include "log.h"
#include "seal.h"
#include "turn_proposal.h"

/* If an apply needs a late host, and the host's own turn would still wait longer than this for its
 * second verify, the host gives its own turn up. */
enum { LATE_PATIENCE_MS = 5000 };

struct current_turn {
    const struct host_call *call; /* points into `link` or `late`; NULL if there is no turn */
    struct proposal *proposal;    /* owned, as are the tests */
    struct host_tests *tests;
    bool is_read;
    /* the revision of the values, and of the newest put among them */
    int64_t revision, put_revision;
    /* a failure that no tryout has found, such as a failed read; else CHANGES_NONE */
    enum changes_state trouble;
    enum call_result result; /* set when the turn begins to end */
    struct texts recovered;
    struct drain_wait told_wait; /* as the command knows it */
    struct arena memory;
};

struct turn_shell {
    struct turn_env env;
    struct participant machine;
    struct call_link link;
    struct late_host late;
    struct leftovers leftovers;
    struct tryouts tryouts;
    struct current_turn now;
    struct turn_failure failure;
    uv_timer_t timer;
    bool is_stopping;
};

static void step(uv_timer_t *timer);

static void wake(void *data)
{
    (void)uv_timer_start(&((struct turn_shell *)data)->timer, step, 0, 0);
}

static void wake_at(struct turn_shell *t, uint64_t deadline_ms)
{
    const uint64_t now_ms = clock_boot_ms();

    if (deadline_ms != 0 && !uv_is_active((uv_handle_t *)&t->timer)) {
        (void)uv_timer_start(&t->timer, step, deadline_ms - MIN(deadline_ms, now_ms) + 1, 0);
    }
}

static const struct feeds *feeds_of(const struct turn_shell *t)
{
    return t->env.set->runners.feeds;
}

static bool is_late(const struct turn_shell *t)
{
    return t->now.call == &t->late.call;
}

static void note_trouble(
    struct turn_shell *t, enum changes_state trouble, const char *service, const char *cause)
{
    const enum service_state state =
        trouble == CHANGES_FAILED ? SERVICE_CONFIG_ERROR : SERVICE_UNKNOWN;

    t->now.trouble = t->now.trouble != CHANGES_NONE ? t->now.trouble : trouble;
    turn_failure_note(
        &t->failure, service, &(struct finding){.state = state, .reason.cause = cause});
    wake(t);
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
    const struct host_call *call = t->now.call;

    turn_failure_begin(&t->failure, &t->tryouts, call->marks);
    setups_forget_begun(&t->env.set->setups);
    if (call->role == CALL_WITNESS || call->is_restart || is_late(t)) {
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
        .secret_roles = t->env.watch->question.secret_roles,
        .has_site = call->has_site,
        .handler = handler_of(t)});
}

/* ---- the machine's work ---- */

static void borrow(struct turn_shell *t)
{
    const struct host_call *call = t->now.call;
    const char *restarted =
        call->is_restart && call->services.n > 0 ? call->services.items[0] : NULL;

    if (t->now.proposal != NULL && !proposal_may_install(t->now.proposal)) {
        note_trouble(t, CHANGES_UNFIT, "",
            "this version is signed only for a plan, or the host has a newer version");
    } else if (t->now.proposal != NULL) {
        t->now.revision = t->now.proposal->revision;
        t->now.put_revision = turn_proposal_add_tryouts(&t->tryouts, t->now.proposal, call);
    } else if (restarted != NULL && !turn_proposal_add_restart(&t->tryouts, restarted)) {
        note_trouble(t, CHANGES_UNFIT, restarted, "the host has no restart command for it");
    }
}

static void prepare(struct turn_shell *t)
{
    const struct host_call *call = t->now.call;
    const struct proposal *p = t->now.proposal;

    if (!call->is_restart) {
        log_info("takes a %s version%s plan=%" PRId64 " services=%zu",
            is_late(t) ? "missed" : "proposed", call->role == CALL_CANARY ? " as its canary" : "",
            call->plan, list_count(&t->tryouts.all));
    }
    if (p != NULL) {
        leftovers_save_site(&t->tryouts, &p->site);
    }
    tryouts_prepare(&t->tryouts, call, p != NULL ? &p->changed : NULL);
}

/* Starts the health tests of the host. If the host has not had to wait after its reloads, the first
 * run skips the changed services, since they have only just passed verify. */
static void test(struct turn_shell *t, bool is_first)
{
    const bool is_fresh = is_first && tryouts_settle_ms(&t->tryouts) == 0;
    const unsigned parts = is_fresh ? TEST_UNCHANGED | TEST_CONNECTION : TEST_ALL;

    host_tests_judge(t->now.tests);
    host_tests_ask(t->now.tests, is_first ? parts : parts | TEST_UNLESS_RUNNING);
    if (is_first) {
        tryouts_announce(&t->tryouts);
    }
    if (is_first && t->now.proposal != NULL) {
        site_follower_offer(feeds_of(t)->site, &t->now.proposal->site);
    }
}

static void add_failure(struct turn_shell *t, struct call_answer *a, struct strbuf *sealed)
{
    const struct turn_failure *f = &t->failure;
    const struct service *s = turn_failure_service(f);

    a->service = f->service;
    a->state = f->finding.state;
    a->reason.cause = f->finding.reason.cause;
    a->reason.is_reported = s != nullptr && s->reports_output;
    a->reason.n_added_lines = (int64_t)f->n_journal_lines;
    a->is_unhealthy = f->was_broken;
    if (f->output.len > 0 && s != NULL) {
        (void)seal_close(t->link.call.seal_key, strbuf_bytes(&f->output), sealed);
        a->output = strbuf_bytes(sealed);
        t->env.on_failure(t->env.data, s, t->link.call.plan, strbuf_bytes(&f->output));
    }
}

/* A rollback tests only the services that it restores. If an unchanged service has failed the turn,
 * nothing shows that it has recovered. */
static bool works_again(const struct turn_shell *t)
{
    const char *failed = t->failure.service;

    if (t->failure.has_aftermath || t->is_stopping) {
        return false;
    }
    return failed == NULL || tryouts_find(&t->tryouts, failed) != NULL;
}

static void answer(struct turn_shell *t)
{
    const struct participant *m = &t->machine;
    const struct str_list *begun = &t->env.set->setups.begun;
    _cleanup_strbuf_ struct strbuf sealed = {0};
    _cleanup_arena_ struct arena memory = {0};
    struct call_answer a = {.result = m->result,
        .round = m->round,
        .parting = m->parting,
        .restart = t->link.call.is_restart ? tryouts_restart(&t->tryouts) : RESTART_UNKNOWN,
        .revision = t->now.revision,
        .state = feeds_of(t)->is_paused ? SERVICE_PAUSED : SERVICE_UNKNOWN,
        .reason.cause = m->cause,
        .setups = {(char *const *)begun->items, t->now.is_read ? begun->n : 0},
        .recovered = t->now.recovered,
        .is_busy = m->is_busy,
        .works_again = works_again(t),
        .stays_down = t->failure.has_aftermath};

    tryouts_list_undrained(&t->tryouts, &memory, &a.undrained);
    if (is_late(t)) {
        return;
    }
    /* If the participant has its own cause for ending the turn, the answer usually names this
     * cause, and not the failure of a service. But if the command has called the turn off, the
     * operator must hear of a service that stays down. */
    if (finding_is_set(&t->failure.finding) && (m->cause == NULL || m->result == CALL_BACK)) {
        add_failure(t, &a, &sealed);
    }
    if (m->result == CALL_PASSED) {
        tryouts_list_gaps(&t->tryouts, &memory, &a.unproven);
    }
    call_link_answer(&t->link, a);
}

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a != nullptr ? a : "", b != nullptr ? b : "") == 0;
}

/* The command names what a host waits for, and does not count this time against the host. */
static void tell_of_wait(struct turn_shell *t)
{
    const struct drain_wait wait = tryouts_drain_wait(&t->tryouts);
    struct drain_wait *told = &t->now.told_wait;

    if (is_late(t) || t->link.fate != FATE_OPEN) {
        return;
    }
    if (t->machine.is_answered || t->machine.result == CALL_PASSED) {
        return;
    }
    if (is_same_text(wait.host, told->host) && is_same_text(wait.url, told->url)) {
        return;
    }
    *told = (struct drain_wait){
        .host = text_keep(&t->now.memory, wait.host != nullptr ? wait.host : ""),
        .drain_ms = wait.drain_ms,
        .url = text_keep(&t->now.memory, wait.url != nullptr ? wait.url : "")};
    call_link_answer(&t->link,
        (struct call_answer){.result = CALL_CLAIMED, .parting = t->machine.parting, .wait = *told});
}

static void begin_end(struct turn_shell *t, enum tryout_goal goal)
{
    const char *service = NULL;
    const struct finding *f =
        t->now.tests != NULL ? host_tests_failure(t->now.tests, &service) : NULL;

    if (f != NULL) {
        turn_failure_note(&t->failure, service, f);
    }
    t->now.result = t->machine.result;
    t->now.trouble = CHANGES_NONE;
    t->now.tests = host_tests_free(t->now.tests);
    leftovers_note_end(&t->tryouts, goal, t->now.call);
    tryouts_end(&t->tryouts, goal, is_late(t) ? t->late.revision : t->link.written_revision);
    t->now.proposal = proposal_free(t->now.proposal);
}

static void finish_tryouts(struct turn_shell *t)
{
    leftovers_note_finish(&t->tryouts);
    tryouts_finish(&t->tryouts);
    t->env.set->on_status(t->env.set->data, true);
    wake(t);
}

static void finish(struct turn_shell *t)
{
    const struct host_call *call = t->now.call;
    const enum tryout_goal goal = t->tryouts.orders.goal;

    if (call->role != CALL_WITNESS && !call->is_restart && goal < GOAL_LEAVE) {
        log_info("its turn has ended: %s plan=%" PRId64,
            goal == GOAL_COMMIT ? "the version is written" : "it has its previous files",
            call->plan);
        site_follower_offer(feeds_of(t)->site, &(struct host_site){0});
    }
    finish_tryouts(t);
    if (is_late(t)) {
        late_host_end(&t->late, t->now.result, &t->failure);
    } else {
        late_gate_note_turn(&t->late.gate, call->plan, &t->failure.finding);
        call_link_end(&t->link);
    }
    turn_failure_end(&t->failure);
    arena_deinit(&t->now.memory);
    t->now = (struct current_turn){0};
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
        tryouts_swap(&t->tryouts);
        break;
    case PARTICIPANT_JUDGE:
        host_tests_judge(t->now.tests);
        break;
    case PARTICIPANT_TEST:
        test(t, before == PARTICIPANT_SETTLING);
        break;
    case PARTICIPANT_SWEEP:
        host_tests_ask(t->now.tests, TEST_UNCHANGED | TEST_CHANGED | TEST_UNLESS_RUNNING);
        break;
    case PARTICIPANT_ANSWER:
        answer(t);
        break;
    case PARTICIPANT_COMMIT:
        begin_end(t, GOAL_COMMIT);
        break;
    case PARTICIPANT_ROLL_BACK:
        begin_end(t, GOAL_ROLL_BACK);
        break;
    case PARTICIPANT_LEAVE:
        begin_end(t, GOAL_LEAVE);
        break;
    case PARTICIPANT_FINISH:
        finish(t);
        break;
    }
}

/* ---- the facts ---- */

/* Starts to find out which services work before the change. It runs once the changed services
 * have halted. */
static void look_at_baselines(struct turn_shell *t)
{
    if (t->now.tests == NULL) {
        t->now.tests = host_tests_new(&(struct host_tests_env){t->env.set, t->now.call, wake, t});
    }
    t->now.recovered = host_tests_recovered(t->now.tests, &t->now.memory);
    if (t->now.call->role == CALL_WITNESS && host_tests_are_useless(t->now.tests)) {
        note_trouble(t, CHANGES_UNFIT, "", "its services fail already");
    }
}

static enum changes_state look_at_changes(struct turn_shell *t)
{
    enum changes_state state = tryouts_step(&t->tryouts);

    if (t->machine.state == PARTICIPANT_IDLE) {
        return state;
    }
    turn_failure_look(&t->failure);
    if (t->machine.state == PARTICIPANT_BORROWING && tryouts_are_at_rest(&t->tryouts)) {
        look_at_baselines(t);
    }
    if (t->machine.state == PARTICIPANT_PREPARING && state == CHANGES_READY &&
        tryouts_drain(&t->tryouts)) {
        state = CHANGES_PREPARING;
    }
    if (turn_failure_is_reading(&t->failure) && !t->is_stopping) {
        /* The answer must wait for the journal of the failed unit. */
        state = MAX(state, CHANGES_INSTALLING);
    }
    return MAX(t->now.trouble, state);
}

/* A host has passed only when its balancers can take it back. */
static enum health_state look_at_health(struct turn_shell *t)
{
    const enum health_state of_tests = host_tests_step(t->now.tests);
    const char *cause = nullptr;

    if (t->machine.state != PARTICIPANT_TESTING || of_tests != HEALTH_WELL) {
        return of_tests;
    }
    if (is_late(t)) {
        tryouts_note_drain_gap(&t->tryouts, t->late.revision);
    }
    const enum health_state of_return = tryouts_return(&t->tryouts, &cause);

    if (of_return == HEALTH_FAILED) {
        turn_failure_note(&t->failure, tryouts_drained_service(&t->tryouts),
            &(struct finding){.state = SERVICE_VERIFY_FAILED, .reason.cause = cause});
    }
    return of_return;
}

static bool is_wanted_by_command(const struct turn_shell *t)
{
    return t->link.state != LINK_IDLE || t->env.has_question(t->env.data);
}

static bool must_end_late_turn(const struct turn_shell *t)
{
    const bool is_long = t->machine.state == PARTICIPANT_SETTLING &&
        t->machine.test_at_ms > clock_boot_ms() + LATE_PATIENCE_MS;
    const bool is_of_apply = t->link.state != LINK_IDLE || t->env.watch->question.has_calls;

    return late_host_is_outdated(&t->late) || (is_long && is_of_apply && is_wanted_by_command(t));
}

static struct participant_facts facts_of(struct turn_shell *t)
{
    const enum changes_state changes = look_at_changes(t);
    struct participant_facts f = {.now_ms = clock_boot_ms(),
        .call = t->now.call,
        .fate = t->link.fate,
        .is_stopping = t->is_stopping,
        .is_paused = feeds_of(t)->is_paused,
        .is_read = t->now.is_read,
        .put_revision = t->now.put_revision,
        .is_at_rest = t->now.tests != NULL,
        .is_draining = drains_left_ms(t->env.set->runners.drains) > 0,
        .changes = changes,
        .health = look_at_health(t),
        .has_recovered = t->now.recovered.n > 0,
        .settle_ms = tryouts_settle_ms(&t->tryouts),
        .has_version =
            site_follower_site(feeds_of(t)->site)->read_revision >= t->link.written_revision};

    if (is_late(t)) {
        t->late.call.is_called_off = must_end_late_turn(t);
        f.fate = late_fate(&t->machine);
        f.has_version = true;
    }
    return f;
}

/* ---- steps ---- */

static void decide_leftovers(struct turn_shell *t)
{
    const struct site_follower *site = feeds_of(t)->site;
    const int64_t written = host_site_written_at(site_follower_site(site), t->leftovers.call.plan);
    const enum tryout_goal goal = leftovers_goal(&t->leftovers,
        &(struct leftover_facts){.now_ms = clock_boot_ms(),
            .is_written = written != 0,
            .is_paused = feeds_of(t)->is_paused,
            .is_stopping = t->is_stopping,
            .knows_calls = !site_follower_is_unread(site) && t->late.standing.name != NULL});

    if (goal == GOAL_HALT) {
        wake_at(t, leftovers_deadline_ms(&t->leftovers));
        return;
    }
    t->env.set->runners.is_turn_forced = false;
    leftovers_note_end(&t->tryouts, goal, &t->leftovers.call);
    tryouts_end(&t->tryouts, goal, written);
    wake(t);
}

static void step_leftovers(struct turn_shell *t)
{
    const enum changes_state changes = tryouts_step(&t->tryouts);

    if (t->tryouts.orders.goal != GOAL_HALT) {
        if (changes == CHANGES_NONE) {
            leftovers_clear(&t->leftovers);
            finish_tryouts(t);
        }
    } else if (t->link.state == LINK_CLAIMED && t->link.call.plan == t->leftovers.call.plan) {
        /* the new turn takes over the tryouts of the previous agent process */
        leftovers_clear(&t->leftovers);
        t->now.call = &t->link.call;
    } else {
        decide_leftovers(t);
    }
}

static void look_for_turn(struct turn_shell *t)
{
    if (t->leftovers.call.plan != 0) {
        step_leftovers(t);
    } else if (t->link.state == LINK_CLAIMED) {
        late_host_stand_back(&t->late);
        t->now.call = &t->link.call;
    } else if (t->is_stopping || feeds_of(t)->is_paused) {
        late_host_stand_back(&t->late);
    } else if (late_host_step(&t->late) && !is_wanted_by_command(t)) {
        late_host_begin(&t->late, &t->tryouts);
        t->now.call = &t->late.call;
    }
}

static void show_overdue(const struct turn_shell *t, uint64_t now_ms)
{
    struct service_set *set = t->env.set;
    const bool is_overdue = participant_is_overdue(&t->machine, now_ms);

    if (set->has_overdue_turn != is_overdue) {
        set->has_overdue_turn = is_overdue;
        set->on_status(set->data, true);
    }
}

static void step(uv_timer_t *timer)
{
    struct turn_shell *t = timer->data;

    if (t->now.call == NULL) {
        look_for_turn(t);
    }
    while (t->now.call != NULL) {
        const enum participant_state before = t->machine.state;
        struct participant_facts f;
        enum participant_work what;

        t->env.set->runners.is_turn_forced = t->now.call->is_forced;
        f = facts_of(t);
        what = participant_step(&t->machine, &f);
        t->env.set->turn_ends_ms = participant_planned_end_ms(&t->machine);
        show_overdue(t, f.now_ms);
        if (what == PARTICIPANT_WAIT) {
            tell_of_wait(t);
            wake_at(t, participant_deadline_ms(&t->machine, &f));
            return;
        }
        work(t, what, before);
    }
    t->env.on_free(t->env.data);
    if (t->is_stopping && !turn_shell_is_busy(t)) {
        t->env.set->on_status(t->env.set->data, true);
    }
}

static void on_link(struct call_link *l)
{
    wake(container_of(l, struct turn_shell, link));
}

/* ---- life ---- */

struct turn_shell *turn_shell_new(const struct turn_env *env)
{
    struct turn_shell *t = xmalloc(sizeof(*t));

    *t = (struct turn_shell){
        .env = *env, .link = {env->set, env->reporter, env->watch, env->lease, .on_news = on_link}};
    call_link_init(&t->link);
    late_host_init(&t->late, env->set, wake, t);
    tryouts_init(&t->tryouts, env->set);
    (void)uv_timer_init(env->set->runners.command.loop, &t->timer);
    t->timer.data = t;
    return t;
}

void turn_shell_recover(struct turn_shell *t, struct leftovers *leftovers)
{
    t->leftovers = *leftovers;
    *leftovers = (struct leftovers){0};
    late_gate_load(&t->late.gate);
    leftovers_recover(&t->leftovers, &t->tryouts);
    wake(t);
}

void turn_shell_wake(struct turn_shell *t)
{
    wake(t);
}

struct late_host *turn_shell_late_host(struct turn_shell *t)
{
    return &t->late;
}

void turn_shell_see(struct turn_shell *t)
{
    call_link_see(&t->link);
    wake(t);
}

bool turn_shell_is_busy(const struct turn_shell *t)
{
    return t->link.state != LINK_IDLE || t->now.call != NULL || t->leftovers.call.plan != 0;
}

bool turn_shell_awaits_pass(const struct turn_shell *t)
{
    return !is_late(t) && participant_awaits_pass(&t->machine);
}

void turn_shell_stop(struct turn_shell *t)
{
    t->is_stopping = true;
    call_link_stop(&t->link);
    wake(t);
}

void turn_shell_abandon(struct turn_shell *t)
{
    if (!list_empty(&t->tryouts.all)) {
        tryouts_end(&t->tryouts, GOAL_ABANDON, 0);
        wake(t);
    }
}

void turn_shell_close(struct turn_shell *t)
{
    late_host_close(&t->late);
    call_link_close(&t->link);
    uv_close((uv_handle_t *)&t->timer, NULL);
}

void turn_shell_free(struct turn_shell *t)
{
    call_link_deinit(&t->link);
    free(t);
}
