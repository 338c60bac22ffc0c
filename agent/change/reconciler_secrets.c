/* A new file with a secret value is private from its first byte. So a cycle that creates a file
 * reads the marks first, and renders again if they have changed. Other cycles do not wait. */
#include "reconciler_impl.h"

static bool needs_marks(const struct reconciler *r)
{
    const struct rendered *all = &r->cycle.rendered;
    bool ret = r->s->reports_output; /* the status then needs a mask */

    for (size_t i = 0; i < all->n && !ret; i++) {
        ret = all->files[i].file->attrs.mode == (mode_t)-1 && access(all->files[i].dest, F_OK) < 0;
    }
    return ret;
}

static void on_marks(struct marks_waiter *w)
{
    reconciler_step(container_of(w, struct reconciler, cycle.marks_waiter), EVENT_LOOKUPS);
}

void reconciler_read_marks(struct reconciler *r)
{
    if (r->env.marks == NULL || r->status.is_stale || !needs_marks(r)) {
        reconciler_stage_rendered(r);
        return;
    }
    r->cycle.marks_hash = bytes_hash(marks_known(r->env.marks));
    reconciler_set_state(r, STATE_MARKING);
    marks_refresh(r->env.marks, &r->cycle.marks_waiter, on_marks);
}

void reconciler_after_marks(struct reconciler *r)
{
    if (r->cycle.marks_waiter.has_failed) {
        reconciler_fail(r, SERVICE_WAITING, "touched nothing",
            "the store does not answer which keys are secret");
    } else if (r->cycle.marks_hash != bytes_hash(marks_known(r->env.marks))) {
        r->values.tried = 0;
        reconciler_begin_again(r);
    } else {
        reconciler_stage_rendered(r);
    }
}

void reconciler_fill_mask(const struct reconciler *r, struct mask *mask)
{
    const struct inputs *all[] = {r->values.kept, r->values.refused};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        for (size_t k = 0; all[i] != NULL && k < all[i]->n; k++) {
            mask_add(mask, all[i]->list[k].key, all[i]->list[k].value);
        }
    }
}
