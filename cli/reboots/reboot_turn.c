/* The order has a lease, so no host reboots later, when nobody watches. */
#include "reboot_turn.h"

#include "clock.h"
#include "fleet_pages.h"
#include "reboot_locks.h"
#include "session.h"
#include "site_keys.h"
#include "table.h"

constexpr int LOOK_MS = 200;
constexpr uint64_t BEGIN_MS = 60 * 1000; /* a running agent has started the routine by then */

/* A host that waits for another host repeats its steps, which is no progress. */
static void say(struct reboot_turn *t, char *line_consume)
{
    _cleanup_free_ char *line = text_escaped(bytes_str(line_consume));

    free(t->line);
    t->line = line_consume;
    if (!str_list_has(&t->said, t->line)) {
        str_list_put(&t->said, t->line);
        t->news_ms = clock_boot_ms();
        text_printf(t->cli->format == OUTPUT_JSON ? stderr : stdout, "%-*s  %5s  %s\n",
            t->name_width, t->target->name, text_age((int64_t)(t->news_ms - t->began_ms)).text,
            line);
        (void)fflush(stdout);
    }
}

static bool is_overdue(const struct reboot_turn *t)
{
    return clock_boot_ms() >= t->news_ms + t->patience_ms;
}

/* Returns the host's record, which lives as long as the fleet; or nullptr. */
static const struct host_record *read_record(struct cli *cli, const char *name, struct fleet *ret)
{
    return fleet_read(cli, name, ret, nullptr) == 0 ? fleet_find(ret, name) : nullptr;
}

/* ---- other hosts ---- */

/* Returns 0 if no other host reboots, V3_UNREACHABLE to ask again, or else a final outcome. */
static int look_at_holders(struct reboot_turn *t)
{
    _cleanup_arena_ struct arena memory = {};
    struct texts holders = {};
    int r = reboot_locks_list_holders(t->cli->rpc, &memory, &holders, &t->why);

    for (size_t i = 0; i < holders.n; i++) {
        const char *name = holders.items[i];
        _cleanup_fleet_ struct fleet fleet = {};

        if (strcmp(name, t->target->name) == 0) {
            continue;
        }
        const struct host_record *record = read_record(t->cli, name, &fleet);

        if (record != nullptr && record->head.reboot.has_failed) {
            return err_set(&t->why, CMD_SAID_NO, "%s has failed after its own reboot: %s", name,
                record->head.reboot.detail);
        }
        say(t, xasprintf("waits for the reboot of %s", name));
        r = err_set(&t->why, V3_UNREACHABLE,
            "%s has not finished its own reboot. If it is gone for good, run as root: decree hosts "
            "forget "
            "%s",
            name, name);
    }
    return r;
}

/* The hosts of different groups may have no lock in common, so the command looks at all locks. */
static int await_other_hosts(struct reboot_turn *t)
{
    /* Several hosts may have failed, and each may need another reboot for its repair. */
    int r = t->target->is_holder ? 0 : look_at_holders(t);

    while (r == V3_UNREACHABLE && !is_overdue(t)) {
        r = rpc_idle(t->cli->rpc, LOOK_MS);
        if (r == 0) {
            r = look_at_holders(t);
        }
    }
    return r;
}

/* ---- the order ---- */

static int put_order(struct reboot_turn *t, struct session **ret)
{
    const struct reboot_target *x = t->target;
    _cleanup_fleet_ struct fleet fleet = {};
    const struct host_record *record = read_record(t->cli, x->name, &fleet);
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_REBOOT "%s", x->group, x->name);
    _cleanup_free_ char *notice = xasprintf(SITE_HOST_VALUES "%s" SITE_NOTICE, x->name);
    const int r = session_open(t->cli->rpc, (uint64_t)REBOOT_ORDER_TTL_S * 1000, 0, ret, &t->why);

    if (r != 0) {
        return r;
    }
    /* Clocks differ, so an order always follows the known order. */
    t->order.since_ms =
        MAX((int64_t)clock_wall_ms(), record != nullptr ? record->head.reboot.order_ms + 1 : 0);
    _cleanup_free_ char *text = reboot_order_format(&t->order);

    return session_call(*ret, "/kv/txn",
        json_pack("{s:[o, o]}", "success",
            v3_put_operation(bytes_str(key), bytes_str(text), session_lease(*ret)),
            v3_put_operation(bytes_str(notice), BYTES_LITERAL("reboot"), 0)),
        nullptr, &t->why);
}

/* ---- its fate ---- */

static void show(struct reboot_turn *t, const struct reboot_status *status)
{
    if (status->phase >= REBOOT_DOWN && status->gap[0] != '\0' && !t->has_gone_down) {
        say(t, xasprintf("untested: %s", status->gap));
    }
    t->has_gone_down =
        t->has_gone_down || reboot_awaits_pass(status) || status->result == REBOOT_DONE;
    if (status->phase != REBOOT_RELEASING) {
        say(t, reboot_status_sentence(status));
    }
}

static enum turn_end end_of(
    struct reboot_turn *t, enum order_fate fate, const struct reboot_status *status)
{
    if (fate == FATE_OF_ORDER_PASSED) {
        return status->result == REBOOT_NOT_REQUIRED ? TURN_NOT_REQUIRED : TURN_REBOOTED;
    }
    if (status == nullptr) {
        (void)err_set(&t->why, CMD_SAID_NO, "it has taken another order to reboot instead");
        return TURN_NOT_REBOOTED;
    }
    (void)err_set(&t->why, CMD_SAID_NO, "%s",
        status->detail[0] != '\0' ? status->detail : reboot_status_word(status));
    return fate == FATE_OF_ORDER_FAILED ? TURN_LEFT_OUT : TURN_NOT_REBOOTED;
}

static enum turn_end time_out(struct reboot_turn *t)
{
    (void)err_set(&t->why, CMD_SAID_NO,
        "it has made no progress for %s, the limit of "
        "--wait-timeout. Its last state was \"%s\"",
        text_age((int64_t)t->patience_ms).text, t->line);
    return t->has_gone_down ? TURN_LEFT_OUT : TURN_NOT_REBOOTED;
}

/* Returns whether the turn has ended. */
static bool look(struct reboot_turn *t, enum turn_end *ret)
{
    _cleanup_fleet_ struct fleet fleet = {};
    const struct host_record *record = read_record(t->cli, t->target->name, &fleet);
    const struct reboot_status *status = nullptr;

    if (record == nullptr) {
        return false;
    }
    const enum order_fate fate = reboot_order_judge(&record->head, t->order.since_ms, &status);

    t->is_drained = record->head.absence.state == ABSENCE_OUT;
    if (status != nullptr) {
        show(t, status);
    }
    if (fate == FATE_OF_ORDER_RUNS) {
        /* The shutdown may come before the agent has reported it. */
        t->has_gone_down =
            t->has_gone_down || (status->phase == REBOOT_LEAVING && !record->is_alive);
        *ret = TURN_OWN_HOST_GOES;
        return t->target->is_own && status->phase == REBOOT_DOWN;
    }
    if (fate != FATE_OF_ORDER_UNSEEN) {
        *ret = end_of(t, fate, status);
        return true;
    }
    if (reboot_is_under_way(&record->head.reboot) && !record->head.reboot.has_failed) {
        say(t, xstrdup("waits for the end of an earlier reboot of this host"));
        return false;
    }
    (void)err_set(&t->why, CMD_SAID_NO,
        "it has not taken the order; see journalctl -u decreed-agent -u 'decree-reboot*' there");
    *ret = TURN_NOT_REBOOTED;
    return clock_boot_ms() >= t->news_ms + BEGIN_MS;
}

static enum turn_end follow(struct reboot_turn *t)
{
    enum turn_end end = TURN_NOT_REBOOTED;

    say(t, xstrdup("ordered"));
    while (!look(t, &end)) {
        if (is_overdue(t)) {
            return time_out(t);
        }
        if (rpc_idle(t->cli->rpc, LOOK_MS) != 0) {
            return TURN_INTERRUPTED;
        }
    }
    return end;
}

enum turn_end reboot_turn_take(struct reboot_turn *t)
{
    struct session *session = nullptr;

    t->began_ms = t->news_ms = clock_boot_ms();
    int r = await_other_hosts(t);

    if (r == 0) {
        r = put_order(t, &session);
    }
    enum turn_end end = r == RPC_INTERRUPTED ? TURN_INTERRUPTED : TURN_NOT_REBOOTED;

    if (r == 0) {
        end = follow(t);
    }
    if (session != nullptr && end != TURN_OWN_HOST_GOES) {
        _cleanup_err_ struct err unused = {};

        /* The lease also ends by itself. */
        rpc_defer_interrupts(t->cli->rpc, true);
        (void)session_revoke(session, &unused);
        rpc_defer_interrupts(t->cli->rpc, false);
    }
    (void)session_free(session);
    free(TAKE_PTR(t->line));
    str_list_deinit(&t->said);
    return end;
}
