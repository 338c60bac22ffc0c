/* Lets a round wait for setups, after a first render has told whether the service is switched on.
 * The cycle stays in RENDERING meanwhile, and begins the round again afterwards.
 *
 * A setup must install a package before the agent writes the package's configuration. Otherwise the
 * agent would find no original there, and a rollback would delete the file. One service may also
 * install the program of another. So new definitions wait for all setups of their version, which
 * run in the order of their services' names. Other rounds wait for nothing.
 *
 * A late host only compares its files, and runs the setups in its turn.
 *
 * A rollback runs no setup, since somebody is waiting for the files. The setup is then *left*: the
 * host has the service's files, but the last script that it has started for the service was a
 * different script. A failed apply can have the same result. A left setup runs only when the
 * unchanged site is applied again, so it blocks no other change. */
#include "runner_impl.h"

/* ---- whether a setup concerns the round ---- */

static bool is_rollback(const struct runner *r)
{
    if (runner_has_terms(r)) {
        return r->terms.leaves_setups;
    }
    return host_site_reverted_at(site_follower_site(r->env->feeds->site), r->s) != 0;
}

static bool skips_setups(const struct runner *r)
{
    if (runner_is_off(r) || r->renderer.files.is_undecided) {
        return true;
    }
    if (runner_has_terms(r) && !r->terms.is_new_version) {
        return true;
    }
    return is_rollback(r) && setups_know_service(r->env->dir, r->s);
}

static bool needs_own_setup(const struct runner *r)
{
    if (!setups_lack(r->env->setups, r->s) || skips_setups(r)) {
        return false;
    }
    if (runner_has_terms(r) && r->terms.runs_left_setups) {
        return true;
    }
    return !setups_is_left(r->env->setups, r->s) || !setups_know_service(r->env->dir, r->s);
}

static bool needs_other_setups(const struct runner *r)
{
    if (!r->env->has_due_setup(r->data, SETUPS_OF_OTHERS) || skips_setups(r)) {
        return false;
    }
    if (runner_has_terms(r) || r->cycle.status.is_redefined) {
        return true;
    }
    return !setups_know_service(r->env->dir, r->s);
}

static bool is_late(const struct runner *r)
{
    return !runner_has_terms(r) && r->env->awaits_version(r->data) != NULL;
}

/* ---- the wait ---- */

static bool is_new_here(const struct runner *r)
{
    if (r->setup.origin != SETUP_UNSEEN || !runner_has_setup(r)) {
        return false;
    }
    return !setups_know_service(r->env->dir, r->s);
}

/* Returns whether the round must wait for a setup. It starts the service's own setup once no
 * earlier setup is due. */
static bool must_wait(struct runner *r)
{
    struct runner_setup *x = &r->setup;

    if (setups_inherit(r->env->setups, r->s) || is_new_here(r)) {
        x->origin = SETUP_WAS_DONE;
    }
    if (!needs_own_setup(r)) {
        x->state = SETUP_SETTLED;
        return needs_other_setups(r);
    }
    x->origin = SETUP_IS_RUN;
    if (x->state != SETUP_FAILED) {
        /* A failed setup stays failed while it is retried, so that other services do not wait
         * for it. */
        x->state = SETUP_DUE;
    }
    if (!r->env->has_due_setup(r->data, SETUPS_BEFORE)) {
        x->run = setups_begin(r->env->setups, r->s);
    }
    return true;
}

static void end_wait(struct runner *r, struct cycle_event e)
{
    r->setup.is_waiting = false;
    runner_take(r, e);
    runner_show_status(r);
}

static void fail_round(struct runner *r)
{
    struct reason why = service_command_reason(&r->env->setups->command);
    _cleanup_free_ char *cause = xasprintf("its setup %s", why.cause);

    why.cause = cause;
    r->setup.state = SETUP_FAILED;
    end_wait(r,
        (struct cycle_event){.kind = EVENT_DONE, .failure = SERVICE_CHECK_FAILED, .reason = why});
}

/* Returns whether the round must stop waiting for a setup. A hanging setup must not block an apply,
 * a pause, or a new definition that corrects the script. */
static bool has_other_work(const struct runner *r)
{
    if (r->cycle.halt != HALT_NONE) {
        return true;
    }
    return !runner_has_terms(r) && (r->next != NULL || r->env->feeds->is_paused);
}

bool runner_poll_setup(struct runner *r)
{
    if (!r->setup.is_waiting) {
        return false;
    }
    if (!has_other_work(r) && setups_has_failed(r->env->setups, r->setup.run)) {
        fail_round(r);
    } else if (has_other_work(r) || !must_wait(r)) {
        end_wait(r, (struct cycle_event){.kind = EVENT_RESTART});
    }
    return r->setup.is_waiting;
}

/* ---- around a render ---- */

void runner_before_render(struct runner *r, const struct cycle_action *a)
{
    r->setup.is_waiting = false;
    r->setup.run = 0;
    r->renderer.awaits_setup = r->env->setups != NULL && !a->is_local && is_late(r) &&
        r->env->has_due_setup(r->data, SETUPS_ALL);
}

bool runner_awaits_setup(struct runner *r, const struct cycle_action *a)
{
    if (r->env->setups == NULL || a->is_local || is_late(r) || !must_wait(r)) {
        return false;
    }
    r->setup.is_waiting = true;
    renderer_release(&r->renderer);
    setups_wait(r->env->setups);
    runner_show_status(r);
    return true;
}

enum setup_phase runner_setup_phase(const struct runner *r, const struct cycle_action *a)
{
    if (r->renderer.awaits_setup && (a->needs_turn || r->renderer.files.n_absent_owners > 0)) {
        return BEFORE_SETUP;
    }
    if (!r->terms.is_new_version || is_rollback(r)) {
        return WITHOUT_SETUP;
    }
    return r->env->has_setups(r->data) ? AFTER_SETUP : WITHOUT_SETUP;
}

bool runner_has_run_setup(const struct runner *r)
{
    if (r->env->setups == NULL || !runner_has_setup(r) || runner_is_retired(r)) {
        return false;
    }
    return r->setup.origin != SETUP_WAS_DONE && !setups_lack(r->env->setups, r->s);
}

/* ---- for other services ---- */

void runner_expect_setup(struct runner *r, const struct service *s)
{
    const bool is_due = s != NULL && r->env->setups != NULL && setups_lack(r->env->setups, s);

    r->setup.state = is_due ? SETUP_DUE : SETUP_SETTLED;
}

/* During a tryout, a failed setup keeps the other services waiting, since it ends the version
 * anyway. At other times it must not block them forever. */
bool runner_has_due_setup(const struct runner *r)
{
    if (r->feed.is_in_tryout) {
        return r->setup.state != SETUP_SETTLED;
    }
    if (r->setup.state != SETUP_DUE || feed_trouble(&r->feed) != NULL) {
        return false;
    }
    if (r->next != NULL || r->cycle.status.whole.state == SERVICE_WAITING) {
        return true; /* its round has yet to begin */
    }
    return is_late(r) || !cycle_is_at_rest(&r->cycle);
}

bool runner_has_setup(const struct runner *r)
{
    return service_setup(r->s).len > 0;
}
