/* An update merges the view into the known instances, decides whether the service has fallen, and
 * makes the list. It copies all into a new arena, so nothing old stays behind.
 *
 * Each known instance has the time span in which it was last healthy. The peak is the largest
 * number of spans that overlap. A clean departure takes its span with it, and so lowers the peak.
 */
#include "catalog_memory.h"

#include <stdlib.h>

static int order(const void *a, const void *b)
{
    const struct catalog_instance *x = a, *y = b;
    int by_node = strcmp(x->node, y->node);

    return by_node != 0 ? by_node : strcmp(x->id, y->id);
}

/* ---- the instances ---- */

static bool has_failing_check(const struct catalog_instance *x, enum catalog_status worst)
{
    bool fails = false;

    for (size_t i = 0; i < x->n_checks + x->host->n_checks; i++) {
        fails |= (i < x->n_checks ? x->checks[i] : x->host->checks[i - x->n_checks]).status > worst;
    }
    return fails;
}

static bool has_left(const struct catalog_instance *gone, const struct catalog_view *v)
{
    return !gone->says_farewell ||
        (v->n_departed > 0 && bsearch(gone, v->departed, v->n_departed, sizeof(*gone), order));
}

/* old: as it was known; x: as the view has it. Either may be NULL. */
static void merge_instance(struct catalog_memory *m, const struct catalog_recollection *old,
    const struct catalog_instance *x, const struct catalog_view *v, enum catalog_status worst)
{
    struct catalog_recollection r = old != NULL ? *old : (struct catalog_recollection){0};

    if (x != NULL && x->health <= worst) {
        r.instance = *x;
        r.presence = CATALOG_IS_HEALTHY;
    } else if (r.from_ms == 0 ||
        (x != NULL ? catalog_instance_is_in_maintenance(x) : has_left(&r.instance, v))) {
        return;
    } else if (x != NULL) {
        r.presence = has_failing_check(x, worst) ? CATALOG_IS_FAILING : CATALOG_IS_SILENT;
    } else if (r.presence == CATALOG_IS_HEALTHY) {
        r.presence = CATALOG_IS_SILENT;
    }
    r.instance = catalog_instance_copy(&r.instance, &m->arena_);
    m->n_healthy += r.presence == CATALOG_IS_HEALTHY;
    LIST_ADD(m->known_, m->n_known_) = r;
}

static void merge(struct catalog_memory *m, const struct catalog_memory *before,
    const struct catalog_view *v, enum catalog_status worst)
{
    size_t i = 0, k = 0;

    while (i < before->n_known_ || k < v->n_instances) {
        int first = i == before->n_known_ ? 1
            : k == v->n_instances         ? -1
                                          : order(&before->known_[i].instance, &v->instances[k]);

        merge_instance(m, first <= 0 ? &before->known_[i] : NULL,
            first >= 0 ? &v->instances[k] : NULL, v, worst);
        i += first <= 0;
        k += first >= 0;
    }
}

/* Opens and closes spans, and forgets what has ended before the window. */
static void note_time(struct catalog_memory *m)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_known_; i++) {
        struct catalog_recollection r = m->known_[i];

        if (r.presence != CATALOG_IS_HEALTHY) {
            r.until_ms = r.until_ms != 0 ? r.until_ms : m->now_ms_;
        } else if (r.from_ms == 0 || r.until_ms != 0) {
            r.from_ms = m->now_ms_;
            r.until_ms = 0;
        }
        if (r.until_ms == 0 || r.until_ms + CATALOG_MEMORY_WINDOW_MS >= m->now_ms_) {
            m->known_[n++] = r;
        }
    }
    m->n_known_ = n;
}

/* ---- the minimum ---- */

static int by_number(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
        (*(const uint64_t *)a < *(const uint64_t *)b);
}

static size_t peak(const struct catalog_memory *m)
{
    /* Twice the time, plus 1 for a beginning: so ends sort first. */
    _cleanup_free_ uint64_t *events = xcalloc(2 * m->n_known_ + 1, sizeof(*events));
    size_t n = 0, at_once = 0, most = 0;

    for (size_t i = 0; i < m->n_known_; i++) {
        const struct catalog_recollection *r = &m->known_[i];

        if (r->from_ms != 0) {
            events[n++] = 2 * r->from_ms + 1;
        }
        if (r->until_ms != 0) {
            events[n++] = 2 * r->until_ms;
        }
    }
    qsort(events, n, sizeof(*events), by_number);
    for (size_t i = 0; i < n; i++) {
        at_once = events[i] % 2 == 1 ? at_once + 1 : at_once - 1;
        most = MAX(most, at_once);
    }
    return most;
}

static bool has_enough(struct catalog_memory *m, struct catalog_minimum minimum)
{
    size_t share = minimum.percent != 0 ? (peak(m) * minimum.percent + 99) / 100 : 0;

    m->n_needed = MAX((size_t)minimum.count, share);
    return m->n_healthy >= m->n_needed;
}

bool catalog_memory_is_over(const struct catalog_memory *m, uint64_t now_ms)
{
    return m->fall_ms_ != 0 && now_ms > m->fall_ms_ + CATALOG_MEMORY_SILENCE_MS;
}

static void judge(struct catalog_memory *m, struct catalog_minimum minimum)
{
    size_t n_silent = 0;

    if (m->fall_ms_ != 0 && !has_enough(m, minimum) &&
        !(minimum.is_for_silence && catalog_memory_is_over(m, m->now_ms_))) {
        return;
    }
    note_time(m);
    m->fall_ms_ = has_enough(m, minimum) ? 0 : m->now_ms_;
    for (size_t i = 0; i < m->n_known_; i++) {
        n_silent += m->known_[i].presence == CATALOG_IS_SILENT;
    }
    m->may_return_ = m->fall_ms_ != 0 && m->crowd_ms_ != 0 &&
        m->crowd_ms_ + CATALOG_MEMORY_WINDOW_MS >= m->now_ms_ &&
        (!minimum.is_for_silence || n_silent >= CATALOG_MEMORY_CROWD);
}

/* ---- the list ---- */

static void fill_list(struct catalog_memory *m, bool takes_silent, bool takes_failing)
{
    free(TAKE_PTR(m->list));
    m->n_list = 0;
    for (size_t i = 0; i < m->n_known_; i++) {
        enum catalog_presence p = m->known_[i].presence;

        if (p == CATALOG_IS_HEALTHY || (p == CATALOG_IS_SILENT ? takes_silent : takes_failing)) {
            LIST_ADD(m->list, m->n_list) = m->known_[i].instance;
        }
    }
}

static void copy_list(struct catalog_memory *m, const struct catalog_memory *from)
{
    free(TAKE_PTR(m->list));
    m->n_list = 0;
    for (size_t i = 0; i < from->n_list; i++) {
        LIST_ADD(m->list, m->n_list) = catalog_instance_copy(&from->list[i], &m->arena_);
    }
}

static enum catalog_outcome make_list(
    struct catalog_memory *m, const struct catalog_memory *before, bool is_for_silence)
{
    fill_list(m, m->may_return_, m->may_return_ && !is_for_silence);
    if (m->n_list >= m->n_needed) {
        return m->fall_ms_ == 0 ? CATALOG_ENOUGH : CATALOG_REMEMBERED;
    }
    if (!is_for_silence && before->outcome != CATALOG_TOO_FEW && before->n_list > 0) {
        copy_list(m, before);
        return CATALOG_KEPT;
    }
    fill_list(m, false, false);
    return CATALOG_TOO_FEW;
}

void catalog_memory_update(struct catalog_memory *m, const struct catalog_view *service,
    struct catalog_minimum minimum, uint64_t now_ms)
{
    _cleanup_(catalog_memory_deinit) struct catalog_memory before = *m;

    now_ms = MAX(now_ms, before.now_ms_ + 1); /* no span is empty, and a clock may go back */
    *m = (struct catalog_memory){.now_ms_ = now_ms,
        .crowd_ms_ = before.n_healthy >= CATALOG_MEMORY_CROWD ? now_ms : before.crowd_ms_,
        .fall_ms_ = before.fall_ms_,
        .may_return_ = before.may_return_};
    merge(m, &before, service, minimum.is_for_silence ? CATALOG_WARNING : CATALOG_PASSING);
    judge(m, minimum);
    m->outcome = make_list(m, &before, minimum.is_for_silence);
}

struct catalog_memory catalog_memory_copy(const struct catalog_memory *m)
{
    struct catalog_memory copy = *m;

    copy.arena_ = (struct arena){0};
    copy.list = NULL;
    copy.known_ = NULL;
    copy.n_known_ = 0;
    copy_list(&copy, m);
    for (size_t i = 0; i < m->n_known_; i++) {
        struct catalog_recollection r = m->known_[i];

        r.instance = catalog_instance_copy(&r.instance, &copy.arena_);
        LIST_ADD(copy.known_, copy.n_known_) = r;
    }
    return copy;
}

bool catalog_memory_is_empty(const struct catalog_memory *m)
{
    return m->n_known_ == 0 && m->n_list == 0;
}

void catalog_memory_deinit(struct catalog_memory *m)
{
    free(m->list);
    free(m->known_);
    arena_deinit(&m->arena_);
    *m = (struct catalog_memory){0};
}
