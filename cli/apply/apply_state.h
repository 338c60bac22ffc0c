/* The state of `decree apply`, `decree rollback` and `decree restart`, and the steps that share
 * it. The command reads a snapshot, cli/changeset decides, and the files here carry the change
 * set out; apply_run.c has the order. Each file below uses only the files before it.
 *
 * For example, an apply of a new template calls apply_read and apply_decide. apply_act then asks
 * the hosts for a plan, asks the user, and lets the hosts take their turns, which end with the
 * write. apply_follow waits until all hosts report the version.
 *
 * Unless its comment says otherwise, a function with an int result returns 0, -EINVAL,
 * CMD_SAID_NO or an outcome of rpc_call, with a text in `error`. */
#ifndef DECREE_CLI_APPLY_STATE_H
#define DECREE_CLI_APPLY_STATE_H

#include "apply_flags.h"
#include "apply_result.h"
#include "changeset.h"
#include "cluster_troubles.h"
#include "commands.h"
#include "host_roll.h"
#include "open_plan.h"
#include "plan_answers.h"
#include "plan_terms.h"
#include "progress.h"
#include "role_edits.h"
#include "snapshot_read.h"
#include "versions.h"

/* This command's changes to the roles of groups. apply_grants.c fills it. */
struct apply_grants {
    /* The edits before the write, which are undone if nothing is written. */
    struct role_edits edits;
    uint64_t auth_revision; /* the revision of the roles after the last edit */
    bool needs_root;
    bool is_prepared; /* the groups have got their permissions for the plan */
    bool has_marked;  /* the new secret prefixes are stored */
};

/* What the open plan shows to the hosts. */
struct apply_proposal {
    struct tree bundles; /* the proposed bundles, pieces and statements, by their keys */
    struct tree values;  /* as in struct plan_contents */
    struct texts secret_roles;
};

/* The signature of the new version. apply_signature.c fills it. */
struct apply_signature {
    struct statement statement;
    /* The lease of the key below SIGNERS_CHANGING that holds new tokens back; or NULL. */
    struct plan_lease *changing;
};

/* In a rollback with --write-first, only the hosts with an `order` label up to `released` may take
 * the version. apply_order.c fills this struct. */
struct apply_order {
    struct plan_lease *lease; /* the lease of the keys with this label, or NULL */
    const char *released;
};

/* The write of the version. apply_commit.c fills it. */
struct apply_commit {
    unsigned n_tries;
    bool is_unsure; /* the reply to a write was lost, so the version may be written or not */
    bool has_sealed;
    /* The encrypted value of the version's VERSIONS_REPLACED; may be empty. */
    struct strbuf replaced;
};

/* The reports of this apply for other people. apply_publish.c fills it. */
struct apply_publisher {
    const char *diff;            /* in `memory`; or NULL */
    uint64_t due_ms;             /* when the next report is due; 0 if nothing is published yet */
    struct rpc_request *request; /* the write of the last report, or NULL */
    uint64_t hash; /* the hash of the last report, so that an equal report is not written again */
    int64_t boot_time_ms; /* add clock_boot_ms to this to get the time since 1970 */
};

/* How a run has ended before the write, apart from errors. */
enum apply_verdict {
    APPLY_IS_ON,
    APPLY_IS_REFUSED,
    APPLY_IS_OVERTAKEN,
    /* The answer to a question has changed the version, so the command begins again. */
    APPLY_IS_AMENDED,
};

/* A command begins again if another command has changed the store meanwhile. This struct holds the
 * state shared by all its runs. Begin with {0}. */
struct apply_earlier {
    struct shaped secrets; /* the values of --secrets, since a pipe can be read only once */
    bool has_secrets;
    bool has_asked;
    /* An earlier run has asked the user. The earlier yes covered only the change shown then, so
     * this run must ask again. */
    bool had_asked;
    struct texts pruned_services; /* in `memory`; as in struct apply_options */
    struct arena memory;
};

/* The state of one run. It owns all members but the first two. */
struct apply {
    struct cli *cli;
    struct apply_earlier *earlier;
    struct apply_options options;
    struct policy policy;
    struct apply_result result;
    struct err error;
    struct progress progress;
    struct apply_publisher publisher;
    struct arena memory;

    /* The command's reads and decisions. */
    struct first_round first_round;
    struct snapshot store; /* apply_follow frees the records of the hosts in it */
    struct changeset change;
    struct cluster_troubles troubles;
    struct err lock_error;       /* why a dry run lacks the lock, and so asks no host */
    enum stop_effect worst_stop; /* valid once has_told_stops is set */
    bool has_told_stops;
    bool retries;     /* the site is unchanged, and its failed hosts try again */
    bool runs_setups; /* the site is unchanged, and hosts run the setups that were left */
    /* The rollback's target has the same site, as after an apply with --repair. The rollback may
     * still restore edits by hand, if the undone version has overwritten them. */
    bool is_for_edits;

    /* The work on the hosts. */
    struct open_plan plan;
    struct apply_proposal proposal;
    struct plan_answers answers;
    struct coordinator turns;
    struct host_roll roll;
    json_t *setups; /* by host: null after its claim, and then {SERVICE: whether it has ended} */
    enum apply_verdict verdict;
    bool had_down; /* some service was down before the write */
    /* Hosts have refused puts, so a failure may be due to these puts, and not to the version. */
    bool has_refused_puts;

    /* The command's writes to the store. */
    /* The record of this apply; its time identifies it until it has a number. */
    struct version_record record;
    struct texts touched; /* the hosts of these groups must read this version */
    json_t *uploaded;     /* {KEY: true} for the parts that this command has written */
    struct apply_grants grants;
    struct apply_signature signature;
    struct apply_order order;
    struct apply_commit commit;
    bool is_noted; /* the store lists this apply among the applies without a write */
};

#define apply_say(a, ...) apply_result_say(&(a)->result, __VA_ARGS__)

static inline bool apply_has_consent(const struct apply *a)
{
    return !a->policy.needs_consent || a->options.has_consent;
}

static inline bool apply_heeds_freeze(const struct apply *a)
{
    return a->policy.heeds_freeze && !a->options.ignores_freeze;
}

static inline int64_t apply_number(const struct apply *a)
{
    return a->store.head->number + 1;
}

/* ---- apply_state.c ---- */

void apply_init(struct apply *a, struct cli *cli, const struct apply_options *options);
/* Uses the subject of the git commit as the version's message, unless the commit is live
 * already. */
void apply_take_subject(struct apply *a);
void apply_deinit(struct apply *a);
#define _cleanup_apply_ _cleanup_(apply_deinit)
/* Returns the sources from which a message about this site quotes a line without showing a
 * secret. */
struct site_sources apply_sources(const struct apply *a, const struct site *site);
void apply_warn_of(struct apply *a, const struct diagnostic *warning);
void apply_warn_of_all(struct apply *a, const struct diagnostics *warnings);
/* The same for a warning without a place. */
_printf_(2, 3) void apply_warn(struct apply *a, const char *format, ...);
/* Does the reads in `needs`, and adds the answers to the snapshot. */
int apply_fetch(struct apply *a, struct needs *needs);
/* Fills record.user, unless it is known. */
void apply_find_user(struct apply *a);
/* Sets the last line for a command that has lost the store. fate_consume says whether the version
 * is written. */
void apply_say_lost(struct apply *a, char *fate_consume);
/* Returns whether standard input is a terminal, and the output is not JSON. */
bool apply_can_ask(const struct apply *a);
/* Returns whether a person can be asked, and --yes is not given. */
bool apply_asks_person(const struct apply *a);
/* Returns whether the plan has a bundle for this group. `g` may be NULL. */
bool apply_proposes(const struct apply *a, const struct site_group *g);
/* Returns how long the command waits for a running host that does not answer. */
uint64_t apply_silence_ms(const struct apply *a);

/* ---- apply_drains.c ---- */

/* Warns of skipped or useless drains. */
void apply_foresee_drains(struct apply *a);
void apply_note_undrained(struct apply *a, const char *host, const struct call_gaps *undrained);

/* ---- apply_etcd_secrets.c ---- */

/* Fills the values of a->proposal, and on etcd sets the secrets apart. Call it once the asked
 * hosts are known. */
int apply_propose_values(struct apply *a);

/* ---- apply_remark.c ---- */

/* Fills record.remark for a version without changes of the site. Call it after the plan. */
void apply_make_remark(struct apply *a);

/* ---- apply_remedies.c ---- */

/* After a refusal, names the refused puts, and sets has_refused_puts. */
void apply_name_refused_puts(struct apply *a);
/* Prints advice for failing hosts, and returns true. Returns false, and prints nothing, if a
 * version is the likely cause, so that a rollback would help. */
bool apply_advise_instead_of_rollback(struct apply *a);
/* Returns whether a service of the site was down when the command began. Call it before
 * apply_follow. */
bool apply_has_down_services(const struct apply *a);
/* After a rollback: names the services and units which do not run. */
void apply_name_down(struct apply *a);

/* ---- apply_order.c ---- */

/* These make the hosts follow the option `order` in a rollback with --write-first, and do nothing
 * otherwise. Call them before and after the write. */
int apply_order_begin(struct apply *a);
void apply_order_finish(struct apply *a);

/* ---- apply_signature.c ---- */

/* Signs the version for this purpose. Returns -ENOKEY if the user has no key of a signer. */
int apply_sign(struct apply *a, enum statement_purpose purpose);
/* Fails if the key that holds new tokens back has expired. Call it before the write. */
int apply_check_token_hold(struct apply *a);
/* Returns the hosts of a signed site that had no pin at the start, as an array, which the caller
 * owns. */
json_t *apply_list_unpinned(const struct apply *a);
void apply_name_pins(struct apply *a, const json_t *unpinned);

/* ---- apply_grants.c ---- */

/* Compares the roles of the snapshot with the site, with further reads if necessary. */
int apply_compare_roles(struct apply *a, struct role_changes *ret);
/* Fails if the version needs new groups or permissions that only root may grant, and the user is
 * not root. */
int apply_check_user(struct apply *a);
/* Returns whether a plan would show a secret to a group whose services do not name it. */
bool apply_would_leak(const struct apply *a);
/* Returns whether this group has hosts, and lacks a permission that they need to test the version.
 * It returns false after apply_grant_early. */
bool apply_awaits_grant(const struct apply *a, const char *group);
/* Gives the groups with hosts their new permissions, so that they can test the version. */
int apply_grant_early(struct apply *a);
/* The groups keep the permissions for the plan only while the command holds the lock. These
 * revoke them before a question, and grant them again after it. */
int apply_take_loan_back(struct apply *a);
int apply_lend_again(struct apply *a);
int apply_mark_secrets(struct apply *a);
/* Before the write: creates the new groups, stores the new secret prefixes, and grants the
 * permissions. */
int apply_grant(struct apply *a);
/* Returns whether the groups keep permissions that the site no longer needs. */
bool apply_has_unused_permissions(const struct apply *a);
/* If the site is current, this revokes its unused permissions. Otherwise it undoes the command's
 * own edits. It adds the edits to *ret, so the caller can name the failed edits. */
int apply_revoke(struct apply *a, bool is_current, struct role_edits *ret);

/* ---- apply_parts.c ---- */

/* Writes new pieces of large files, for the plan and for the version. */
int apply_upload_pieces(struct apply *a);
/* After apply_upload_pieces: adds the group's still missing pieces to the proposal. */
void apply_propose_pieces(struct apply *a, const struct site_group *g);
/* Returns whether the missing parts are too large for the txn of the version. */
bool apply_has_large_parts(const struct apply *a);
/* Adds the reads of apply_write_parts. */
void apply_want_parts(const struct apply *a, struct read_list *reads);
/* Writes the parts missing in the store, or adds their puts to the txn of the version if they are
 * small. Also adds the deletions of unused parts. */
int apply_write_parts(struct apply *a, json_t *operations);

/* ---- apply_publish.c ---- */

/* Keeps result.text as the diff of this apply. */
void apply_keep_diff(struct apply *a);
/* Call this before the first write of the record. It finds record.user, and returns the put of
 * the diff, which the caller owns. Later calls return NULL. */
json_t *apply_publish_begin(struct apply *a);
/* Lists this apply among the applies without a write. */
void apply_note_unwritten(struct apply *a, enum version_outcome outcome);
/* Writes the results so far, if that is due and they have changed. */
void apply_publish_progress(struct apply *a);
/* Writes the final results, if apply_publish_begin has run. further_consume is another operation
 * for the same txn, or NULL. */
void apply_publish_end(struct apply *a, json_t *further_consume);

/* ---- apply_report.c ---- */

/* Shows as much as the change set has decided. */
void apply_report_changes(struct apply *a);

/* ---- apply_denied.c ---- */

/* Adds the commands that grant all missing permissions to the error. */
void apply_explain_denial(struct apply *a);
/* After a failure of apply_revoke: prints the commands that finish its work. */
void apply_explain_leftovers(struct apply *a, const struct role_edits *edits);

/* ---- apply_waves.c ---- */

/* Returns the waves and the bake of this command, from site.conf and the flags. */
struct wave_rules apply_wave_rules(const struct apply *a);
/* After apply_find_hosts: shows the waves and their time, if any of their options is set. */
void apply_show_waves(struct apply *a);
/* Returns the names of the expected canaries, or "" if no host follows them. The caller frees
 * the text. Call it after apply_find_hosts. */
char *apply_name_canaries(const struct apply *a);

/* ---- apply_preview.c ---- */

/* After a passed plan: prints the files and the lines that change on the hosts. */
void apply_show_files(struct apply *a);
/* Prints a summary of the plan, with its canaries. Call it after apply_find_hosts. */
void apply_show_summary(struct apply *a);

/* ---- apply_plan_verdict.c ---- */

/* Returns whether each host that takes part must answer the plan, and must be able to read what
 * it needs. */
bool apply_needs_answers(const struct apply *a);
/* Returns whether unchanged services must report their edited files too. A normal apply needs no
 * answer from the unchanged hosts. */
bool apply_wants_edits(const struct apply *a);
/* Returns the facts for the rules of a plan. Their lists lie in a->memory. */
struct plan_terms apply_plan_terms(struct apply *a);
/* Gives each host of a->answers its groups and its record. */
void apply_describe_asked_hosts(struct apply *a);
/* Marks a refusing host as broken if the live version fails there too. Returns whether the plan
 * has passed. */
bool apply_weigh_answers(struct apply *a);
/* Says why the plan has not passed, and what to do. */
void apply_explain_plan(struct apply *a);

/* ---- apply_plan.c ---- */

/* Sets how long the plan survives a lost connection to the store. Call it before the plan opens. */
void apply_set_lease(struct apply *a);
/* Asks the hosts, and leaves the plan open. Appends the diffs. */
int apply_plan(struct apply *a, struct strbuf *ret_diffs);
/* Shows the answers. Returns whether the plan has passed. */
bool apply_judge_plan(struct apply *a, const struct strbuf *diffs);
/* For an unchanged site: names the edited files. Returns the number of services with an edit to
 * repair or to restore. */
size_t apply_find_edits(struct apply *a);

/* ---- apply_hosts.c ---- */

/* Makes the roll and turns.all from the answers to the plan and the records. */
void apply_find_hosts(struct apply *a);
/* Returns the host in turns.all with this name, or NULL. */
struct apply_host *apply_host_named(const struct apply *a, const char *name);

/* ---- apply_newcomers.c ---- */

/* Reads the hosts again, and hands the new and returned hosts to the coordinator. */
int apply_admit_newcomers(struct apply *a);
/* After the write: adds the tested newcomers to the snapshot. Returns the names of the new,
 * uncalled hosts, as an array, which the caller owns. */
json_t *apply_settle_newcomers(struct apply *a);

/* ---- apply_untested.c ---- */

/* After the write: names the untested hosts and services. */
void apply_name_untested(struct apply *a);

/* ---- apply_proof.c ---- */

/* Returns the value of the group's SITE_PROOF, which the caller frees. */
char *apply_proof(const struct apply *a, const struct site_group *g);

/* ---- apply_proposed.c ---- */

void apply_read_proposed_ahead(struct apply *a);
/* Fails if a proposed value of the open plan is changed or gone. */
int apply_check_proposed(struct apply *a);

/* ---- apply_commit.c ---- */

/* Sets *ret to whether the store has a newer version than at the comparison. */
int apply_is_overtaken(struct apply *a, bool *ret);
/* Fails if another apply or a put has come since the comparison. */
int apply_check_unchanged(struct apply *a);
/* Fails after an incident: an operator has frozen the site, or has put a value of this version. */
int apply_check_incident(struct apply *a);
/* Returns comparisons for a txn, which fail after an incident. Returns NULL if too many values
 * change. The caller owns the result. */
json_t *apply_guard_incident(const struct apply *a);
/* Uploads large parts before the hosts confirm the version for the last time, so that the commit
 * can follow at once. Sets *ret_has_worked to whether there were any large parts. */
int apply_upload_ahead(struct apply *a, bool *ret_has_worked);
/* Tries once to write the version, and sets result.is_written on success. It returns 0 without a
 * write if a host has answered since plan.seen, or may have. The caller then reads the answers,
 * and tries again. */
int apply_commit(struct apply *a);

/* ---- apply_question.c ---- */

/* The command must begin again; `verdict` says why. */
enum { APPLY_BEGINS_AGAIN = CMD_SAID_NO + 1 };

/* Gives the lock up, asks the question, and takes the lock again after a yes. Returns
 * CMD_SAID_NO for a no, and APPLY_BEGINS_AGAIN if the store has changed meanwhile. */
int apply_confirm(struct apply *a, const char *question);
/* Takes the lock again, and grants the permissions for the plan again. Returns APPLY_BEGINS_AGAIN
 * if the store has changed meanwhile. */
int apply_step_in_again(struct apply *a);

/* ---- apply_stops.c ---- */

/* Prints the causes of a stop, from the change set and from the hosts' answers. Returns the
 * worst effect. Further calls print nothing. */
enum stop_effect apply_tell_stops(struct apply *a);
/* Like apply_tell_stops, but returns CMD_SAID_NO if some cause stops the apply without a question
 * to the user, and else 0. */
int apply_heed_stops(struct apply *a);
/* After apply_heed_stops: asks about each kind of cause. Returns as apply_confirm does. */
int apply_ask_about_stops(struct apply *a);

/* ---- apply_rollback.c ---- */

/* A further result: there is nothing to roll back, and the command has told the user so. */
enum { ROLLBACK_STAYS = APPLY_BEGINS_AGAIN + 1 };

/* Returns whether the user has named no version, so the command chooses its target. */
bool rollback_lacks_number(const struct apply *a);
/* Fails if the named version does not exist, or if the command must not guess its target. It
 * runs before the lock is taken, since a rollback that fails here must not end a running apply. */
int rollback_check_start(struct apply *a);
/* For a rollback without a number, once it has the lock: checks that the last event was a
 * successful apply. Returns ROLLBACK_STAYS if it has just ended an apply, whose hosts roll back
 * by themselves. */
int rollback_check_last_event(struct apply *a);
/* Prints the last lines. Returns the exit code. */
int rollback_end(struct apply *a, int code);

/* ---- apply_compare.c ---- */

/* Reads the wanted site, takes the lock, and fills the first part of the snapshot. */
int apply_read(struct apply *a);
/* Completes the change set, and shows it. May also return ROLLBACK_STAYS. */
int apply_decide(struct apply *a);

/* ---- apply_turns.c ---- */

/* After apply_find_hosts: lets the hosts take the version, and writes it. Unless it is written,
 * they roll back, and turns.stop says why. */
int apply_take_turns(struct apply *a);

/* ---- apply_stop.c ---- */

/* Says why turns.stop has stopped the version, and what to do. */
void apply_explain_stop(struct apply *a);

/* ---- apply_aftermath.c ---- */

/* After the hosts have rolled back: says whether they work, and which version runs. */
void apply_tell_aftermath(struct apply *a);

/* ---- apply_follow.c ---- */

struct followed {
    int code;          /* the exit code */
    bool wants_revert; /* a host has refused the current version after its write */
    bool has_no_host;  /* the version changes known hosts, and none of them runs */
};

/* Waits until the hosts have the current version, and notes its outcome. */
struct followed apply_follow(struct apply *a);

/* ---- apply_rollouts.c ---- */

/* Returns whether a service of the site had refused or held a change when the command began.
 * Call it before apply_follow. */
bool apply_has_stuck_services(const struct apply *a);
/* Lets such services try an earlier version again, and waits for the result. A dry run only names
 * them. */
void apply_retry_versions(struct apply *a);
/* After the write: deletes the rollouts of the removed services from the store. */
void apply_sweep_rollouts(struct apply *a);

/* ---- apply_steps.c ---- */

/* Tests the change set on the hosts, and writes it. If it returns 0, `verdict` says whether the
 * version was refused or overtaken. */
int apply_act(struct apply *a);

/* ---- apply_run.c ---- */

/* Runs an apply or a rollback, and returns the exit code. Sets *ret_json to the result, or
 * prints the result if ret_json is NULL. */
int apply_run(struct cli *cli, const struct apply_options *options, json_t **ret_json);
/* Ends a command with wrong flags like any other failed apply. Returns the exit code. */
int apply_refuse_options(struct cli *cli, const struct apply_options *options, const char *error);

#endif
