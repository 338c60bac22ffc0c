#include "reboot_order_list.h"

#include "macros.h"

enum rank { RANK_HOLDER, RANK_PLAIN, RANK_MEMBER, RANK_OWN };

static enum rank rank_of(const struct reboot_target *t)
{
    if (t->is_holder) {
        return RANK_HOLDER;
    }
    if (t->is_own) {
        return RANK_OWN;
    }
    return t->has_member ? RANK_MEMBER : RANK_PLAIN;
}

static int compare_targets(const void *a, const void *b)
{
    const struct reboot_target *x = a, *y = b;

    if (rank_of(x) != rank_of(y)) {
        return (int)rank_of(x) - (int)rank_of(y);
    }
    return strverscmp(x->name, y->name);
}

void reboot_order_sort(struct reboot_target *targets, size_t n)
{
    qsort(targets, n, sizeof(*targets), compare_targets);
}

static bool has_other_host(json_t *hosts, const char *host, const json_t *group)
{
    for (void *at = json_object_iter(hosts); at != nullptr; at = json_object_iter_next(hosts, at)) {
        const json_t *groups = json_object_iter_value(at);

        for (size_t i = 0; i < json_array_size(groups); i++) {
            if (json_equal(json_array_get(groups, i), group) &&
                strcmp(json_object_iter_key(at), host) != 0) {
                return true;
            }
        }
    }
    return false;
}

struct texts reboot_order_lone_groups(json_t *all, const char *host, struct arena *a)
{
    const json_t *groups = json_object_get(all, host);
    struct texts lone = {};

    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *group = json_array_get(groups, i);

        if (json_is_string(group) && !has_other_host(all, host, group)) {
            texts_add(a, &lone, json_string_value(group));
        }
    }
    return lone;
}

static enum order_fate fate_of(const struct reboot_status *status)
{
    if (status->has_failed) {
        return FATE_OF_ORDER_FAILED;
    }
    if (status->phase != REBOOT_ENDED) {
        return FATE_OF_ORDER_RUNS;
    }
    if (status->result == REBOOT_REFUSED || status->result == REBOOT_CANCELED) {
        return FATE_OF_ORDER_STOPPED;
    }
    return FATE_OF_ORDER_PASSED;
}

/* The unit decree-reboot may begin a further reboot before the command has seen the result. */
enum order_fate reboot_order_judge(
    const struct host_head *head, int64_t order_ms, const struct reboot_status **ret_status)
{
    *ret_status = nullptr;
    if (head->reboot.order_ms == order_ms) {
        *ret_status = &head->reboot;
    } else if (head->last_boot.order_ms == order_ms) {
        *ret_status = &head->last_boot;
    } else {
        return head->reboot.order_ms > order_ms ? FATE_OF_ORDER_STOPPED : FATE_OF_ORDER_UNSEEN;
    }
    return fate_of(*ret_status);
}
