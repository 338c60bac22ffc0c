/* rollout: the record of each rollout (fleet_keys.h), with the hosts in their turn. rollout resume,
 * retry and abort: give a record another state, and free its slots. A shrunk change has no record:
 * it comes from the reports of the hosts.
 *
 * Agents write the records. So no command changes other keys because of a record: abort leaves the
 * revert to the operator. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "fleet_keys.h"
#include "hint.h"
#include "inspect_commands.h"
#include "reverts.h"
#include "rollouts.h"
#include "shell_word.h"
#include "table.h"

enum { CELL_WIDTH_MAX = 60, REASON_WIDTH_MAX = 400 };

/* ---- showing ---- */

static char *describe(const struct open_rollout *r)
{
    const struct rollout_record *record = &r->entry.record;
    struct strbuf text = {0};

    if (r->shrunk_host != NULL) {
        return xasprintf("%s refused: %s", r->shrunk_host, r->line->reason.cause);
    }
    if (rollout_is_stopped(r) && record->reason.text[0] != '\0') {
        return xasprintf("%s refused: %s", record->host.text, record->reason.text);
    }
    if (json_array_size(r->queue) > 0) {
        strbuf_printf(&text, "%zu queued; ", json_array_size(r->queue));
    }
    strbuf_append_str(&text, json_array_size(r->slots) > 0 ? "in turn:" : "no host is in its turn");
    v3_for_each (name, r->slots) {
        strbuf_printf(&text, " %s", json_string_value(name));
    }
    return strbuf_take_cstr(&text);
}

static void print_rollouts(const struct open_rollouts *all, FILE *out)
{
    _cleanup_table_ struct table *t = table_new("GROUP|STATE|FROM|TO|HOSTS");

    for (const struct open_rollout *r = all->items; r < all->items + all->n; r++) {
        _cleanup_free_ char *hosts = describe(r);

        table_add(t, bytes_str(r->cohort), 0);
        table_add(t, bytes_str(rollout_state_names[r->entry.state]), 0);
        table_addf(t, "%" PRId64, r->entry.record.base.revision);
        table_addf(t, "%" PRId64, r->entry.record.last.revision);
        /* A reason ends with the remedy. */
        table_add(t, bytes_str(hosts), rollout_is_stopped(r) ? REASON_WIDTH_MAX : CELL_WIDTH_MAX);
    }
    table_print(t, out);
}

static void print_ways_out(const struct open_rollout *r)
{
    const struct rollout_turn *hold = &r->entry.record.hold;
    _cleanup_free_ char *group = shell_word(r->cohort);
    const char *keys = hold->change.names.text;
    bool has_templates = hold->change.has_new_templates;

    if (!rollout_turn_exists(hold) || r->entry.state != ROLLOUT_IS_HELD) {
        return;
    }
    text_printf(stdout, "\n%s: correct or revert %s%s%s. Or run one of:\n", r->entry.service.text,
        has_templates ? "the templates" : "", has_templates && keys[0] != '\0' ? ", " : "", keys);
    hint_printf(
        stdout, "    decree rollout retry %s    # another host tries the current values\n", group);
    hint_printf(
        stdout, "    decree rollout resume %s   # the change is good: the others take it\n", group);
    hint_printf(stdout, "    decree rollout abort %s    # prints how to revert it\n", group);
}

static int run_rollout(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(rollouts_deinit) struct open_rollouts all = {0};
    json_t *list = json_array();
    json_auto_t *result = json_pack("{s:o}", "rollouts", list);
    bool is_stopped = false;
    int r = rollouts_read(cli, args->n_words > 0 ? args->words[0] : NULL, &all, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    for (size_t i = 0; i < all.n; i++) {
        (void)json_array_append_new(list, rollout_json(&all.items[i]));
        is_stopped = is_stopped || rollout_is_stopped(&all.items[i]);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(result);
    } else if (all.n > 0) {
        print_rollouts(&all, stdout);
        for (size_t i = 0; i < all.n; i++) {
            print_ways_out(&all.items[i]);
        }
    } else {
        (void)printf("No rollout is under way.\n");
    }
    return is_stopped ? EXIT_SAID_NO : EXIT_DONE;
}

/* ---- orders ---- */

static void print_decision(struct cli *cli, const struct open_rollout *r, enum rollout_order order)
{
    const struct rollout_record *record = &r->entry.record;
    const struct rollout_turn *turn =
        rollout_turn_exists(&record->hold) ? &record->hold : &record->trial;

    if (order == ROLLOUT_RETRIED) {
        (void)printf("The hold has ended. A single host tries the current values.\n");
        return;
    }
    (void)printf(order == ROLLOUT_ABORTED
            ? "No further host takes revision %" PRId64 ", or any change made up to now.\n"
              "The next put starts a new rollout with all present values, so revert first.\n"
            : "The other hosts take revision %" PRId64 " now.\n",
        record->last.revision);
    if (order != ROLLOUT_ABORTED) {
        return;
    }
    if (rollout_site_group(r).len > 0) {
        hint_printf(stdout, "If the change came with a version of the site, run:\n"
                     "    decree rollback\n");
    } else if (turn->change.has_new_templates) {
        (void)printf(
            "The change has new templates: put the previous templates back on the hosts.\n");
    }
    if (record->base.revision > 0 &&
        (!rollout_turn_exists(turn) || turn->change.names.text[0] != '\0' ||
            turn->change.has_more)) {
        reverts_print(cli, r->line, record->base.revision);
    }
}

static int decide_shrunk(struct cli *cli, const struct open_rollout *r, enum rollout_order order)
{
    _cleanup_free_ char *key = xasprintf(FLEET_TURNS "%s" FLEET_CONSENT, r->cohort);

    if (order == ROLLOUT_RESUMED) {
        return cmd_change(cli, "/kv/txn",
            json_pack("{s:[o]}", "success", v3_put_operation(bytes_str(key), BYTES_LITERAL(""), 0)),
            "The hosts take the shorter files now.\n");
    }
    (void)fprintf(stderr,
        "decree: no host has taken this shrunk change; put the keys back, or accept it with decree "
        "rollout resume\n");
    if (cli->format != OUTPUT_JSON && r->line->rendered_revision > 0) {
        reverts_print(cli, r->line, r->line->rendered_revision);
    }
    return EXIT_SAID_NO;
}

static int decide(struct cli *cli, const struct args *args, enum rollout_order order)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(rollouts_deinit) struct open_rollouts all = {0};
    json_auto_t *reply = NULL;
    int r = rollouts_read(cli, args->n_words > 0 ? args->words[0] : NULL, &all, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (all.n == 0) {
        hint_printf(stderr, "decree: no such rollout is under way; see decree rollout\n");
        return EXIT_SAID_NO;
    }
    if (all.n > 1) {
        (void)fprintf(
            stderr, "decree: several rollouts are under way; name a service or a group\n");
        print_rollouts(&all, stderr);
        return EXIT_SAID_NO;
    }
    if (all.items->shrunk_host != NULL) {
        return decide_shrunk(cli, all.items, order);
    }
    r = cmd_call(cli, V3_WRITE, "/kv/txn", rollout_order_txn(all.items, order), &reply);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        hint_printf(stderr, "decree: the rollout has just changed; see decree rollout\n");
        return EXIT_SAID_NO;
    }
    if (r == 0 && cli->format != OUTPUT_JSON) {
        print_decision(cli, all.items, order);
    }
    return r;
}

static int run_resume(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ROLLOUT_RESUMED);
}

static int run_retry(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ROLLOUT_RETRIED);
}

static int run_abort(struct cli *cli, const struct args *args)
{
    return decide(cli, args, ROLLOUT_ABORTED);
}

const struct command cmd_rollout = {
    .name = "rollout",
    .usage = "[SERVICE]",
    .summary = "show the changes that are on their way to the hosts",
    .details = "Exits with 1 if a change is held or aborted. FROM is the last accepted revision,\n"
               "and TO is the change. A GROUP of the table may stand for SERVICE.\n"
               "\n"
               "  trying    a single host tries the change\n"
               "  accepted  the other hosts follow\n"
               "  held      refused or shrunk; correct the keys, or retry, resume or abort\n"
               "  resumed   the other hosts follow in spite of a refusal\n"
               "  aborted   the hosts wait for a newer change\n",
    .run = run_rollout,
};

const struct command cmd_rollout_resume = {
    .name = "rollout resume",
    .usage = "[SERVICE]",
    .summary = "count a change as accepted, so that the other hosts take it",
    .run = run_resume,
};

const struct command cmd_rollout_retry = {
    .name = "rollout retry",
    .usage = "[SERVICE]",
    .summary = "end a hold, so that another canary tries the current values",
    .run = run_retry,
};

const struct command cmd_rollout_abort = {
    .name = "rollout abort",
    .usage = "[SERVICE]",
    .summary = "let no further host take a change; the keys stay as they are",
    .run = run_abort,
};
