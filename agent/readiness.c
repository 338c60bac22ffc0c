/* A single run needs the newest files of each service. A program only needs files with which it can
 * start. As consul-template, the agent waits for missing keys. */
#include "readiness.h"

static bool is_waiting(const struct service_line *s)
{
    return s->state == SERVICE_WAITING && s->reason.cause[0] == '\0';
}

bool readiness_lacks_store(const struct service_set *set)
{
    service_set_for_each (e, set) {
        struct service_line s = runner_status(e->runner);

        if (is_waiting(&s)) {
            return true;
        }
    }
    return site_follower_is_unread(set->runners.feeds->site);
}

enum run_outcome readiness_of_run(const struct service_set *set)
{
    bool is_ct = set->o->ct != NULL, has_failed = set->n_faults > 0;

    if (source_is_refused(set->source)) {
        return RUN_FAILED;
    }
    if (readiness_lacks_store(set)) {
        return RUN_GOES_ON;
    }
    service_set_for_each (e, set) {
        struct service_line s = runner_status(e->runner);

        if (!cycle_is_at_rest(runner_cycle(e->runner)) || e->feed->is_dirty ||
            (is_ct && s.state == SERVICE_MISSING_KEY)) {
            return RUN_GOES_ON;
        }
        has_failed = has_failed || !service_state_has(s.state, TRAIT_CURRENT) || s.is_stale ||
            (is_ct && s.state != SERVICE_OK);
    }
    return has_failed ? RUN_FAILED : RUN_SUCCEEDED;
}

/* The files of an earlier run will do while a change is refused or waits. */
static bool lacks_files(const struct runner *r)
{
    const struct cycle *c = runner_cycle(r);
    struct service_line s = runner_status(r);

    if (c->state == CYCLE_QUIET && s.state == SERVICE_OK && s.rendered_revision != 0) {
        return false; /* busy keys may never let all services rest together */
    }
    if (!cycle_is_at_rest(c) || s.state == SERVICE_MISSING_KEY || s.state == SERVICE_RENDER_ERROR) {
        return true; /* also if its other files are written */
    }
    return !service_state_has(s.state, TRAIT_CURRENT) &&
        (s.reloaded_ms == 0 || s.file_changed_ms == 0);
}

bool readiness_of_program(const struct service_set *set)
{
    service_set_for_each (e, set) {
        if (lacks_files(e->runner)) {
            return false;
        }
    }
    return !site_follower_is_unread(set->runners.feeds->site);
}
