/* A host that cannot reboot stops the command before the first reboot, so none is skipped unseen.
 */
#include "reboot_fleet.h"

#include <errno.h>

#include "fleet_pages.h"
#include "groups.h"
#include "hint.h"
#include "job_record.h"
#include "lock.h"
#include "reboot_locks.h"
#include "reboot_turn.h"
#include "shell_word.h"
#include "table.h"
#include "this_host.h"

#define OLDEST_AGENT "0.10.0"

struct fleet_reboot {
    struct cli *cli;
    const struct reboot_request *q;
    struct reboot_target *targets; /* owned */
    size_t n;
    json_t *memberships; /* owned; {HOST: [GROUP, …]} of the whole cluster */
    struct texts rebooted, not_required;
    struct arena memory;
};

static void fleet_reboot_deinit(struct fleet_reboot *f)
{
    free(f->targets);
    json_decref(f->memberships);
    arena_deinit(&f->memory);
}

static FILE *output_of(const struct fleet_reboot *f)
{
    return f->cli->format == OUTPUT_JSON ? stderr : stdout;
}

int reboot_fleet_refuse_job(struct err *reterr)
{
    const char *key = getenv("DECREE_LOCK_KEY");
    const bool has_job_key = key != nullptr && strncmp(key, JOB_KEYS, strlen(JOB_KEYS)) == 0;

    if (getenv(JOB_VARIABLE) == nullptr && !has_job_key) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "a reboot waits for the end of this job, so the job cannot wait for the reboot. Run "
        "instead: systemd-run decree reboot --yes");
}

int reboot_fleet_confirm(const struct reboot_request *q, const char *question, struct err *reterr)
{
    if (q->is_confirmed) {
        return 0;
    }
    if (isatty(STDIN_FILENO) != 1) {
        return err_set(reterr, -EINVAL, "nothing is rebooted: without a terminal, add --yes");
    }
    (void)fflush(stdout);
    text_printf(stderr, "%s [y/N] ", question);
    return cmd_read_yes() ? 0 : err_set(reterr, CMD_SAID_NO, "nothing is rebooted");
}

/* ---- the hosts ---- */

static int check_host(const char *name, const struct host_record *record, struct err *reterr)
{
    if (record == nullptr || !record->is_alive) {
        return err_set(reterr, CMD_SAID_NO,
            "nothing is rebooted, since %s is silent. Start its agent, name only the other hosts, "
            "or run decree hosts forget",
            name);
    }
    if (!record->head.takes_site || record->head.groups.n == 0) {
        return err_set(reterr, CMD_SAID_NO,
            "nothing is rebooted, since %s takes no services from the store, and so no orders. Run "
            "sudo decree reboot on the host itself",
            name);
    }
    if (strverscmp(record->head.version, OLDEST_AGENT) < 0) {
        return err_set(reterr, CMD_SAID_NO,
            "nothing is rebooted, since the agent of %s is older than " OLDEST_AGENT
            "; upgrade Decree there first",
            name);
    }
    return 0;
}

static int read_cluster(
    struct fleet_reboot *f, struct fleet *ret, struct texts *ret_holders, struct err *reterr)
{
    int r = groups_read_hosts(f->cli->rpc, &f->memberships, reterr);

    if (r != 0) {
        return r;
    }
    r = reboot_locks_list_holders(f->cli->rpc, &f->memory, ret_holders, reterr);
    if (r != 0) {
        return r;
    }
    return fleet_read_brief(f->cli->rpc, ret, reterr);
}

static int find_targets(struct fleet_reboot *f, json_t *hosts, struct err *reterr)
{
    const bool is_on_host = access(this_host_file(), F_OK) == 0;
    _cleanup_free_ char *own = lock_host_name(f->cli);
    _cleanup_fleet_ struct fleet fleet = {};
    struct texts holders = {};
    int r = read_cluster(f, &fleet, &holders, reterr);

    for (void *at = json_object_iter(hosts); at != nullptr && r == 0;
        at = json_object_iter_next(hosts, at)) {
        const char *name = json_object_iter_key(at);
        const struct host_record *record = fleet_find(&fleet, name);
        const bool is_own = is_on_host && strcmp(name, own) == 0;

        r = check_host(name, record, reterr);
        if (r != 0) {
            return r;
        }
        LIST_ADD(f->targets, f->n) = (struct reboot_target){.name = name,
            .group = text_keep(&f->memory, record->head.groups.items[0]),
            .is_holder = texts_have(holders, name) && reboot_awaits_pass(&record->head.reboot),
            .has_member = record->head.is_beside_member,
            .is_own = is_own};
        r = is_own ? reboot_fleet_refuse_job(reterr) : 0;
    }
    if (r == 0) {
        reboot_order_sort(f->targets, f->n);
    }
    return r;
}

static void print_order(const struct fleet_reboot *f)
{
    FILE *out = output_of(f);

    text_printf(out, "%s%s:\n",
        f->n == 1 ? "The following host reboots"
                  : "These hosts reboot one at a time, in this order",
        f->q->order.if_required ? ", if the packages ask for it" : "");
    for (const struct reboot_target *x = f->targets; x < f->targets + f->n; x++) {
        _cleanup_free_ char *name = text_escaped(bytes_str(x->name));

        text_printf(out, "  %s%s%s%s\n", name, x->has_member ? ", a member" : "",
            x->is_holder ? "; its last reboot has yet to pass" : "",
            x->is_own ? "; this command runs there, and ends with its reboot" : "");
    }
}

/* ---- the result ---- */

/* Returns the command for the hosts from this index on, which the caller frees. */
static char *command_for_rest(const struct fleet_reboot *f, size_t first)
{
    const struct reboot_order *order = &f->q->order;
    _cleanup_free_ char *reason = shell_word(order->reason);
    struct strbuf text = {};

    strbuf_append_str(&text, "decree reboot");
    for (size_t i = first; i < f->n; i++) {
        _cleanup_free_ char *word = shell_word(f->targets[i].name);

        strbuf_printf(&text, " %s", word);
    }
    strbuf_append_str(&text, order->if_required ? " --if-required" : "");
    strbuf_append_str(&text, order->even_if_last ? " --even-if-last" : "");
    if (order->reason[0] != '\0') {
        strbuf_printf(&text, " -m %s", reason);
    }
    return strbuf_take_cstr(&text);
}

static void print_names(const struct fleet_reboot *f, const char *label, struct texts names)
{
    json_auto_t *json = texts_json(names);
    _cleanup_free_ char *joined = cmd_join(json, ", ");

    if (names.n > 0) {
        text_printf(output_of(f), "%s: %s\n", label, joined);
    }
}

static void print_stop(
    const struct fleet_reboot *f, size_t at, enum turn_end end, const struct reboot_turn *turn)
{
    const bool is_out = end == TURN_LEFT_OUT || (end == TURN_INTERRUPTED && turn->has_gone_down);
    _cleanup_free_ char *name = text_escaped(bytes_str(f->targets[at].name));
    _cleanup_free_ char *why =
        text_escaped(bytes_str(end != TURN_INTERRUPTED ? turn->why.text : ""));
    _cleanup_free_ char *rest = command_for_rest(f, is_out ? at + 1 : at);
    FILE *out = output_of(f);

    if (end == TURN_INTERRUPTED) {
        text_printf(out, "Interrupted. %s %s.\n", name,
            is_out ? "finishes its reboot by itself"
                   : "gives its reboot up, unless it is just going down; see decree hosts");
    } else if (is_out) {
        hint_printf(out,
            "%s has not passed after its reboot: %s\n"
            "%s until it passes by itself.\n"
            "Repair it, or run sudo decree reboot --release there to accept it as it is.\n"
            "If it is gone for good, root can run: decree hosts forget %s\n",
            name, why,
            turn->is_drained ? "It stays out of its balancers, and no other host reboots,"
                             : "It was not drained. No other host reboots",
            name);
    } else {
        hint_printf(out, "%s has not rebooted: %s\n", name, why);
    }
    if (!is_out || at + 1 < f->n) {
        hint_printf(out, "To go on afterwards: %s\n", rest);
    }
}

static json_t *result_json(
    const struct fleet_reboot *f, size_t at, enum turn_end end, const struct reboot_turn *turn)
{
    json_t *left = json_array();
    json_t *json = json_pack("{s:o, s:o, s:o}", "rebooted", texts_json(f->rebooted), "not_required",
        texts_json(f->not_required), "left", left);

    for (size_t i = at; i < f->n; i++) {
        if (i == at && end == TURN_OWN_HOST_GOES) {
            field_set_text(json, "rebooting", f->targets[i].name);
        } else if (i == at && end == TURN_LEFT_OUT) {
            field_set_text(json, "out", f->targets[i].name);
        } else {
            (void)json_array_append_new(left, text_json(f->targets[i].name));
        }
    }
    if (at < f->n && end != TURN_OWN_HOST_GOES) {
        field_set_text(json, "error", end == TURN_INTERRUPTED ? "interrupted" : turn->why.text);
    }
    return json;
}

/* `at` is the index of the host that has ended the command, or the number of hosts. */
static int conclude(
    const struct fleet_reboot *f, size_t at, enum turn_end end, const struct reboot_turn *turn)
{
    const bool is_done = at == f->n || (end == TURN_OWN_HOST_GOES && at + 1 == f->n);

    (void)fputc('\n', output_of(f));
    print_names(f, "Rebooted", f->rebooted);
    print_names(f, "No reboot required", f->not_required);
    if (end == TURN_OWN_HOST_GOES) {
        _cleanup_free_ char *rest = command_for_rest(f, at + 1);

        hint_printf(output_of(f), "This host reboots now. For its result, see decree log.\n%s%s%s",
            is_done ? "" : "To go on afterwards: ", is_done ? "" : rest, is_done ? "" : "\n");
    } else if (!is_done) {
        print_stop(f, at, end, turn);
    }
    if (f->cli->format == OUTPUT_JSON) {
        json_auto_t *json = result_json(f, at, end, turn);

        cmd_print_json(json);
    }
    if (is_done) {
        return EXIT_DONE;
    }
    return end == TURN_INTERRUPTED ? EXIT_SAID_NO : EXIT_HOST_REFUSED;
}

static int take_turns(struct fleet_reboot *f)
{
    int name_width = 0;

    for (size_t i = 0; i < f->n; i++) {
        name_width = MAX(name_width, (int)strlen(f->targets[i].name));
    }
    for (size_t i = 0; i < f->n; i++) {
        struct reboot_turn turn = {.cli = f->cli,
            .target = &f->targets[i],
            .order = f->q->order,
            .patience_ms = f->q->patience_ms,
            .name_width = name_width};

        turn.order.lone_groups =
            reboot_order_lone_groups(f->memberships, f->targets[i].name, &f->memory);
        const enum turn_end end = reboot_turn_take(&turn);
        _cleanup_err_ struct err why = turn.why;

        if (end != TURN_REBOOTED && end != TURN_NOT_REQUIRED) {
            return conclude(f, i, end, &turn);
        }
        texts_add(
            &f->memory, end == TURN_REBOOTED ? &f->rebooted : &f->not_required, f->targets[i].name);
    }
    return conclude(f, f->n, TURN_REBOOTED, nullptr);
}

int reboot_fleet_run(struct cli *cli, json_t *hosts, const struct reboot_request *q)
{
    _cleanup_(fleet_reboot_deinit) struct fleet_reboot f = {.cli = cli, .q = q};
    _cleanup_err_ struct err e = {};
    int r = find_targets(&f, hosts, &e);

    if (r == CMD_SAID_NO) {
        (void)cmd_fail(r, &e);
        return EXIT_HOST_REFUSED;
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    print_order(&f);
    r = reboot_fleet_confirm(q, "Reboot?", &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    (void)fputc('\n', output_of(&f));
    rpc_catch_interrupts(cli->rpc);
    return take_turns(&f);
}
