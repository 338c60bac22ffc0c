/* With enable_key_list_policy, Consul denies a list that the token has no extra permission for. A
 * template that reads single keys needs no list. So a denied prefix gets no query. Each key or
 * longer prefix below it gets a query instead, once a template has asked for it and Consul has
 * allowed a first read (consul_absence.c).
 *
 * This works with any later token too, so a prefix stays denied until the process ends. */
#include "consul_impl.h"

enum { PATHS_MAX = 1000 }; /* each is a query, and computed names come and go */

void consul_allow_single_keys(struct consul *c)
{
    c->narrow.is_allowed = true;
}

/* A wrong token gets the same status, with another text. A query that has had entries keeps them,
 * and goes on asking. */
static bool is_denied_list(const struct query *q, const struct v3_http_result *r)
{
    if (q->kind != QUERY_KEYS || q->is_narrow || q->is_known || r->status != 403) {
        return false;
    }
    return memmem(r->body.data, r->body.len, "Permission denied", strlen("Permission denied")) !=
        NULL;
}

bool consul_narrow_take_denial(struct query *q, const struct v3_http_result *r)
{
    struct consul *c = q->c;

    if (!c->narrow.is_allowed || r->body.len == 0 || !is_denied_list(q, r)) {
        return false;
    }
    LIST_ADD(c->narrow.denied.items, c->narrow.denied.n) = xstrdup(q->prefix);
    consul_absences_clear(c); /* another list may have watched these keys */
    c->needs_plan = c->needs_load = true;
    return true;
}

bool consul_narrow_is_denied(const struct consul *c, const char *prefix)
{
    return names_find(c->narrow.denied.items, c->narrow.denied.n, prefix) >= 0;
}

static bool path_covers(struct consul_path path, struct consul_path inner)
{
    if (path.is_single) {
        return inner.is_single && strcmp(path.text, inner.text) == 0;
    }
    return bytes_starts_with(bytes_str(inner.text), bytes_str(path.text));
}

static const struct query *query_for(const struct consul *c, struct consul_path path)
{
    for (size_t i = 0; i < c->n_queries; i++) {
        const struct query *q = c->queries[i];

        if (q->kind == QUERY_KEYS &&
            path_covers((struct consul_path){q->prefix, q->is_single}, path)) {
            return q;
        }
    }
    return NULL;
}

bool consul_narrow_lacks(const struct consul *c, struct consul_path path)
{
    for (size_t i = 0; i < c->narrow.denied.n; i++) {
        if (bytes_starts_with(bytes_str(path.text), bytes_str(c->narrow.denied.items[i]))) {
            const struct query *q = query_for(c, path);

            return q == NULL || !q->is_known;
        }
    }
    return false;
}

bool consul_narrow_add(struct consul *c, struct consul_path path)
{
    struct consul_narrow *n = &c->narrow;
    size_t kept = 0;

    for (size_t i = 0; i < n->n_paths; i++) {
        if (path_covers(n->paths[i], path)) {
            return true;
        }
    }
    if (n->n_paths >= PATHS_MAX) {
        return false;
    }
    for (size_t i = 0; i < n->n_paths; i++) {
        if (path_covers(path, n->paths[i])) {
            free(n->paths[i].text);
        } else {
            n->paths[kept++] = n->paths[i];
        }
    }
    n->n_paths = kept;
    LIST_ADD(n->paths, n->n_paths) = (struct consul_path){xstrdup(path.text), path.is_single};
    c->needs_plan = true;
    return true;
}

const struct consul_path *consul_narrow_find(const struct consul *c, const char *text)
{
    for (size_t i = 0; i < c->narrow.n_paths; i++) {
        if (strcmp(c->narrow.paths[i].text, text) == 0) {
            return &c->narrow.paths[i];
        }
    }
    return NULL;
}

void consul_narrow_deinit(struct consul_narrow *n)
{
    for (size_t i = 0; i < n->n_paths; i++) {
        free(n->paths[i].text);
    }
    free(n->paths);
    str_list_deinit(&n->denied);
}
