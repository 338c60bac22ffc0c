/* hosts: prints the rows of host_rows.h. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "escape.h"
#include "fleet.h"
#include "hosts_table.h"
#include "inspect_commands.h"

static void print_json_counts(const struct host_rows *all)
{
    (void)printf("\"counts\":{");
    for (size_t i = 0; i < HOST_STATES; i++) {
        (void)printf("%s\"%s\":%zu", i > 0 ? "," : "", host_state_names[i], all->counts[i]);
    }
    (void)printf("},");
}

static void print_json(const struct host_rows *all, size_t n, bool has_counts)
{
    (void)printf("{\"majority\":%s,", all->has_majority ? "true" : "false");
    if (has_counts) {
        print_json_counts(all);
    }
    (void)printf("\"hosts\":[");
    for (size_t i = 0; i < n; i++) {
        (void)printf("%s%s", i > 0 ? "," : "", all->rows[i].json);
    }
    (void)printf("]}\n");
}

/* Leaves *ret alone without --limit. */
static int read_limit(const struct args *args, int64_t *ret, struct err *reterr)
{
    if (args_int64(args, FLAG_LIMIT, ret, NULL) < 0 || *ret == 0) {
        return err_set(reterr, -EINVAL, "--limit %s: give a number of hosts, from 1 on",
            args->values[FLAG_LIMIT]);
    }
    return 0;
}

/* Reads --state into a set of states; all without it. */
static int read_states(const struct args *args, unsigned *ret, struct err *reterr)
{
    json_auto_t *names = args_has(args, FLAG_STATE) ? cmd_split(args->values[FLAG_STATE]) : NULL;

    *ret = names == NULL ? UINT_MAX : 0;
    v3_for_each (name, names) {
        int state = names_find(host_state_names, HOST_STATES, json_string_value(name));

        if (state < 0) {
            return err_set(reterr, -EINVAL,
                "--state %s: choose from ok, behind, edited, held, paused, down, refused and silent",
                json_string_value(name));
        }
        *ret |= 1U << state;
    }
    return 0;
}

static int run_hosts(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(host_rows_deinit) struct host_rows all = {
        .pattern = args->n_words > 0 ? args->words[0] : NULL};
    const bool has_limit = args_has(args, FLAG_LIMIT);
    int64_t limit = INT64_MAX;
    size_t n_shown;
    int r = read_states(args, &all.states, &e);

    r = r == 0 ? read_limit(args, &limit, &e) : r;
    r = r == 0 ? host_rows_read(&all, cli, &e) : r;
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (has_limit) {
        host_rows_sort_worst_first(&all);
    }
    n_shown = (size_t)MIN((int64_t)all.n, limit);
    if (cli->format == OUTPUT_JSON) {
        print_json(&all, n_shown, has_limit);
    } else {
        fleet_warn(&(struct fleet){.n = all.n, .has_majority = all.has_majority});
        if (all.n > 0 && has_limit) {
            hosts_table_print_first(&all, n_shown);
        } else if (all.n > 0) {
            hosts_table_print(&all);
        }
    }
    if (all.pattern != NULL && !all.has_match) { /* a typo must not look healthy */
        _cleanup_free_ char *name = text_escaped(bytes_str(all.pattern));

        return cmd_fail(
            err_set(&e, CMD_SAID_NO, "there is no host \"%s\"; see decree hosts", name), &e);
    }
    return all.counts[HOST_OK] == all.n ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_hosts = {
    .name = "hosts",
    .usage = "[PATTERN]",
    .summary = "show which hosts are ok, behind, edited, held, paused, down, refused or silent",
    .details = "Exits with 1 unless all hosts in the list are ok, and if PATTERN fits no host. It\n"
               "selects names, as in 'web*'. Of more than 50 hosts, a terminal shows the sums and\n"
               "some troubled hosts.\n"
               "--limit shows the worst hosts: refused, down, silent, paused, held, edited,\n"
               "behind, ok. The sums and the exit code still cover the whole list.\n"
               "\n"
               "  ok       all services use the files that the store wants\n"
               "  behind   a newer change is not applied yet\n"
               "  edited   somebody has changed a file on the host\n"
               "  held     another host has refused the newest change; see decree rollout.\n"
               "           Or the host is newer than the store, or rejects a signature\n"
               "  paused   an operator keeps Decree off the host; decree unpause ends that\n"
               "  down     a service does not run, fails its verify, or is broken\n"
               "  refused  a service failed with the newest files, or they cannot be rendered;\n"
               "           or the cluster does not know the host, or it is a copy of another host\n"
               "  silent   no agent runs on the host; decree hosts forget NAME removes it\n"
               "\n"
               "VERSION is the newest version of the site from which the host lacks nothing, and\n"
               "RELEASE is Decree's own. 'no site': the host is in no group, or takes no services\n"
               "from the store.\n"
               "\n"
               "decree hosts show has the details, and decree why the output of failed commands.\n"
               "Works without a majority, and says so.\n",
    .flags = {FLAG(STATE), FLAG(LIMIT)},
    .flag_texts = FLAG_TEXTS({FLAG_LIMIT, "show only the N worst hosts, the worst first"}),
    .traits = COMMAND_MULTIPLEXES,
    .run = run_hosts,
};
