/* Counts, for each drained service, the hosts that keep serving requests while a batch is out of
 * the balancers. drain_order.h turns the counts into an order. */
#include "batch_drains.h"

static bool is_at_rest(const struct apply_host *h)
{
    if (!apply_host_changes(h)) {
        return true;
    }
    if (h->turn.state == TURN_FAILED || h->turn.state == TURN_BACK) {
        return h->turn.works_again;
    }
    return h->turn.state == TURN_WAITING || h->turn.state == TURN_HOLDING;
}

static bool stays_in(const struct apply_host *h, const char *service)
{
    const bool has_passed = h->turn.state == TURN_HOLDING && h->set_aside.n == 0;

    if (!is_at_rest(h)) {
        return false;
    }
    return texts_have(h->drains.working, service) ||
        (has_passed && texts_have(h->candidate.services, service));
}

static enum drain_order order_for_service(struct host_table all, const char *service)
{
    size_t n_staying = 0, n_returned = 0;

    host_table_for_each (h, all) {
        if (stays_in(h, service)) {
            n_staying++;
            n_returned += h->drains.was_in_last_batch;
        }
    }
    return drain_order_of(n_staying, n_returned);
}

/* Returns the strictest order of the host's drained services. `known` caches the order of each
 * service, since a batch may have thousands of hosts. */
static enum drain_order order_for_host(
    struct host_table all, const struct apply_host *h, json_t *known)
{
    enum drain_order order = DRAIN_LEAVES;

    for (size_t i = 0; i < h->drains.services.n; i++) {
        const char *service = h->drains.services.items[i];

        if (json_object_get(known, service) == NULL) {
            (void)json_object_set_new_nocheck(
                known, service, json_integer(order_for_service(all, service)));
        }
        order = MAX(order, (enum drain_order)json_integer_value(json_object_get(known, service)));
    }
    return order;
}

void batch_drains_order(struct host_table all, struct host_list batch)
{
    json_auto_t *known = json_object();

    for (size_t i = 0; i < batch.n; i++) {
        batch.hosts[i]->turn.call.drain = order_for_host(all, batch.hosts[i], known);
    }
    if (json_object_size(known) == 0) {
        return;
    }
    host_table_for_each (h, all) {
        h->drains.was_in_last_batch = false;
    }
    for (size_t i = 0; i < batch.n; i++) {
        struct apply_host *h = batch.hosts[i];

        h->drains.was_in_last_batch = h->drains.services.n > 0 && h->turn.call.drain != DRAIN_STAYS;
    }
}

bool batch_drains_is_last(struct host_table all, const struct apply_host *h, const char *service)
{
    if (!stays_in(h, service)) {
        return false;
    }
    host_table_for_each (other, all) {
        if (other != h && stays_in(other, service)) {
            return false;
        }
    }
    return true;
}
