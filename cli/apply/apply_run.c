/* An apply or a rollback from its start to its exit code:
 *
 *     read -> decide -> act -> follow
 *
 * An unchanged site usually skips `act`, but the command still reads the state of the hosts. A
 * repeated command must not succeed while they refuse the version. */
#include <errno.h>
#include <inttypes.h>

#include "apply_seen.h"
#include "apply_setups.h"
#include "apply_state.h"
#include "outcomes.h"

/* An unchanged site is applied again for edited files, for hosts that have failed it, and for
 * setups that were left for later. */
static void find_work_on_hosts(struct apply *a)
{
    const struct apply_options *o = &a->options;
    const bool may_retry = !o->writes_first || a->policy.is_forced;

    a->is_for_edits = a->record.left != 0 && !o->writes_first;
    if (o->repairs || a->is_for_edits || (o->is_dry_run && !o->skips_checks)) {
        a->result.is_changed = apply_find_edits(a) > 0;
    }
    a->retries = may_retry && snapshot_has_failed_hosts(&a->store);
    if (a->retries) {
        a->result.is_changed = true;
        apply_say(a, "The site is unchanged. The hosts that have failed it try again.\n");
    }
    a->runs_setups = !o->writes_first && !a->policy.goes_back && apply_has_left_setups(a);
    if (a->runs_setups) {
        a->result.is_changed = true;
        apply_say(a, "The site is unchanged. The hosts run the setups that were left for later.\n");
    }
}

/* ---- the end of the steps ---- */

static bool grants_again(const struct role_edits *edits)
{
    for (size_t i = 0; i < edits->n; i++) {
        if (!edits->all[i].revokes) {
            return true;
        }
    }
    return false;
}

static void revoke_rights(struct apply *a, bool is_current)
{
    _cleanup_role_edits_ struct role_edits edits = {0};

    if (apply_revoke(a, is_current, &edits) != 0) {
        apply_explain_leftovers(a, &edits);
    } else if (a->store.is_on_etcd && grants_again(&edits)) {
        apply_warn(a,
            "the groups have their wider permissions again, and the history of the store "
            "has the secrets of this plan. A successful apply hides them");
    }
}

static int fail(struct apply *a, int r)
{
    apply_result_set_cause(&a->result, r, &a->error);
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
        (a->error.cause == DECREE_EPERMISSION_DENIED || a->grants.needs_root)) {
        apply_explain_denial(a);
    }
    if (a->result.error == NULL) {
        apply_result_set_error(&a->result, a->error.text);
    }
    return cmd_fail(r, &a->error);
}

/* Waits for the hosts, and tidies up. A retry of earlier versions must not change the verdict on
 * a new version, and so comes after the verdict. */
static struct followed follow(struct apply *a)
{
    const bool retries = a->policy.retries_services && apply_has_stuck_services(a);
    struct followed followed;

    a->had_down = apply_has_down_services(a);
    if (retries && !a->result.is_written && !a->options.writes_first) {
        apply_retry_versions(a);
    }
    followed = apply_follow(a);
    if (followed.code == EXIT_DONE || followed.has_no_host) {
        revoke_rights(a, true);
    }
    plan_queue_leave(&a->plan.queue);
    if (followed.code == EXIT_DONE || followed.code == EXIT_HOST_REFUSED) {
        apply_sweep_rollouts(a);
    }
    if (retries && a->result.is_written && followed.code == EXIT_DONE) {
        apply_retry_versions(a);
    }
    return followed;
}

static void end_dry_run(struct apply *a)
{
    if (a->result.is_changed) {
        apply_say(a, "A dry run: nothing is written.\n");
        return;
    }
    apply_say(a, "Nothing would change.\n");
    if (a->policy.retries_services && !a->options.writes_first && apply_has_stuck_services(a)) {
        apply_retry_versions(a);
    }
}

/* Cleans up after an apply without a write. `r` is the result of its steps. Returns the exit
 * code. */
static int wind_up(struct apply *a, int r)
{
    int code = EXIT_DONE;

    if (r != 0) {
        code = fail(a, r);
    } else if (a->verdict != APPLY_IS_ON) {
        code = EXIT_HOST_REFUSED;
    } else {
        end_dry_run(a);
    }
    if (a->verdict == APPLY_IS_REFUSED && a->policy.writes) {
        apply_note_unwritten(a, VERSION_REFUSED);
    }
    if (code != EXIT_UNREACHABLE) {
        apply_publish_end(a, NULL);
    }
    revoke_rights(a, false);
    return code;
}

/* Returns whether the command keeps the lock while it waits for the hosts. It needs the lock to
 * revoke permissions. It also keeps the lock after a tested version: until the hosts report this
 * version, the next command would record it as unused. An untested version may take long to arrive,
 * and its fix must not wait so long. */
static bool needs_lock_to_end(const struct apply *a)
{
    const bool is_tested = a->result.is_written && a->policy.has_turns;

    return is_tested || apply_has_unused_permissions(a);
}

/* Prints the causes of a stop if no step has done so. The steps may have ended early, and an
 * unchanged site runs no steps. `r` is the result of the steps, and is returned unless a stop
 * changes the result. */
static int heed_untold_stops(struct apply *a, int r)
{
    if (a->has_told_stops || r == APPLY_BEGINS_AGAIN || a->verdict == APPLY_IS_OVERTAKEN) {
        return r;
    }
    if (r != 0 || a->verdict != APPLY_IS_ON) {
        (void)apply_tell_stops(a);
        return r;
    }
    r = apply_heed_stops(a);
    if (r != 0) {
        return r;
    }
    return apply_ask_about_stops(a);
}

static struct followed run_steps(struct apply *a)
{
    int r = apply_read(a);

    if (r == 0) {
        r = apply_decide(a);
    }
    if (r == ROLLBACK_STAYS) {
        return (struct followed){.code = EXIT_DONE};
    }
    rpc_catch_interrupts(a->cli->rpc);
    if (r == 0 && !a->result.is_changed) {
        find_work_on_hosts(a);
    }
    if (r == 0 && a->result.is_changed) {
        r = apply_act(a);
    }
    r = heed_untold_stops(a, r);
    open_plan_end(&a->plan);
    if (r != 0 || a->verdict != APPLY_IS_ON || !a->policy.writes) {
        return (struct followed){.code = wind_up(a, r == APPLY_BEGINS_AGAIN ? 0 : r)};
    }
    if (!needs_lock_to_end(a)) {
        plan_queue_leave(&a->plan.queue);
    }
    return follow(a);
}

/* ---- the last words of an apply ---- */

/* Handles a version that a host has refused after its write: rolls it back if the user has asked
 * for it, and else prints advice. */
static void go_back(struct apply *a)
{
    const bool is_written = a->result.is_written;
    const struct version_record *good = is_written ? versions_last_good(&a->store.versions, 0)
                                                   : versions_revert_target(&a->store.versions);
    const struct apply_options options = apply_options_for_revert(&a->options, a->result.version);

    if (!is_written && apply_advise_instead_of_rollback(a)) {
        return;
    }
    if (good == NULL) {
        return;
    }
    if (!changeset_trusts_version(&a->change, good)) {
        apply_say(a,
            "No rollback is possible, since no present signer has signed version %" PRId64 ".\n",
            good->number);
        return;
    }
    if (a->store.reach.held_serial != 0) {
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

/* Returns whether this failure must still be recorded in the store. A script may react to the
 * failure with `decree rollback`, which must then know that nothing was written. If a person has
 * declined the apply, this is not a failure. */
static bool has_unnoted_failure(const struct apply *a, int code)
{
    if (code == EXIT_DONE || code == EXIT_UNREACHABLE || a->is_noted) {
        return false;
    }
    if (!a->policy.notes_failure || a->result.version != 0) {
        return false;
    }
    /* This etcd is not fit to hold any key of a site. */
    if (a->store.is_on_etcd && a->first_round.unfit.code != 0) {
        return false;
    }
    return apply_has_consent(a) || !apply_can_ask(a);
}

static int end_apply(struct apply *a, struct followed end)
{
    if (has_unnoted_failure(a, end.code)) {
        apply_note_unwritten(a, VERSION_FAILED);
        apply_publish_end(a, NULL);
    } else if (end.wants_revert && (!a->has_refused_puts || a->options.reverts_on_refusal)) {
        go_back(a);
    } else if (end.code == EXIT_DONE && !a->result.is_changed && a->policy.writes) {
        unwritten_resolve(a->cli->rpc, a->store.head->number, apply_seen_note(a));
    }
    return end.code;
}

static void earlier_deinit(struct apply_earlier *earlier)
{
    shaped_deinit(&earlier->secrets);
    arena_deinit(&earlier->memory);
}

/* Another command may write a version while this command lacks the lock, as during a question. This
 * command then begins again, as if it had waited from the start. */
int apply_run(struct cli *cli, const struct apply_options *options, json_t **ret_json)
{
    _cleanup_(earlier_deinit) struct apply_earlier earlier = {0};
    struct plan_queue place = {0};

    for (;;) {
        _cleanup_apply_ struct apply a;
        struct followed end;
        int code;

        apply_init(&a, cli, options);
        a.earlier = &earlier;
        a.options.pruned_services = earlier.pruned_services;
        if (place.arrived_at != 0) {
            a.plan.queue = place;
        }
        end = run_steps(&a);
        if (a.verdict == APPLY_IS_OVERTAKEN || a.verdict == APPLY_IS_AMENDED) {
            apply_say(&a, "%s\n",
                a.verdict == APPLY_IS_OVERTAKEN
                    ? "Another change came first, so this command begins again.\n"
                    : "");
            earlier.had_asked = earlier.has_asked;
            place = a.plan.queue;
            /* Remember this revision, so that the next run notices any rollback after it. */
            if (place.arrived_at == 0) {
                place.arrived_at = a.store.head->revision + 1;
            }
            a.plan.queue = (struct plan_queue){0};
            continue;
        }
        plan_queue_leave(&a.plan.queue);
        if (end.code == EXIT_HOST_REFUSED) {
            apply_name_refused_puts(&a);
        }
        apply_list_setups(&a, end.code != EXIT_DONE);
        code = a.policy.goes_back ? rollback_end(&a, end.code) : end_apply(&a, end);
        if (ret_json != NULL) {
            *ret_json = apply_result_json(&a.result);
        } else {
            apply_result_name_troubles(&a.result, cluster_troubles_list(&a.troubles));
            apply_result_finish(&a.result);
        }
        return code;
    }
}

int apply_refuse_options(struct cli *cli, const struct apply_options *options, const char *error)
{
    _cleanup_apply_ struct apply a;
    int code;

    apply_init(&a, cli, options);
    code = fail(&a, err_set(&a.error, -EINVAL, "%s", error));
    if (has_unnoted_failure(&a, code)) {
        a.record.message = "";
        apply_note_unwritten(&a, VERSION_FAILED);
        apply_publish_end(&a, NULL);
    }
    apply_result_finish(&a.result);
    return code;
}
