/* The contents of the regions, and how they follow the store. */
#include "mirror_impl.h"
#include "path_clean.h"
#include "scope.h"

static void pending_free(struct mirror_pending *p)
{
    list_del(&p->link);
    free(p->e);
    free(p);
}

static void queue_clear(struct mirror_region *r)
{
    list_for_each_safe (it, &r->queue) {
        pending_free(list_entry(it, struct mirror_pending, link));
    }
}

struct mirror *mirror_new(mirror_changed_cb changed, void *data)
{
    struct mirror *m = xcalloc(1, sizeof(*m));

    m->changed = changed;
    m->data = data;
    return m;
}

struct mirror *mirror_free(struct mirror *m)
{
    if (m == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < m->n_regions; i++) {
        mirror_entries_clear(&m->regions[i].now);
        mirror_entries_clear(&m->regions[i].incoming);
        mirror_entries_clear(&m->regions[i].clean);
        queue_clear(&m->regions[i]);
    }
    mirror_free_plan(m);
    free(m);
    return NULL;
}

/* Templates see keys in the clean form of confd: "/up//1/" is "/up/1". */
static void clean_keys(struct mirror_region *r)
{
    mirror_entries_clear(&r->clean);
    for (size_t i = 0; i < r->now.n && r->now.n_unclean > 0; i++) {
        const struct mirror_entry *e = r->now.at[i];
        _cleanup_strbuf_ struct strbuf key = {0};

        path_clean(&key, mirror_key(e));
        mirror_entries_put(
            &r->clean, mirror_entry_new(strbuf_bytes(&key), mirror_value(e), e->mod_revision));
    }
}

/* ---- loads ---- */

void mirror_load_begin(struct mirror *m)
{
    for (size_t i = 0; i < m->n_regions; i++) {
        mirror_entries_clear(&m->regions[i].incoming);
    }
}

void mirror_load_add(struct mirror *m, struct bytes key, struct bytes value, int64_t mod_revision)
{
    struct mirror_region *r = mirror_region_of(m, key);

    if (r != NULL) {
        mirror_entries_insert(
            &r->incoming, r->incoming.n, mirror_entry_new(key, value, mod_revision));
    }
}

static bool are_equal(const struct mirror_entries *a, const struct mirror_entries *b)
{
    size_t i = 0;

    while (i < MIN(a->n, b->n) && a->at[i]->mod_revision == b->at[i]->mod_revision &&
        bytes_eq(mirror_key(a->at[i]), mirror_key(b->at[i])) &&
        bytes_eq(mirror_value(a->at[i]), mirror_value(b->at[i]))) {
        i++;
    }
    return i == MAX(a->n, b->n);
}

bool mirror_load_differs(const struct mirror *m, size_t group)
{
    for (size_t i = 0; i < m->n_regions; i++) {
        const struct mirror_region *r = &m->regions[i];

        if (r->group == group && !are_equal(&r->now, &r->incoming)) {
            return true;
        }
    }
    return false;
}

void mirror_load_commit(struct mirror *m, size_t group, int64_t revision)
{
    for (size_t i = 0; i < m->n_regions; i++) {
        struct mirror_region *r = &m->regions[i];

        if (r->group != group) {
            continue;
        }
        mirror_entries_clear(&r->now);
        r->now = r->incoming;
        r->incoming = (struct mirror_entries){0};
        r->received = revision;
        r->pushing = 0;
        queue_clear(r);
        clean_keys(r);
    }
    m->regions[group].group_revision = revision;
    m->regions[group].last_event = 0;
}

/* ---- events ---- */

void mirror_push(struct mirror *m, size_t region, bool deleted, struct bytes key,
    struct bytes value, int64_t mod_revision)
{
    struct mirror_region *r = &m->regions[region];
    struct mirror_pending *p;

    if (mod_revision < r->received || (mod_revision == r->received && r->pushing != mod_revision)) {
        return;
    }
    r->received = r->pushing = mod_revision;
    p = xcalloc(1, sizeof(*p));
    p->deleted = deleted;
    p->e = mirror_entry_new(key, deleted ? (struct bytes){0} : value, mod_revision);
    list_add_tail(&r->queue, &p->link);
}

void mirror_confirm(struct mirror *m, size_t region, int64_t revision)
{
    struct mirror_region *r = &m->regions[region];

    if (revision > r->received) {
        r->received = revision;
        r->pushing = 0;
    }
}

static void apply(struct mirror *m, struct mirror_region *r, struct mirror_pending *p)
{
    size_t i;
    struct mirror_entry *old = mirror_entries_find(&r->now, mirror_key(p->e), &i);
    bool changed =
        p->deleted ? old != NULL : old == NULL || !bytes_eq(mirror_value(old), mirror_value(p->e));

    m->regions[r->group].last_event = MAX(m->regions[r->group].last_event, p->e->mod_revision);
    if (changed) {
        m->regions[r->group].group_revision = p->e->mod_revision;
        m->changed(m->data, r->group, mirror_key(p->e));
    }
    if (!p->deleted) {
        mirror_entries_put(&r->now, TAKE_PTR(p->e));
    } else if (old != NULL) {
        free(mirror_entries_take(&r->now, i));
    }
    pending_free(p);
}

bool mirror_settle(struct mirror *m, size_t group)
{
    int64_t reached = INT64_MAX;
    bool all = true;

    for (size_t i = 0; i < m->n_regions; i++) {
        if (m->regions[i].group == group) {
            reached = MIN(reached, m->regions[i].received);
        }
    }
    for (size_t i = 0; i < m->n_regions; i++) {
        struct mirror_region *r = &m->regions[i];
        bool has_changed = false;

        if (r->group != group) {
            continue;
        }
        /* Regions are independent sets of keys, so only the order within a region matters. */
        while (!list_empty(&r->queue)) {
            struct mirror_pending *p = list_entry(r->queue.next, struct mirror_pending, link);

            if (p->e->mod_revision > reached) {
                all = false;
                break;
            }
            apply(m, r, p);
            has_changed = true;
        }
        if (has_changed) {
            clean_keys(r);
        }
    }
    m->regions[group].group_revision = reached;
    return all;
}

/* ---- lookup ---- */

size_t mirror_region_count(const struct mirror *m, size_t region)
{
    const struct mirror_region *r = &m->regions[region];
    struct mirror_entries seen = {0};
    size_t n = r->now.n, i;

    /* Only the last pending event of a key counts. */
    for (struct list *it = r->queue.prev; it != &r->queue; it = it->prev) {
        const struct mirror_pending *p = list_entry(it, struct mirror_pending, link);
        struct bytes key = mirror_key(p->e);

        if (mirror_entries_find(&seen, key, &i) == NULL) {
            mirror_entries_insert(&seen, i, mirror_entry_new(key, (struct bytes){0}, 0));
            n = n + !p->deleted - (mirror_entries_find(&r->now, key, &i) != NULL);
        }
    }
    mirror_entries_clear(&seen);
    return n;
}

bool mirror_region_pending(const struct mirror *m, size_t region)
{
    return !list_empty(&m->regions[region].queue);
}

int64_t mirror_received(const struct mirror *m, size_t region)
{
    return m->regions[region].received;
}

int64_t mirror_last_event(const struct mirror *m, size_t group)
{
    return m->regions[group].last_event;
}

int64_t mirror_revision(const struct mirror *m, size_t group)
{
    return m->regions[group].group_revision;
}

static const struct mirror_entries *visible(const struct mirror_region *r)
{
    return r->now.n_unclean > 0 ? &r->clean : &r->now;
}

const struct mirror_entry *mirror_get(const struct mirror *m, struct bytes key)
{
    const struct mirror_region *r = mirror_region_of(m, key);
    size_t i;

    return r != NULL ? mirror_entries_find(visible(r), key, &i) : NULL;
}

const struct mirror_entry *mirror_get_exact(const struct mirror *m, struct bytes key)
{
    const struct mirror_region *r = mirror_region_of(m, key);
    size_t i;

    return r != NULL ? mirror_entries_find(&r->now, key, &i) : NULL;
}

static const struct mirror_entry *newer(const struct mirror_entry *a, const struct mirror_entry *b)
{
    return a == NULL || (b != NULL && b->mod_revision > a->mod_revision) ? b : a;
}

const struct mirror_entry *mirror_newest(const struct mirror *m, size_t n, char *const *scopes)
{
    const struct mirror_entry *newest = NULL;

    for (size_t i = 0; i < n; i++) {
        _cleanup_free_ char *text = scope_below(scopes[i]);
        struct bytes below = bytes_str(text);
        const struct mirror_region *r = mirror_region_of(m, below);
        size_t at = r != NULL ? mirror_entries_lower_bound(&r->now, below) : 0;

        newest = newer(newest, mirror_get_exact(m, bytes_str(scopes[i])));
        while (r != NULL && at < r->now.n && bytes_starts_with(mirror_key(r->now.at[at]), below)) {
            newest = newer(newest, r->now.at[at++]);
        }
    }
    return newest;
}

void mirror_walk_as(const struct mirror *m, bool is_exact, struct bytes from, struct bytes end,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg)
{
    for (size_t i = mirror_region_from(m, from);
         i < m->n_regions && bytes_cmp(m->regions[i].start, end) < 0; i++) {
        const struct mirror_region *r = &m->regions[i];
        const struct mirror_entries *es = is_exact ? &r->now : visible(r);
        /* The clean form of a key may lie outside of its region. */
        size_t first =
            mirror_entries_lower_bound(es, bytes_cmp(from, r->start) > 0 ? from : r->start);
        size_t last = mirror_entries_lower_bound(es, bytes_cmp(end, r->end) < 0 ? end : r->end);

        for (size_t j = first; j < last; j++) {
            if (!visit(arg, es->at[j])) {
                return;
            }
        }
    }
}

void mirror_walk(const struct mirror *m, struct bytes from, struct bytes end,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg)
{
    mirror_walk_as(m, false, from, end, visit, arg);
}

void mirror_walk_exact(const struct mirror *m, struct bytes prefix,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg)
{
    const struct mirror_region *r = mirror_region_of(m, prefix);
    size_t at = r != NULL ? mirror_entries_lower_bound(&r->now, prefix) : 0;

    while (r != NULL && at < r->now.n && bytes_starts_with(mirror_key(r->now.at[at]), prefix) &&
        visit(arg, r->now.at[at])) {
        at++;
    }
}
