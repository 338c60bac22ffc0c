/* Decides about the staged files of a service. Runs on a worker thread. */
#include <errno.h>

#include "reconciler_impl.h"

enum {
    SHRINK_LINES_MIN = 10, /* shorter files lose a large share of their lines in normal use */
    SHRINK_FILES_MIN = 2,  /* a set may lose its only file, but not several at once */
};

static bool shrinks(size_t before, size_t now, unsigned max_percent)
{
    return before >= SHRINK_LINES_MIN && now < before &&
        (before - now) * 100 > before * max_percent;
}

static int refuse_shrunk(struct reconciler *r, const char *what, size_t before, size_t now)
{
    return err_set(&r->job_err, -EINVAL,
        "%s would go from %zu to %zu. If this is meant, set shrink_max = 100%% for the service",
        what, before, now);
}

/* Whether the change takes away more than shrink_max of a file or of a set of files: somebody may
 * have deleted the keys by mistake. */
static bool is_shrunk(struct reconciler *r)
{
    const struct change *c = &r->change;
    unsigned percent = r->s->shrink_max_percent;
    size_t removed = 0;

    if (percent >= 100) {
        return false;
    }
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        bool is_emptied = f->lines_before > 0 && f->lines == 0;
        /* The first file of a service often replaces a long example of the distribution. */
        bool is_ours = service_record_find(&c->record, f->dest) != NULL;

        if (f->kind == CHANGE_REPLACE &&
            (is_emptied || (is_ours && shrinks(f->lines_before, f->lines, percent)))) {
            _cleanup_free_ char *what = xasprintf("the lines of %s", f->dest);

            (void)refuse_shrunk(r, what, f->lines_before, f->lines);
            return true;
        }
        removed += f->kind == CHANGE_REMOVE;
    }
    if ((removed >= SHRINK_FILES_MIN && removed == c->n) ||
        shrinks(c->n, c->n - removed, percent)) {
        (void)refuse_shrunk(r, "the number of files", c->n, c->n - removed);
        return true;
    }
    return false;
}

static void name_edited(struct reconciler *r)
{
    const struct change *c = &r->change;
    size_t i = 0;

    while (i < c->n && !c->files[i].is_edited) {
        i++;
    }
    (void)err_set(&r->job_err, -EEXIST,
        "%s was changed on this host. The next change of its values replaces it; drift = repair "
        "does so at once",
        i < c->n ? c->files[i].dest : "a file");
}

static enum verdict leave(struct reconciler *r, enum service_condition why)
{
    r->failure = why;
    return VERDICT_LEFT;
}

static enum verdict judge(struct reconciler *r, int staged)
{
    const struct change *c = &r->change;

    if (staged == CHANGE_SAME) {
        return VERDICT_SAME;
    }
    if (staged == CHANGE_KEPT) {
        (void)err_set(&r->job_err, -ESTALE,
            "the store cannot be reached, and the files may be newer than the remembered values");
        return leave(r, SERVICE_WAITING);
    }
    if (c->only_drift && !c->repairs_drift) {
        name_edited(r);
        return leave(r, SERVICE_EDITED);
    }
    if (c->is_refused) {
        (void)err_set(&r->job_err, -EINVAL, "%s", c->record.refusal);
        return leave(r, SERVICE_RELOAD_FAILED);
    }
    if (is_shrunk(r)) {
        return leave(r, SERVICE_SHRUNK);
    }
    return staged == CHANGE_WAITS ? VERDICT_WAITS : VERDICT_STAGED;
}

static bool has_check(const struct service *s)
{
    bool ret = s->check.argv != NULL;

    for (size_t i = 0; i < s->n_files; i++) {
        ret = ret || s->files[i].check.argv != NULL;
    }
    return ret;
}

int reconciler_stage(struct change *c, struct err *reterr)
{
    struct reconciler *r = container_of(c, struct reconciler, change);
    int rc = change_stage(c, reterr);

    if (rc < 0) {
        return rc;
    }
    r->verdict = judge(r, rc);
    if (r->verdict == VERDICT_STAGED && !has_check(r->s)) {
        rc = change_swap(c, reterr);
        r->verdict = VERDICT_SWAPPED;
        if (rc == 0 && !service_has_hooks(r->s)) {
            r->verdict = VERDICT_ACCEPTED;
            (void)change_accept(c, reterr); /* a failure is only a warning */
        }
    } else if (r->verdict != VERDICT_STAGED && rc == CHANGE_DIFFERS) {
        change_drop(c);
    }
    return rc;
}
