#include "witnesses.h"

static bool is_free(const struct apply_host *h)
{
    return !apply_host_changes(h) && h->turn.state == TURN_WAITING;
}

static bool will_verify(const struct apply_host *h, const struct host_list *chosen)
{
    if (apply_host_changes(h)) {
        return !apply_host_is_broken(h);
    }
    return apply_host_is_active(h) || host_list_has(*chosen, h);
}

static bool is_better(const struct apply_host *a, const struct apply_host *best)
{
    if (best == NULL) {
        return true;
    }
    if (a->candidate.state != best->candidate.state) {
        return a->candidate.state < best->candidate.state;
    }
    return best->is_beside_member && !a->is_beside_member;
}

static void choose_for_group(struct host_table all, const char *group, struct host_list *ret)
{
    struct apply_host *best = NULL;

    host_table_for_each (h, all) {
        if (!texts_have(h->groups, group)) {
            continue;
        }
        if (will_verify(h, ret)) {
            return;
        }
        best = is_free(h) && is_better(h, best) ? h : best;
    }
    if (best != NULL) {
        LIST_ADD(ret->hosts, ret->n) = best;
    }
}

static void choose_for_network(struct host_table all, struct host_list *ret)
{
    struct apply_host *best = NULL;

    host_table_for_each (h, all) {
        if (h->is_beside_member) {
            continue;
        }
        if (will_verify(h, ret)) {
            return;
        }
        best = is_free(h) && is_better(h, best) ? h : best;
    }
    if (best != NULL) {
        LIST_ADD(ret->hosts, ret->n) = best;
    }
}

void witnesses_choose(struct host_table all, struct texts groups, struct host_list *ret)
{
    bool changes_member = false;

    for (size_t i = 0; i < groups.n; i++) {
        choose_for_group(all, groups.items[i], ret);
    }
    host_table_for_each (h, all) {
        changes_member = changes_member || (apply_host_changes(h) && h->is_beside_member);
    }
    if (changes_member) {
        choose_for_network(all, ret);
    }
}

void witnesses_choose_all(struct host_table all, struct host_list *ret)
{
    host_table_for_each (h, all) {
        if (h->turn.state == TURN_HOLDING) {
            LIST_ADD(ret->hosts, ret->n) = h;
        }
    }
}
