/* Which regions there are, and which of them belong together. */
#include "mirror_impl.h"
#include "scope.h"

static struct bytes own(struct bytes b)
{
    return bytes_make(xmemdup(b.data, b.len), b.len);
}

static void disown(struct bytes b)
{
    free((void *)(uintptr_t)b.data);
}

void mirror_free_plan(struct mirror *m)
{
    for (size_t i = 0; i < m->n_regions; i++) {
        disown(m->regions[i].start);
        disown(m->regions[i].end);
        free(m->regions[i].below);
    }
    free(m->regions);
    free(m->plans);
}

/* ---- planning ---- */

void mirror_set_reach(struct mirror *m, mirror_reach_cb reach)
{
    m->reach = reach;
}

size_t mirror_add_service(struct mirror *m, size_t n, char *const *scopes)
{
    decree_assert(m->n_regions == 0 && n > 0);
    LIST_ADD(m->plans, m->n_plans) = (struct mirror_service_plan){.n = n, .scopes = scopes};
    return m->n_plans - 1;
}

static int by_start(const void *a, const void *b)
{
    return bytes_cmp(
        ((const struct mirror_region *)a)->start, ((const struct mirror_region *)b)->start);
}

/* Merges overlapping ranges, which are sorted by start. */
static void merge_regions(struct mirror *m)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_regions; i++) {
        struct mirror_region *r = &m->regions[i];
        struct mirror_region *last = n > 0 ? &m->regions[n - 1] : NULL;

        if (last == NULL || bytes_cmp(r->start, last->end) >= 0) {
            m->regions[n++] = *r;
            continue;
        }
        if (bytes_cmp(r->end, last->end) > 0) {
            struct bytes shorter = last->end;

            last->end = r->end;
            r->end = shorter;
        }
        if (strcmp(r->below, last->below) < 0) {
            free(last->below);
            last->below = TAKE_PTR(r->below);
        }
        free(r->below);
        disown(r->start);
        disown(r->end);
    }
    m->n_regions = n;
    for (size_t i = 0; i < n; i++) {
        list_init(&m->regions[i].queue);
        m->regions[i].group = i;
    }
}

size_t mirror_region_from(const struct mirror *m, struct bytes key)
{
    size_t lo = 0, hi = m->n_regions;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (bytes_cmp(m->regions[mid].end, key) <= 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

struct mirror_region *mirror_region_of(const struct mirror *m, struct bytes key)
{
    size_t i = mirror_region_from(m, key);

    return i < m->n_regions && bytes_cmp(m->regions[i].start, key) <= 0 ? &m->regions[i] : NULL;
}

static size_t group_below(const struct mirror *m, const char *scope)
{
    _cleanup_free_ char *below = scope_below(scope);

    return mirror_region_of(m, bytes_str(below))->group;
}

/* The regions of both groups get the smaller number, which is returned. */
static size_t join_two(struct mirror *m, size_t a, size_t b)
{
    for (size_t i = 0; i < m->n_regions && a != b; i++) {
        if (m->regions[i].group == MAX(a, b)) {
            m->regions[i].group = MIN(a, b);
        }
    }
    return MIN(a, b);
}

/* All regions of a service form one group. */
static void join_groups(struct mirror *m, const struct mirror_service_plan *plan)
{
    size_t group = group_below(m, plan->scopes[0]);

    for (size_t i = 0; i < plan->n; i++) {
        const struct mirror_region *of_key = mirror_region_of(m, bytes_str(plan->scopes[i]));

        group = join_two(m, group, group_below(m, plan->scopes[i]));
        if (of_key != NULL) {
            group = join_two(m, group, of_key->group);
        }
    }
}

static void add_region(struct mirror *m, const char *start, struct bytes end)
{
    LIST_ADD(m->regions, m->n_regions) = (struct mirror_region){
        .start = own(bytes_str(start)), .end = own(end), .below = scope_below(start)};
}

static void add_scope(struct mirror *m, const char *scope)
{
    enum mirror_reach reach = m->reach != NULL ? m->reach(m->data, scope) : MIRROR_REACH_RANGE;
    _cleanup_free_ char *below = scope_below(scope);
    _cleanup_strbuf_ struct strbuf end = {0};

    decree_assert(reach != MIRROR_REACH_NONE);
    scope_end(bytes_str(scope), &end);
    add_region(m, reach == MIRROR_REACH_RANGE ? scope : below, strbuf_bytes(&end));
    if (reach == MIRROR_REACH_KEY_AND_BELOW) { /* the next possible key ends with a zero byte */
        add_region(m, scope, bytes_make(scope, strlen(scope) + 1));
    }
}

void mirror_build(struct mirror *m)
{
    decree_assert(m->n_regions == 0);
    for (size_t i = 0; i < m->n_plans; i++) {
        for (size_t j = 0; j < m->plans[i].n; j++) {
            add_scope(m, m->plans[i].scopes[j]);
        }
    }
    if (m->n_regions > 0) {
        qsort(m->regions, m->n_regions, sizeof(*m->regions), by_start);
    }
    merge_regions(m);
    for (size_t i = 0; i < m->n_plans; i++) {
        join_groups(m, &m->plans[i]);
    }
    for (size_t i = 0; i < m->n_plans; i++) {
        m->plans[i].group = group_below(m, m->plans[i].scopes[0]);
    }
}

bool mirror_same_plan(const struct mirror *a, const struct mirror *b)
{
    if (a->n_regions != b->n_regions) {
        return false;
    }
    for (size_t i = 0; i < a->n_regions; i++) {
        if (!bytes_eq(a->regions[i].start, b->regions[i].start) ||
            !bytes_eq(a->regions[i].end, b->regions[i].end) ||
            a->regions[i].group != b->regions[i].group) {
            return false;
        }
    }
    return true;
}

/* ---- answers ---- */

size_t mirror_group_of(const struct mirror *m, size_t service)
{
    decree_assert(service < m->n_plans);
    return m->plans[service].group;
}

size_t mirror_n_regions(const struct mirror *m)
{
    return m->n_regions;
}

size_t mirror_region_group(const struct mirror *m, size_t region)
{
    return m->regions[region].group;
}

struct bytes mirror_region_start(const struct mirror *m, size_t region)
{
    return m->regions[region].start;
}

struct bytes mirror_region_end(const struct mirror *m, size_t region)
{
    return m->regions[region].end;
}
