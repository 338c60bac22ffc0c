/* The values with which the services test a version are set once, here. Only live keys change
 * afterwards, so a put during the apply waits until the apply ends. */
#include "turn_proposal.h"

#include "service_inputs.h"

/* Returns the revision of the newest change of a shared key of the service, up to `revision`.
 * The values do not tell when a key was deleted, so it asks the runner too. */
static int64_t put_revision_of(const struct tryout_service *x, int64_t revision)
{
    const struct inputs *all = x->version.values;
    int64_t newest = MIN(runner_put_revision(x->entry->runner), revision);

    for (size_t i = 0; i < all->n; i++) {
        if (all->list[i].kind == INPUT_SHARED && all->list[i].mod_revision <= revision) {
            newest = MAX(newest, all->list[i].mod_revision);
        }
    }
    return newest;
}

static int64_t add_tryout(struct tryouts *h, const struct proposal *p,
    const struct proposed_service *y, enum rollback_kind rollback)
{
    struct tryout_service *x = tryouts_add(h, y->s, TRYOUT_CHANGES);
    _cleanup_inputs_ struct inputs *values =
        y->is_retired ? NULL : service_inputs(y->s, p->values, p->revision);

    if (values != NULL && x->left != NULL) {
        /* The previous agent process has already chosen the shared values for this apply, so keep
         * them. */
        _cleanup_inputs_ struct inputs *left = service_adopt_inputs(y->s, x->left);

        inputs_replace(&values, inputs_blend(left, INPUT_SHARED, values));
    }
    tryout_service_set_version(x,
        &(struct service_version){y->s, values, y->is_retired, p->paths, rollback,
            .leaves_setups = rollback != ROLLBACK_NONE});
    return values != NULL && x->left == NULL ? put_revision_of(x, p->revision) : 0;
}

int64_t turn_proposal_add_tryouts(
    struct tryouts *h, struct proposal *p, const struct host_call *call)
{
    int64_t newest = 0;

    for (size_t i = 0; i < p->n; i++) {
        const struct proposed_service *y = &p->services[i];

        if (y->s->group != NULL && texts_have(call->services, y->s->name)) {
            const int64_t put_revision =
                add_tryout(h, p, y, rollback_kind_of(call->is_revert, call->is_forced));

            newest = MAX(newest, put_revision);
        }
    }
    for (size_t i = 0; i < p->n_leaving; i++) {
        const struct service_entry *e = service_set_find(h->set, p->leaving[i]);

        if (e != NULL) {
            (void)tryouts_add(h, e->feed->s, TRYOUT_RESTS);
        }
    }
    p->values = mirror_free(p->values);
    return newest;
}

bool turn_proposal_add_restart(struct tryouts *h, const char *service)
{
    const struct service_entry *e = service_set_find(h->set, service);

    if (e == NULL || e->feed->s->group == NULL) {
        return false;
    }
    if (e->feed->s->restart.argv == NULL || runner_is_stored_off(e->runner)) {
        return false;
    }
    (void)tryouts_add(h, e->feed->s, TRYOUT_RESTARTS);
    return true;
}
