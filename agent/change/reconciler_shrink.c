/* A consent lasts until the files are taken, also while other keys change. It does not cover a
 * second loss: files that find less than half of the accepted keys need a consent of their own. */
#include <errno.h>

#include "consent.h"
#include "reconciler_impl.h"
#include "shell_word.h"

static size_t count_keys(const struct rendered *rendered)
{
    size_t n = rendered->n;

    for (size_t i = 0; i < rendered->n; i++) {
        n += rendered->files[i].n_found;
    }
    return n;
}

static bool is_same_loss(const struct reconciler *r)
{
    size_t n = count_keys(&r->cycle.rendered);

    return r->shrink.consent != NULL && (n == r->shrink.n_keys || 2 * n > r->shrink.n_keys);
}

bool reconciler_shrink_is_accepted(const struct reconciler *r)
{
    return r->shrink.is_accepted && is_same_loss(r);
}

static void on_consent(void *data, int64_t revision)
{
    struct reconciler *r = data;

    r->shrink.is_accepted = true;
    r->shrink.used_revision = revision;
    reconciler_wake(r);
}

void reconciler_shrink_hold(struct reconciler *r)
{
    _cleanup_free_ char *loss = TAKE_PTR(r->job_err.text), *group = shell_word(r->group);

    if (r->env.rollouts == NULL) {
        (void)err_set(&r->job_err, -EINVAL,
            "%s. If this is meant, set shrink_max = 100%% for the service", loss);
        return;
    }
    (void)err_set(
        &r->job_err, -EINVAL, "%s. If this is meant, run: decree rollout resume %s", loss, group);
    if (!is_same_loss(r)) {
        int64_t revision =
            r->values.newest != NULL ? r->values.newest->version.revision : r->revision;

        reconciler_shrink_end(r);
        r->shrink.n_keys = count_keys(&r->cycle.rendered);
        r->shrink.consent = consent_new(rollouts_env_of(r->env.rollouts), r->group,
            MAX(revision, r->shrink.used_revision), on_consent, r);
    }
}

void reconciler_shrink_end(struct reconciler *r)
{
    r->shrink.consent = consent_free(r->shrink.consent);
    r->shrink.is_accepted = false;
}
