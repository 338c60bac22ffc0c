/* The staging also decides about the files, and does the following steps that need no command. So a
 * service without commands needs a single job. */
#include "file_job.h"

#include <errno.h>

#include "change_edits.h"
#include "change_end.h"
#include "change_hazards.h"
#include "change_swap.h"
#include "change_units.h"
#include "check_run.h"
#include "edit_advice.h"
#include "rollback.h"
#include "service_facts.h"
#include "state_queue.h"

static enum staged_as leave(struct file_job *job, enum service_state why)
{
    job->left = why;
    return STAGED_LEFT;
}

/* A spared edit delays neither an owed reload nor a held version. */
static bool reports_edits(const struct change *c)
{
    return c->only_drift && !c->is_owed && c->checkpoint == NULL;
}

static void name_edit(struct file_job *job)
{
    const struct change_file *f = edit_advice_find(&job->change);
    const char *dest = f != NULL ? f->dest : "a file";
    _cleanup_free_ char *advice = job->change.s->group != NULL ? edit_advice(&job->change) : NULL;

    if (advice != NULL) {
        (void)err_set(&job->error, -EEXIST, "%s was changed on this host; %s", dest, advice);
        return;
    }
    (void)err_set(&job->error, -EEXIST,
        "%s was changed on this host. The next change of its values replaces it; drift = repair "
        "does so at once",
        dest);
}

/* A new or late host takes the stored version with all puts so far, and refuses none of it. */
static bool is_put(const struct file_job *job)
{
    const struct change *c = &job->change;

    if (!job->follows_put || c->is_late) {
        return false;
    }
    return c->s->group == NULL || c->record.revision != 0;
}

static enum staged_as judge(struct file_job *job, int outcome)
{
    const struct change *c = &job->change;

    if (outcome == CHANGE_SAME && !reports_edits(c)) {
        return STAGED_SAME;
    }
    if (outcome == CHANGE_KEPT) {
        (void)err_set(&job->error, -ESTALE,
            "the store cannot be reached, and the files may be newer than the remembered values");
        return leave(job, SERVICE_WAITING);
    }
    if (c->only_drift && !c->repairs_drift) {
        name_edit(job);
        return leave(job, SERVICE_EDITED);
    }
    if (is_put(job) && change_check_put(c, job->rendered, &job->error) < 0) {
        return leave(job, SERVICE_RENDER_ERROR);
    }
    job->staged.is_shrunk = job->is_guarded && change_is_shrunk(c, job->rendered, &job->error);
    if (outcome == CHANGE_WAITS) {
        return STAGED_COMPARED;
    }
    if (job->staged.is_shrunk) {
        return leave(job, SERVICE_SHRUNK);
    }
    return c->is_refused ? STAGED_REFUSED : STAGED_READY;
}

/* A package keeps the times of modification of its files, so only the time of the inode tells. */
static bool is_older_than_agent(const struct change *c, const struct stat *st)
{
    const int64_t changed_ms = st->st_ctim.tv_sec * 1000 + st->st_ctim.tv_nsec / 1'000'000;

    return changed_ms < (int64_t)c->dir->began_ms;
}

/* A host that somebody has configured by hand must get its working files back after a failure. The
 * agent cannot tell them from the defaults of a package, unless a setup has brought them, or the
 * change leaves them alone, and only adds the files that the host lacks. */
static bool has_own_files(const struct change *c)
{
    bool adds = false, removes = false;

    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const bool is_old = f->now.exists && is_older_than_agent(c, &f->now.st);

        if (f->kind == CHANGE_REPLACE && is_old) {
            return true;
        }
        adds = adds || f->kind == CHANGE_CREATE;
        removes = removes || (f->kind == CHANGE_REMOVE && is_old);
    }
    /* A rollback has given the own files of the host a new time. */
    return (removes && !adds) || c->record.refused != 0;
}

static struct staged describe(const struct change *c)
{
    struct staged s = {.is_first = c->is_first,
        .has_own_files = has_own_files(c),
        .needs_reload = c->is_owed || unit_tasks_exist(c->dir->fd, c->s->name),
        .has_units = change_units_are_concerned(c),
        .has_new_check = c->has_new_check,
        .was_taken = c->record.taken_ms != 0,
        .is_refused = c->is_refused,
        .has_refusal = c->record.refused != 0,
        .lacks_stamp = c->stamp.text[0] != '\0' && c->record.stamp.text[0] == '\0',
        .revision = c->record.revision};

    for (size_t i = 0; i < c->n; i++) {
        s.needs_repair = s.needs_repair ||
            (c->files[i].is_edited && (c->repairs_drift || !c->files[i].now.exists));
    }
    return s;
}

static bool has_step_before_swap(const struct file_job *job)
{
    return service_has_check(job->change.s) || job->change.stays_staged || job->staged.has_units;
}

static int stage(struct file_job *job)
{
    struct change *c = &job->change;
    int rc = change_stage(c, &job->error);

    if (rc >= 0) {
        change_units_find_stale(c);
    }
    job->staged = describe(c);
    if (rc < 0) {
        return rc;
    }
    job->staged.as = judge(job, rc);
    if (!job->staged.needs_reload && !checkpoint_is_open(c->checkpoint)) {
        unit_notes_end(c->dir->fd, c->s->name);
    }
    if (job->staged.as == STAGED_READY && !has_step_before_swap(job)) {
        rc = change_swap(c, &job->error);
        job->staged.as = service_has_hooks(c->s) || unit_tasks_exist(c->dir->fd, c->s->name)
            ? STAGED_SWAPPED
            : STAGED_ACCEPTED;
        if (rc == 0 && job->staged.as == STAGED_ACCEPTED) {
            (void)change_accept(c, &job->error); /* a failure is only a warning */
        }
    }
    return rc;
}

static int reapply(struct change *c, struct err *reterr)
{
    const int rc = change_swap_again(c, reterr);

    if (rc != 0) {
        return rc;
    }
    return change_keep(c, reterr);
}

static void run(uv_work_t *request)
{
    static int (*const calls[])(struct change *c, struct err *reterr) = {[WORK_SWAP] = change_swap,
        [WORK_ACCEPT] = change_accept,
        [WORK_KEEP] = change_keep,
        [WORK_RESTORE] = change_restore,
        [WORK_REFUSE] = change_refuse,
        [WORK_REAPPLY] = reapply};
    struct file_job *job = container_of(request, struct file_job, request);
    struct change *c = &job->change;
    const bool decides = job->work == WORK_ACCEPT || (job->work == WORK_REFUSE && !c->stays_down);

    state_queue_flush(c->dir);
    if (job->work == WORK_STOP_UNITS) {
        job->must_stop_units =
            job->is_back ? rollback_prepare_units(&c->log, c->dir) : change_units_prepare(c);
        job->rc = 0;
    } else {
        job->rc = job->work == WORK_STAGE ? stage(job) : calls[job->work](c, &job->error);
    }
    if (decides && c->checkpoint == NULL) {
        unit_notes_end(c->dir->fd, c->s->name);
    }
}

static void on_done(uv_work_t *request, int status)
{
    struct file_job *job = container_of(request, struct file_job, request);

    decree_assert(status == 0); /* jobs are never canceled */
    job->done(job);
}

void file_job_start(struct file_job *job, enum cycle_work work)
{
    int rc;

    err_clear(&job->error);
    job->work = work;
    rc = uv_queue_work(job->loop, &job->request, run, on_done);
    decree_assert(rc == 0);
}

struct cycle_event file_job_event(const struct file_job *job, struct arena *a)
{
    struct cycle_event e = {.kind = EVENT_DONE,
        .ok = job->rc >= 0,
        .failure = job->left,
        .reason = {.cause = job->error.text,
            .is_host_defect =
                job->rc == -ENOSPC || job->rc == -EDQUOT || job->rc == -EROFS || job->rc == -EIO},
        .staged = job->staged};

    if (job->staged.as == STAGED_LEFT && job->change.record.kept_edits != 0) {
        e.reason.is_kept_edit = change_edits_digest(&job->change) == job->change.record.kept_edits;
    }
    if (e.ok && job->work == WORK_STAGE && job->staged.as == STAGED_REFUSED) {
        const char *sentence = job->change.record.refusal; /* all releases keep this text */

        e.reason = reason_of_sentence(a, sentence != NULL ? sentence : "");
    }
    return e;
}
