/* Each group has its own position in the list of sizes, and moves on when it has reached its
 * current size. A wave takes the waiting hosts in their order, while their groups have room and
 * they are in its zone. If a host must wait, so must all hosts with a later `order`. */
#include "wave_plan.h"

#include "waves.h"

struct group_progress {
    const char *name;
    /* The changed hosts of the group, and how many of them are canaries or have a wave. */
    size_t n_hosts, n_done;
    size_t step;    /* a position in the sizes */
    size_t limit;   /* n_done may grow up to this number in the current wave */
    bool has_grown; /* the current wave has a host of this group */
};

struct planning {
    const struct wave_rules *rules;
    struct group_progress *groups;
    size_t n_groups;
    struct host_list waiting;
    const char *zone; /* the zone of the last wave, or else of a canary */
};

/* ---- groups ---- */

static struct group_progress *group_named(struct planning *p, const char *name)
{
    for (size_t i = 0; i < p->n_groups; i++) {
        if (strcmp(p->groups[i].name, name) == 0) {
            return &p->groups[i];
        }
    }
    LIST_ADD(p->groups, p->n_groups) = (struct group_progress){.name = name};
    return &p->groups[p->n_groups - 1];
}

/* Each size gives a wave of at least one host, also in a small group. */
static void set_limit(struct group_progress *g, const struct wave_rules *rules)
{
    const struct wave_sizes *sizes = &rules->sizes;

    if (g->has_grown && g->n_done >= g->limit) {
        g->step++;
    }
    g->has_grown = false;
    g->limit = g->n_hosts;
    if (g->step < sizes->n) {
        g->limit = MAX(amount_of(sizes->all[g->step], g->n_hosts), g->n_done + 1);
    }
}

static bool has_room(struct planning *p, const struct apply_host *h)
{
    for (size_t i = 0; i < h->groups.n; i++) {
        const struct group_progress *g = group_named(p, h->groups.items[i]);

        if (g->n_done >= g->limit) {
            return false;
        }
    }
    return true;
}

static void count_done(struct planning *p, const struct apply_host *h)
{
    for (size_t i = 0; i < h->groups.n; i++) {
        struct group_progress *g = group_named(p, h->groups.items[i]);

        g->n_done++;
        g->has_grown = true;
    }
}

/* ---- waves ---- */

static int by_turn(const void *left, const void *right)
{
    const struct apply_host *a = *(struct apply_host *const *)left;
    const struct apply_host *b = *(struct apply_host *const *)right;
    int order = wave_compare_waiting(a, b);

    if (order != 0) {
        return order;
    }
    order = (a->zone[0] == '\0') - (b->zone[0] == '\0');
    if (order != 0) {
        return order;
    }
    order = strcmp(a->zone, b->zone);
    if (order != 0) {
        return order;
    }
    return strcmp(a->candidate.host, b->candidate.host);
}

/* A zone is completed before the next zone begins, as far as `order` allows it. */
static const char *choose_zone(const struct planning *p)
{
    const struct apply_host *first = p->waiting.hosts[0];

    for (size_t i = 0; i < p->waiting.n && p->zone != NULL; i++) {
        const struct apply_host *h = p->waiting.hosts[i];

        if (wave_compare_waiting(h, first) == 0 && strcmp(h->zone, p->zone) == 0) {
            return p->zone;
        }
    }
    return first->zone;
}

static void fill_wave(struct planning *p, unsigned number)
{
    const struct apply_host *first_left = NULL;
    size_t n_left = 0;

    p->zone = choose_zone(p);
    for (size_t i = 0; i < p->n_groups; i++) {
        set_limit(&p->groups[i], p->rules);
    }
    for (size_t i = 0; i < p->waiting.n; i++) {
        struct apply_host *h = p->waiting.hosts[i];
        const bool is_in_order = first_left == NULL ||
            candidate_compare_order(&h->candidate, &first_left->candidate) == 0;

        if (is_in_order && strcmp(h->zone, p->zone) == 0 && has_room(p, h)) {
            h->wave_number = number;
            count_done(p, h);
        } else {
            first_left = first_left != NULL ? first_left : h;
            p->waiting.hosts[n_left++] = h;
        }
    }
    decree_assert(n_left < p->waiting.n);
    p->waiting.n = n_left;
}

static void add_host(struct planning *p, struct apply_host *h)
{
    const bool is_canary = h->turn.state == TURN_HOLDING;

    for (size_t i = 0; i < h->groups.n; i++) {
        struct group_progress *g = group_named(p, h->groups.items[i]);

        g->n_hosts++;
        g->n_done += is_canary;
    }
    if (is_canary && p->zone == NULL) {
        p->zone = h->zone;
    }
    if (wave_awaits(h)) {
        LIST_ADD(p->waiting.hosts, p->waiting.n) = h;
    }
}

unsigned wave_plan_make(struct host_table all, const struct wave_rules *rules)
{
    struct planning p = {.rules = rules};
    unsigned n_waves = 0;

    host_table_for_each (h, all) {
        if (apply_host_changes(h)) {
            add_host(&p, h);
        }
    }
    if (p.waiting.n > 0) {
        qsort(p.waiting.hosts, p.waiting.n, sizeof(*p.waiting.hosts), by_turn);
    }
    while (p.waiting.n > 0) {
        fill_wave(&p, ++n_waves);
    }
    free(p.waiting.hosts);
    free(p.groups);
    return n_waves;
}
