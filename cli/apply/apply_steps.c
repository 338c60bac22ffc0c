/* An apply and a revert differ only in the source of the wanted site:
 *
 *     compare -> plan -> ask -> canaries -> waves -> witnesses -> write -> follow
 *
 * An unchanged site skips the middle, but still asks the hosts: a repeated command must not succeed
 * while they refuse the version. */
#include <errno.h>
#include <inttypes.h>

#include "apply.h"
#include "brief_hosts.h"
#include "checkout.h"
#include "outcomes.h"

/* How a run has ended before the write, apart from errors. */
enum verdict_before_write { GOES_ON, IS_REFUSED, IS_OVERTAKEN };

enum { RETRY_MS = 250 };

struct run {
    struct apply a;
    enum verdict_before_write verdict;
    bool returns_to_reverted;
    bool wants_revert;
};

/* ---- questions ---- */

static bool has_consent(const struct apply *a)
{
    return a->options.is_revert || a->options.has_consent;
}

/* A person may take long, so no plan is open meanwhile. */
static int ask_for_consent(struct run *run)
{
    struct apply *a = &run->a;
    const bool doubts_revert =
        run->returns_to_reverted && apply_can_ask(a) && !a->options.has_consent;

    if (has_consent(a) && !doubts_revert) {
        return 0;
    }
    open_plan_end(&a->plan);
    return apply_confirm(
        a, a->options.is_revert ? "Go back to that version" : "Apply this version");
}

static int confirm_grants(struct apply *a)
{
    v3_for_each (row, a->result.rights) {
        const char *key = v3_text(row, "read"), *group = v3_text(row, "group");

        if (strcmp(v3_text(row, "action"), "grant") == 0 && apply_awaits_grant(a, group)) {
            apply_say(a, "The hosts of the group %s need to %s %s%s.\n", group,
                key[0] != '\0' ? "read the values in" : "announce", key, v3_text(row, "announce"));
        }
    }
    if (apply_would_leak(a)) {
        apply_say(a, "Groups that could read a new secret lose that permission first.\n");
    }
    return apply_confirm(a, "Allow this, so that they can test the version");
}

/* The hosts read the keys of the plan themselves. Without consent they go untested. */
static int grant_for_plan(struct apply *a)
{
    const bool may_grant =
        a->options.is_dry_run ? a->options.has_consent : has_consent(a) || apply_can_ask(a);
    bool is_needed = apply_would_leak(a);
    int r = 0;

    for (size_t i = 0; i < a->site.n_groups; i++) {
        is_needed = is_needed || apply_awaits_grant(a, a->site.groups[i].name);
    }
    if (!is_needed || !may_grant) {
        return 0;
    }
    if (!has_consent(a)) {
        r = confirm_grants(a);
    }
    return r != 0 ? r : apply_grant_early(a);
}

/* ---- before the write ---- */

static void note_unwritten(struct apply *a, enum version_outcome outcome)
{
    json_t *diff = apply_publish_begin(a);
    struct version_record record = a->record;

    record.outcome = outcome;
    record.is_spent = a->options.is_revert;
    unwritten_write(a->cli->rpc, record, diff);
    a->is_noted = true;
}

/* A person's yes holds only for the version that was current then. */
static bool may_begin_again(const struct apply *a)
{
    return has_consent(a) && !a->options.is_dry_run && !a->revert.is_confirmed;
}

/* For the steps between the plan and the first call. */
static void read_after_plan(struct apply *a)
{
    struct read_list reads = {0};

    read_list_add(&reads, VERSIONS_LOG);
    unwritten_want(&reads);
    rpc_read_ahead(a->cli->rpc, &reads);
}

static int plan(struct run *run)
{
    struct apply *a = &run->a;
    _cleanup_strbuf_ struct strbuf diffs = {0};
    const bool may_write = !a->options.is_dry_run && (has_consent(a) || apply_can_ask(a));
    bool is_overtaken = false;
    size_t n_against;
    int r = grant_for_plan(a);

    r = r == 0 && may_write ? apply_upload_pieces(a) : r;
    r = r != 0 ? r : apply_plan(a, &diffs);
    if (r == 0 && may_write) {
        read_after_plan(a);
        r = apply_is_overtaken(a, &is_overtaken);
    }
    if (is_overtaken && !may_begin_again(a)) {
        return apply_check_unchanged(a); /* says so */
    }
    if (r != 0 || is_overtaken) {
        run->verdict = is_overtaken ? IS_OVERTAKEN : GOES_ON;
        return r;
    }
    n_against = apply_judge_plan(a, &diffs);
    if (n_against > 0) {
        run->verdict = IS_REFUSED;
        apply_say(a, "The plan has failed on %zu host%s. Nothing is written.\n", n_against,
            n_against == 1 ? "" : "s");
    }
    return 0;
}

static int write_first(struct apply *a)
{
    int r = apply_order_begin(a);

    open_plan_end(&a->plan);
    (void)notes_write(a->cli->rpc, apply_publish_begin(a), NULL);
    apply_result_add_untested(
        &a->result, json_array(), json_array(), "all, because of --write-first");
    while (r == 0 && !a->result.is_written) {
        r = apply_commit(a);
        if (r == V3_UNREACHABLE && rpc_may_return(a->cli->rpc)) {
            r = rpc_idle(a->cli->rpc, RETRY_MS);
        }
    }
    apply_order_finish(a);
    return r;
}

/* A revert after a revert may ask too; see ask_for_consent. */
static enum statement_purpose first_purpose(const struct apply *a)
{
    const bool may_doubt = a->head->left != 0 && apply_can_ask(a) && !a->options.has_consent;

    return has_consent(a) && !a->options.is_dry_run && !may_doubt ? STATEMENT_FOR_APPLY
                                                                  : STATEMENT_FOR_PLAN;
}

/* The hosts keep the proposal of an open plan, and would not install it. */
static int sign_after_consent(struct apply *a)
{
    if (!a->signing.is_on || a->signing.statement.purpose == STATEMENT_FOR_APPLY) {
        return 0;
    }
    open_plan_end(&a->plan);
    return apply_sign(a, STATEMENT_FOR_APPLY) != 0 ? -EINVAL : 0;
}

/* The reads for the steps after the write travel with the end of the plan. */
static void end_written_plan(struct apply *a)
{
    struct read_list reads = {0};

    read_list_add(&reads, SITE_HOSTS);
    brief_hosts_want(&reads);
    rpc_read_ahead(a->cli->rpc, &reads);
    open_plan_end(&a->plan);
}

static int test_and_write(struct run *run)
{
    struct apply *a = &run->a;
    const struct apply_options *o = &a->options;
    const bool has_turns = !o->is_dry_run && !o->writes_first;
    int r = a->signing.is_on ? apply_sign(a, first_purpose(a)) : 0;

    if (r == -ENOKEY && o->is_dry_run) {
        apply_result_add_untested(&a->result, json_array(), json_array(),
            "all: without the key of a signer, a dry run only compares, and asks no host");
        return 0;
    }
    if (r != 0) {
        return -EINVAL;
    }
    if (o->is_dry_run && apply_would_leak(a)) {
        apply_result_add_untested(&a->result, json_array(), json_array(),
            "all: another group could read its new secrets, so a dry run asks no host. Apply the "
            "marks in site.conf first");
        return 0;
    }
    if (has_turns || !o->skips_checks) {
        r = plan(run);
    }
    if (r != 0 || run->verdict != GOES_ON) {
        return r;
    }
    if (!o->writes_first) {
        apply_find_hosts(a);
        apply_show_waves(a);
    }
    run->returns_to_reverted = apply_warn_of_return(a);
    if (o->is_dry_run) {
        return 0;
    }
    r = ask_for_consent(run);
    r = r != 0 ? r : sign_after_consent(a);
    if (r != 0) {
        return r;
    }
    apply_find_touched(a);
    if (o->writes_first) {
        return write_first(a);
    }
    note_unwritten(a, VERSION_INTERRUPTED); /* until the write, since this command may be killed */
    r = apply_mark_secrets(a);
    r = r != 0 ? r : apply_take_turns(a);
    if (r == 0 && a->result.is_written) {
        end_written_plan(a);
        apply_name_untested(a);
    } else if (r == 0) {
        apply_explain_stop(a);
        run->verdict = IS_REFUSED;
    }
    return r;
}

/* An unchanged site is applied again for edited files, and for hosts that have failed it. */
static void find_work_on_hosts(struct apply *a)
{
    const struct apply_options *o = &a->options;

    a->revert.is_for_edits = a->record.left != 0 && !o->writes_first;
    if (o->repairs || a->revert.is_for_edits || (o->is_dry_run && !o->skips_checks)) {
        a->result.is_changed = apply_find_edits(a) > 0;
    }
    a->retries = (!o->writes_first || o->is_revert) && apply_has_failed_hosts(a);
    if (a->retries) {
        a->result.is_changed = true;
        apply_say(a, "The site is unchanged. The hosts that have failed it try again.\n");
    }
}

/* ---- both commands ---- */

static void revoke_rights(struct apply *a, bool is_current)
{
    if (apply_revoke(a, is_current) != 0) {
        apply_explain_leftovers(a, is_current);
    } else if (!is_current && json_object_size(a->rights.revoked) > 0) {
        apply_warn(a,
            BYTES_LITERAL(
                "the groups have their wider permissions again, and the history of the store "
                "has the secrets of this plan. A successful apply hides them"));
    }
}

static int fail(struct apply *a, int r)
{
    if (a->commit.is_unsure && (r == RPC_INTERRUPTED || r == V3_UNREACHABLE)) {
        r = err_set(&a->error, V3_UNREACHABLE,
            "the store has not answered the write, so version %" PRId64
            " may be written or not; see "
            "decree site log",
            apply_number(a));
        apply_say_lost(a, xasprintf("Version %" PRId64 " may be written or not", apply_number(a)));
    } else if (r == V3_UNREACHABLE) {
        apply_say_lost(a, xstrdup("Nothing is written"));
    } else if (r == RPC_INTERRUPTED && rpc_is_lost(a->cli->rpc) && a->plan.last_number != 0) {
        r = err_set(&a->error, CMD_SAID_NO,
            "interrupted before the write. The store does not know, so the hosts roll back only "
            "within %d s; decree rollback ends that wait",
            a->plan.lease_s);
    } else if (r == RPC_INTERRUPTED) {
        r = err_set(&a->error, CMD_SAID_NO, "interrupted before the write");
    } else if (r == V3_REFUSED &&
        (a->error.cause == DECREE_EPERMISSION_DENIED || a->rights.needs_root)) {
        apply_explain_denial(a);
    }
    apply_result_set_error(&a->result, a->error.text);
    return cmd_fail(r, &a->error);
}

/* A retry must not change the verdict on a new version, and so comes after it. */
static int follow(struct run *run)
{
    struct apply *a = &run->a;
    const bool retries = !a->options.is_revert && apply_has_stuck_services(a);
    struct followed followed;

    if (retries && !a->result.is_written && !a->options.writes_first) {
        apply_retry_versions(a);
    }
    followed = apply_follow(a);
    run->wants_revert = followed.wants_revert;
    if (followed.code == EXIT_DONE) {
        revoke_rights(a, true);
    }
    if (followed.code == EXIT_DONE || followed.code == EXIT_HOST_REFUSED) {
        apply_sweep_rollouts(a);
    }
    if (retries && a->result.is_written && followed.code == EXIT_DONE) {
        apply_retry_versions(a);
    }
    return followed.code;
}

static void end_dry_run(struct apply *a)
{
    if (a->result.is_changed) {
        apply_say(a, "A dry run: nothing is written.\n");
        return;
    }
    apply_say(a, "Nothing would change.\n");
    if (!a->options.is_revert && !a->options.writes_first && apply_has_stuck_services(a)) {
        apply_retry_versions(a);
    }
}

/* r: the outcome of reading the wanted site. Returns the exit code. */
static int run_steps(struct run *run, int r)
{
    struct apply *a = &run->a;
    const bool is_dry = a->options.is_dry_run;
    int code = EXIT_DONE;

    r = r != 0 ? r : apply_compare(a);
    rpc_drop_ahead(a->cli->rpc);
    rpc_catch_interrupts(a->cli->rpc);
    if (r == 0 && !a->result.is_changed) {
        find_work_on_hosts(a);
    }
    if (r == 0 && a->result.is_changed) {
        r = apply_confirm_signing(a);
        r = r != 0 ? r : test_and_write(run);
    }
    open_plan_end(&a->plan);
    if (run->verdict != IS_OVERTAKEN) {
        plan_queue_leave(&a->plan.queue);
    }
    if (r != 0) {
        code = fail(a, r);
    } else if (run->verdict != GOES_ON) {
        code = EXIT_HOST_REFUSED;
    } else if (is_dry) {
        end_dry_run(a);
    } else {
        return follow(run);
    }
    if (run->verdict == IS_REFUSED && !is_dry) {
        note_unwritten(a, VERSION_REFUSED);
    }
    if (code != EXIT_UNREACHABLE) {
        apply_publish_end(a, NULL);
    }
    revoke_rights(a, false);
    return code;
}

static int check_faults(struct apply *a, const char *remedy)
{
    if (a->site.faults.len == 0) {
        return 0;
    }
    return err_set(
        &a->error, -EINVAL, "%sNothing is written%s.", strbuf_cstr(&a->site.faults), remedy);
}

static int read_store(struct apply *a)
{
    const int r = apply_read_store(a);

    return r != 0 ? r : apply_read_groups(a);
}

/* ---- site revert ---- */

static int run_revert(struct run *run)
{
    struct apply *a = &run->a;
    const struct apply_options *o = &a->options;
    const bool is_typed = o->own_version == 0 && !o->accepts_store;
    int code, r;

    apply_read_ahead(a);
    r = is_typed ? rollback_check_start(a) : 0;
    r = r != 0 ? r : read_store(a);
    if (r == 0 && o->own_version != 0 && o->own_version != a->head->number) {
        r = err_set(&a->error, CMD_SAID_NO,
            "%s has written version %" PRId64 " meanwhile, so nothing is rolled back; see decree "
            "site log",
            a->head->author, a->head->number);
    }
    if (r == 0 && is_typed) {
        r = rollback_heed_failures(a);
    }
    if (r == ROLLBACK_STAYS) {
        return EXIT_DONE;
    }
    r = r != 0 ? r : apply_load_target(a);
    if (r == 0) {
        apply_say(a, "Rolling back to version %" PRId64 ".\n", a->revert.target->number);
    }
    code = run_steps(run, r != 0 ? r : check_faults(a, ""));
    if (a->result.is_written && !o->accepts_store) {
        apply_say(a,
            "Your directory is unchanged, so its next apply, as after a merge, would undo this "
            "rollback.\n"
            "To stop applies until you have fixed it: decree site freeze -m 'rolled back'\n");
    }
    if (code == EXIT_HOST_REFUSED && run->verdict != IS_OVERTAKEN) {
        rollback_advise_force(a);
    }
    if (code != EXIT_DONE || a->revert.lost_secrets.n == 0) {
        return code;
    }
    apply_result_set_error(&a->result, "some secrets cannot come back");
    text_printf(stderr,
        "decree: the history no longer has the secrets that are marked 'lost'. "
        "Apply their earlier values with --secrets\n");
    return EXIT_SAID_NO;
}

/* ---- apply ---- */

static int read_directory(struct apply *a)
{
    int r = site_load(&a->site, a->options.directory, a->cli->cluster, &a->error);

    if (r == 0 && a->site.without_keys.n > 0) {
        apply_read_ahead(a);
    }
    r = r != 0 ? r : site_heed_stored_marks(&a->site, a->cli->rpc, &a->error);
    r = r != 0 ? r : site_check_sizes(&a->site, &a->error);
    if (r == 0) {
        site_lint(&a->site);
        a->record.checkout = checkout_read(&a->memory, a->options.directory, &a->site.files);
    }
    apply_warn(a, strbuf_bytes(&a->site.warnings));
    for (struct bytes rest = strbuf_bytes(&a->site.notes); rest.len > 0 && !a->result.is_json;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        text_printf(stderr, "note: %.*s\n", (int)line.len, (const char *)line.data);
    }
    return r != 0 ? r : check_faults(a, "");
}

/* A dry run may serve a pull request, which the freeze does not concern. */
static int check_freeze(struct apply *a)
{
    const int r = apply_check_freeze(a);

    if (r != CMD_SAID_NO || !a->options.is_dry_run) {
        return r;
    }
    apply_warn(a, bytes_make(a->error.text, strcspn(a->error.text, "\n")));
    return 0;
}

/* The directory still has the reverted change. */
static int check_reverts(struct apply *a)
{
    const struct plan_queue *queue = &a->plan.queue;

    for (size_t i = 0; i < a->versions.n && queue->arrived_at != 0; i++) {
        const struct version_record *v = &a->versions.all[i];

        if (v->left != 0 && v->revision > queue->arrived_at) {
            return err_set(&a->error, CMD_SAID_NO,
                "%s has reverted version %" PRId64 " while this apply was waiting, and it would "
                "undo that, so nothing is written; see decree site log, and apply again if the "
                "directory is right",
                v->author, v->left);
        }
    }
    return 0;
}

static int keep_services(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf warnings = {0};
    int r = site_keep_services(&a->site, &a->last, a->result.kept_services, &warnings, &a->error);

    if (a->signing.is_on && !a->signing.trusts_last &&
        json_array_size(a->result.kept_services) > 0) {
        _cleanup_free_ char *names = names_brief(a->result.kept_services);

        return err_set(&a->error, CMD_SAID_NO,
            "the directory lacks services of the last version, which no present signer has signed: "
            "%s. "
            "Put them into the directory, or remove them with --prune. Nothing is written",
            names);
    }
    if (r == 0 && json_array_size(a->result.kept_services) > 0) {
        r = site_narrow_keys(&a->site, strbuf_bytes(&a->marks), &a->error);
    }
    apply_warn(a, strbuf_bytes(&warnings));
    return r != 0 ? r
                  : check_faults(a,
                        ". Services that have left the directory stay, unless you add --prune, "
                        "which deletes their files. If this is not the site's own directory, get "
                        "it with decree site export");
}

/* A host has refused the current version after its write. */
static void go_back(struct apply *a)
{
    const bool is_written = a->result.is_written;
    const struct version_record *good =
        is_written ? versions_last_good(&a->versions, 0) : versions_revert_target(&a->versions);
    const struct apply_options options = apply_options_for_revert(&a->options, a->result.version);

    if (good == NULL) {
        return;
    }
    if (!apply_trusts_version(a, good)) {
        apply_say(a,
            "No rollback is possible, since no present signer has signed version %" PRId64 ".\n",
            good->number);
        return;
    }
    if (a->reach.held_serial != 0) {
        apply_say(a,
            "Nothing is rolled back, since the hosts had a newer site than version %" PRId64 ".\n"
            "Fix your site and apply it, or go back to the older site: decree rollback %" PRId64
            "\n",
            good->number, good->number);
        return;
    }
    if (!a->options.reverts_on_refusal || !is_written) {
        apply_say(a, "To roll back: decree rollback %" PRId64 "\n", good->number);
        return;
    }
    apply_say(a, "\n");
    if (apply_run(a->cli, &options, &a->result.revert) == EXIT_UNREACHABLE) {
        apply_say_lost(a,
            xasprintf(
                "Version %" PRId64 " is written, and may still be current", a->result.version));
    }
}

/* After a failure, a script may go on with `site revert`, which then must know of it. A person's no
 * is not a failure. */
static bool has_unnoted_failure(const struct apply *a, int code)
{
    if (code == EXIT_DONE || code == EXIT_UNREACHABLE || a->is_noted) {
        return false;
    }
    if (a->options.is_dry_run || a->result.version != 0) {
        return false;
    }
    return has_consent(a) || !apply_can_ask(a);
}

static int run_apply(struct run *run)
{
    struct apply *a = &run->a;
    int code, r = read_directory(a);

    r = r != 0 ? r : read_store(a);
    r = r != 0 ? r : check_reverts(a);
    r = r != 0 ? r : check_freeze(a);
    r = r != 0 ? r : apply_trust_directory(a);
    r = r != 0 || a->options.prunes ? r : keep_services(a);
    code = run_steps(run, r);
    if (run->verdict == IS_OVERTAKEN) {
        return code;
    }
    if (has_unnoted_failure(a, code)) {
        note_unwritten(a, VERSION_FAILED);
        apply_publish_end(a, NULL);
    } else if (run->wants_revert) {
        go_back(a);
    } else if (code == EXIT_DONE && !a->result.is_changed && !a->options.is_dry_run) {
        unwritten_resolve(a->cli->rpc, a->head->number);
        apply_repair_scopes(a);
    }
    return code;
}

/* Two commands may begin at the same moment. The later command then begins again, as if it had
 * waited from the start. */
int apply_run(struct cli *cli, const struct apply_options *options, json_t **ret_json)
{
    struct plan_queue place = {0};

    for (;;) {
        struct run run = {0};
        int code;

        apply_init(&run.a, cli, options);
        if (place.arrived_at != 0) {
            run.a.plan.queue = place;
        }
        code = options->is_revert ? run_revert(&run) : run_apply(&run);
        if (run.verdict == IS_OVERTAKEN) {
            apply_say(&run.a, "Another apply came first, so this one begins again.\n\n");
            place = run.a.plan.queue;
            run.a.plan.queue = (struct plan_queue){0};
            apply_deinit(&run.a);
            continue;
        }
        if (ret_json != NULL) {
            *ret_json = apply_result_json(&run.a.result);
        } else {
            apply_result_finish(&run.a.result);
        }
        apply_deinit(&run.a);
        return code;
    }
}

int apply_refuse_options(struct cli *cli, const struct apply_options *options, const char *error)
{
    _cleanup_apply_ struct apply a;
    int code;

    apply_init(&a, cli, options);
    code = fail(&a, err_set(&a.error, -EINVAL, "%s", error));
    if (!options->is_revert && has_unnoted_failure(&a, code)) {
        a.record.message = "";
        note_unwritten(&a, VERSION_FAILED);
        apply_publish_end(&a, NULL);
    }
    apply_result_finish(&a.result);
    return code;
}
