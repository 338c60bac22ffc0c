/* A consent lasts until the files are taken, also while other keys change. It does not cover a
 * second loss: files that find less than half of the accepted keys need a consent of their own. */
#include "shrink_guard.h"

#include <errno.h>

#include "shell_word.h"

static size_t count_keys(const struct rendered *files)
{
    size_t n = files->n;

    for (size_t i = 0; i < files->n; i++) {
        n += files->files[i].n_found;
    }
    return n;
}

static bool is_same_loss(const struct shrink_guard *g, const struct rendered *files)
{
    size_t n = count_keys(files);

    return g->consent != NULL && (n == g->n_keys || 2 * n > g->n_keys);
}

bool shrink_guard_allows(const struct shrink_guard *g, const struct rendered *files)
{
    return g->is_accepted && is_same_loss(g, files);
}

static void on_consent(void *data, int64_t revision)
{
    struct shrink_guard *g = data;

    g->is_accepted = true;
    g->used_revision = revision;
    g->on_consent(g);
}

void shrink_guard_hold(struct shrink_guard *g, const struct rendered *files, const char *cohort,
    int64_t revision, struct err *loss)
{
    _cleanup_free_ char *figures = TAKE_PTR(loss->text), *word = shell_word(cohort);

    if (g->rollouts == NULL) {
        (void)err_set(
            loss, -EINVAL, "%s. If this is meant, set shrink_max = 100%% for the service", figures);
        return;
    }
    (void)err_set(
        loss, -EINVAL, "%s. If this is meant, run: decree rollout resume %s", figures, word);
    if (!is_same_loss(g, files)) {
        shrink_guard_end(g);
        g->n_keys = count_keys(files);
        g->consent = consent_new(
            rollouts_env_of(g->rollouts), cohort, MAX(revision, g->used_revision), on_consent, g);
    }
}

void shrink_guard_end(struct shrink_guard *g)
{
    g->consent = consent_free(g->consent);
    g->is_accepted = false;
}
