/* The first check has no changed member: if it fails, no member is to blame. Then members join in
 * runs, which double after a success and halve after a failure. So the files that stay have passed
 * a check together, and of two members in conflict the first stays. */
#include "sieve.h"

struct sieve_member {
    const char *name; /* borrowed from the rendered files */
    bool is_bad;
};

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct sieve_member *)a)->name, ((const struct sieve_member *)b)->name);
}

static bool is_suspect(const struct change *c, const struct rendered *r, size_t i)
{
    return r->files[i].file->skips_failed && c->files[i].kind != CHANGE_NONE;
}

static void find_members(struct sieve *s, const struct change *c, const struct rendered *r)
{
    size_t n = 0;

    s->members = xcalloc(r->n + 1, sizeof(*s->members));
    for (size_t i = 0; i < r->n; i++) {
        if (is_suspect(c, r, i)) {
            s->members[n++].name = r->files[i].member;
        }
    }
    qsort(s->members, n, sizeof(*s->members), by_name);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || by_name(&s->members[s->n - 1], &s->members[i]) != 0) {
            s->members[s->n++] = s->members[i];
        }
    }
}

static const struct sieve_member *find(const struct sieve *s, const char *name)
{
    return bsearch(
        &(struct sieve_member){.name = name}, s->members, s->n, sizeof(*s->members), by_name);
}

/* If each of several members fails, the template is to blame. */
static bool are_all_bad(const struct sieve *s, const struct rendered *r)
{
    for (size_t i = 0; i < r->n; i++) {
        if (r->files[i].file->skips_failed && !r->files[i].is_left_out) {
            const struct sieve_member *m = find(s, r->files[i].member);

            if (m == NULL || !m->is_bad) {
                return false;
            }
        }
    }
    return s->n > 1;
}

static void make_trial(struct sieve *s, struct change *c, const struct rendered *r)
{
    size_t n = c->n_changed;

    for (size_t i = 0; i < r->n; i++) {
        if (is_suspect(c, r, i)) {
            const struct sieve_member *m = find(s, r->files[i].member);

            c->files[i].is_left_out = m->is_bad || m >= s->members + s->next + s->width;
            n -= c->files[i].is_left_out;
        }
    }
    free(s->files);
    s->files = change_trial_files(c);
    s->trial = (struct trial){.files = s->files, .n = n};
}

enum sieve_step sieve_step(
    struct sieve *s, struct change *c, struct rendered *r, const char *failure)
{
    if (s->n == 0) {
        if (failure == NULL) {
            return SIEVE_PASSED;
        }
        find_members(s, c, r);
    } else if (failure == NULL) {
        s->next += s->width;
        s->width = s->width > 0 ? 2 * s->width : (s->n + 1) / 2;
    } else if (s->width == 0 || s->n_checks >= SIEVE_CHECKS_MAX) {
        return SIEVE_FAILED;
    } else if (s->width == 1) {
        _cleanup_free_ char *why = xasprintf("the check %s", failure);

        rendered_note_left_out(r, s->members[s->next].name, &(struct diagnostic){.cause = why});
        s->members[s->next++].is_bad = true;
    } else {
        s->width /= 2;
    }
    if (s->n == 0 || are_all_bad(s, r)) {
        return SIEVE_FAILED;
    }
    s->width = MIN(s->width, s->n - s->next);
    make_trial(s, c, r);
    if (s->next == s->n) {
        change_drop_left_out(c);
        return SIEVE_PASSED;
    }
    s->n_checks++;
    return SIEVE_AGAIN;
}

void sieve_deinit(struct sieve *s)
{
    free(s->files);
    free(s->members);
    *s = (struct sieve){0};
}
