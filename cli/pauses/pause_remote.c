/* An order lies among the keys of the host's group, which only root and deployers can write. The
 * host's notice makes its agent read it. The agent keeps a copy and names it in its record, and the
 * command then deletes the key. So the key stays only for a host that is away. */
#include "clock.h"
#include "commands.h"
#include "fleet_pages.h"
#include "pause_orders.h"
#include "progress.h"
#include "site_keys.h"
#include "table.h"

enum { TXN_HOSTS_MAX = 50, LOOK_MS = 100, HOSTS_PER_LOOK_MS = 2 };

enum delivery { DELIVERY_DONE, DELIVERY_FAILED, DELIVERY_AWAY, DELIVERY_OPEN, DELIVERIES };

struct target {
    const char *name;
    char *key, *text; /* owned */
    char *remark;     /* owned; why the drain has failed, or is unproven; or NULL */
    struct operator_hold order;
    enum delivery delivery;
};

struct targets {
    struct cli *cli;
    struct target *all; /* owned */
    size_t n;
};

static void targets_deinit(struct targets *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->all[i].key);
        free(t->all[i].text);
        free(t->all[i].remark);
    }
    free(t->all);
}

/* ---- the store ---- */

static int read_records(
    const struct targets *t, json_t *hosts, struct fleet *ret, struct err *reterr)
{
    const bool is_single = json_object_size(hosts) == 1;

    return fleet_read(
        t->cli, is_single ? json_object_iter_key(json_object_iter(hosts)) : NULL, ret, reterr);
}

static void add_order(const struct target *x, json_t *operations)
{
    _cleanup_free_ char *notice = xasprintf(SITE_HOST_VALUES "%s" SITE_NOTICE, x->name);

    json_array_append_new(operations, v3_put_operation(bytes_str(x->key), bytes_str(x->text), 0));
    json_array_append_new(
        operations, v3_put_operation(bytes_str(notice), BYTES_LITERAL("pause"), 0));
}

/* Another command may have replaced the order. */
static void add_removal(const struct target *x, json_t *operations)
{
    json_t *is_own = json_pack("{s:o, s:s, s:s, s:o}", "key", v3_from_bytes(bytes_str(x->key)),
        "target", "VALUE", "result", "EQUAL", "value", v3_from_bytes(bytes_str(x->text)));

    json_array_append_new(operations,
        json_pack("{s:{s:[o], s:[{s:o}]}}", "request_txn", "compare", is_own, "success",
            "request_delete_range", v3_keys(bytes_str(x->key), (struct bytes){0})));
}

/* Sends the operations for the hosts up to this kind of delivery. */
static int send_for(const struct targets *t, enum delivery last,
    void (*add)(const struct target *x, json_t *operations), struct err *reterr)
{
    int r = 0;

    for (size_t first = 0; first < t->n && r == 0; first += TXN_HOSTS_MAX) {
        json_auto_t *operations = json_array();

        for (size_t i = first; i < MIN(t->n, first + TXN_HOSTS_MAX); i++) {
            if (t->all[i].delivery <= last) {
                add(&t->all[i], operations);
            }
        }
        r = rpc_call(t->cli->rpc, V3_FENCED, "/kv/txn", json_pack("{s:O}", "success", operations),
            NULL, reterr);
    }
    return r;
}

/* ---- hosts ---- */

static enum delivery delivery_by(const struct host_record *record, int64_t since_ms)
{
    if (record == NULL || !record->is_alive) {
        return DELIVERY_AWAY;
    }
    if (record->head.pause.since_ms < since_ms || record->head.is_pausing) {
        return DELIVERY_OPEN;
    }
    return DELIVERY_DONE;
}

static void take_record(struct target *x, const struct host_record *record)
{
    x->delivery = delivery_by(record, x->order.since_ms);
    free(TAKE_PTR(x->remark));
    if (x->delivery != DELIVERY_DONE) {
        return;
    }
    const struct operator_hold *taken = &record->head.pause;
    _cleanup_free_ char *gap = text_escaped(bytes_str(taken->trouble));

    x->remark = pause_order_explain_failure(&x->order, taken);
    if (x->remark != NULL) {
        x->delivery = DELIVERY_FAILED;
    } else if (gap[0] != '\0') {
        x->remark = xasprintf("untested: %s", gap);
    }
}

static int add_target(struct targets *t, const char *name, const json_t *groups,
    const struct host_record *record, struct operator_hold order, struct err *reterr)
{
    const char *group = json_string_value(json_array_get(groups, 0));

    if (group == NULL || (record != NULL && !record->head.takes_site)) {
        return err_set(reterr, CMD_SAID_NO,
            "%s takes no services from the store, so the store cannot reach its agent; run the "
            "command on the host itself, without a name",
            name);
    }
    order = pause_order_after(order, record != NULL ? record->head.pause.since_ms : 0);
    LIST_ADD(t->all, t->n) = (struct target){.name = name,
        .key = xasprintf(SITE_GROUPS "%s" SITE_PAUSE "%s", group, name),
        .text = operator_hold_format(&order),
        .order = order,
        .delivery = delivery_by(record, order.since_ms)};
    return 0;
}

static int find_targets(
    struct targets *t, json_t *hosts, const struct operator_hold *order, struct err *reterr)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    int r = read_records(t, hosts, &fleet, reterr);
    const json_t *groups;
    const char *name;

    json_object_foreach(hosts, name, groups)
    {
        if (r != 0) {
            return r;
        }
        r = add_target(t, name, groups, fleet_find(&fleet, name), *order, reterr);
    }
    return r;
}

static int await_agents(struct targets *t, json_t *hosts, uint64_t wait_ms, struct err *reterr)
{
    const uint64_t deadline_ms = clock_boot_ms() + wait_ms;
    bool is_open = true;
    int r = 0;

    while (r == 0 && is_open && clock_boot_ms() < deadline_ms) {
        _cleanup_fleet_ struct fleet fleet = {0};

        (void)rpc_pause(t->cli->rpc, LOOK_MS + (int)(t->n / HOSTS_PER_LOOK_MS));
        r = read_records(t, hosts, &fleet, reterr);
        is_open = false;
        for (struct target *x = t->all; x < t->all + t->n && r == 0; x++) {
            take_record(x, fleet_find(&fleet, x->name));
            is_open = is_open || x->delivery == DELIVERY_OPEN;
        }
    }
    return r;
}

/* ---- the result ---- */

static void print_names(
    const json_t *names, enum delivery delivery, const struct operator_hold *order)
{
    static const char *const notes[DELIVERIES] = {
        [DELIVERY_AWAY] = "no agent runs there; it gets the order when it returns",
        [DELIVERY_OPEN] =
            "not confirmed yet; a reload, a rollback or a drain may still run. See decree hosts"};
    _cleanup_free_ char *text = names_brief(names);

    if (json_array_size(names) == 0 || delivery == DELIVERY_FAILED) {
        return;
    }
    if (delivery == DELIVERY_DONE) {
        text_printf(stdout, "%s: %s\n", text, pause_order_word(order));
    } else {
        text_printf(stdout, "%s: %s\n", text, notes[delivery]);
    }
}

static int conclude(const struct targets *t, const struct operator_hold *order)
{
    static const char *const fields[DELIVERIES] = {"done", "failed", "silent", "unconfirmed"};
    /* A silent host may still have visitors. */
    const int codes[DELIVERIES] = {
        EXIT_DONE, EXIT_HOST_REFUSED, order->drains ? EXIT_WAIT_OVER : EXIT_DONE, EXIT_WAIT_OVER};
    json_auto_t *json = json_pack("{s:o}", "pause", operator_hold_json(order));
    int code = EXIT_DONE;

    for (enum delivery d = 0; d < DELIVERIES; d++) {
        json_t *names = json_array();

        for (size_t i = 0; i < t->n; i++) {
            if (t->all[i].delivery == d) {
                json_array_append_new(names, text_json(t->all[i].name));
                code = MAX(code, codes[d]);
            }
        }
        if (t->cli->format != OUTPUT_JSON) {
            print_names(names, d, order);
        }
        json_object_set_new(json, fields[d], names);
    }
    (void)fflush(stdout);
    for (size_t i = 0; i < t->n; i++) {
        if (t->all[i].remark != NULL) {
            text_printf(stderr, "%s: %s\n", t->all[i].name, t->all[i].remark);
        }
    }
    if (t->cli->format == OUTPUT_JSON) {
        cmd_print_json(json);
    }
    return code;
}

int pause_hosts(struct cli *cli, json_t *hosts, struct pause_request q)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(targets_deinit) struct targets t = {.cli = cli};
    int r = find_targets(&t, hosts, &q.order, &e);

    if (r == 0) {
        r = send_for(&t, DELIVERY_OPEN, add_order, &e);
    }
    if (r == V3_REFUSED) {
        err_prefix(&e, "other hosts need the role root or " SITE_DEPLOY_ROLE);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = await_agents(&t, hosts, q.wait_ms, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    (void)send_for(&t, DELIVERY_FAILED, add_removal, NULL); /* an old order has no effect */
    return conclude(&t, &q.order);
}
