/* group add, group remove: the key SITE_HOSTS NAME tells an agent its groups, and their roles let
 * it read them. The role comes before the key and goes after it, so an agent never has a group that
 * it may not read. A repeated command completes an interrupted command. */
#include <errno.h>

#include "cmd_group.h"
#include "colour.h"
#include "fleet_pages.h"
#include "grant.h"
#include "groups.h"
#include "hint.h"
#include "job_forget.h"
#include "join_commands.h"
#include "plan_ask.h"
#include "secret_marks.h"
#include "site_keys.h"
#include "table.h"

struct change {
    struct cli *cli;
    struct grant calls;
    json_t *memberships; /* owned; as from groups_read_memberships, with the changes so far */
};

static struct change change_begin(struct cli *cli)
{
    struct change c = {.cli = cli, .calls.rpc = cli->rpc};

    c.calls.outcome = groups_read_memberships(cli->rpc, &c.memberships, &c.calls.err);
    return c;
}

static void change_deinit(struct change *c)
{
    grant_deinit(&c->calls);
    json_decref(c->memberships);
}

static json_t *groups_of(const struct change *c, const char *host)
{
    return json_object_get(json_object_get(c->memberships, host), "groups");
}

/* Writes the host's key, unless somebody else has changed it. The notice tells its agent. */
static void save(struct change *c, const char *host)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", host);
    _cleanup_free_ char *notice = xasprintf(SITE_HOST_VALUES "%s" SITE_NOTICE, host), *text = NULL;
    json_t *membership = json_object_get(c->memberships, host);
    int64_t revision = v3_int(membership, "revision");
    json_auto_t *reply = NULL;

    (void)json_object_del(membership, "revision");
    text = json_dumps(membership, JSON_COMPACT);
    if (grant_call(&c->calls, "/kv/txn",
            json_pack("{s:[o], s:[o, o]}", "compare",
                v3_compare_mod(grant_keys(GRANT_KEY, key, ""), "EQUAL", revision), "success",
                v3_put_operation(bytes_str(key), bytes_str(text), 0),
                v3_put_operation(bytes_str(notice), bytes_str(text), 0)),
            0, &reply) &&
        !v3_bool(reply, "succeeded")) {
        c->calls.outcome = err_set(&c->calls.err, CMD_SAID_NO,
            "the groups of %s have changed meanwhile: repeat the command", host);
    }
    (void)json_object_set_new(membership, "revision", json_integer(v3_revision(reply)));
}

/* The words after the group, each of them once; the caller's. */
static json_t *named_hosts(struct grant *g, const struct args *args)
{
    json_t *hosts = json_array();

    g->outcome = g->outcome != 0 ? g->outcome : groups_check_name(args->words[0], &g->err);
    for (int i = 1; i < args->n_words && g->outcome == 0; i++) {
        if (!join_name_is_valid(args->words[i])) {
            g->outcome = err_set(&g->err, -EINVAL,
                "\"%s\": the name of a host in a group has " JOIN_NAME_RULE, args->words[i]);
        } else if (groups_index(hosts, args->words[i]) < 0) {
            (void)json_array_append_new(hosts, json_string(args->words[i]));
        }
    }
    return hosts;
}

static bool is_pinned(const struct fleet *fleet, const char *host)
{
    const struct host_record *record = fleet_find(fleet, host);

    return record != NULL && record->head.pin != PIN_UNPINNED;
}

static void warn_of_pins(const struct fleet *fleet, const json_t *hosts, const char *effect)
{
    v3_for_each (name, hosts) {
        if (is_pinned(fleet, json_string_value(name))) {
            text_printf(stderr,
                "warning: %s is pinned. While its groups differ from its pin, %s. Run there: sudo "
                "decree pin\n",
                json_string_value(name), effect);
        }
    }
}

/* ---- add ---- */

/* Only in a cluster with its own CA is the agent of a member root. */
static bool is_root_already(struct grant *g, const char *host)
{
    json_auto_t *reply = NULL;

    (void)grant_call(g, "/cluster/member/list", json_object(), 0, &reply);
    v3_for_each (member, json_object_get(reply, "members")) {
        if (strcmp(v3_text(member, "name"), host) == 0) {
            return grant_call(g, "/auth/ca", json_object(), DECREE_ENO_CA, NULL);
        }
    }
    return false;
}

/* Returns {HOST: USER}, the caller's, without the hosts that need no role. */
static json_t *find_users(struct change *c, const json_t *hosts, const struct args *args)
{
    struct grant *g = &c->calls;
    json_t *users = json_object();

    v3_for_each (name, hosts) {
        const char *host = json_string_value(name), *named = args->values[FLAG_HOST_USER];
        const char *known =
            json_string_value(json_object_get(json_object_get(c->memberships, host), "user"));
        bool needs_role = named != NULL || !is_root_already(g, host);
        _cleanup_free_ char *user =
            needs_role ? grant_find_user(g, c->cli, host, named != NULL ? named : known) : NULL;

        if (user != NULL) {
            (void)json_object_set_new(users, host, json_string(user));
        } else if (needs_role && g->outcome == 0 && rpc_is_etcd(g->rpc)) {
            g->outcome = err_set(&g->err, CMD_SAID_NO,
                "found no user of the host %s. Create it with decree hosts add %s, or name an "
                "existing user with --for",
                host, host);
        } else if (needs_role && g->outcome == 0) {
            g->outcome = err_set(&g->err, CMD_SAID_NO,
                "found no user of the host %s; see decree hosts. If its agent has a user from "
                "decree user list, run: decree group add %s %s --for USER",
                host, args->words[0], host);
        }
    }
    return users;
}

static void take_role(struct change *c, const char *host, const char *group);

/* A killed command may have left a trial. */
static void end_trial(struct change *c, const char *host)
{
    json_t *membership = json_object_get(c->memberships, host);
    _cleanup_free_ char *group = xstrdup(v3_text(membership, "trial"));

    if (group[0] != '\0' && groups_index(groups_of(c, host), group) < 0) {
        take_role(c, host, group);
    }
    (void)json_object_del(membership, "trial");
}

/* Changes c->memberships alone, so that a refusal leaves all hosts as they are. */
static void plan_addition(struct change *c, const json_t *hosts, const char *group)
{
    json_auto_t *current = NULL, *afterwards = json_object();
    struct grant *g = &c->calls;

    v3_for_each (name, hosts) {
        const char *host = json_string_value(name);

        if (groups_of(c, host) == NULL) {
            (void)json_object_set_new(c->memberships, host, json_pack("{s:[]}", "groups"));
        }
        end_trial(c, host);
        if (groups_index(groups_of(c, host), group) < 0) {
            (void)json_array_append_new(groups_of(c, host), json_string(group));
        }
        if (json_array_size(groups_of(c, host)) > SITE_HOST_GROUPS_MAX && g->outcome == 0) {
            g->outcome = err_set(&g->err, CMD_SAID_NO,
                "%s is in %d groups, which is the limit: see decree group remove", host,
                SITE_HOST_GROUPS_MAX);
        }
        (void)json_object_set(afterwards, host, groups_of(c, host));
    }
    g->outcome = g->outcome != 0 ? g->outcome : groups_read_current(g->rpc, &current, &g->err);
    g->outcome = g->outcome != 0 ? g->outcome : groups_check_overlap(afterwards, current, &g->err);
}

static void give_rights(struct change *c, const char *host, const char *user, const char *group)
{
    grant_host_site(&c->calls, host, user);
    (void)grant_call(&c->calls, "/auth/user/grant",
        json_pack("{s:s, s:s+}", "user", user, "role", SITE_GROUP_ROLE, group), 0, NULL);
    if (strcmp(user, c->calls.role) != 0) {
        (void)json_object_set_new(json_object_get(c->memberships, host), "user", json_string(user));
        if (c->calls.outcome == 0) {
            text_printf(stderr, "The user %s has the permissions of %s.\n", user, host);
        }
    }
}

/* Before the first group the memberships may be from anybody. Returns false then. */
static bool is_guarded(struct grant *g)
{
    json_auto_t *role = NULL;

    return grant_call(g, "/auth/role/get", json_pack("{s:s}", "role", SITE_GUARD_ROLE),
               DECREE_EROLE_NOT_FOUND, &role) &&
        json_array_size(json_object_get(role, "perm")) > 0;
}

/* On etcd, `decree site enable` has cleared the memberships. */
static void check_store(struct change *c)
{
    struct grant *g = &c->calls;

    if (is_guarded(g) || g->outcome != 0) {
        return;
    }
    g->outcome = groups_check_store(g->rpc, &g->err);
    if (!rpc_is_etcd(g->rpc)) {
        (void)json_object_clear(c->memberships);
    }
}

/* ---- a plan before the addition ---- */

static int ask_host(struct change *c, const struct args *args, const char *host, json_t *report)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_strbuf_ struct strbuf marks = {0}, diffs = {0};
    _cleanup_(plan_answers_deinit) struct plan_answers answers = {0};
    const struct tree none = {0};
    struct plan_request q = {.question = {.has_site = true,
                                 .joins = true,
                                 .diff_host = args_has(args, FLAG_SHOW_DIFF) ? host : NULL},
        .proposal = &none,
        .wait_ms = PLAN_WAIT_MS,
        .reader_group = args->words[0],
        .shows_private = args_has(args, FLAG_SHOW_SECRETS)};
    struct err *e = &c->calls.err;
    int r = fleet_read(c->cli, host, &fleet, e);

    if (is_pinned(&fleet, host)) {
        text_printf(stderr, "%s is pinned to its groups, so it cannot test another group.\n", host);
        return 0;
    }
    if (r != 0) {
        return r;
    }
    r = secret_marks_read(c->cli->rpc, &marks, e);
    if (r != 0) {
        return r;
    }
    q.question.marks = strbuf_cstr(&marks);
    answers = plan_answers_expect(&fleet, &none, NULL);
    plan_answers_expect_site(&answers, host, fleet_find(&fleet, host));
    if (plan_answers_count_awaited(&answers) != 0) {
        r = plan_ask(c->cli->rpc, &q, &answers, &diffs, e);
    }
    if (r != 0) {
        return r;
    }
    json_object_update_new(json_object_get(report, "hosts"), plan_answers_json(&answers));
    if (diffs.len > 0) {
        json_object_set_new(
            json_object_get(report, "diffs"), host, v3_from_bytes(strbuf_bytes(&diffs)));
    }
    if (plan_answers_count_against(&answers) > 0) {
        json_object_set_new(report, "agreed", json_false());
    }
    if (c->cli->format != OUTPUT_JSON) {
        colour_print_diff(strbuf_bytes(&diffs));
        plan_answers_print(&answers, PLAN_TABLE_EACH, stdout);
        plan_answers_print_warnings(&answers);
    }
    return 0;
}

/* The host has the group's role for the time of the plan, but the group only as its "trial". */
static void try_host(
    struct change *c, const struct args *args, const char *host, const char *user, json_t *report)
{
    const char *group = args->words[0];
    const bool is_new = groups_of(c, host) == NULL;
    _cleanup_(change_deinit) struct change undo = {.cli = c->cli, .calls.rpc = c->cli->rpc};

    if (groups_index(groups_of(c, host), group) >= 0) {
        text_printf(stderr, "%s is in the group %s already.\n", host, group);
        return;
    }
    if (is_new) {
        (void)json_object_set_new(c->memberships, host, json_pack("{s:[]}", "groups"));
    }
    (void)json_object_set_new(json_object_get(c->memberships, host), "trial", json_string(group));
    rpc_defer_interrupts(c->cli->rpc, true);
    if (user != NULL) {
        give_rights(c, host, user, group);
    }
    save(c, host);
    rpc_defer_interrupts(c->cli->rpc, false);
    c->calls.outcome = c->calls.outcome != 0 ? c->calls.outcome : ask_host(c, args, host, report);
    undo.memberships = json_incref(c->memberships);
    rpc_defer_interrupts(c->cli->rpc, true);
    end_trial(&undo, host);
    save(&undo, host);
    rpc_defer_interrupts(c->cli->rpc, false);
    if (undo.calls.outcome != 0) {
        hint_printf(stderr,
            "decree: %s may still read the values of %s: %s. Run: decree group remove %s %s\n",
            host, group, undo.calls.err.text, group, host);
    }
}

/* Returns whether all hosts agree. */
static bool try_hosts(
    struct change *c, const struct args *args, const json_t *users, json_t *report)
{
    _cleanup_(change_deinit) struct change now = change_begin(c->cli);
    json_auto_t *hosts = named_hosts(&now.calls, args), *groups = NULL;

    rpc_catch_interrupts(c->cli->rpc);
    now.calls.outcome = now.calls.outcome != 0
        ? now.calls.outcome
        : groups_read_names(c->cli->rpc, &groups, &now.calls.err);
    if (now.calls.outcome == 0 && groups_index(groups, args->words[0]) < 0) {
        now.calls.outcome = err_set(&now.calls.err, CMD_SAID_NO,
            "there is no group %s yet, so no file would change; see decree group", args->words[0]);
    }
    v3_for_each (name, hosts) {
        if (now.calls.outcome == 0) {
            try_host(&now, args, json_string_value(name),
                json_string_value(json_object_get(users, json_string_value(name))), report);
        }
    }
    c->calls.outcome = grant_outcome(&now.calls, &c->calls.err);
    v3_for_each (name, hosts) { /* the trial has written their keys */
        (void)json_object_set_new(json_object_get(c->memberships, json_string_value(name)),
            "revision",
            json_integer(
                v3_int(json_object_get(now.memberships, json_string_value(name)), "revision")));
    }
    return v3_bool(report, "agreed");
}

/* It may be a typo. */
static void mention_new_group(struct rpc *rpc, const char *group)
{
    json_auto_t *names = NULL;

    if (groups_read_names(rpc, &names, NULL) == 0 && json_array_size(names) > 0 &&
        groups_index(names, group) < 0) {
        text_printf(stderr, "The group %s is new.\n", group);
    }
}

static int run_add(struct cli *cli, const struct args *args)
{
    const char *group = args->words[0];
    _cleanup_(change_deinit) struct change c = change_begin(cli);
    struct grant *g = &c.calls;
    json_auto_t *hosts = named_hosts(g, args), *users = NULL;
    _cleanup_free_ char *names = cmd_join(hosts, ", ");
    _cleanup_fleet_ struct fleet fleet = {0};

    check_store(&c);
    users = find_users(&c, hosts, args);
    plan_addition(&c, hosts, group);
    if (g->outcome == 0 && (args_has(args, FLAG_DRY_RUN) || args_has(args, FLAG_SHOW_DIFF))) {
        json_auto_t *report = json_pack("{s:b, s:{}, s:{}}", "agreed", 1, "hosts", "diffs");
        const bool agrees = try_hosts(&c, args, users, report);

        if (g->outcome == 0 && (!agrees || args_has(args, FLAG_DRY_RUN))) {
            (void)cmd_say(cli,
                json_pack("{s:s, s:[], s:O}", "group", group, "hosts", "plan", report),
                "%s: no host is added.\n", agrees ? "A dry run" : "The plan has failed");
            return agrees ? EXIT_DONE : EXIT_HOST_REFUSED;
        }
    }
    if (g->outcome == 0) {
        mention_new_group(cli->rpc, group);
        g->outcome = groups_ensure(cli->rpc, group, &g->err);
    }
    v3_for_each (name, hosts) {
        const char *host = json_string_value(name);

        if (json_object_get(users, host) != NULL) {
            give_rights(&c, host, v3_text(users, host), group);
        }
        save(&c, host);
    }
    if (g->outcome != 0) {
        return cmd_fail(g->outcome, &g->err);
    }
    (void)fleet_read(cli, NULL, &fleet, NULL);
    v3_for_each (name, hosts) {
        group_advise_consent(fleet_find(&fleet, json_string_value(name)));
    }
    warn_of_pins(&fleet, hosts, "it takes no new group");
    return cmd_say(cli, json_pack("{s:s, s:O}", "group", group, "hosts", hosts),
        "Now in the group %s: %s\n", group, names);
}

/* ---- remove ---- */

/* Hosts that share a user keep the role until the last of them leaves. */
static void take_role(struct change *c, const char *host, const char *group)
{
    _cleanup_free_ char *joined = xasprintf(JOIN_HOST_PREFIX "%s", host);
    const char *named = v3_text(json_object_get(c->memberships, host), "user"), *other;
    const char *user = named[0] != '\0' ? named : joined;
    json_t *membership;

    json_object_foreach(c->memberships, other, membership)
    {
        if (strcmp(other, host) != 0 && strcmp(v3_text(membership, "user"), user) == 0 &&
            groups_index(groups_of(c, other), group) >= 0) {
            return;
        }
    }
    if (grant_call(&c->calls, "/auth/user/get", json_pack("{s:s}", "name", user),
            DECREE_EUSER_NOT_FOUND, NULL)) {
        (void)grant_call(&c->calls, "/auth/user/revoke",
            json_pack("{s:s, s:s+}", "name", user, "role", SITE_GROUP_ROLE, group),
            DECREE_EROLE_NOT_GRANTED, NULL);
    }
}

/* The caller's. */
static char *describe_jobs(const json_t *jobs)
{
    _cleanup_free_ char *names = cmd_join(jobs, ", ");

    if (json_array_size(jobs) == 0) {
        return xstrdup("");
    }
    return xasprintf(
        "But these jobs stop there, at the latest when you uninstall Decree: %s\n"
        "If they came from a crontab, give its lines back to cron there: they are comments now.\n",
        names);
}

static int run_remove(struct cli *cli, const struct args *args)
{
    const char *group = args->words[0];
    _cleanup_(change_deinit) struct change c = change_begin(cli);
    json_auto_t *hosts = named_hosts(&c.calls, args), *left = json_array(), *jobs = NULL;
    _cleanup_free_ char *names = NULL, *of_jobs = NULL;
    _cleanup_fleet_ struct fleet fleet = {0};

    v3_for_each (name, hosts) {
        const char *host = json_string_value(name);
        /* A host forgotten by age would regain its former groups. */
        json_t *former = json_object_get(json_object_get(c.memberships, host), "former");
        json_t *groups = groups_index(former, group) >= 0 ? former : groups_of(&c, host);
        int i = groups_index(groups, group);

        if (i >= 0) {
            (void)json_array_remove(groups, (size_t)i);
            (void)json_array_append(left, name);
            save(&c, host);
        } else if (c.calls.outcome == 0) {
            hint_printf(
                stderr, "decree: %s is not in the group %s; see decree group\n", host, group);
        }
        take_role(&c, host, group);
    }
    if (c.calls.outcome != 0) {
        return cmd_fail(c.calls.outcome, &c.calls.err);
    }
    jobs = job_list_of_hosts(cli, group, left);
    v3_for_each (name, left) {
        job_forget_host(cli->rpc, group, json_string_value(name));
    }
    (void)fleet_read(cli, args->n_words == 2 ? args->words[1] : NULL, &fleet, NULL);
    warn_of_pins(&fleet, left, "it is held, and keeps its services");
    names = cmd_join(left, ", ");
    if (names[0] != '\0' || cli->format == OUTPUT_JSON) {
        of_jobs = describe_jobs(jobs);
        (void)cmd_say(cli,
            json_pack("{s:s, s:O, s:O}", "group", group, "hosts", left, "jobs", jobs),
            "No longer in the group %s: %s\nThe files of its services stay where they are.\n%s",
            group, names, of_jobs);
    }
    return json_equal(left, hosts) ? EXIT_DONE : EXIT_SAID_NO;
}

int group_forget_host(struct cli *cli, const char *host, bool *ret_found, struct err *reterr)
{
    _cleanup_(change_deinit) struct change c = change_begin(cli);
    _cleanup_free_ char *values = xasprintf(SITE_HOST_VALUES "%s", host);

    *ret_found = groups_of(&c, host) != NULL;
    if (!*ret_found) { /* a user with rights on records alone may still delete a record */
        return c.calls.outcome == V3_REFUSED ? 0 : grant_outcome(&c.calls, reterr);
    }
    v3_for_each (group, groups_of(&c, host)) {
        take_role(&c, host, json_string_value(group));
    }
    (void)grant_call(&c.calls, "/auth/role/delete",
        json_pack("{s:s+}", "role", JOIN_HOST_PREFIX, host), DECREE_EROLE_NOT_FOUND, NULL);
    (void)grant_call(&c.calls, "/kv/txn",
        json_pack("{s:[{s:o}, {s:o}]}", "success", "request_delete_range",
            grant_keys(GRANT_KEY, SITE_HOSTS, host), "request_delete_range",
            grant_keys(GRANT_KEY, values, SITE_NOTICE)),
        0, NULL);
    return grant_outcome(&c.calls, reterr);
}

const struct command cmd_group_add = {
    .name = "group add",
    .usage = "GROUP HOST...",
    .summary = "put hosts into a group, and make the group if it is new",
    .details = "The hosts get the group's permissions, values and services at once, without\n"
               "a canary. During --dry-run and --diff, a host may read the group's values.\n"
               "A host takes services only with services-from-store = yes in its decree.conf.\n"
               "The values of its earlier groups win. Needs root.\n",
    .flags = {FLAG(HOST_USER), FLAG(DRY_RUN), FLAG(SHOW_DIFF), FLAG(SHOW_SECRETS)},
    .flag_texts = FLAG_TEXTS(DRY_RUN_ON_HOSTS),
    .run = run_add,
};

const struct command cmd_group_remove = {
    .name = "group remove",
    .usage = "GROUP HOST...",
    .summary = "take hosts out of a group; they keep their files",
    .run = run_remove,
};
