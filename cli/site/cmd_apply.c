/* apply and site revert. They differ only in the source of the wanted site:
 *
 *     compare -> ask for rights -> plan -> ask -> canaries -> write -> follow the other hosts
 *
 * An unchanged site skips the middle, but still asks the hosts: a repeated command must not succeed
 * while they refuse the version. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>

#include "apply.h"
#include "checkout.h"
#include "clock.h"
#include "outcomes.h"
#include "table.h"

enum { MESSAGE_BYTES_MAX = 200, PROMPT_LOOK_MS = 100 };

static struct apply apply_make(struct cli *cli, const struct args *args)
{
    return (struct apply){.cli = cli,
        .args = args,
        .report = json_pack("{s:b, s:b, s:[], s:[], s:[], s:[], s:[], s:[], s:[], s:[]}", "changed",
            0, "written", 0, "files", "values", "rights", "kept_services", "given_up", "canaries",
            "untested", "warnings"),
        .secret_revisions = json_array(),
        .rights = {.grants = json_object(), .revocations = json_object()},
        .new_marks = json_array(),
        .unproven = json_object(),
        .plan.rpc = cli->rpc,
        .began_ms = clock_wall_ms()};
}

static void apply_deinit(struct apply *a)
{
    json_t *all[] = {a->report, a->records, a->groups, a->hosts, a->current, a->secret_revisions,
        a->rights.grants, a->rights.revocations, a->new_marks, a->unproven, a->checkout};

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
    tree_deinit(&a->derived);
    tree_deinit(&a->now);
    tree_deinit(&a->writes);
    tree_deinit(&a->unwanted_secrets);
    tree_deinit(&a->bundles);
    fleet_deinit(&a->fleet);
    plan_answers_deinit(&a->answers);
    canary_choice_deinit(&a->choice);
    arena_deinit(&a->memory);
    arrival_deinit(&a->arrival);
    free(a->message);
}

static int check_faults(struct apply *a, const char *remedy)
{
    return a->site.faults.len == 0 ? 0
                                   : err_set(&a->error, -EINVAL, "%sNothing is written%s.",
                                         strbuf_cstr(&a->site.faults), remedy);
}

/* ---- before the write ---- */

static bool can_ask(const struct apply *a)
{
    return isatty(STDIN_FILENO) == 1 && a->cli->format != OUTPUT_JSON;
}

static bool has_consent(const struct apply *a)
{
    return a->target != NULL || args_has(a->args, FLAG_YES);
}

static int confirm(struct apply *a, const char *question)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char answer[64] = "";

    if (!can_ask(a)) {
        return err_set(&a->error, -EINVAL,
            "nobody can be asked, so nothing is written: add --yes or --dry-run");
    }
    (void)fprintf(stderr, "%s [y/N] ", question);
    while (poll(&input, 1, PROMPT_LOOK_MS) == 0 && rpc_pause(a->cli->rpc, 0) == 0) {}
    return input.revents != 0 && fgets(answer, sizeof(answer), stdin) != NULL &&
            (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0)
        ? 0
        : err_set(&a->error, CMD_SAID_NO, "nothing is written");
}

/* The hosts read the keys of the plan themselves. Without consent they go untested. */
static int grant_for_plan(struct apply *a, bool is_dry)
{
    bool is_needed = false;
    int r = 0;

    for (size_t i = 0; i < a->site.n_groups; i++) {
        is_needed = is_needed || apply_awaits_grant(a, a->site.groups[i].name);
    }
    if (!is_needed || (is_dry ? !args_has(a->args, FLAG_YES) : !has_consent(a) && !can_ask(a))) {
        return 0;
    }
    if (!has_consent(a)) {
        r = confirm(a, "Grant the new permissions, so that the hosts can test this version?");
    }
    return r != 0 ? r : apply_grant_early(a);
}

static void note_unwritten(struct apply *a, const char *outcome)
{
    json_auto_t *record = apply_record(a);

    unwritten_write(
        a->cli->rpc, a->began_ms, record, (struct unwritten){outcome, a->target != NULL});
    a->is_noted = true;
}

static int write_version(struct apply *a)
{
    int r = apply_grant(a);

    return r != 0 ? r : apply_commit(a);
}

/* Returns with arrival.change.revision if the version is written. */
static int prove_and_write(struct apply *a, bool *ret_is_refused)
{
    const bool is_dry = args_has(a->args, FLAG_DRY_RUN);
    const bool has_canaries = !is_dry && !args_has(a->args, FLAG_WRITE_FIRST);
    size_t against = 0;
    int r = 0;

    if (has_canaries || !args_has(a->args, FLAG_NO_PLAN)) {
        r = grant_for_plan(a, is_dry);
        r = r != 0 ? r : apply_plan(a, &against);
    }
    *ret_is_refused = against > 0;
    if (against > 0) {
        apply_say(a, "The plan has failed on %zu host%s. Nothing is written.\n", against,
            against == 1 ? "" : "s");
    }
    if (r != 0 || against > 0 || is_dry) {
        return r;
    }
    r = has_consent(a) ? 0 : confirm(a, "Apply this version?");
    if (r != 0) {
        return r;
    }
    if (!has_canaries) {
        apply_add_untested(a, json_array(), json_array(), "all, because of --write-first");
        return write_version(a);
    }
    note_unwritten(a, "interrupted"); /* until the write, since this command may be killed */
    r = apply_mark_secrets(a);
    return r != 0 ? r : apply_with_canaries(a, write_version, ret_is_refused);
}

/* ---- after the write ---- */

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

static void list_redefined(const struct apply *a, struct tree *ret)
{
    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        json_auto_t *services = apply_redefined(a, g);

        v3_for_each (service, services) {
            _cleanup_free_ char *name = xasprintf("%s/%s", g->name, json_string_value(service));

            tree_add(ret, (struct tree_entry){.key = bytes_str(name)});
        }
    }
    /* Derived keys and repairs change a service too. */
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
             l++) {
            _cleanup_free_ char *name =
                l->canary.group != NULL ? xasprintf("%s/%s", l->canary.group, l->service) : NULL;

            if (name != NULL) {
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
    a->arrival.version = number;
    json_object_update_new(a->report,
        json_pack("{s:b, s:I, s:I}", "written", is_written, "version", (json_int_t)number,
            "revision", (json_int_t)a->arrival.change.revision));
    apply_say(a, "Version %" PRId64 " is %s.\n", number, is_written ? "written" : "unchanged");
    for (size_t i = 0; i < a->writes.n; i++) {
        arrival_add_changed(&a->arrival, a->writes.entries[i].key, a->arrival.change.revision);
    }
    for (size_t i = 0; i < a->now.n && !is_written; i++) {
        arrival_add_unchanged(&a->arrival, a->now.entries[i].key, a->now.entries[i].revision);
    }
    fleet_deinit(&a->fleet); /* the wait reads the records anew */
    code = arrival_wait(&a->arrival, a->cli, a->report);
    if (is_written ? apply_rows(a, "arrival") != NULL : code == EXIT_DONE) {
        outcome_write(a->cli->rpc, number, v3_text(apply_rows(a, "arrival"), "outcome"));
    }
    return code;
}

/* ---- the commands ---- */

static void revoke_rights(struct apply *a, bool is_written)
{
    if (apply_revoke(a, is_written) != 0) {
        text_printf(stderr, "decree: the unused permissions stay until root applies the site: %s\n",
            a->error.text);
    }
}

/* r: the outcome so far. Returns the exit code. */
static int run(struct apply *a, int r)
{
    const bool is_dry = args_has(a->args, FLAG_DRY_RUN), repairs = args_has(a->args, FLAG_REPAIR);
    bool is_changed, is_refused = false;
    int code = EXIT_DONE;

    r = r != 0 ? r : apply_compare(a);
    is_changed = r == 0 && v3_bool(a->report, "changed");
    rpc_catch_interrupts(a->cli->rpc);
    if (r == 0 && !is_changed && (repairs || (is_dry && !args_has(a->args, FLAG_NO_PLAN)))) {
        is_changed = apply_find_edits(a) > 0 && repairs;
        json_object_set_new(a->report, "changed", json_boolean(is_changed));
    }
    r = is_changed ? prove_and_write(a, &is_refused) : r;
    if (r == RPC_INTERRUPTED) {
        (void)err_set(&a->error, r, "interrupted before the write");
    }
    if (r != 0) {
        json_object_set_new(a->report, "error", json_string(a->error.text));
        code = cmd_fail(r == RPC_INTERRUPTED ? CMD_SAID_NO : r, &a->error);
    } else if (is_refused) {
        code = EXIT_HOST_REFUSED;
    } else if (is_dry) {
        apply_say(
            a, "%s\n", is_changed ? "A dry run: nothing is written." : "Nothing would change.");
    } else {
        code = follow(a, is_changed);
    }
    if (is_refused && !is_dry) {
        note_unwritten(a, "refused");
    }
    if (r != 0 || is_refused || is_dry || code == EXIT_DONE) {
        revoke_rights(a, r == 0 && !is_refused && !is_dry);
    }
    return code;
}

static int finish(const struct apply *a, int code)
{
    if (a->cli->format == OUTPUT_JSON) {
        (void)json_dumpf(a->report, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)printf("\n");
    }
    return code;
}

/* r: the outcome of apply_read_store. */
static int revert(struct apply *a, int r, const char *word)
{
    int code;

    r = r != 0 ? r : apply_load_target(a, word);
    if (r == 0) {
        apply_say(a, "Rolling back to version %" PRId64 ".\n", v3_int(a->target, "version"));
    }
    code = run(a, r != 0 ? r : check_faults(a, ""));
    if (code == EXIT_DONE && a->n_lost_secrets > 0) {
        json_object_set_new(a->report, "error", json_string("some secrets cannot come back"));
        text_printf(stderr,
            "decree: the history no longer has the secrets that are marked 'lost'. "
            "Apply their earlier values with --secrets\n");
        return EXIT_SAID_NO;
    }
    return code;
}

/* A host has refused the written version. */
static void go_back(struct apply *a)
{
    const struct args args = {.flags.has[FLAG_WAIT_TIMEOUT] = args_has(a->args, FLAG_WAIT_TIMEOUT),
        .values[FLAG_WAIT_TIMEOUT] = a->args->values[FLAG_WAIT_TIMEOUT]};
    _cleanup_(apply_deinit) struct apply back = apply_make(a->cli, &args);
    const bool is_written = v3_bool(a->report, "written");
    const json_t *good = outcomes_read(a->cli->rpc, a->records, NULL) == 0
        ? outcomes_last_good(a->records, !is_written)
        : NULL;

    if (good == NULL || (!is_written && a->arrival.is_lost)) {
        return;
    }
    if (!args_has(a->args, FLAG_REVERT_ON_REFUSAL) || !is_written) {
        apply_say(a, "To roll back: decree site revert %" PRId64 "\n", v3_int(good, "version"));
        return;
    }
    apply_say(a, "\n");
    (void)revert(&back, apply_read_store(&back), NULL);
    json_object_set(a->report, "revert", back.report);
}

static int check_flags(struct apply *a)
{
    const struct args *args = a->args;

    if (args_has(args, FLAG_KEEP_FILES) && args_has(args, FLAG_REMOVE_FILES)) {
        return err_set(&a->error, -EINVAL, "give either --keep-files or --remove-files");
    }
    if (args_has(args, FLAG_GATE) && args_has(args, FLAG_WRITE_FIRST)) {
        return err_set(
            &a->error, -EINVAL, "--gate runs after canaries, and --write-first has none");
    }
    return !args_has(args, FLAG_MESSAGE) || strlen(args->values[FLAG_MESSAGE]) <= MESSAGE_BYTES_MAX
        ? 0
        : err_set(&a->error, -EINVAL, "--message has at most %d bytes", MESSAGE_BYTES_MAX);
}

static int run_apply(struct cli *cli, const struct args *args)
{
    _cleanup_(apply_deinit) struct apply a = apply_make(cli, args);
    int code, r = check_flags(&a);

    a.message =
        text_escaped(bytes_str(args_has(args, FLAG_MESSAGE) ? args->values[FLAG_MESSAGE] : ""));
    r = r != 0 ? r : site_read_directory(&a.site, args->words[0], &a.error);
    r = r != 0 ? r : site_parse(&a.site, &a.error);
    if (r == 0) {
        site_lint(&a.site);
        a.checkout = checkout_read(args->words[0]);
    }
    apply_warn(&a, strbuf_bytes(&a.site.warnings));
    r = r != 0 ? r : check_faults(&a, "");
    r = r != 0 ? r : apply_read_store(&a);
    if (r == 0 && !args_has(args, FLAG_PRUNE_SITE)) {
        _cleanup_strbuf_ struct strbuf warnings = {0};

        r = site_keep_services(
            &a.site, &a.last, apply_rows(&a, "kept_services"), &warnings, &a.error);
        apply_warn(&a, strbuf_bytes(&warnings));
        r = r != 0 ? r
                   : check_faults(&a,
                         ". Services that have left the directory stay, unless you add --prune");
    }
    code = run(&a, r);
    if (code != EXIT_DONE && a.arrival.change.revision == 0 && !a.is_noted &&
        code != EXIT_UNREACHABLE && (has_consent(&a) || !can_ask(&a)) &&
        !args_has(args, FLAG_DRY_RUN)) {
        note_unwritten(&a, "failed");
    } else if (code == EXIT_HOST_REFUSED && a.arrival.blames_change) {
        go_back(&a);
    } else if (code == EXIT_DONE && !v3_bool(a.report, "changed") &&
        !args_has(args, FLAG_DRY_RUN)) {
        (void)unwritten_take(cli->rpc, v3_int(a.head, "version"), true);
    }
    return finish(&a, code);
}

/* For `apply || site revert`: the failed apply has written nothing, so nothing is to be undone. */
static int stay(struct apply *a)
{
    const json_t *good = outcomes_read(a->cli->rpc, a->records, NULL) == 0
        ? outcomes_last_good(a->records, 1)
        : NULL;

    json_object_set_new(a->report, "version", json_integer(v3_int(a->head, "version")));
    apply_say(a, "The last apply has written nothing, so there is nothing to roll back.\n");
    if (good != NULL) {
        apply_say(a, "To roll back from version %" PRId64 ": decree site revert %" PRId64 "\n",
            v3_int(a->head, "version"), v3_int(good, "version"));
    }
    return EXIT_DONE;
}

static int run_revert(struct cli *cli, const struct args *args)
{
    _cleanup_(apply_deinit) struct apply a = apply_make(cli, args);
    const bool is_dry = args_has(args, FLAG_DRY_RUN);
    const char *word = args->n_words > 0 ? args->words[0] : NULL;
    int r = check_flags(&a);

    r = r != 0 || is_dry ? r : apply_end_canaries(&a);
    r = r != 0 ? r : apply_read_store(&a);
    if (r == 0 && unwritten_take(cli->rpc, v3_int(a.head, "version"), !is_dry) && word == NULL) {
        return finish(&a, stay(&a));
    }
    return finish(&a, revert(&a, r, word));
}

#define APPLY_FLAGS                                                                                \
    FLAG(YES), FLAG(DRY_RUN), FLAG(SHOW_SECRETS), FLAG(OVERWRITE), FLAG(NO_PLAN), FLAG(DIFF),      \
        FLAG(STRICT), FLAG(WAIT_TIMEOUT), FLAG(WRITE_FIRST), FLAG(GATE), FLAG(KEEP_FILES)

static const struct flag_text apply_flag_texts[] = {DRY_RUN_ON_HOSTS,
    {FLAG_STRICT, "fail if any host is silent or broken, or if any other service fails"},
    {.help = NULL}};

const struct command cmd_apply = {
    .name = "apply",
    .usage = "DIRECTORY",
    .summary = "bring the services, templates and values of a directory to the hosts",
    .details = "Shows what differs from the last version, runs the checks on all hosts, and asks.\n"
               "Then canaries install the version and verify it. If they pass, the version is\n"
               "written and the other hosts follow. If a canary fails, it rolls back.\n"
               "\n"
               "DIRECTORY has values.yaml, hosts/NAME.yaml, and for each group GROUP/conf.d,\n"
               "GROUP/templates, GROUP/files and GROUP/values.yaml. Exits with 0 when the version\n"
               "is live, with 6 if a host refuses it, and with 7 on a timeout after the write.\n",
    .flags = {APPLY_FLAGS, FLAG(PRUNE_SITE), FLAG(SECRETS_FROM), FLAG(MESSAGE), FLAG(REMOVE_FILES),
        FLAG(REVERT_ON_REFUSAL), FLAG(REPAIR)},
    .flag_texts = apply_flag_texts,
    .run = run_apply,
};

const struct command cmd_site_revert = {
    .name = "site revert",
    .usage = "[VERSION]",
    .summary = "roll back to the last version that worked, or to VERSION",
    .details = "Does not ask. Applies the old version as a new version, with plan and canaries.\n"
               "Deletes the services, values and files that later versions have added, and\n"
               "restores replaced files and secrets. Right after a failed apply that has written\n"
               "nothing, it changes nothing unless you name a VERSION.\n",
    .flags = {APPLY_FLAGS},
    .flag_texts = apply_flag_texts,
    .run = run_revert,
};
