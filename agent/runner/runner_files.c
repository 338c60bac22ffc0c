/* Starts the file jobs of a cycle, and notes what each has done: times, stamp and log lines. */
#include <inttypes.h>

#include "change_edits.h"
#include "change_hazards.h"
#include "clock.h"
#include "log.h"
#include "runner_impl.h"
#include "template_edits.h"

static void add_terms(const struct runner_terms *t, struct change *c)
{
    c->checkpoint = t->checkpoint;
    c->spares_edits = t->undone != NULL;
    c->retries_refused = t->is_new_version;
    c->is_proposed = t->is_proposed;
    c->version = t->version;
    c->has_new_check = t->has_new_check;
    c->has_new_commands = t->has_new_commands;
    c->repairs_drift = c->repairs_drift || t->repairs;
    c->stays_staged = true;
    wanted_paths_replace(&c->paths.wanted, t->paths);
}

/* Returns whether the staging job must stop before the swap. If nothing has to run in between, a
 * single job stages and swaps. */
static bool stays_staged(const struct runner *r)
{
    const struct cycle_facts f = runner_facts(r);

    if (r->rollout != NULL || r->is_retired) {
        return true;
    }
    if (f.has_pages || (f.has_verify && r->cycle.round.is_live_only)) {
        return true;
    }
    return f.has_instance || service_command_is_running(&r->signs.verify);
}

static void add_stored(struct runner *r, const struct cycle_action *a, struct change *c)
{
    const struct host_site *site = site_follower_site(r->env->feeds->site);
    const int64_t reverted_at = host_site_reverted_at(site, r->s);
    const bool is_revert = reverted_at != 0 && r->feed.revision <= reverted_at;

    c->retries_refused = a->retries_refused;
    c->renews_time = r->s->is_confd || r->env->is_once || a->retries_refused;
    c->repair_revision = host_site_repaired_at(site, r->s);
    c->version = host_site_version_place(site, r->s);
    c->stays_staged = stays_staged(r);
    c->is_late = r->env->awaits_version(r->data) != NULL;
    if (r->next == NULL && !omits_shared(r->cycle.round.omits)) {
        wanted_paths_replace(&c->paths.wanted, r->env->wanted_paths(r->data));
        c->paths.revision = site->written_revision;
    }
    r->job.follows_put = r->s->group == NULL || r->feed.revision > site->written_revision;
    r->job.is_guarded =
        a->is_guarded && !is_revert && !shrink_guard_allows(&r->guards.shrink, &r->renderer.files);
    if (r->job.is_guarded && !omits_shared(r->cycle.round.omits)) {
        template_edits_measure(r->s, r->installed, &r->renderer.files, r->cycle.values.kept,
            r->renderer.inputs,
            (struct edit_context){r->renderer.lookups, marks_known(r->env->marks)});
    }
}

/* A tryout may have a version that is only proposed, and the stored site then says nothing of it.
 */
static void add_origin(const struct runner *r, struct change *c)
{
    const struct host_site *site = site_follower_site(r->env->feeds->site);
    const struct version_proof *proof = host_site_group_proof(site, r->s->group);

    if (proof == NULL || proof->revision == 0) {
        return;
    }
    if (host_site_version_place(site, r->s).planned_at >= c->version.planned_at) {
        c->stored_at = proof->revision;
        c->is_of_earlier_release = !proof->protects_secrets;
    }
}

void runner_stage(struct runner *r, const struct cycle_action *a)
{
    struct change *c = &r->job.change;

    runner_watch_units(r);
    change_deinit(c);
    *c = change_of(r->s, &r->renderer.files, r->env->dir);
    c->revision = r->cycle.revision;
    c->is_stale = r->values.is_stale;
    c->needs_turn = a->needs_turn;
    c->is_retired = runner_is_retired(r);
    c->is_look = a->is_look;
    c->is_live = r->cycle.round.is_live_only || r->terms.policy.is_live_only;
    c->setup = runner_setup_phase(r, a);
    c->skips_setup = !runner_has_run_setup(r);
    c->repairs_drift = r->s->repairs_drift || r->env->repairs_drift;
    r->job.is_guarded = r->job.follows_put = false;
    if (runner_has_terms(r)) {
        add_terms(&r->terms, c);
    } else {
        add_stored(r, a, c);
    }
    add_origin(r, c);
    file_job_start(&r->job, WORK_STAGE);
}

void runner_start_job(struct runner *r, const struct cycle_action *a)
{
    struct change *c = &r->job.change;

    free(r->job.refusal);
    c->why = r->job.refusal = a->refusal != NULL ? reason_sentence(a->refusal, NULL) : NULL;
    r->job.is_back = a->is_back;
    c->stays_down = a->stays_down;
    c->taken_ms = r->times.reloaded_ms;
    file_job_start(&r->job, a->work);
}

/* Lists the world-readable files with secrets. Call this only once the files are final, since a
 * change may still be rolled back until then. */
static void note_exposures(struct runner *r, enum exposure_view view)
{
    arena_deinit(&r->guards.exposed.memory);
    r->guards.exposed = (struct runner_exposed){0};
    if (r->s->group != NULL) {
        change_list_exposures(&r->job.change, &r->renderer.files, view, &r->guards.exposed.memory,
            &r->guards.exposed.files);
    }
}

struct hazards runner_exposures(const struct runner *r)
{
    return r->guards.exposed.files;
}

/* Live keys pass while the other keys wait for their turn, and must not change the pace of these.
 */
static void note_stale_units(struct runner *r)
{
    if (r->job.change.is_live) {
        return;
    }
    r->units.has_stale = r->job.change.stale_units.n > 0;
    if (r->rollout != NULL) {
        rollout_set_restarts(r->rollout, r->units.has_stale);
    }
}

bool runner_has_stale_units(const struct runner *r)
{
    return r->units.has_stale;
}

static void after_stage(struct runner *r)
{
    const struct change *c = &r->job.change;
    const struct inputs *newest = r->cycle.values.newest;

    if (r->times.file_changed_ms == 0 || c->record.taken_ms > r->times.reloaded_ms) {
        for (size_t i = 0; i < c->n; i++) {
            r->times.file_changed_ms =
                MAX(r->times.file_changed_ms, (uint64_t)c->files[i].now.st.st_mtim.tv_sec * 1000);
        }
        r->times.reloaded_ms = c->record.taken_ms;
    }
    if (r->job.staged.is_shrunk) {
        shrink_guard_hold(&r->guards.shrink, &r->renderer.files, r->cohort,
            newest != NULL ? newest->version.revision : r->cycle.revision, &r->job.error);
    }
    if (r->job.staged.as == STAGED_LEFT && r->job.left == SERVICE_EDITED) {
        note_exposures(r, EXPOSED_UNLESS_CLOSED); /* nothing is written */
    }
    note_stale_units(r);
    change_note_left_out(c, &r->renderer.files);
    renderer_note_left_out(&r->renderer, NULL);
    r->stamp = r->job.staged.as == STAGED_SAME ? c->stamp : c->record.stamp;
}

static void log_files(const struct runner *r, bool has_swapped)
{
    const struct change *c = &r->job.change;
    _cleanup_free_ char *kept = r->job.work == WORK_STAGE ? change_describe_kept(c) : NULL;

    if (kept != NULL) {
        log_warn("%s service=%s", kept, r->s->name);
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (has_swapped && f->kind != CHANGE_NONE) {
            log_info("%s file=%s service=%s rev=%" PRId64,
                f->kind == CHANGE_REMOVE ? "removed" : "wrote", f->dest, r->s->name, c->revision);
        }
        if (has_swapped && f->kind != CHANGE_NONE && f->secrets.access == ACCESS_CLOSED) {
            log_warn(
                "a file has got a secret, so other users can no longer read it. If its program "
                "needs to, give the section an owner or a mode file=%s service=%s",
                f->dest, r->s->name);
        }
        if (f->notes.kept_as != NULL) {
            log_warn("replaced a file that the agent had not written, and kept a copy file=%s "
                     "copy=%s/replaced/%s service=%s",
                f->dest, r->env->dir->path, f->notes.kept_as, r->s->name);
        }
    }
}

/* An apply stops for an edit by hand. A put must pass, since it may renew a certificate, so the
 * command that waits for it names the edit. */
static void note_lost_edits(struct runner *r)
{
    const struct change *c = &r->job.change;
    struct strbuf text = {};
    size_t n = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->is_edited && f->notes.kept_as != NULL && n++ == 0) {
            strbuf_printf(&text,
                "has overwritten an edit by hand in %s; its copy is %s/replaced/%s", f->dest,
                c->dir->path, f->notes.kept_as);
        }
    }
    if (n > 1) {
        strbuf_printf(&text, ". The agent's log names %zu more", n - 1);
    }
    if (n > 0) {
        free(r->guards.lost_edit);
        r->guards.lost_edit = strbuf_take_cstr(&text);
        r->guards.lost_edit_revision = c->revision;
    }
}

static void accept_instances(struct runner *r)
{
    if (recall_accept(&r->renderer.recall)) {
        r->renderer.forgives = true;
        runner_take(r, (struct cycle_event){.kind = EVENT_WAKE, .has_live = true, .is_live = true});
    }
}

/* A change may have left files with edits by hand in place, and only the next round reports them in
 * the status. A written file causes this round by itself, but a removed file does not. So this
 * starts the round after a removal. */
static void report_spared_edits(struct runner *r)
{
    const struct change *c = &r->job.change;

    if (c->n_changed > 0 && c->files[c->n - 1].is_lost && change_edits_are_spared(c)) {
        runner_wake(r, EVENT_WAKE);
    }
}

static void on_job(struct file_job *job)
{
    struct runner *r = container_of(job, struct runner, job);
    _cleanup_arena_ struct arena memory = {0};
    bool is_stage = job->work == WORK_STAGE && job->rc >= 0;
    bool has_swapped =
        is_stage ? job->staged.as >= STAGED_SWAPPED : job->work == WORK_SWAP && job->rc >= 0;

    if (is_stage) {
        after_stage(r);
    }
    runner_find_unit_tasks(r);
    if (job->work == WORK_STOP_UNITS) {
        runner_stop_units(r);
        return;
    }
    log_files(r, has_swapped);
    if (!runner_has_terms(r)) {
        note_lost_edits(r);
    }
    if ((job->work == WORK_ACCEPT && job->rc >= 0) ||
        (is_stage && (job->staged.as == STAGED_SAME || job->staged.as == STAGED_ACCEPTED))) {
        accept_instances(r);
        note_exposures(r, EXPOSED_AS_WRITTEN);
        report_spared_edits(r);
    }
    for (size_t i = 0; i < job->change.n; i++) {
        if (job->change.files[i].set != NULL && !job->change.files[i].is_lost) {
            r->env->on_file(r->data, job->change.files[i].dest);
        }
    }
    if (has_swapped || ((job->work == WORK_RESTORE || job->work == WORK_REAPPLY) && job->rc >= 0)) {
        r->stamp = job->work == WORK_RESTORE ? job->change.record.stamp : job->change.stamp;
        r->times.file_changed_ms = clock_wall_ms();
    }
    /* If only the record could not be written, the verdict still holds. The next start of the
     * agent reloads the service once more. */
    if (job->error.text != NULL &&
        (job->work == WORK_ACCEPT || job->work == WORK_REFUSE || has_swapped)) {
        log_warn("cannot remember that the service has %s: %s service=%s",
            job->work == WORK_REFUSE ? "refused its new files" : "taken its files", job->error.text,
            r->s->name);
    }
    if (job->work == WORK_ACCEPT && job->change.checkpoint == NULL) {
        job->rc = 0;
    }
    runner_take(r, file_job_event(job, &memory));
}

static void on_consent(struct shrink_guard *g)
{
    runner_wake(container_of(g, struct runner, guards.shrink), EVENT_WAKE);
}

void runner_init_files(struct runner *r)
{
    r->job = (struct file_job){
        .loop = r->env->command.loop, .done = on_job, .rendered = &r->renderer.files};
    r->guards.shrink =
        (struct shrink_guard){.rollouts = r->env->rollouts, .on_consent = on_consent};
}
