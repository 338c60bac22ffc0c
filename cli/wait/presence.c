/* Reads only the keys of the silent hosts, so the cost does not grow with the fleet. */
#include "presence.h"

#include "clock.h"
#include "commands.h"
#include "fleet_keys.h"
#include "hint.h"
#include "progress.h"
#include "site_keys.h"
#include "value_reads.h"

/* Both keys are the caller's. */
static char *life_key(const struct presence *p)
{
    return xasprintf(FLEET_ALIVE "%s", p->host);
}

static char *order_key(const struct presence *p, size_t group)
{
    return xasprintf(SITE_GROUPS "%s" SITE_PAUSE "%s", p->groups.items[group], p->host);
}

static void add_key(struct tree *keys, char *key_consume)
{
    _cleanup_free_ char *key = key_consume;

    tree_add(keys, (struct tree_entry){.key = bytes_str(key)});
}

static const struct tree_entry *find_key(const struct tree *found, char *key_consume)
{
    _cleanup_free_ char *key = key_consume;

    return tree_find(found, bytes_str(key));
}

/* An order stays in the store if its host was away, so the host may have had a newer order since.
 */
static void heed_order(struct presence *p, struct bytes text)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct operator_hold order = operator_hold_parse(&memory, text);

    if (p->record != NULL && p->record->head.pause.since_ms > order.since_ms) {
        return;
    }
    if (operator_hold_is_active(&order, (int64_t)clock_wall_ms())) {
        p->departure = DEPARTURE_PAUSED;
        p->paused_ms = order.since_ms;
    }
}

static void judge(struct presence *p, const struct tree *found)
{
    p->departure = find_key(found, life_key(p)) != NULL ? DEPARTURE_NONE : DEPARTURE_GONE;
    for (size_t group = 0; group < p->groups.n; group++) {
        const struct tree_entry *order = find_key(found, order_key(p, group));

        if (order != NULL) {
            heed_order(p, order->value);
        }
    }
}

int presence_read(struct rpc *rpc, struct presence *hosts, size_t n, struct err *reterr)
{
    _cleanup_tree_ struct tree keys = {0}, found = {0};
    int r;

    for (const struct presence *p = hosts; p < hosts + n; p++) {
        add_key(&keys, life_key(p));
        for (size_t group = 0; group < p->groups.n; group++) {
            add_key(&keys, order_key(p, group));
        }
    }
    (void)tree_sort(&keys);
    rpc_drop_ahead(rpc);
    r = values_read(rpc, &keys, &found, reterr);
    if (r != 0) {
        return r;
    }
    for (struct presence *p = hosts; p < hosts + n; p++) {
        judge(p, &found);
    }
    return 0;
}

void presence_name_awaited(const json_t *hosts, enum awaited what)
{
    _cleanup_free_ char *names = names_brief(hosts);
    const char *to_pause = json_array_size(hosts) == 1 ? names : "HOST";

    if (json_array_size(hosts) == 0) {
        return;
    }
    (void)fflush(stdout);
    switch (what) {
    case AWAITED_ANSWER:
        hint_printf(stderr,
            "decree: waiting for an answer from %s. A dead host drops out within a "
            "minute.\n" PAUSE_ADVICE,
            names, to_pause);
        break;
    case AWAITED_EARLIER_CHANGE:
        hint_printf(stderr, "decree: waiting for %s to finish an earlier change.\n" PAUSE_ADVICE,
            names, to_pause);
        break;
    case AWAITED_CHECKS:
        hint_printf(stderr, "decree: waiting for the checks on %s.\n", names);
        break;
    }
}
