/* Which queries a mirror needs. Consul knows prefixes, but no ranges, so a query may bring more
 * keys than its regions hold. A region with all services needs the list of their names, and a query
 * for each name. */
#include "catalog_keys.h"
#include "consul_impl.h"

struct prefixes {
    char **at; /* owned */
    size_t n;
};

static size_t common_len(struct bytes a, struct bytes b)
{
    size_t n = 0;

    while (n < a.len && n < b.len && a.data[n] == b.data[n]) {
        n++;
    }
    return n;
}

static bool overlaps(const struct mirror *m, size_t region, const char *text)
{
    struct bytes start = mirror_region_start(m, region), prefix = bytes_str(text);

    return bytes_starts_with(start, prefix) ||
        (bytes_cmp(start, prefix) < 0 && bytes_cmp(prefix, mirror_region_end(m, region)) < 0);
}

static bool has_nodes(const struct mirror *m, size_t region)
{
    return overlaps(m, region, CATALOG_NODES) || overlaps(m, region, CATALOG_ALIVE);
}

bool consul_fills(const struct query *q, size_t region)
{
    return q->kind == QUERY_NODES ? has_nodes(q->c->mirror, region)
                                  : overlaps(q->c->mirror, region, q->prefix);
}

/* The longest prefix of all keys of a region. */
static char *prefix_of(const struct mirror *m, size_t region)
{
    struct bytes start = mirror_region_start(m, region), end = mirror_region_end(m, region);
    size_t n = common_len(start, end);

    n += n < start.len && n + 1 == end.len && start.data[n] + 1 == end.data[n];
    return xstrndup((const char *)start.data, n);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort(struct prefixes *p)
{
    if (p->n > 0) {
        qsort(p->at, p->n, sizeof(*p->at), by_text);
    }
}

/* ---- keys ---- */

/* Joins sorted neighbours that have `len` bytes in common, or lie within each other. Returns the
 * most that two neighbours still have in common. */
static size_t join(struct prefixes *p, size_t len)
{
    size_t kept = MIN(p->n, (size_t)1), most = 0;

    for (size_t i = 1; i < p->n; i++) {
        char *last = p->at[kept - 1];
        size_t common = common_len(bytes_str(last), bytes_str(p->at[i]));

        if (common >= len || last[common] == '\0') {
            last[common] = '\0';
            free(p->at[i]);
        } else {
            most = MAX(most, common);
            p->at[kept++] = p->at[i];
        }
    }
    p->n = kept;
    return most;
}

/* Consul redirects paths with empty parts and with dots. JSON takes no half of a character. */
static void cut_unsafe(char *prefix)
{
    struct bytes text = bytes_str(prefix);
    size_t n = 1;

    while (n < text.len && bytes_utf8_len(text, n) > 0 &&
        (prefix[n - 1] != '/' || strchr("/.", prefix[n]) == NULL)) {
        n += bytes_utf8_len(text, n);
    }
    prefix[n] = '\0';
}

static void replace_denied(const struct consul *c, struct prefixes *p)
{
    struct prefixes all = *p;

    *p = (struct prefixes){0};
    for (size_t i = 0; i < all.n; i++) {
        _cleanup_free_ char *prefix = all.at[i];

        if (!consul_narrow_is_denied(c, prefix)) {
            LIST_ADD(p->at, p->n) = TAKE_PTR(prefix);
            continue;
        }
        for (size_t k = 0; k < c->narrow.n_paths; k++) {
            if (bytes_starts_with(bytes_str(c->narrow.paths[k].text), bytes_str(prefix))) {
                LIST_ADD(p->at, p->n) = xstrdup(c->narrow.paths[k].text);
            }
        }
    }
    free(all.at);
}

static void want_keys(const struct mirror *m, struct prefixes *p)
{
    size_t len = SIZE_MAX;

    for (size_t i = 0; i < mirror_n_regions(m); i++) {
        _cleanup_free_ char *prefix = prefix_of(m, i);

        if (overlaps(m, i, "/")) {
            LIST_ADD(p->at, p->n) = xstrdup(prefix[0] == '/' ? prefix : "/");
        }
    }
    sort(p);
    do {
        len = join(p, len);
    } while (p->n > CONSUL_PREFIXES_MAX);
    for (size_t i = 0; i < p->n; i++) {
        cut_unsafe(p->at[i]);
    }
    sort(p);
    (void)join(p, SIZE_MAX);
}

/* Renames a tie. Returns the number of its queries. */
static size_t retie(struct consul *c, size_t from, size_t to)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n_queries && c->queries[i]->kind == QUERY_KEYS; i++) {
        if (c->queries[i]->tie == from) {
            c->queries[i]->tie = to;
            n++;
        }
    }
    return n;
}

static void tie_queries(struct consul *c)
{
    size_t n_regions = mirror_n_regions(c->mirror), n = 0;
    _cleanup_free_ size_t *last_of_group = xcalloc(n_regions + 1, sizeof(size_t)); /* from 1 */

    for (; n < c->n_queries && c->queries[n]->kind == QUERY_KEYS; n++) {
        c->queries[n]->tie = n + 1;
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t r = 0; r < n_regions; r++) {
            size_t *last = &last_of_group[mirror_region_group(c->mirror, r)];

            if (consul_fills(c->queries[i], r)) {
                (void)retie(c, c->queries[*last != 0 ? *last - 1 : i]->tie, c->queries[i]->tie);
                *last = i + 1;
            }
        }
    }
    for (size_t tie = 1; tie <= n; tie++) {
        size_t size = retie(c, tie, tie);

        if (size == 1 || size > CONSUL_TXN_MAX) {
            (void)retie(c, tie, 0);
        }
    }
}

/* ---- the catalog ---- */

static void want_all_services(const struct consul *c, size_t region, struct prefixes *p)
{
    LIST_ADD(p->at, p->n) = xstrdup(CATALOG_SERVICES);
    for (size_t i = 0; i < c->n_queries; i++) {
        const struct query *q = c->queries[i];

        for (size_t k = 0; q->kind == QUERY_NAMES && k < q->entries.n; k++) {
            struct bytes key = mirror_key(q->entries.at[k]);
            _cleanup_free_ char *prefix = xstrndup((const char *)key.data, key.len);

            if (overlaps(c->mirror, region, prefix)) {
                LIST_ADD(p->at, p->n) = TAKE_PTR(prefix);
            }
        }
    }
}

static void want_catalog(const struct consul *c, size_t region, struct prefixes *p)
{
    _cleanup_free_ char *prefix = prefix_of(c->mirror, region);
    const char *slash = strchr(prefix + MIN(strlen(prefix), strlen(CATALOG_SERVICES)), '/');

    if (has_nodes(c->mirror, region)) {
        LIST_ADD(p->at, p->n) = xstrdup(CATALOG_NODES);
    }
    if (!overlaps(c->mirror, region, CATALOG_SERVICES)) {
        return;
    }
    if (slash != NULL) {
        LIST_ADD(p->at, p->n) = xstrndup(prefix, (size_t)(slash + 1 - prefix));
    } else {
        want_all_services(c, region, p);
    }
}

/* ---- queries ---- */

static bool is_single(const struct consul *c, const char *prefix)
{
    const struct consul_path *path = consul_narrow_find(c, prefix);

    return path != NULL && path->is_single;
}

/* A key may become the prefix of a list. */
static bool comes_before(const struct query *q, const char *prefix)
{
    int order = strcmp(q->prefix, prefix);

    return order < 0 || (order == 0 && q->is_single != is_single(q->c, prefix));
}

static struct query *query_new(struct consul *c, const char *prefix)
{
    struct query *q = xcalloc(1, sizeof(*q));

    q->c = c;
    q->prefix = xstrdup(prefix);
    q->is_narrow = consul_narrow_find(c, prefix) != NULL;
    q->is_single = is_single(c, prefix);
    q->kind = prefix[0] == '/'                  ? QUERY_KEYS
        : strcmp(prefix, CATALOG_NODES) == 0    ? QUERY_NODES
        : strcmp(prefix, CATALOG_SERVICES) == 0 ? QUERY_NAMES
                                                : QUERY_INSTANCES;
    list_add_head(&c->idle, &q->link);
    return q;
}

void consul_free_query(struct query *q)
{
    consul_abort(q);
    list_del(&q->link);
    mirror_entries_clear(&q->entries);
    mirror_entries_clear(&q->nodes);
    free(q->prefix);
    free(q);
}

/* A service may have left the list of names before its own query has answered. */
static void drop(struct query *q)
{
    if (q->kind == QUERY_INSTANCES) {
        consul_set_entries(q, &(struct mirror_entries){0});
        q->c->has_node_news = true;
    }
    consul_free_query(q);
}

void consul_plan(struct consul *c)
{
    struct prefixes wanted = {0};
    struct query **queries;
    size_t n = 0, old = 0;

    want_keys(c->mirror, &wanted);
    replace_denied(c, &wanted);
    for (size_t i = 0; i < mirror_n_regions(c->mirror); i++) {
        want_catalog(c, i, &wanted);
    }
    sort(&wanted);
    queries = xcalloc(wanted.n + 1, sizeof(struct query *));
    for (size_t i = 0; i < wanted.n; i++) {
        _cleanup_free_ char *prefix = wanted.at[i];

        while (old < c->n_queries && comes_before(c->queries[old], prefix)) {
            drop(c->queries[old++]);
        }
        if (old < c->n_queries && strcmp(c->queries[old]->prefix, prefix) == 0) {
            queries[n++] = c->queries[old++];
        } else if (n == 0 || strcmp(queries[n - 1]->prefix, prefix) != 0) {
            queries[n++] = query_new(c, prefix);
        }
    }
    while (old < c->n_queries) {
        drop(c->queries[old++]);
    }
    free(wanted.at);
    free(c->queries);
    c->queries = queries;
    c->n_queries = n;
    tie_queries(c);
}
