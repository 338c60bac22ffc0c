#include "rights.h"

struct cursor {
    const struct auth_permission *at, *end;
};

struct rights *rights_new(size_t n_roles)
{
    struct rights *r = xcalloc(1, sizeof(*r));

    decree_assert(n_roles <= AUTH_LARGE_BYTES_MAX);
    r->n_roles = n_roles;
    r->heap = n_roles > 0 ? xreallocarray(NULL, n_roles + 1, sizeof(*r->heap)) : NULL;
    return r;
}

struct rights *rights_free(struct rights *r)
{
    if (r != NULL) {
        decree_assert(r->n_heap <= r->n_taken + 1);
        arena_deinit(&r->derived);
        spans_deinit(&r->read);
        spans_deinit(&r->write);
        free(r->heap);
        free(r);
    }
    return NULL;
}

static bool is_before(const struct cursor *a, const struct cursor *b)
{
    decree_assert(a->at < a->end && b->at < b->end);
    return bytes_cmp(a->at->key, b->at->key) < 0;
}

static void push(struct rights *r, const struct auth_role *role)
{
    struct cursor taken;
    size_t i;

    if (role == NULL || role->n_permissions == 0) {
        return;
    }
    r->n_permissions += role->n_permissions;
    taken = (struct cursor){role->permissions, role->permissions + role->n_permissions};
    for (i = r->n_heap++; i > 0 && is_before(&taken, &r->heap[(i - 1) / 2]); i = (i - 1) / 2) {
        r->heap[i] = r->heap[(i - 1) / 2];
    }
    r->heap[i] = taken;
}

void rights_take(struct rights *r, const struct auth_role *role)
{
    decree_assert(r->n_taken < r->n_roles);
    r->n_taken++;
    push(r, role);
}

void rights_take_derived(struct rights *r, const struct auth_role *derived)
{
    decree_assert(r->n_taken == r->n_roles && r->read.list == NULL);
    push(r, derived);
}

/* Repairs a heap whose top may be too large. */
static void sift_down(struct cursor *heap, size_t n)
{
    decree_assert(heap != NULL);
    for (size_t i = 0, child; (child = 2 * i + 1) < n; i = child) {
        struct cursor moved = heap[i];

        child += child + 1 < n && is_before(&heap[child + 1], &heap[child]);
        if (!is_before(&heap[child], &moved)) {
            return;
        }
        heap[i] = heap[child];
        heap[child] = moved;
    }
}

void rights_merge(struct rights *r, size_t *steps)
{
    decree_assert(r->n_taken == r->n_roles);
    if (r->n_heap > 0 && r->read.list == NULL) {
        spans_init(&r->read, r->n_permissions);
        spans_init(&r->write, r->n_permissions);
    }
    for (; r->n_heap > 0 && *steps > 0; --*steps) {
        const struct auth_permission *p = r->heap[0].at++;

        if ((p->rights & AUTH_READ) != 0) {
            spans_add(&r->read, p);
        }
        if ((p->rights & AUTH_WRITE) != 0) {
            spans_add(&r->write, p);
        }
        if (r->heap[0].at == r->heap[0].end) {
            r->heap[0] = r->heap[--r->n_heap];
        }
        sift_down(r->heap, r->n_heap);
    }
    if (r->n_heap == 0) {
        free(TAKE_PTR(r->heap));
        spans_shrink(&r->read);
        spans_shrink(&r->write);
    }
}

bool rights_are_merged(const struct rights *r)
{
    decree_assert(r->heap != NULL || r->n_taken == r->n_roles);
    return r->heap == NULL;
}
