/* The search of sieve.c, with a render for each check. The first check has no new instance: if it
 * fails, no instance is to blame. Then the suspects join in runs, which double after a success and
 * halve after a failure. So of two instances in conflict, the earlier stays.
 *
 * The files exist only in the memory of the trials. A suspect is bad if its is_skipped is set. */
#include "instance_sieve.h"

static void end_check(struct instance_sieve *s)
{
    check_run_reset(&s->checks);
    change_deinit(&s->change);
    rendered_deinit(&s->files);
}

/* Refuses the bad suspects, and the suspects from `end` on. */
static void refuse_from(struct instance_sieve *s, size_t end)
{
    struct tree *refused = &s->renderer->recall.refused;

    tree_deinit(refused);
    for (size_t i = 0; i < s->refused_before.n; i++) {
        tree_add(refused, s->refused_before.entries[i]);
    }
    for (size_t i = 0; i < s->suspects.n; i++) {
        if (i >= end || s->suspects.entries[i].is_skipped) {
            tree_add(refused, s->suspects.entries[i]);
        }
    }
    (void)tree_sort(refused);
}

static void end_search(struct instance_sieve *s, bool has_found)
{
    for (size_t i = 0; i < s->suspects.n && !has_found; i++) {
        s->suspects.entries[i].is_skipped = false;
    }
    refuse_from(s, s->suspects.n);
    end_check(s);
    tree_deinit(&s->suspects);
    tree_deinit(&s->refused_before);
}

static void on_check(struct check_run *run);

static bool start_check(struct instance_sieve *s)
{
    const struct change *failed = s->failed;

    end_check(s);
    refuse_from(s, s->next + s->width);
    if (s->n_checks++ == SIEVE_CHECKS_MAX || !renderer_again(s->renderer, &s->files) ||
        s->files.n != s->renderer->files.n) {
        return false;
    }
    s->change = change_of(failed->s, &s->files, s->dir);
    for (size_t i = 0; i < s->change.n; i++) {
        struct change_file *f = &s->change.files[i];

        f->now = failed->files[i].now;
        f->attrs = failed->files[i].attrs;
        f->is_left_out = failed->files[i].is_left_out;
        f->kind = f->is_left_out || f->is_plain
            ? (f->is_left_out ? CHANGE_NONE : failed->files[i].kind)
            : CHANGE_REPLACE;
        s->change.n_changed += f->kind != CHANGE_NONE;
    }
    s->checks.change = &s->change;
    s->checks.rendered = &s->files;
    s->checks.done = on_check;
    s->checks.command.output_fd = -1; /* the output of the real check names the cause */
    return check_run_start(&s->checks, CHECK_IN_TRIAL);
}

/* Returns false if the failure is no instance's fault. */
static bool take_result(struct instance_sieve *s, bool has_passed)
{
    if (!has_passed && s->width == 0) {
        return false;
    }
    if (has_passed) {
        s->next += s->width;
        s->width = s->width > 0 ? 2 * s->width : (s->suspects.n + 1) / 2;
    } else if (s->width == 1) {
        s->suspects.entries[s->next++].is_skipped = true;
        s->n_bad++;
    } else {
        s->width /= 2;
    }
    s->width = MIN(s->width, s->suspects.n - s->next);
    return true;
}

static void on_check(struct check_run *run)
{
    struct instance_sieve *s = container_of(run, struct instance_sieve, checks);
    const bool goes_on =
        run->has_verdict && !run->is_canceled && take_result(s, run->result == CHECK_PASSED);
    /* If no instance has ever passed, the template is to blame. */
    const bool has_found = goes_on && s->next == s->suspects.n && s->n_bad > 0 &&
        (s->n_bad < s->suspects.n || s->renderer->recall.accepted.n > 0);

    if (goes_on && s->next < s->suspects.n && start_check(s)) {
        return;
    }
    end_search(s, has_found);
    s->done(s, has_found);
}

bool instance_sieve_start(struct instance_sieve *s, const struct change *failed)
{
    const struct recall *r = &s->renderer->recall;

    for (const struct tree_entry *e = r->seen.entries; e < r->seen.entries + r->seen.n; e++) {
        if (tree_find(&r->refused, e->key) != NULL) {
            tree_add(&s->refused_before, *e);
        } else if (tree_find(&r->accepted, e->key) == NULL) {
            tree_add(&s->suspects, *e);
        }
    }
    s->failed = failed;
    s->next = s->width = s->n_bad = s->n_checks = 0;
    if (s->suspects.n > 0 && start_check(s)) {
        return true;
    }
    end_search(s, false);
    return false;
}

void instance_sieve_cancel(struct instance_sieve *s)
{
    check_run_cancel(&s->checks);
}
