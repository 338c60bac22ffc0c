/* Maintenance is rare, and depends on nearly all parts of the agent. So while it lasts, a timer
 * asks for their state, and nobody has to report news. */
#include "maintenance.h"

#include "clock.h"
#include "lasting_drain.h"
#include "live_checks.h"
#include "log.h"
#include "reboot_link.h"
#include "reboot_routine.h"

constexpr uint64_t LOOK_MS = 50;

#define NO_DRAIN_TEXT "no service of this host has the option drain, or an instance in the catalog"

struct maintenance {
    struct maintenance_env env;
    struct maintenance_machine machine;
    struct lasting_drain drain;
    struct service_tests tests;
    struct live_checks checks;
    struct reboot_link reboot;
    uv_timer_t timer;

    int64_t step;     /* of the reboot, to which the checks and the tests belong */
    bool is_testing;  /* `tests` judge a comeback */
    int64_t held_ms;  /* since when a reboot holds the host; or 0 */
    char *obstacle;   /* owned; why the last try to leave has failed, or nullptr */
    bool cannot_save; /* the obstacle is the state directory */
    bool is_stopped;
};

static void step(uv_timer_t *timer);

void maintenance_wake(struct maintenance *m)
{
    if (m != nullptr && !m->is_stopped) {
        (void)uv_timer_start(&m->timer, step, 0, 0);
    }
}

static enum reboot_phase reboot_phase_of(const struct maintenance *m)
{
    return m->reboot.state.status.phase;
}

static bool is_paused_with_drain(const struct maintenance *m)
{
    return m->env.pause->order.is_set && m->env.pause->order.drains;
}

/* ---- the machine ---- */

static bool are_tests_waived(const struct maintenance *m)
{
    const struct reboot_status *reboot = &m->reboot.state.status;
    const struct operator_hold *pause = &m->env.pause->order;

    if (reboot->result == REBOOT_OVERRULED && reboot->since_ms >= m->drain.since_ms) {
        return true;
    }
    return pause->is_forced && m->env.pause->is_pausing && !reboot_is_under_way(reboot);
}

static bool may_stay_in(const struct maintenance *m)
{
    const struct reboot_state *reboot = &m->reboot.state;

    if (is_paused_with_drain(m)) {
        return false;
    }
    return reboot->even_if_last || lasting_drain_is_within(&m->drain, reboot->lone_groups);
}

static struct maintenance_facts facts_of(struct maintenance *m)
{
    const bool is_surveying = m->machine.phase == MAINTENANCE_SURVEYING;
    const bool pause_must_leave = is_paused_with_drain(m) &&
        m->env.pause->is_at_rest(m->env.pause) && lasting_drain_is_possible(&m->drain);

    return (struct maintenance_facts){.now_ms = clock_boot_ms(),
        .must_leave = pause_must_leave || reboot_phase_of(m) == REBOOT_LEAVING,
        .must_stay_out = is_paused_with_drain(m) || reboot_routine_keeps_out(&m->reboot.state),
        .may_stay_in = may_stay_in(m),
        .is_surveyed =
            is_surveying && service_tests_survey(&m->tests, &m->drain.memory, &m->drain.baseline),
        .has_obstacle = lasting_drain_obstacle(&m->drain) != nullptr,
        .is_draining = lasting_drain_waits(&m->drain),
        .has_passed = (m->is_testing && m->tests.verdict == COMEBACK_PASSES) || are_tests_waived(m),
        .is_returning = drains_are_returning(m->env.set->runners.drains)};
}

static void set_obstacle(struct maintenance *m, const char *text)
{
    free(m->obstacle);
    m->obstacle = text != nullptr ? xstrdup(text) : nullptr;
    m->cannot_save = false;
}

static void save(struct maintenance *m)
{
    _cleanup_err_ struct err e = {};

    set_obstacle(m, nullptr);
    if (lasting_drain_save(&m->drain, &e) < 0) {
        log_error("the drain of this host cannot outlast its agent: %s", e.text);
        set_obstacle(m, e.text);
        m->cannot_save = true;
    }
}

static void work(struct maintenance *m, enum maintenance_work what)
{
    switch (what) {
    case MAINTENANCE_WAIT:
    case MAINTENANCE_GO_ON:
        break;
    case MAINTENANCE_SURVEY:
        set_obstacle(m, nullptr);
        service_tests_reset(&m->tests);
        break;
    case MAINTENANCE_CLAIM:
        /* A reload would load an operator's edits from an earlier pause. */
        lasting_drain_claim(&m->drain, !is_paused_with_drain(m) || !m->env.pause->was_paused);
        break;
    case MAINTENANCE_GIVE_UP:
        set_obstacle(m, lasting_drain_obstacle(&m->drain));
        lasting_drain_give_up(&m->drain);
        break;
    case MAINTENANCE_SAVE:
        save(m);
        break;
    case MAINTENANCE_RETURN:
        lasting_drain_end(&m->drain);
        m->env.on_news(m->env.data);
        break;
    }
}

/* A paused and drained host stays out after its reboot, but must pass all the same. */
static void test_services(struct maintenance *m)
{
    const bool may_return = !is_paused_with_drain(m) && !reboot_routine_keeps_out(&m->reboot.state);
    const bool is_asked = reboot_phase_of(m) == REBOOT_RETURNING;
    const bool is_testing = is_asked || (m->machine.phase == MAINTENANCE_AWAY && may_return);

    if (is_testing && !m->is_testing) {
        service_tests_reset(&m->tests);
    }
    m->is_testing = is_testing && m->machine.phase != MAINTENANCE_SURVEYING;
    if (m->is_testing) {
        service_tests_judge(&m->tests, &m->drain.baseline);
    }
}

/* ---- a reboot ---- */

/* An agent that starts during the shutdown, or after the boot, holds nothing. */
static void hold_for_reboot(struct maintenance *m)
{
    const enum reboot_phase phase = reboot_phase_of(m);
    const bool has_left =
        m->machine.phase == MAINTENANCE_AWAY || lasting_drain_has_begun(&m->drain);
    const bool was_held = m->held_ms != 0;
    const bool is_held = phase == REBOOT_LEAVING
        ? has_left && (was_held || !m->env.is_in_turn(m->env.data))
        : phase == REBOOT_DOWN && was_held;

    if (is_held != was_held) {
        m->held_ms = is_held ? (int64_t)clock_wall_ms() : 0;
        m->env.on_news(m->env.data);
    }
}

static struct reboot_answer waiting(const char *detail)
{
    return (struct reboot_answer){.verdict = REBOOT_WAITS, .detail = detail};
}

static struct reboot_answer failing(const char *detail)
{
    return (struct reboot_answer){.verdict = REBOOT_FAILS, .detail = detail};
}

static struct reboot_answer answer_checking(struct maintenance *m)
{
    if (m->env.is_in_turn(m->env.data)) {
        live_checks_reset(&m->checks);
        return waiting("waits for the end of its turn in an apply");
    }
    live_checks_start(&m->checks, m->env.set);
    if (!m->checks.is_done) {
        return waiting(nullptr);
    }
    if (m->checks.failure != nullptr) {
        return failing(m->checks.failure);
    }
    return (struct reboot_answer){.verdict = REBOOT_PASSES};
}

static struct reboot_answer answer_leaving(struct maintenance *m, struct arena *memory)
{
    const struct host_absence absence = drains_absence(m->env.set->runners.drains);

    if (m->cannot_save) {
        return failing(m->obstacle);
    }
    if (m->obstacle != nullptr && !lasting_drain_has_begun(&m->drain)) {
        _cleanup_free_ char *detail = xasprintf(
            "waits, since %s. To accept an outage, reboot with --even-if-last", m->obstacle);

        return (struct reboot_answer){
            .verdict = REBOOT_YIELDS, .detail = text_keep(memory, detail)};
    }
    if (m->machine.phase != MAINTENANCE_AWAY) {
        return waiting(absence.state == ABSENCE_WAITING ? absence.reason : nullptr);
    }
    if (m->held_ms == 0 || !m->env.is_at_rest(m->env.data)) {
        return waiting("waits for the end of a change");
    }
    return (struct reboot_answer){.verdict = REBOOT_PASSES, .gap = m->drain.gap};
}

/* Returns why the host is not back in its balancers after its tests, or nullptr. */
static const char *find_bar(const struct maintenance *m)
{
    const struct host_absence absence = drains_absence(m->env.set->runners.drains);

    return absence.state == ABSENCE_OUT && absence.cause == ABSENT_BY_HEALTH_URL ? absence.reason
                                                                                 : nullptr;
}

static struct reboot_answer answer_returning(const struct maintenance *m)
{
    if (m->tests.verdict != COMEBACK_PASSES) {
        return m->tests.verdict == COMEBACK_FAILS ? failing(m->tests.detail)
                                                  : waiting(m->tests.detail);
    }
    if (m->machine.phase != MAINTENANCE_IN && !is_paused_with_drain(m)) {
        return waiting(nullptr);
    }
    if (find_bar(m) != nullptr) {
        return failing(find_bar(m));
    }
    return (struct reboot_answer){.verdict = REBOOT_PASSES};
}

static void answer_reboot(struct maintenance *m)
{
    _cleanup_arena_ struct arena memory = {};

    if (reboot_phase_of(m) == REBOOT_CHECKING) {
        reboot_link_answer(&m->reboot, answer_checking(m));
    } else if (reboot_phase_of(m) == REBOOT_LEAVING) {
        reboot_link_answer(&m->reboot, answer_leaving(m, &memory));
    } else if (reboot_phase_of(m) == REBOOT_RETURNING) {
        reboot_link_answer(&m->reboot, answer_returning(m));
    }
}

static void on_reboot_news(struct reboot_link *l)
{
    struct maintenance *m = container_of(l, struct maintenance, reboot);

    if (m->step != l->state.step) {
        m->step = l->state.step;
        m->is_testing = false;
        live_checks_reset(&m->checks);
    }
    maintenance_wake(m);
    m->env.on_news(m->env.data);
}

/* ---- steps ---- */

static const char *reason_of(const struct maintenance *m)
{
    if (is_paused_with_drain(m)) {
        return "it is paused with --drain";
    }
    if (reboot_is_under_way(&m->reboot.state.status)) {
        return m->reboot.state.status.has_failed ? "it has failed after its reboot" : "a reboot";
    }
    return "its services have yet to work as before its maintenance";
}

/* A paused host may be away for days, and nothing changes until its next order. */
static bool is_idle(const struct maintenance *m)
{
    if (reboot_is_under_way(&m->reboot.state.status)) {
        return false;
    }
    if (is_paused_with_drain(m)) {
        return m->machine.phase == MAINTENANCE_AWAY;
    }
    return m->machine.phase == MAINTENANCE_IN;
}

static void step(uv_timer_t *timer)
{
    struct maintenance *m = timer->data;

    test_services(m);
    for (enum maintenance_work what = MAINTENANCE_GO_ON; what != MAINTENANCE_WAIT;) {
        const struct maintenance_facts f = facts_of(m);

        what = maintenance_rules_step(&m->machine, &f);
        work(m, what);
    }
    lasting_drain_explain(&m->drain, m->machine.phase != MAINTENANCE_IN ? reason_of(m) : nullptr);
    hold_for_reboot(m);
    answer_reboot(m);
    if (!is_idle(m)) {
        (void)uv_timer_start(timer, step, LOOK_MS, 0);
    }
}

/* ---- a pause ---- */

static enum pause_drain judge_leaving(const struct maintenance *m, const char **ret_trouble)
{
    const enum maintenance_phase phase = m->machine.phase;

    if (!lasting_drain_is_possible(&m->drain) && phase == MAINTENANCE_IN) {
        *ret_trouble = NO_DRAIN_TEXT;
        return PAUSE_DRAIN_REFUSED;
    }
    if (phase == MAINTENANCE_OBSTRUCTED || (phase == MAINTENANCE_AWAY && !m->drain.is_out)) {
        *ret_trouble = m->obstacle != nullptr ? m->obstacle : m->drain.gap;
        return PAUSE_DRAIN_REFUSED;
    }
    *ret_trouble = m->drain.gap;
    return phase == MAINTENANCE_AWAY ? PAUSE_DRAIN_DONE : PAUSE_DRAIN_PENDING;
}

static enum pause_drain judge_return(const struct maintenance *m, const char **ret_trouble)
{
    if (m->machine.phase == MAINTENANCE_IN) {
        *ret_trouble = find_bar(m);
        return PAUSE_DRAIN_DONE;
    }
    if (m->machine.phase == MAINTENANCE_RETURNING || are_tests_waived(m)) {
        return PAUSE_DRAIN_PENDING;
    }
    if (reboot_routine_keeps_out(&m->reboot.state)) {
        *ret_trouble = "its reboot has yet to pass; sudo decree reboot --release there waives that";
        return m->reboot.state.status.has_failed ? PAUSE_DRAIN_DONE : PAUSE_DRAIN_PENDING;
    }
    *ret_trouble = m->tests.detail;
    return m->is_testing && m->tests.verdict == COMEBACK_FAILS ? PAUSE_DRAIN_DONE
                                                               : PAUSE_DRAIN_PENDING;
}

enum pause_drain maintenance_judge_pause(struct maintenance *m, const char **ret_trouble)
{
    if (m == nullptr) {
        *ret_trouble = "this agent cannot drain its host: it has no store, or no drain-file";
        return PAUSE_DRAIN_REFUSED;
    }
    return is_paused_with_drain(m) ? judge_leaving(m, ret_trouble) : judge_return(m, ret_trouble);
}

/* ---- questions ---- */

struct operator_hold maintenance_hold(const struct maintenance *m)
{
    if (m == nullptr || m->held_ms == 0) {
        return (struct operator_hold){};
    }
    return (struct operator_hold){.since_ms = m->held_ms,
        .is_set = true,
        .by = m->reboot.state.status.by,
        .reason = "reboot"};
}

bool maintenance_hides_instances(const struct maintenance *m)
{
    return m != nullptr && m->drain.is_inherited;
}

struct reboot_state maintenance_reboot(const struct maintenance *m)
{
    return m != nullptr ? m->reboot.state : (struct reboot_state){};
}

void maintenance_offer_reboot(struct maintenance *m, const char *group, int64_t since_ms)
{
    if (m != nullptr && !m->is_stopped) {
        reboot_link_offer(&m->reboot, group, since_ms);
    }
}

/* ---- life ---- */

struct maintenance *maintenance_new(const struct maintenance_env *env)
{
    struct maintenance *m = xmalloc(sizeof(*m));

    *m = (struct maintenance){.env = *env,
        .drain.set = env->set,
        .tests = {.set = env->set, .verdict = COMEBACK_WAITS},
        .reboot = {.dir = env->set->runners.dir, .on_news = on_reboot_news}};
    if (lasting_drain_load(&m->drain)) {
        m->machine.phase = MAINTENANCE_AWAY;
    }
    (void)uv_timer_init(env->set->runners.command.loop, &m->timer);
    m->timer.data = m;
    reboot_link_start(&m->reboot, m->timer.loop);
    maintenance_wake(m);
    return m;
}

static void on_closed(uv_handle_t *timer)
{
    struct maintenance *m = timer->data;

    reboot_link_deinit(&m->reboot);
    lasting_drain_deinit(&m->drain);
    service_tests_deinit(&m->tests);
    free(m->obstacle);
    free(m);
}

void maintenance_stop(struct maintenance *m)
{
    if (m != nullptr && !m->is_stopped) {
        m->is_stopped = true;
        (void)uv_timer_stop(&m->timer);
        live_checks_reset(&m->checks);
        reboot_link_stop(&m->reboot);
    }
}

struct maintenance *maintenance_free(struct maintenance *m)
{
    if (m != nullptr) {
        /* libuv calls back in the reverse order of the closings, so this callback comes last. */
        uv_close((uv_handle_t *)&m->timer, on_closed);
        maintenance_stop(m);
    }
    return nullptr;
}
