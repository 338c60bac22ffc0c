/* Chooses batches. A batch is chosen only when the batch before it has ended, so a pace needs no
 * count of the busy hosts. */
#include "waves.h"

bool wave_is_paced(const struct apply_host *h)
{
    bool ret = h->restarts;

    for (size_t i = 0; i < h->services.n; i++) {
        ret = ret || h->paces[i].n > 0;
    }
    return ret && !h->is_down;
}

bool wave_awaits(const struct apply_host *h)
{
    return h->turn.state == TURN_WAITING && apply_host_changes(h);
}

/* ---- forwards ---- */

static json_int_t count_of(const json_t *counts, const char *service)
{
    return json_integer_value(json_object_get(counts, service));
}

static void count_services(json_t *counts, const struct apply_host *h)
{
    for (size_t i = 0; i < h->services.n; i++) {
        const char *service = h->candidate.services.items[i];

        if (h->paces[i].n > 0) {
            (void)json_object_set_new_nocheck(
                counts, service, json_integer(count_of(counts, service) + 1));
        }
    }
}

/* For each service with a pace, these count all its changed hosts, and its hosts in the batch. */
struct pace_counts {
    json_t *all, *in_batch;
};

static bool has_room(struct pace_counts counts, const struct apply_host *h)
{
    for (size_t i = 0; i < h->services.n; i++) {
        const char *service = h->candidate.services.items[i];
        const size_t width = amount_of(h->paces[i], (size_t)count_of(counts.all, service));

        if (h->paces[i].n > 0 &&
            (size_t)count_of(counts.in_batch, service) >= MAX(width, (size_t)1)) {
            return false;
        }
    }
    return true;
}

int wave_compare_waiting(const struct apply_host *a, const struct apply_host *b)
{
    const int order = candidate_compare_order(&a->candidate, &b->candidate);

    if (order != 0) {
        return order;
    }
    return b->has_failed_before - a->has_failed_before;
}

static int compare_waiting(const struct apply_host *a, const struct apply_host *b)
{
    if (a->wave_number != b->wave_number) {
        return a->wave_number < b->wave_number ? -1 : 1;
    }
    return wave_compare_waiting(a, b);
}

void wave_choose(struct host_table all, struct host_list *ret)
{
    json_auto_t *totals = json_object(), *in_batch = json_object();
    const struct apply_host *first = NULL;

    host_table_for_each (h, all) {
        count_services(totals, h);
        if (wave_awaits(h) && (first == NULL || compare_waiting(h, first) < 0)) {
            first = h;
        }
    }
    host_table_for_each (h, all) {
        if (!wave_awaits(h) || compare_waiting(h, first) != 0) {
            continue;
        }
        if (h->is_down) {
            LIST_ADD(ret->hosts, ret->n) = h;
        } else if (has_room((struct pace_counts){totals, in_batch}, h)) {
            count_services(in_batch, h);
            LIST_ADD(ret->hosts, ret->n) = h;
        }
    }
}

/* ---- back ---- */

static bool holds_files(const struct apply_host *h)
{
    return h->turn.state == TURN_HOLDING && apply_host_changes(h);
}

/* Returns the number of the earliest batch with a paced host that has the version and the same
 * `order` as `first`, or 0 if there is none. */
static unsigned first_paced_batch(struct host_table all, const struct apply_host *first)
{
    unsigned batch = 0;

    host_table_for_each (h, all) {
        if (!holds_files(h) || !wave_is_paced(h)) {
            continue;
        }
        if (candidate_compare_order(&h->candidate, &first->candidate) == 0) {
            batch = batch == 0 ? h->turn.batch : MIN(batch, h->turn.batch);
        }
    }
    return batch;
}

void wave_choose_back(struct host_table all, struct host_list *ret)
{
    const struct apply_host *first = NULL;
    bool is_restarting = false;
    unsigned batch;

    host_table_for_each (h, all) {
        if (!holds_files(h) && apply_host_is_active(h)) {
            decree_assert(h->turn.state != TURN_RETURNING);
            is_restarting = is_restarting || wave_is_paced(h);
            LIST_ADD(ret->hosts, ret->n) = h;
        } else if (holds_files(h)) {
            const bool is_earlier =
                first == NULL || candidate_compare_order(&h->candidate, &first->candidate) < 0;

            first = is_earlier ? h : first;
        }
    }
    if (first == NULL) {
        return;
    }
    batch = is_restarting ? 0 : first_paced_batch(all, first);
    host_table_for_each (h, all) {
        if (!holds_files(h) || candidate_compare_order(&h->candidate, &first->candidate) != 0) {
            continue;
        }
        if (!wave_is_paced(h) || h->turn.batch == batch) {
            LIST_ADD(ret->hosts, ret->n) = h;
        }
    }
}
