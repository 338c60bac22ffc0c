/* `decree restart` is an apply without a version: the hosts run their checks in a plan, and then
 * canaries and waves are called as for new files. A call exists only while the command runs, so no
 * host restarts later. */
#include <errno.h>

#include "apply_state.h"
#include "chosen_cluster.h"
#include "deploy_commands.h"
#include "outcomes.h"
#include "plan_ask.h"
#include "restart_fate.h"
#include "table.h"

/* ---- the service and its hosts ---- */

/* Lists the groups with the service. */
static int find_groups(struct apply *a, struct texts *ret)
{
    const char *name = a->options.restarted;

    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        if (json_object_get(g->digests, name) != NULL) {
            texts_add(&a->memory, ret, g->name);
        }
    }
    if (ret->n == 0) {
        return err_set(&a->error, -EINVAL,
            "the site has no service \"%s\"; decree agent status lists the services", name);
    }
    if (a->options.group != NULL && !snapshot_group(&a->store, a->options.group)->has_hosts) {
        return err_set(&a->error, -EINVAL,
            "--group: no host is in the group \"%s\"; see decree group", a->options.group);
    }
    return 0;
}

/* The group from which the host runs the service; NULL if the host is not meant. */
static const char *origin_on(const struct apply *a, const char *host, struct texts defining)
{
    const struct texts groups = snapshot_groups_of(&a->store, host);
    const struct host_record *record = fleet_find(&a->store.fleet, host);
    const struct service_line *line = host_record_service(record, a->options.restarted);

    if (a->options.group != NULL && !texts_have(groups, a->options.group)) {
        return NULL;
    }
    return line != NULL && texts_have(defining, line->from) ? line->from : NULL;
}

static int expect_host(struct apply *a, const char *host, const char *group)
{
    const struct host_record *record = fleet_find(&a->store.fleet, host);
    const char *name = a->options.restarted;

    if (!site_group_can_restart(site_find_group(&a->change.site, group), name)) {
        return err_set(&a->error, -EINVAL,
            "the service %s has no command for this: add restart = COMMAND to %s/conf.d/%s.conf, "
            "and apply the site",
            name, group, name);
    }
    plan_answers_expect_site(&a->answers, host, record);
    return 0;
}

static int expect_hosts(struct apply *a, struct texts defining)
{
    a->answers = plan_answers_expect(&a->store.fleet, &a->change.writes, NULL);
    snapshot_for_each_host (h, &a->store) {
        const char *group = origin_on(a, h->host, defining);
        const int r = group != NULL ? expect_host(a, h->host, group) : 0;

        if (r != 0) {
            return r;
        }
    }
    if (a->answers.n == 0) {
        return err_set(
            &a->error, CMD_SAID_NO, "none of these hosts has the service %s", a->options.restarted);
    }
    return 0;
}

static int ask_hosts(struct apply *a, struct texts defining)
{
    const struct apply_options *o = &a->options;
    _cleanup_strbuf_ struct strbuf no_diffs = {0};
    struct plan_request request = {.question = {.restart = o->restarted,
                                       .names_groups = true,
                                       .wants_progress = true,
                                       .has_calls = !o->is_dry_run,
                                       .marks = strbuf_cstr(&a->change.marks),
                                       .running.author = a->record.author},
        .proposal = &a->change.writes,
        .wait_ms = PLAN_WAIT_MS,
        .heeds_departures = true,
        .progress = &a->progress};

    request.question.groups = o->group != NULL ? (struct texts){(char **)&o->group, 1} : defining;
    if (a->lock_error.code != 0) {
        return err_copy(&a->error, &a->lock_error);
    }
    apply_set_lease(a);
    apply_describe_asked_hosts(a);
    return plan_answers_count_awaited(&a->answers) > 0
        ? plan_ask_in(&a->plan, &request, &a->answers, &no_diffs, &a->error)
        : 0;
}

/* ---- the result ---- */

/* Returns the names of the hosts with a fate from `first` to `last`. The caller owns the array. */
static json_t *list_hosts(const struct apply *a, enum restart_fate first, enum restart_fate last)
{
    json_t *names = json_array();

    plan_hosts_for_each (asked, plan_answers_hosts(&a->answers)) {
        const struct apply_host *h = apply_host_named(a, asked->name);
        const bool takes_part = h != nullptr && apply_host_changes(h);
        const enum restart_fate fate = takes_part ? restart_fate_of(&h->turn) : RESTART_FATE_NONE;

        if (fate >= first && fate <= last) {
            json_array_append_new(names, text_json(asked->name));
        }
    }
    return names;
}

/* The list is never cut, since the operator has to go on with these hosts. */
static void name_hosts(struct apply *a, const char *field, const char *title)
{
    _cleanup_free_ char *names = cmd_join(json_object_get(a->result.restart, field), ", ");
    _cleanup_free_ char *shown = text_escaped(bytes_str(names));

    if (shown[0] != '\0') {
        apply_say(a, "    %s: %s\n", title, shown);
    }
}

/* Returns the number of the restarted hosts. */
static size_t tell_fates(struct apply *a)
{
    size_t n;

    a->result.restart = json_pack("{s:o, s:o, s:o, s:o}", "restarted",
        list_hosts(a, RESTART_FATE_VERIFIED, RESTART_FATE_UNVERIFIED), "unverified",
        list_hosts(a, RESTART_FATE_UNVERIFIED, RESTART_FATE_UNVERIFIED), "unknown",
        list_hosts(a, RESTART_FATE_UNKNOWN, RESTART_FATE_UNKNOWN), "not_restarted",
        list_hosts(a, RESTART_FATE_NONE, RESTART_FATE_NONE));
    n = json_array_size(json_object_get(a->result.restart, "restarted"));
    apply_say(a, "%s is restarted on %zu of %zu host%s.\n", a->options.restarted, n, a->answers.n,
        a->answers.n == 1 ? "" : "s");
    if (a->turns.stop != APPLY_GOES_ON) {
        name_hosts(a, "restarted", "restarted");
    }
    name_hosts(a, "unverified", "restarted, but not verified");
    name_hosts(a, "unknown", "may have restarted");
    name_hosts(a, "not_restarted", "not restarted");
    return n;
}

static void explain_stop(struct apply *a)
{
    json_auto_t *names = texts_json(a->record.failed);
    _cleanup_free_ char *hosts = names_brief(names);

    if (a->record.failed.n > 0) {
        apply_say(a, "The restart has failed on %s, so no further host restarts. ", hosts);
    } else if (a->turns.stop == APPLY_GATE_FAILED) {
        apply_say(a, "The gate has said no, so no further host restarts. ");
    } else {
        apply_say(a, "With --strict each host must pass, so no further host restarts. ");
    }
}

static int conclude(struct apply *a)
{
    const bool has_stopped = a->turns.stop != APPLY_GOES_ON;

    if (has_stopped) {
        explain_stop(a);
    }
    return tell_fates(a) > 0 && !has_stopped ? EXIT_DONE : EXIT_HOST_REFUSED;
}

/* ---- steps ---- */

static int read_site(struct apply *a)
{
    const int r = apply_read(a);

    strbuf_append_bytes(&a->change.marks, a->store.marks);
    a->change.site = a->store.last;
    a->store.last = (struct site){0};
    a->progress.version = 0;
    if (r == V3_REFUSED) {
        err_prefix(&a->error, "a restart needs the role root or " SITE_DEPLOY_ROLE);
    }
    return r;
}

static int fail(struct apply *a, int r)
{
    apply_result_set_cause(&a->result, r, &a->error);
    if (r == RPC_INTERRUPTED) {
        r = err_set(&a->error, CMD_SAID_NO, "interrupted, so no further host restarts");
    }
    apply_result_set_error(&a->result, a->error.text);
    return cmd_fail(r, &a->error);
}

static void note(struct apply *a, enum version_outcome outcome)
{
    json_t *diff = apply_publish_begin(a);

    a->record.restarted = a->options.restarted;
    a->record.outcome = outcome;
    restarts_write(a->cli->rpc, a->record, diff);
}

static int restart_hosts(struct apply *a)
{
    int code, r;

    note(a, VERSION_INTERRUPTED); /* this command may be killed */
    r = apply_take_turns(a);
    open_plan_end(&a->plan);
    if (r != 0) {
        (void)tell_fates(a);
        return fail(a, r);
    }
    code = conclude(a);
    note(a, code == EXIT_DONE ? VERSION_RESTARTED : VERSION_FAILED);
    return code;
}

/* Finds the groups with a definition of the service, and the hosts of these groups. */
static int find_hosts(struct apply *a, struct texts *ret_defining)
{
    int r = read_site(a);

    if (r != 0) {
        return r;
    }
    r = find_groups(a, ret_defining);
    if (r != 0) {
        return r;
    }
    return expect_hosts(a, *ret_defining);
}

static int run_steps(struct apply *a)
{
    struct texts defining = {0};
    int r = find_hosts(a, &defining);

    rpc_catch_interrupts(a->cli->rpc);
    if (r != 0) {
        return fail(a, r);
    }
    r = ask_hosts(a, defining);
    if (r != 0) {
        return fail(a, r);
    }
    if (!apply_judge_plan(a, &(struct strbuf){0})) {
        apply_say(a, "Not all hosts have passed their checks, so nothing is restarted.\n");
        return EXIT_HOST_REFUSED;
    }
    apply_find_hosts(a);
    apply_foresee_drains(a);
    apply_show_waves(a);
    if (a->options.is_dry_run) {
        apply_say(a, "A dry run: nothing is restarted.\n");
        return EXIT_DONE;
    }
    return restart_hosts(a);
}

static int run_restart(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    struct apply_options options;
    struct apply a;
    int code;

    if (apply_options_read(args, APPLY_RESTARTS, &options, &e) != 0) {
        return cmd_fail(-EINVAL, &e);
    }
    if (chosen_cluster_confirm(cli, args, "Restart it in", &e) != 0) {
        return cmd_fail(CMD_SAID_NO, &e);
    }
    apply_init(&a, cli, &options);
    code = run_steps(&a);
    apply_publish_end(&a, NULL);
    apply_result_finish(&a.result);
    apply_deinit(&a);
    return code;
}

const struct command cmd_restart = {
    .name = "restart",
    .usage = "SERVICE",
    .summary = "restart a service of the site on its hosts, a few hosts at a time",
    .details = "Runs the service's check on all its hosts. Then a canary runs the\n"
               "service's restart command and verifies, and the other hosts follow: a quarter at\n"
               "a time, or as its rollout says, and in the waves of site.conf. The first failure\n"
               "stops it, with exit code 6. Silent and paused hosts do not restart later.\n",
    .flags = {FLAG(ONLY_GROUP), FLAG(DRY_RUN), FLAG(STRICT), FLAG(MESSAGE), FLAG(WAVES), FLAG(BAKE),
        FLAG(GATE), FLAG(GATE_INTERVAL), FLAG(YES)},
    .flag_texts = FLAG_TEXTS(
        {FLAG_DRY_RUN, "restart nothing; the hosts still run the checks, as root"},
        {FLAG_STRICT, "fail if any host is silent, paused or broken"},
        {FLAG_MESSAGE, "a line for decree site log, such as the reason"},
        {FLAG_GATE, "run this shell command here after each canary and wave; if it fails, stop"},
        {FLAG_YES, "do not ask which of your clusters is meant"}),
    .traits = COMMAND_MULTIPLEXES,
    .run = run_restart,
};
