/* The hosts are sorted by stage, kind and name. So the hosts of a kind are neighbours in the list,
 * and so are the hosts of a stage. */
#include "canary_choice.h"

/* A host without the label `order` goes last, as in the rollout of a put. */
int candidate_compare_order(const struct candidate *a, const struct candidate *b)
{
    if (a->is_first != b->is_first) {
        return a->is_first ? -1 : 1;
    }
    if (a->order[0] == '\0' || b->order[0] == '\0') {
        return (a->order[0] == '\0') - (b->order[0] == '\0');
    }
    return strcmp(a->order, b->order);
}

static int compare_stages(const struct candidate *a, const struct candidate *b)
{
    int order = candidate_compare_order(a, b);

    if (order != 0) {
        return order;
    }
    return strcmp(a->groups, b->groups);
}

static int compare_kinds(const struct candidate *a, const struct candidate *b)
{
    int order = compare_stages(a, b);

    if (order != 0) {
        return order;
    }
    return (a->kind > b->kind) - (a->kind < b->kind);
}

static int by_kind(const void *a, const void *b)
{
    const struct candidate *x = *(struct candidate *const *)a, *y = *(struct candidate *const *)b;
    int order = compare_kinds(x, y);

    if (order != 0) {
        return order;
    }
    return strcmp(x->host, y->host);
}

/* Orders the kinds for their canaries. Within a stage, a kind that a failed apply has touched
 * goes first. Then larger kinds go first, since their canary speaks for more hosts. */
static int by_turn(const void *a, const void *b)
{
    const struct host_kind *x = a, *y = b;
    int order = compare_stages(x->hosts[0], y->hosts[0]);

    if (order != 0) {
        return order;
    }
    order = y->has_marked_host - x->has_marked_host;
    if (order != 0) {
        return order;
    }
    order = (x->n < y->n) - (x->n > y->n);
    if (order != 0) {
        return order;
    }
    return strcmp(x->hosts[0]->host, y->hosts[0]->host);
}

static bool is_marked(const struct candidate *host)
{
    return host->is_prepared || host->state == CANDIDATE_LEFT_DOWN;
}

void canary_choice_sort(struct canary_choice *c)
{
    c->passed = json_object();
    if (c->n == 0) {
        return;
    }
    qsort(c->hosts, c->n, sizeof(*c->hosts), by_kind);
    for (size_t i = 0; i < c->n; i++) {
        if (i == 0 || compare_kinds(c->hosts[i - 1], c->hosts[i]) != 0) {
            LIST_ADD(c->kinds, c->n_kinds) = (struct host_kind){.hosts = &c->hosts[i]};
        }
        c->kinds[c->n_kinds - 1].n++;
        c->kinds[c->n_kinds - 1].has_marked_host |= is_marked(c->hosts[i]);
    }
    qsort(c->kinds, c->n_kinds, sizeof(*c->kinds), by_turn);
    for (size_t k = 0; k < c->n_kinds; k++) {
        for (size_t i = 0; i < c->kinds[k].n; i++) {
            c->kinds[k].hosts[i]->kind_index = k;
        }
    }
    LIST_ADD(c->kinds, c->n_kinds) = (struct host_kind){0};
    c->n_kinds--;
}

void canary_choice_deinit(struct canary_choice *c)
{
    free(c->hosts);
    free(c->kinds);
    json_decref(c->passed);
}

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    if (a->state != b->state) {
        return a->state < b->state;
    }
    return a->is_prepared != b->is_prepared ? a->is_prepared : a->drawback < b->drawback;
}

static struct candidate *best_of(const struct host_kind *k)
{
    struct candidate *best = k->hosts[0];

    for (size_t i = 1; i < k->n; i++) {
        best = is_better(k->hosts[i], best) ? k->hosts[i] : best;
    }
    return best;
}

static bool has_untested_service(const struct canary_choice *c, const struct candidate *h)
{
    for (size_t i = 0; i < h->services.n; i++) {
        if (json_object_get(c->passed, h->services.items[i]) == NULL) {
            return true;
        }
    }
    return false;
}

static size_t width_for(const struct canary_choice *c, const struct candidate *h)
{
    size_t n_passed = 0;

    for (const struct host_kind *k = c->kinds; k < c->kinds + c->n_kinds; k++) {
        n_passed += k->has_passed && compare_stages(k->hosts[0], h) == 0;
    }
    return n_passed < CANARY_ALONE ? 1 : MIN(n_passed - CANARY_ALONE + 2, (size_t)CANARY_BATCH_MAX);
}

size_t canary_choice_next(struct canary_choice *c, struct candidate *ret[CANARY_BATCH_MAX])
{
    size_t n = 0, width = 1;

    for (struct host_kind *k = c->kinds; k < c->kinds + c->n_kinds && n < width; k++) {
        struct candidate *h = k->has_passed ? NULL : best_of(k);

        decree_assert(!k->is_under_way);
        if (h != NULL && h->state <= CANDIDATE_HEALTHY &&
            (n == 0 || compare_stages(ret[0], h) == 0)) {
            width = n == 0 ? width_for(c, h) : width;
            ret[n++] = h;
        }
    }
    for (struct host_kind *k = c->kinds; k < c->kinds + c->n_kinds && n == 0; k++) {
        struct candidate *h = best_of(k);

        if (k->has_passed || h->state != CANDIDATE_FAILING) {
            continue;
        }
        if ((h->serves || !c->spares_failing) && has_untested_service(c, h)) {
            ret[n++] = h;
        }
    }
    for (size_t i = 0; i < n; i++) {
        c->kinds[ret[i]->kind_index].is_under_way = true;
    }
    return n;
}

void canary_choice_pass(struct canary_choice *c, const struct candidate *host)
{
    c->kinds[host->kind_index].is_under_way = false;
    c->kinds[host->kind_index].has_passed = true;
    for (size_t i = 0; i < host->services.n; i++) {
        (void)json_object_set_new_nocheck(c->passed, host->services.items[i], json_true());
    }
}

void canary_choice_skip(struct canary_choice *c, struct candidate *host, enum candidate_state state)
{
    decree_assert(state > host->state);
    c->kinds[host->kind_index].is_under_way = false;
    host->state = state;
}

void canary_choice_retract(struct canary_choice *c, struct candidate *host)
{
    c->kinds[host->kind_index].has_passed = false;
    host->state = CANDIDATE_GONE;
}
