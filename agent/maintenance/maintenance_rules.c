#include "maintenance_rules.h"

#include <stddef.h>

/* The drain of an instance may fail after the host has left, so each try may disturb a balancer. */
constexpr uint64_t RETRY_MS = 5000;

static enum maintenance_work move(
    struct maintenance_machine *m, enum maintenance_phase to, enum maintenance_work work)
{
    m->phase = to;
    return work;
}

static enum maintenance_work step_leaving(
    struct maintenance_machine *m, const struct maintenance_facts *f)
{
    if (!f->must_leave) {
        return move(m, MAINTENANCE_RETURNING, MAINTENANCE_RETURN);
    }
    if (f->has_obstacle && !f->may_stay_in) {
        m->retry_ms = f->now_ms + RETRY_MS;
        return move(m, MAINTENANCE_OBSTRUCTED, MAINTENANCE_GIVE_UP);
    }
    if (f->is_draining) {
        return MAINTENANCE_WAIT;
    }
    return move(m, MAINTENANCE_AWAY, MAINTENANCE_SAVE);
}

/* The host is still in, and claims its drain when it is ready. */
static enum maintenance_work step_before_claim(
    struct maintenance_machine *m, const struct maintenance_facts *f, bool is_ready)
{
    if (!f->must_leave) {
        return move(m, MAINTENANCE_IN, MAINTENANCE_GO_ON);
    }
    return is_ready ? move(m, MAINTENANCE_LEAVING, MAINTENANCE_CLAIM) : MAINTENANCE_WAIT;
}

enum maintenance_work maintenance_rules_step(
    struct maintenance_machine *m, const struct maintenance_facts *f)
{
    switch (m->phase) {
    case MAINTENANCE_IN:
        return f->must_leave ? move(m, MAINTENANCE_SURVEYING, MAINTENANCE_SURVEY)
                             : MAINTENANCE_WAIT;
    case MAINTENANCE_SURVEYING:
        return step_before_claim(m, f, f->is_surveyed);
    case MAINTENANCE_OBSTRUCTED:
        return step_before_claim(m, f, f->now_ms >= m->retry_ms);
    case MAINTENANCE_LEAVING:
        return step_leaving(m, f);
    case MAINTENANCE_AWAY:
        if (f->must_stay_out || !f->has_passed) {
            return MAINTENANCE_WAIT;
        }
        return move(m, MAINTENANCE_RETURNING, MAINTENANCE_RETURN);
    case MAINTENANCE_RETURNING:
        return f->is_returning ? MAINTENANCE_WAIT : move(m, MAINTENANCE_IN, MAINTENANCE_GO_ON);
    }
    unreachable();
}

enum comeback maintenance_rules_judge(const struct comeback_facts *f)
{
    /* A service that failed before says nothing about the maintenance. */
    if (f->before == FITNESS_FAILS) {
        return COMEBACK_PASSES;
    }
    if (f->lacks_version) {
        return f->has_failed_version ? COMEBACK_FAILS : COMEBACK_WAITS;
    }
    if (!f->is_tested) {
        return COMEBACK_WAITS;
    }
    if (f->now >= f->before) {
        return COMEBACK_PASSES;
    }
    return f->is_overdue ? COMEBACK_FAILS : COMEBACK_WAITS;
}
