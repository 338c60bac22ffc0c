/* apply and site revert. They differ only in the source of the wanted site:
 *
 *     read -> compare and show -> plan -> ask -> grant -> commit -> follow the rollout -> revoke
 *
 * An unchanged site skips the middle, but still asks the hosts: a repeated command must not succeed
 * while they refuse the version. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>

#include "apply.h"
#include "groups.h"
#include "secret_marks.h"
#include "site_diff.h"
#include "table.h"
#include "tree_pack.h"

enum { MESSAGE_BYTES_MAX = 200, PROMPT_LOOK_MS = 100 };

static struct apply apply_make(struct cli *cli, const struct args *args)
{
    return (struct apply){.cli = cli,
        .args = args,
        .report = json_pack("{s:b, s:b, s:[], s:[], s:[], s:[]}", "changed", 0, "written", 0,
            "files", "values", "rights", "kept_services"),
        .secret_revisions = json_array(),
        .grants = json_object(),
        .revocations = json_object(),
        .new_marks = json_array()};
}

static void apply_deinit(struct apply *a)
{
    json_t *all[] = {a->report, a->records, a->groups, a->hosts, a->current, a->secret_revisions,
        a->grants, a->revocations, a->new_marks};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        json_decref(all[i]);
    }
    err_clear(&a->error);
    strbuf_deinit(&a->text);
    strbuf_deinit(&a->packed);
    strbuf_deinit(&a->marks);
    site_deinit(&a->site);
    site_deinit(&a->last);
    tree_deinit(&a->secrets);
    tree_deinit(&a->now);
    tree_deinit(&a->writes);
    arrival_deinit(&a->arrival);
    free(a->message);
}

/* Prints the collected text, and this text. */
_printf_(2, 3) static void say(struct apply *a, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&a->text, format, ap);
    va_end(ap);
    if (a->cli->format != OUTPUT_JSON) {
        text_print(strbuf_bytes(&a->text), true);
        (void)fflush(stdout);
    }
    strbuf_clear(&a->text);
}

/* ---- reading and comparing ---- */

static int check_faults(struct apply *a, const char *remedy)
{
    return a->site.faults.len == 0 ? 0
                                   : err_set(&a->error, -EINVAL, "%sNothing is written%s.",
                                         strbuf_cstr(&a->site.faults), remedy);
}

/* The head comes first: its guard then covers all later reads. */
static int read_store(struct apply *a)
{
    struct rpc *rpc = a->cli->rpc;
    json_auto_t *auth = NULL;
    int r = rpc_call(rpc, V3_READ, "/auth/status", json_object(), &auth, &a->error);

    if (r == 0 && !v3_bool(auth, "enabled")) {
        return err_set(&a->error, V3_REFUSED,
            "services run commands as root, so a site needs a store with authentication: start it "
            "with --secure, or see decree auth enable");
    }
    r = r != 0 ? r : versions_read(rpc, &a->records, &a->error);
    a->head = json_array_get(a->records, 0);
    r = r != 0 ? r : versions_load(rpc, a->head, &a->last, &a->error);
    r = r != 0 ? r : groups_read_names(rpc, &a->groups, &a->error);
    r = r != 0 ? r : groups_read_hosts(rpc, &a->hosts, &a->error);
    r = r != 0 ? r : groups_read_current(rpc, &a->current, &a->error);
    r = r != 0 ? r : secret_marks_read(rpc, &a->marks, &a->error);
    return r != 0 ? r : arrival_prepare(&a->arrival, a->cli, a->args, &a->error);
}

static void add_marks(struct apply *a)
{
    for (struct bytes rest = strbuf_bytes(&a->site.marks); rest.len > 0;) {
        struct bytes mark = bytes_cut(&rest, '\n');

        if (!secret_is_marked(strbuf_bytes(&a->marks), mark)) {
            json_array_append_new(
                a->new_marks, json_stringn_nocheck((const char *)mark.data, mark.len));
            strbuf_printf(&a->marks, "\n%.*s\n", (int)mark.len, mark.data);
        }
    }
}

/* Returns the hosts of the site's groups, the caller's. */
static json_t *list_members(struct apply *a)
{
    json_t *ret = json_array(), *value;
    const char *name;

    json_object_foreach(a->hosts, name, value)
    {
        bool is_member = false;

        v3_for_each (group, value) {
            is_member = is_member || site_find_group(&a->site, json_string_value(group)) != NULL ||
                json_object_get(a->current, json_string_value(group)) != NULL;
        }
        if (is_member) {
            json_array_append_new(ret, json_string(name));
        }
    }
    return ret;
}

/* Their names may be misspelt, so this comes before the question. */
static void name_parts_without_hosts(struct apply *a)
{
    json_auto_t *empty = site_currents(&a->site);
    struct bytes previous = {0};
    const json_t *value;
    const char *name;

    json_object_foreach(a->hosts, name, value)
    {
        v3_for_each (group, value) {
            (void)json_object_del(empty, json_string_value(group));
        }
    }
    json_object_foreach(empty, name, value)
    {
        say(a, "The group %s has no host yet: decree token create --agent --group %s\n", name,
            name);
    }
    for (size_t i = 0; i < a->site.values.n; i++) {
        struct bytes host = layered_key_parse(a->site.values.entries[i].key).host;

        if (host.len > 0 && !bytes_eq(host, previous) &&
            json_array_size(json_object_getn(a->hosts, (const char *)host.data, host.len)) == 0) {
            say(a, "No group has a host %.*s yet, so its values are unused.\n", (int)host.len,
                host.data);
        }
        previous = host;
    }
}

static int compare(struct apply *a)
{
    json_auto_t *current = site_currents(&a->site);
    int r = groups_check_overlap(a->hosts, current, &a->error);

    if (r != 0 && json_array_size(apply_rows(a, "kept_services")) > 0) {
        err_prefix(&a->error, "a service that has moved stays in its old group without --prune");
    }
    add_marks(a);
    if (r == 0 && args_has(a->args, FLAG_SECRETS_FROM)) {
        r = site_secrets_read(
            &a->secrets, a->args->values[FLAG_SECRETS_FROM], strbuf_bytes(&a->marks), &a->error);
    }
    site_diff_files(&a->last, &a->site, apply_rows(a, "files"), &a->text);
    v3_for_each (name, apply_rows(a, "kept_services")) {
        strbuf_printf(&a->text,
            "keep     service %s, with its values: it has left the directory, and --prune removes "
            "it\n",
            json_string_value(name));
    }
    r = r != 0 ? r : apply_compare_values(a);
    r = r != 0 ? r : apply_compare_rights(a);
    if (r != 0) {
        return r;
    }
    say(a, "%s", a->text.len > 0 ? "\n" : "");
    name_parts_without_hosts(a);
    tree_pack(&a->site.files, &a->packed);
    json_object_set_new(a->report, "changed",
        json_boolean(a->writes.n > 0 || a->needs_root || json_array_size(a->new_marks) > 0 ||
            !json_equal(current, a->current) ||
            strcmp(site_digest(strbuf_bytes(&a->packed)).text, v3_text(a->head, "digest")) != 0));
    return a->n_conflicts == 0
        ? apply_check_user(a)
        : err_set(&a->error, CMD_SAID_NO,
              "both the site and somebody else have changed the keys in conflict. Nothing is "
              "written: take the values of the store into the site, or add --overwrite");
}

/* ---- writing ---- */

static int confirm(struct apply *a)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char answer[64] = "";

    if (isatty(STDIN_FILENO) != 1 || a->cli->format == OUTPUT_JSON) {
        return err_set(&a->error, -EINVAL,
            "nobody can be asked, so nothing is written: add --yes or --dry-run");
    }
    (void)fprintf(stderr, "Apply this version? [y/N] ");
    while (poll(&input, 1, PROMPT_LOOK_MS) == 0 && rpc_pause(a->cli->rpc, 0) == 0) {}
    return input.revents != 0 && fgets(answer, sizeof(answer), stdin) != NULL &&
            (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0)
        ? 0
        : err_set(&a->error, CMD_SAID_NO, "nothing is written");
}

static void list_redefined(const struct apply *a, struct tree *ret)
{
    for (size_t i = 0; i < a->site.n_groups; i++) {
        const struct site_group *g = &a->site.groups[i], *last = site_find_group(&a->last, g->name);
        const char *service;
        json_t *digest;

        json_object_foreach(g->digests, service, digest)
        {
            _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service);

            if (last == NULL || !json_equal(json_object_get(last->digests, service), digest)) {
                tree_add(ret, (struct tree_entry){.key = bytes_str(name)});
            }
        }
    }
    (void)tree_sort(ret);
}

static int follow(struct apply *a, bool is_written)
{
    json_auto_t *members = list_members(a);
    const int64_t number = v3_int(a->head, "version") + is_written;
    int code;

    a->arrival.change.revision =
        is_written ? a->arrival.change.revision : v3_int(a->head, "revision");
    a->arrival.change.needs_all_services = !is_written;
    list_redefined(a, &a->arrival.change.redefined);
    a->arrival.site_hosts = members;
    json_object_update_new(a->report,
        json_pack("{s:b, s:I, s:I}", "written", is_written, "version", (json_int_t)number,
            "revision", (json_int_t)a->arrival.change.revision));
    say(a, "Version %" PRId64 " is %s.\n", number, is_written ? "written" : "unchanged");
    for (size_t i = 0; i < a->writes.n; i++) {
        arrival_add_changed(&a->arrival, a->writes.entries[i].key, a->arrival.change.revision);
    }
    for (size_t i = 0; i < a->now.n && !is_written; i++) {
        arrival_add_unchanged(&a->arrival, a->now.entries[i].key, a->now.entries[i].revision);
    }
    code = arrival_wait(&a->arrival, a->cli, a->report);
    if (code == EXIT_HOST_REFUSED && a->arrival.blames_change && number > 1) {
        say(a, "To take this version back: decree site revert %" PRId64 "\n", number - 1);
    } else if (code == EXIT_DONE && apply_revoke(a) != 0) {
        text_printf(stderr, "decree: the unused rights stay until root applies the site: %s\n",
            a->error.text);
    }
    return code;
}

/* r: the outcome so far. Returns the exit code. */
static int run(struct apply *a, int r, bool asks)
{
    const bool is_dry = args_has(a->args, FLAG_DRY_RUN);
    size_t against = 0;
    bool is_changed;
    int code = EXIT_DONE;

    r = r != 0 ? r : compare(a);
    is_changed = r == 0 && v3_bool(a->report, "changed");
    rpc_catch_interrupts(a->cli->rpc);
    r = is_changed && !args_has(a->args, FLAG_NO_PLAN) ? apply_plan(a, &against) : r;
    if (r == 0 && is_changed && against == 0 && !is_dry) {
        r = asks ? confirm(a) : 0;
        r = r != 0 ? r : apply_grant(a);
        r = r != 0 ? r : apply_commit(a);
    }
    if (r != 0) {
        json_object_set_new(a->report, "error", json_string(a->error.text));
        code = cmd_fail(r == RPC_INTERRUPTED ? CMD_SAID_NO : r, &a->error);
    } else if (against > 0) {
        say(a, "The plan has failed on %zu host%s. Nothing is written.\n", against,
            against == 1 ? "" : "s");
        code = EXIT_HOST_REFUSED;
    } else if (is_dry) {
        say(a, "%s\n", is_changed ? "A dry run: nothing is written." : "Nothing would change.");
    } else {
        code = follow(a, is_changed);
    }
    if (a->cli->format == OUTPUT_JSON) {
        (void)json_dumpf(a->report, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)printf("\n");
    }
    return code;
}

/* ---- the commands ---- */

static int run_apply(struct cli *cli, const struct args *args)
{
    _cleanup_(apply_deinit) struct apply a = apply_make(cli, args);
    const char *message = args_has(args, FLAG_MESSAGE) ? args->values[FLAG_MESSAGE] : "";
    int r = strlen(message) <= MESSAGE_BYTES_MAX
        ? site_read_directory(&a.site, args->words[0], &a.error)
        : err_set(&a.error, -EINVAL, "--message has at most %d bytes", MESSAGE_BYTES_MAX);

    a.message = text_escaped(bytes_str(message));
    r = r != 0 ? r : site_parse(&a.site, &a.error);
    text_printf(stderr, "%s", strbuf_cstr(&a.site.warnings));
    r = r != 0 ? r : check_faults(&a, "");
    r = r != 0 ? r : read_store(&a);
    if (r == 0 && !args_has(args, FLAG_PRUNE_SITE)) {
        r = site_keep_services(&a.site, &a.last, apply_rows(&a, "kept_services"), &a.error);
        r = r != 0 ? r
                   : check_faults(&a,
                         ". Services that have left the directory stay, unless you add --prune");
    }
    return run(&a, r, !args_has(args, FLAG_YES));
}

static int run_revert(struct cli *cli, const struct args *args)
{
    _cleanup_(apply_deinit) struct apply a = apply_make(cli, args);
    const json_t *record = NULL;
    int r = read_store(&a);

    r = r != 0
        ? r
        : versions_find(a.records, args->n_words > 0 ? args->words[0] : NULL, 1, &record, &a.error);
    r = r != 0 ? r : versions_load(cli->rpc, record, &a.site, &a.error);
    a.is_revert = true;
    a.message = xasprintf("back to version %" PRId64, v3_int(record, "version"));
    return run(&a, r != 0 ? r : check_faults(&a, ""), false);
}

#define APPLY_FLAGS                                                                                \
    FLAG(YES), FLAG(DRY_RUN), FLAG(OVERWRITE), FLAG(NO_PLAN), FLAG(DIFF), FLAG(STRICT),            \
        FLAG(WAIT_TIMEOUT)

const struct command cmd_apply = {
    .name = "apply",
    .usage = "DIRECTORY",
    .summary = "bring the services, templates and values of a directory to the hosts",
    .details = "DIRECTORY has values.yaml, hosts/NAME.yaml, and for each group GROUP/conf.d,\n"
               "GROUP/templates and GROUP/values.yaml. Shows what differs, tries it on the hosts,\n"
               "asks, writes a version, and follows its rollout. Ends with 0 when all hosts have\n"
               "it, with 6 if a host refuses it, and with 7 if the time runs out.\n",
    .flags = {APPLY_FLAGS, FLAG(PRUNE_SITE), FLAG(SECRETS_FROM), FLAG(MESSAGE)},
    .run = run_apply,
};

const struct command cmd_site_revert = {
    .name = "site revert",
    .usage = "[VERSION]",
    .summary = "apply the previous version of the site, or this version",
    .details = "Works as decree apply --yes --prune. Values from --secrets stay as they are.\n",
    .flags = {APPLY_FLAGS},
    .run = run_revert,
};
