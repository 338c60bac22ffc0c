/* Each step first asks whether the host's changes still want it out, and only then goes on. */
#include "host_exit.h"

#include "due_time.h"
#include "macros.h"

/* A change of the store's leader must not cost a host its drain. */
constexpr uint64_t STORE_PATIENCE_MS = 5000;
/* The pauses between two questions to a failing health URL, while a change waits, and afterwards.
 */
constexpr uint64_t RECHECK_SOON_MS = 100;
constexpr uint64_t RECHECK_LATER_MS = 1000;

static bool is_asking(const struct host_exit *x)
{
    return x->phase == DRAIN_ASKING || x->phase == DRAIN_CONFIRMING;
}

struct host_exit host_exit_resumed(void)
{
    return (struct host_exit){
        .phase = DRAIN_OUT, .has_closed = true, .history = {.is_out = true, .is_absent = true}};
}

struct drain_post host_exit_post(struct host_exit *x, const struct host_exit_facts *f)
{
    const bool is_failing = f->fails || f->is_barred;
    const bool changes = f->claim.exists && !f->claim.is_maintenance;
    const bool is_undrained = x->phase == DRAIN_STAYING && x->had_visitors && changes;
    const struct drain_condition condition = {.now_ms = f->now_ms,
        .drain_ms = f->drain_ms,
        .works = f->is_active && !is_failing && x->phase != DRAIN_NEW,
        .is_out = x->phase >= DRAIN_SAMPLING,
        .is_doubted = f->is_doubted || is_undrained};
    const bool stays_as_it_is = x->phase == DRAIN_IN || x->phase == DRAIN_ASKING;

    x->standing = drain_rule_stand(&x->history, condition);
    /* The ticket of a host that does not serve means nothing, so its removal needs no write. */
    if (x->phase == DRAIN_IN && x->standing.serves) {
        x->has_ticket = false;
    }
    return (struct drain_post){.is_well = x->standing.is_well,
        .serves = x->standing.serves && stays_as_it_is,
        .question = x->has_ticket ? x->n_questions : 0,
        .is_failing = is_failing,
        .reads = is_asking(x)};
}

static enum host_exit_work move(struct host_exit *x, const struct host_exit_facts *f,
    enum drain_phase to, enum host_exit_work work)
{
    x->phase = to;
    x->since_ms = f->now_ms;
    x->unheard_ms = 0;
    return work;
}

static enum host_exit_work stay(
    struct host_exit *x, const struct host_exit_facts *f, enum drain_obstacle obstacle)
{
    x->obstacle = obstacle;
    return move(x, f, DRAIN_STAYING, HOST_EXIT_GO_ON);
}

static enum host_exit_work recheck(struct host_exit *x, const struct host_exit_facts *f)
{
    if (!f->is_barred || f->is_busy || f->now_ms < x->recheck_ms) {
        return HOST_EXIT_WAIT;
    }
    x->recheck_ms = f->now_ms + (x->phase == DRAIN_RETURNING ? RECHECK_SOON_MS : RECHECK_LATER_MS);
    return HOST_EXIT_RECHECK;
}

static enum host_exit_work step_in(struct host_exit *x, const struct host_exit_facts *f)
{
    if (f->is_new) {
        x->left_ms = f->now_ms;
        return move(x, f, DRAIN_NEW, HOST_EXIT_LEAVE);
    }
    if (!f->claim.exists) {
        return recheck(x, f);
    }
    x->n_questions++;
    x->has_ticket = true;
    x->had_visitors = f->is_in_pool;
    return move(x, f, DRAIN_ASKING, HOST_EXIT_GO_ON);
}

static enum host_exit_work step_unanswered(struct host_exit *x, const struct host_exit_facts *f)
{
    if (x->unheard_ms == 0) {
        x->unheard_ms = f->now_ms;
    }
    if (f->now_ms < x->unheard_ms + STORE_PATIENCE_MS) {
        return HOST_EXIT_WAIT;
    }
    return stay(x, f, STAYS_WITHOUT_STORE);
}

static enum host_exit_work step_asking(struct host_exit *x, const struct host_exit_facts *f)
{
    if (f->claim.is_forced) {
        return stay(x, f, STAYS_BY_FORCE);
    }
    if (!f->has_answer) {
        return step_unanswered(x, f);
    }
    x->unheard_ms = 0;
    if (f->answer == DRAIN_MUST_STAY) {
        return stay(x, f, STAYS_AS_LAST_HOST);
    }
    if (f->answer == DRAIN_MUST_WAIT) {
        return x->phase == DRAIN_ASKING ? HOST_EXIT_WAIT
                                        : move(x, f, DRAIN_ASKING, HOST_EXIT_GO_ON);
    }
    if (x->phase == DRAIN_ASKING) {
        return move(x, f, DRAIN_CONFIRMING, HOST_EXIT_GO_ON);
    }
    return f->is_busy ? HOST_EXIT_WAIT : move(x, f, DRAIN_SAMPLING, HOST_EXIT_SAMPLE);
}

static enum host_exit_work step_draining(struct host_exit *x, const struct host_exit_facts *f)
{
    if (!f->has_file) {
        return stay(x, f, STAYS_WITHOUT_FILE);
    }
    if (f->claim.is_forced) {
        return move(x, f, DRAIN_OUT, HOST_EXIT_GO_ON);
    }
    if (f->now_ms < x->left_ms + f->claim.wait_ms) {
        return HOST_EXIT_WAIT;
    }
    return move(x, f, DRAIN_PROVING, HOST_EXIT_PROVE);
}

static enum host_exit_work step_out(struct host_exit *x, const struct host_exit_facts *f)
{
    if (f->claim.is_forced) {
        return HOST_EXIT_WAIT;
    }
    /* A further service may need a longer drain. */
    if (f->now_ms < x->left_ms + f->claim.wait_ms) {
        return move(x, f, DRAIN_DRAINING, HOST_EXIT_GO_ON);
    }
    if (!f->claim.may_restart || x->has_closed) {
        return HOST_EXIT_WAIT;
    }
    x->has_closed = true;
    return move(x, f, DRAIN_CLOSING, HOST_EXIT_CLOSE);
}

/* A further change waits for the end of the return, or the host would not know if it is well. */
static enum host_exit_work step_returning(struct host_exit *x, const struct host_exit_facts *f)
{
    if (!f->awaits_url || f->now_ms >= x->since_ms + f->patience_ms) {
        return move(x, f, DRAIN_IN, HOST_EXIT_GO_ON);
    }
    return recheck(x, f);
}

static enum host_exit_work end_change(struct host_exit *x, const struct host_exit_facts *f)
{
    if (x->phase < DRAIN_DRAINING) {
        return move(x, f, DRAIN_IN, HOST_EXIT_GO_ON);
    }
    x->has_closed = false;
    x->recheck_ms = 0;
    return move(x, f, DRAIN_RETURNING, HOST_EXIT_RETURN);
}

enum host_exit_work host_exit_step(struct host_exit *x, const struct host_exit_facts *f)
{
    const bool is_for_change = x->phase >= DRAIN_STAYING && x->phase != DRAIN_RETURNING;

    if (is_for_change && !f->claim.exists) {
        return end_change(x, f);
    }
    switch (x->phase) {
    case DRAIN_IN:
        return step_in(x, f);
    case DRAIN_NEW:
        return f->is_new || f->claim.exists ? HOST_EXIT_WAIT
                                            : move(x, f, DRAIN_IN, HOST_EXIT_RETURN);
    case DRAIN_STAYING:
        return HOST_EXIT_WAIT;
    case DRAIN_ASKING:
    case DRAIN_CONFIRMING:
        return step_asking(x, f);
    case DRAIN_SAMPLING:
        x->left_ms = f->now_ms;
        return f->is_busy ? HOST_EXIT_WAIT : move(x, f, DRAIN_DRAINING, HOST_EXIT_LEAVE);
    case DRAIN_DRAINING:
        return step_draining(x, f);
    case DRAIN_PROVING:
    case DRAIN_CLOSING:
        return f->is_busy ? HOST_EXIT_WAIT : move(x, f, DRAIN_OUT, HOST_EXIT_GO_ON);
    case DRAIN_OUT:
        return step_out(x, f);
    case DRAIN_RETURNING:
        return step_returning(x, f);
    }
    unreachable();
}

static uint64_t end_of_phase_ms(const struct host_exit *x, const struct host_exit_facts *f)
{
    const uint64_t recheck_ms = f->is_barred && !f->is_busy ? x->recheck_ms : 0;

    switch (x->phase) {
    case DRAIN_IN:
        return recheck_ms;
    case DRAIN_ASKING:
    case DRAIN_CONFIRMING:
        return x->unheard_ms != 0 ? x->unheard_ms + STORE_PATIENCE_MS : 0;
    case DRAIN_DRAINING:
        return x->left_ms + f->claim.wait_ms;
    case DRAIN_RETURNING:
        return due_time_earlier_ms(x->since_ms + f->patience_ms, recheck_ms);
    default:
        return 0;
    }
}

uint64_t host_exit_deadline_ms(const struct host_exit *x, const struct host_exit_facts *f)
{
    return due_time_earlier_ms(end_of_phase_ms(x, f), x->standing.ends_ms);
}

bool host_exit_is_ready(const struct host_exit *x)
{
    return x->phase == DRAIN_OUT || x->phase == DRAIN_STAYING || x->phase == DRAIN_NEW;
}
