/* A template of consul-template may compute the names of its keys. A render that lacks keys adds
 * their scopes to the service. After a turn of the loop the agent reads the store anew, once for
 * all services that have grown, and the render is repeated. So the files still come from one
 * revision.
 *
 * A denied scope stops the service, and with it the key that has led there. So the service forgets
 * its grown scopes from time to time, and finds them anew. */
#include "clock.h"
#include "reconciler_impl.h"

enum {
    PASSES_MAX = 16, /* names that come from keys whose names come from keys ... */
    DENIED_AGAIN_MS = 30 * 1000,
};

static void start_growing(struct reconciler *r)
{
    r->growth.is_unplanned = true;
    reconciler_set_state(r, STATE_GROWING);
    reconciler_start_timer(r, 0);
}

void reconciler_grow(struct reconciler *r)
{
    const struct service_scopes *wanted = &r->reads.wanted;
    struct service *kept = r->values.kept_service;

    if (r->growth.n_passes >= PASSES_MAX || !service_grow(r->s, wanted->scopes, wanted->n)) {
        _cleanup_free_ char *why =
            xasprintf("the templates name keys in more than %d directories, or find them in more "
                      "than %d passes. Keep these keys below one prefix that the host may read",
                SERVICE_KEYS_MAX, PASSES_MAX);

        reconciler_fail(r, SERVICE_RENDER_ERROR, "cannot render, touched nothing", why);
        return;
    }
    if (kept != NULL && kept != r->s) {
        (void)service_grow(kept, wanted->scopes, wanted->n);
    }
    r->growth.n_passes++;
    start_growing(r);
}

void reconciler_after_growth(struct reconciler *r)
{
    if (!r->is_stopping) {
        reconciler_join_rollout(r); /* earlier values that it has read lack the new scopes */
    }
    if (!r->is_stopping && r->growth.is_unplanned) {
        r->env.on_growth(r->env.data);
    }
    reconciler_begin_again(r);
}

void reconciler_review_growth(struct reconciler *r)
{
    uint64_t now = clock_boot_ms();

    if (r->notes.denial == NULL || r->s->parts.grown.n == 0) {
        return;
    }
    if (r->s->parts.is_narrow && now < r->growth.forget_at_ms) {
        reconciler_start_timer(r, r->growth.forget_at_ms - now);
        return;
    }
    r->growth = (struct growth){.forget_at_ms = now + DENIED_AGAIN_MS};
    service_narrow(r->s);
    start_growing(r);
}
