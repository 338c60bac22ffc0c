/* Makes the hosts follow the option `order` in a rollback with --write-first, in which they take
 * the version after it is written.
 *
 * Each host joins its group's queue of late hosts, with its `order` label (FLEET_LATE). A host
 * cannot see the queues of other groups. So the command writes a key for each group, with the
 * highest label that may go now. This key has a lease, so if the command dies, all hosts go. */
#include "apply_state.h"
#include "clock.h"
#include "fleet_keys.h"
#include "plan_lease.h"
#include "selection.h"

enum {
    LEASE_S = 10,
    GATHER_MS = 2000,     /* hosts read and render the version before they join the queue */
    STALL_MS = 30 * 1000, /* a hanging host holds the later labels back for no longer than this */
    LOOK_MS = 100,
};

/* The state of the queues of all groups. */
struct lines {
    size_t n_released;
    const char *next; /* the first label that still waits; or NULL */
};

static const char *earlier_label(const char *a, const char *b)
{
    if (a == NULL) {
        return b;
    }
    return b != NULL && strcmp(b, a) < 0 ? b : a;
}

static char *late_key(const struct site_group *g, const char *name)
{
    return xasprintf(FLEET_TURNS SITE_GROUP_VALUES "%s" FLEET_LATE "%s", g->name, name);
}

static int release(struct apply *a, const char *label)
{
    json_t *puts = json_array();

    a->order.released = label;
    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        _cleanup_free_ char *key = late_key(&a->change.site.groups[i], FLEET_LATE_ORDER);

        json_array_append_new(
            puts, v3_put_operation(bytes_str(key), bytes_str(label), a->order.lease->id));
    }
    return rpc_call(
        a->cli->rpc, V3_FENCED, "/kv/txn", json_pack("{s:o}", "success", puts), NULL, &a->error);
}

static void count_host(struct apply *a, const json_t *kv, struct lines *lines)
{
    _cleanup_free_ char *label = NULL;

    (void)v3_bytes(kv, "value", &label);
    if (strcmp(label, a->order.released) <= 0) {
        lines->n_released++;
    } else if (earlier_label(lines->next, label) == label) {
        lines->next = text_keep(&a->memory, label);
    }
}

static int read_lines(struct apply *a, struct lines *ret)
{
    json_auto_t *reply = NULL;
    json_t *reads = json_array();
    int r;

    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        _cleanup_free_ char *prefix = late_key(&a->change.site.groups[i], FLEET_LATE_HOSTS);

        json_array_append_new(reads,
            json_pack("{s:o}", "request_range", selection_keys((struct selection){prefix, true})));
    }
    r = rpc_call(
        a->cli->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", reads), &reply, NULL);
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            count_host(a, kv, ret);
        }
    }
    return r;
}

int apply_order_begin(struct apply *a)
{
    const char *first =
        earlier_label(site_first_order(&a->store.last), site_first_order(&a->change.site));
    int r;

    if (first == NULL || !a->policy.is_forced) {
        return 0;
    }
    r = plan_lease_grant(a->cli->rpc, LEASE_S, &a->order.lease, &a->error);
    if (r != 0) {
        return r;
    }
    return release(a, first);
}

/* Waits until the released hosts have left the queues, or have stalled. Returns the next label, or
 * NULL if no host waits. */
static const char *await_released(struct apply *a)
{
    uint64_t moved_ms = clock_boot_ms();
    size_t n_before = 0;

    while (rpc_idle(a->cli->rpc, LOOK_MS) == 0) {
        struct lines lines = {0};

        if (read_lines(a, &lines) != 0 || lines.next == NULL) {
            return NULL;
        }
        if (lines.n_released != n_before) {
            n_before = lines.n_released;
            moved_ms = clock_boot_ms();
        }
        if (lines.n_released == 0 || clock_boot_ms() - moved_ms >= STALL_MS) {
            return lines.next;
        }
    }
    return NULL;
}

void apply_order_finish(struct apply *a)
{
    if (a->order.lease != NULL && a->result.is_written) {
        const char *next;

        apply_say(a, "The hosts take the version in the order of their services.\n");
        (void)rpc_idle(a->cli->rpc, GATHER_MS);
        while ((next = await_released(a)) != NULL && release(a, next) == 0) {}
    }
    a->order.lease = plan_lease_revoke(a->order.lease);
}
