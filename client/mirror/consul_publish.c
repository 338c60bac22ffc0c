/* From the entries of queries into the mirror. A group is loaded when all its queries have
 * answered. From then on it gets the differences between two answers, as the events of a revision.
 */
#include "consul_impl.h"
#include "mirror_impl.h"

static bool are_equal(const struct mirror_entry *a, const struct mirror_entry *b)
{
    return bytes_eq(mirror_key(a), mirror_key(b)) && bytes_eq(mirror_value(a), mirror_value(b));
}

static bool are_all_equal(const struct mirror_entries *a, const struct mirror_entries *b)
{
    bool ret = a->n == b->n;

    for (size_t i = 0; i < a->n && ret; i++) {
        ret = are_equal(a->at[i], b->at[i]);
    }
    return ret;
}

bool consul_has_entries(const struct query *q, const struct mirror_entries *entries)
{
    return q->is_known && are_all_equal(&q->entries, entries);
}

static void push(const struct query *q, const struct mirror_entry *e, bool is_deleted)
{
    struct consul *c = q->c;
    const struct mirror_region *r = mirror_region_of(c->mirror, mirror_key(e));

    if (q->kind == QUERY_KEYS) {
        consul_absences_note(c, mirror_key(e));
    }
    if (q->kind == QUERY_NAMES) {
        c->needs_plan = true;
    } else if (r != NULL && c->groups[r->group].is_loaded) {
        c->groups[r->group].has_news = true;
        mirror_push(c->mirror, (size_t)(r - c->mirror->regions), is_deleted, mirror_key(e),
            mirror_value(e), c->revision);
    }
}

void consul_set_entries(struct query *q, struct mirror_entries *entries_consume)
{
    struct mirror_entries old = q->entries;
    size_t at = 0;

    q->c->revision++;
    q->c->needs_load = q->c->needs_load || !q->is_known;
    q->is_known = true;
    q->entries = *entries_consume;
    *entries_consume = (struct mirror_entries){0};
    for (size_t i = 0; i < q->entries.n; i++) {
        struct mirror_entry *e = q->entries.at[i];

        while (at < old.n && bytes_cmp(mirror_key(old.at[at]), mirror_key(e)) < 0) {
            push(q, old.at[at++], true);
        }
        if (at < old.n && are_equal(old.at[at], e)) {
            e->mod_revision = old.at[at]->mod_revision;
        } else {
            e->mod_revision = q->c->revision;
            push(q, e, false);
        }
        at += at < old.n && bytes_eq(mirror_key(old.at[at]), mirror_key(e));
    }
    while (at < old.n) {
        push(q, old.at[at++], true);
    }
    mirror_entries_clear(&old);
}

bool consul_set_nodes(struct query *q, json_t *answer)
{
    _cleanup_(mirror_entries_clear) struct mirror_entries old = q->nodes;
    bool is_news;

    q->nodes = (struct mirror_entries){0};
    (void)consul_decode(&(struct query){.kind = QUERY_NODES}, answer, &q->nodes);
    is_news = !q->is_known || !are_all_equal(&old, &q->nodes);
    q->c->has_node_news = q->c->has_node_news || is_news;
    return is_news;
}

static void add_missing(struct mirror_entries *to, const struct mirror_entries *from)
{
    for (size_t i = 0; i < from->n; i++) {
        const struct mirror_entry *e = from->at[i];
        size_t at;

        if (mirror_entries_find(to, mirror_key(e), &at) == NULL) {
            mirror_entries_insert(to, at, mirror_entry_new(mirror_key(e), mirror_value(e), 0));
        }
    }
}

/* The list of nodes comes before or after that of instances, and an instance without its node would
 * drop out of the files. So a node counts while any answer names it. */
static void join_nodes(struct consul *c)
{
    for (size_t i = 0; i < c->n_queries; i++) {
        struct query *q = c->queries[i];
        struct mirror_entries all = {0};

        if (q->kind == QUERY_NODES && q->index != 0) {
            add_missing(&all, &q->nodes);
            for (size_t k = 0; k < c->n_queries; k++) {
                add_missing(&all, &c->queries[k]->nodes);
            }
            consul_set_entries(q, &all);
        }
    }
    c->has_node_news = false;
}

static bool settle(struct consul *c)
{
    size_t n = mirror_n_regions(c->mirror);
    bool has_news = false;

    for (size_t r = 0; r < n; r++) {
        if (c->groups[mirror_region_group(c->mirror, r)].has_news) {
            mirror_confirm(c->mirror, r, c->revision);
        }
    }
    for (size_t g = 0; g < n; g++) {
        if (c->groups[g].has_news) {
            c->groups[g].has_news = false;
            has_news = true;
            (void)mirror_settle(c->mirror, g);
        }
    }
    return has_news;
}

/* Marks the groups with a failed query. Returns false while a first answer is on its way: each load
 * makes all services render. */
static bool find_gaps(const struct consul *c, bool *ret_has_gap)
{
    for (size_t i = 0; i < c->n_queries; i++) {
        const struct query *q = c->queries[i];

        if (!q->is_known && q->failures == 0 && c->txn_due_ms == 0) {
            return false;
        }
        for (size_t r = 0; !q->is_known && r < mirror_n_regions(c->mirror); r++) {
            ret_has_gap[mirror_region_group(c->mirror, r)] |= consul_fills(q, r);
        }
    }
    return true;
}

static bool load(struct consul *c)
{
    struct mirror *m = c->mirror;
    size_t n = mirror_n_regions(m), n_new = 0;
    _cleanup_free_ bool *has_gap = xcalloc(n + 1, sizeof(bool));

    c->needs_load = !find_gaps(c, has_gap);
    for (size_t g = 0; g < n && !c->needs_load; g++) {
        n_new += mirror_region_group(m, g) == g && !has_gap[g] && !c->groups[g].is_loaded;
    }
    if (n_new == 0) {
        return false;
    }
    mirror_load_begin(m);
    for (size_t i = 0; i < c->n_queries; i++) {
        const struct query *q = c->queries[i];

        for (size_t k = 0; k < q->entries.n && q->kind != QUERY_NAMES; k++) {
            const struct mirror_entry *e = q->entries.at[k];

            mirror_load_add(m, mirror_key(e), mirror_value(e), e->mod_revision);
        }
    }
    c->handler.on_loaded(c->data);
    for (size_t g = 0; g < n; g++) {
        if (mirror_region_group(m, g) == g && !has_gap[g]) {
            c->groups[g].is_loaded = true;
            mirror_load_commit(m, g, c->revision);
        }
    }
    return true;
}

void consul_publish(struct consul *c)
{
    bool has_news;

    if (c->has_node_news) {
        join_nodes(c);
    }
    has_news = settle(c) || c->absences.has_news;
    c->absences.has_news = false;
    if ((c->needs_load && !c->needs_plan && load(c)) || has_news) {
        c->handler.on_settled(c->data);
    }
}
