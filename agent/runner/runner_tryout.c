/* The runner's side of a tryout. The cycle saves its status and its kept values first. So after
 * a rollback the service is as it was, and after a commit only the kept values change. */
#include "clock.h"
#include "runner_impl.h"
#include "saved_values.h"
#include "service_inputs.h"

void runner_begin_tryout(struct runner *r)
{
    r->feed.is_in_tryout = true;
    runner_expect_setup(r, NULL);
    runner_take_kind(r, EVENT_HALT);
}

struct cycle *runner_tryout_cycle(struct runner *r)
{
    decree_assert(r->feed.is_in_tryout);
    return &r->cycle;
}

void runner_recall_files(struct runner *r, bool is_new)
{
    _cleanup_record_set_ struct record_set record = record_store_service(r->env->dir, r->s->name);

    decree_assert(cycle_is_halted(&r->cycle));
    r->stamp = record.stamp;
    runner_find_unit_tasks(r);
    if (is_new || record.revision == 0) {
        service_replace(&r->installed, NULL);
    } else if (r->installed != NULL) {
        r->conditions.is_installed_off = record.is_off;
    }
    if (r->installed == r->stored) {
        r->conditions.is_stored_off = record.is_off;
    }
    if (runner_has_terms(r)) {
        /* Load the saved lists of instances again, since the templates of the terms may have
         * read other parts of the catalog. */
        recall_deinit(&r->renderer.recall);
        r->renderer.recall = (struct recall){0};
        kept_recall_load(r->env->dir, r->s->name, &r->renderer.recall);
    }
}

void runner_set_terms(struct runner *r, const struct runner_terms *terms)
{
    const struct inputs *kept = cycle_own_values(&r->cycle)->kept;

    decree_assert(r->feed.is_in_tryout && terms->s != NULL);
    cycle_put_aside(&r->cycle);
    if (terms->policy.is_single) {
        runner_clear_evidence(r);
        cycle_adopt_values(
            &r->cycle, kept != NULL ? service_adopt_inputs(terms->s, kept) : NULL, true);
    }
    inputs_replace(&r->terms.values, inputs_ref(terms->values));
    if (terms->is_new_version) {
        r->units.version_began_ms = clock_wall_ms();
    }
    if (terms->undone != NULL) { /* a rollback may reload without a render */
        r->conditions.is_tried_off = runner_is_installed_off(r);
    } else if (!runner_has_terms(r)) {
        r->conditions.is_tried_off = terms->s == r->feed.s && runner_is_stored_off(r);
    }
    r->terms = *terms;
    service_replace(&r->s, terms->s);
    cycle_resume(&r->cycle);
}

void runner_set_values(struct runner *r, struct inputs *values)
{
    if (values != r->terms.values) {
        inputs_replace(&r->terms.values, inputs_ref(values));
        runner_take(r, (struct cycle_event){.kind = EVENT_WAKE, .has_live = true, .is_live = true});
    }
}

/* If the previous agent process has installed the files, the runner has no terms. The version is
 * written by now, so the feed has their definition. */
void runner_keep_files(struct runner *r, struct inputs *values, int64_t revision)
{
    const struct service *s = runner_has_terms(r) ? r->terms.s : r->feed.s;

    if (!runner_has_terms(r)) {
        cycle_put_aside(&r->cycle);
        cycle_adopt_values(
            &r->cycle, values != NULL ? service_adopt_inputs(s, values) : NULL, true);
    }
    cycle_keep_values(&r->cycle, revision);
    saved_values_save(r->env->dir, r->s->name, cycle_own_values(&r->cycle)->kept);
    if (revision != 0) {
        runner_set_left_down(r, false);
        service_replace(&r->installed, s);
        r->conditions.is_installed_off = runner_is_off(r);
        service_replace(&r->kept, s);
        service_replace(&r->former, NULL);
    }
}

void runner_release(struct runner *r)
{
    decree_assert(r->feed.is_in_tryout);
    decree_assert(!runner_has_terms(r) || cycle_is_halted(&r->cycle));
    inputs_replace(&r->terms.values, NULL);
    r->terms = (struct runner_terms){0};
    service_replace(&r->s, r->stored);
    /* Take the condition from the installed files, so that a service that the version has
     * switched on stays announced. */
    r->conditions.is_stored_off =
        r->installed != NULL ? runner_is_installed_off(r) : r->s->when != NULL;
    cycle_take_back(&r->cycle);
    cycle_resume(&r->cycle);
    r->feed.is_in_tryout = false;
    runner_expect_setup(r, r->feed.s);
    r->feed.is_dirty = r->changes.has_other_key = true;
    runner_wake_monitor(r);
}

/* ---- live keys ---- */

/* Returns the newest stored values, or NULL unless the mirror is known to have them. The caller
 * must unref them. */
static struct inputs *stored_values(const struct runner *r)
{
    const int64_t revision = feed_revision(&r->feed);

    if (r->next != NULL || revision == 0 || r->feed.origin == ORIGIN_NO_KEYS) {
        return NULL;
    }
    return service_inputs(r->stored, r->env->feeds->mirror, revision);
}

struct inputs *runner_moved_values(const struct runner *r)
{
    const struct inputs *kept = cycle_own_values(&r->cycle)->kept;
    _cleanup_inputs_ struct inputs *newest = NULL;

    if (kept == NULL || kept->version.revision == 0 || r->kept == NULL) {
        return NULL;
    }
    newest = r->kept->live.n > 0 ? stored_values(r) : NULL;
    if (newest == NULL || (inputs_differ(kept, newest) & INPUT_LIVE) == 0) {
        return NULL;
    }
    return inputs_blend(newest, INPUT_LIVE, kept);
}

bool runner_has_live_keys(const struct runner *r)
{
    _cleanup_inputs_ struct inputs *newest = NULL;

    if (!runner_has_terms(r) || r->s->live.n == 0 || !cycle_is_current(&r->cycle)) {
        return false;
    }
    newest = stored_values(r);
    return newest != NULL && (inputs_differ(r->cycle.values.kept, newest) & INPUT_LIVE) == 0;
}
