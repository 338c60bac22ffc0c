/* Decides about the staged files of a service. Runs on a worker thread. */
#include <errno.h>

#include "reconciler_impl.h"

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
    r->cycle.is_shrunk =
        r->cycle.is_guarded && change_is_shrunk(c, &r->cycle.rendered, &r->job_err);
    if (staged == CHANGE_WAITS) {
        return VERDICT_WAITS;
    }
    if (r->cycle.is_shrunk) {
        return leave(r, SERVICE_SHRUNK);
    }
    if (c->is_refused) {
        (void)err_set(&r->job_err, -EINVAL, "%s", c->record.refusal);
        return leave(r, r->failure == SERVICE_VERIFY_FAILED ? r->failure : SERVICE_RELOAD_FAILED);
    }
    return VERDICT_STAGED;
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
    r->cycle.verdict = judge(r, rc);
    if (r->cycle.verdict == VERDICT_STAGED && !has_check(r->s) && !c->stays_staged) {
        rc = change_swap(c, reterr);
        r->cycle.verdict = VERDICT_SWAPPED;
        if (rc == 0 && !service_has_hooks(r->s)) {
            r->cycle.verdict = VERDICT_ACCEPTED;
            (void)change_accept(c, reterr); /* a failure is only a warning */
        }
    } else if (r->cycle.verdict != VERDICT_STAGED && rc == CHANGE_DIFFERS) {
        change_drop(c);
    }
    return rc;
}
