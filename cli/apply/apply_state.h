/* The state of `decree apply`, `decree rollback` and `decree restart`. The command reads a
 * snapshot, cli/changeset decides, and the files here carry the change set out; apply_run.c has the
 * order. Each file below uses only the files before it. Each step returns 0, -EINVAL, CMD_SAID_NO
 * or an outcome of rpc_call, with a text in `error`. */
#ifndef DECREE_CLI_APPLY_STATE_H
#define DECREE_CLI_APPLY_STATE_H

#include "apply_flags.h"
#include "apply_result.h"
#include "changeset.h"
#include "cluster_troubles.h"
#include "commands.h"
#include "open_plan.h"
#include "plan_answers.h"
#include "progress.h"
#include "role_edits.h"
#include "snapshot_read.h"
#include "versions.h"

/* Of apply_grants.c. */
struct apply_grants {
    struct role_edits edits; /* before the write */
    uint64_t auth_revision;  /* after the last edit */
    bool needs_root;
    bool is_prepared; /* for the plan */
    bool has_marked;  /* the new secrets */
};

/* What the open plan shows to the hosts. */
struct apply_proposal {
    struct tree bundles; /* by their keys without the lease */
    struct tree values;  /* as in struct plan_contents */
    struct texts secret_roles;
};

/* Of apply_signature.c. */
struct apply_signature {
    struct statement statement;
    struct plan_lease *changing; /* below SIGNERS_CHANGING; or NULL */
};

/* Of apply_order.c. */
struct apply_order {
    struct plan_lease *lease; /* or NULL */
    const char *released;
};

/* The write of the version. apply_commit.c fills it. */
struct apply_commit {
    unsigned n_tries;
    bool is_unsure; /* its reply is lost */
    bool has_sealed;
    struct strbuf replaced; /* its VERSIONS_REPLACED; or empty */
};

/* apply_publish.c fills it. */
struct apply_publisher {
    const char *diff;            /* in `memory`; or NULL */
    uint64_t due_ms;             /* of the next report; 0: nothing is published yet */
    struct rpc_request *request; /* of the last report; or NULL */
    uint64_t hash;               /* of the last report */
    int64_t boot_time_ms;        /* plus clock_boot_ms: the time since 1970 */
};

/* How a run has ended before the write, apart from errors. */
enum apply_verdict {
    APPLY_IS_ON,
    APPLY_IS_REFUSED,
    APPLY_IS_OVERTAKEN,
    APPLY_IS_AMENDED, /* by the answer to a question */
};

/* A command begins again if another command has changed the store under it. It keeps these things
 * meanwhile. Begin with {0}. */
struct apply_earlier {
    struct shaped secrets; /* of --secrets, since a pipe can be read only once */
    bool has_secrets;
    bool has_asked;
    bool had_asked; /* in an earlier run. A yes holds only for the change shown before it */
    struct texts pruned_services; /* in `memory`; as in struct apply_options */
    struct arena memory;
};

/* All owned, but for the first two members. */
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

    /* Read and decided. */
    struct first_round first_round;
    struct snapshot store; /* its fleet lasts until apply_follow */
    struct changeset change;
    struct cluster_troubles troubles;
    struct err lock_error;       /* why a dry run lacks the lock, and so asks no host */
    enum stop_effect worst_stop; /* with has_told_stops */
    bool has_told_stops;
    bool retries;      /* the site is unchanged, and its failed hosts try again */
    bool runs_setups;  /* the site is unchanged, and hosts run the setups that were left */
    bool is_for_edits; /* the target equals the current version, as after --repair */

    /* On the hosts. */
    struct open_plan plan;
    struct apply_proposal proposal;
    struct plan_answers answers;
    struct coordinator turns;
    json_t *positions; /* in turns.all, by the names of the hosts */
    json_t *setups;    /* by host: null after its claim, and then {SERVICE: whether it has ended} */
    json_t *unproven;  /* the hosts with unknown files; true if they have not answered */
    enum apply_verdict verdict;
    bool had_down;         /* some service was down before the write */
    bool has_refused_puts; /* they may be the cause of a refusal, and not the version */

    /* In the store. */
    struct version_record record; /* of this apply; its time names it until it is written */
    struct texts touched;         /* the hosts of these groups must read this version */
    json_t *uploaded;             /* {KEY: true} for the parts that this command has written */
    struct apply_grants grants;
    struct apply_signature signature;
    struct apply_order order;
    struct apply_commit commit;
    bool is_noted; /* among the unwritten applies */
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
/* Without -m, the subject of a new commit is the message. */
void apply_take_subject(struct apply *a);
void apply_deinit(struct apply *a);
#define _cleanup_apply_ _cleanup_(apply_deinit)
/* The files to which the messages about this site lead. */
struct site_sources apply_sources(const struct apply *a, const struct site *site);
void apply_warn(struct apply *a, struct bytes lines);
/* Adds the answers to the snapshot. */
int apply_fetch(struct apply *a, struct needs *needs);
/* Fills record.user, unless it is known. */
void apply_find_user(struct apply *a);
/* Ends the output of a command that has lost the store, with the fate of the version. */
void apply_say_lost(struct apply *a, char *fate_consume);
bool apply_can_ask(const struct apply *a);
/* The same without --yes. */
bool apply_asks_person(const struct apply *a);
/* Whether the plan has a bundle for this group, which may be NULL. */
bool apply_proposes(const struct apply *a, const struct site_group *g);
/* So long the command waits for a running host that does not answer. */
uint64_t apply_silence_ms(const struct apply *a);

/* ---- apply_drains.c ---- */

/* After apply_find_hosts, and before the first call. */
void apply_foresee_drains(struct apply *a);
void apply_note_undrained(struct apply *a, const char *host, const struct call_gaps *undrained);

/* ---- apply_etcd_secrets.c ---- */

/* Once the asked hosts are known: fills the values of a->proposal. */
int apply_propose_values(struct apply *a);

/* ---- apply_remark.c ---- */

/* After the plan. Fills record.remark. */
void apply_make_remark(struct apply *a);

/* ---- apply_remedies.c ---- */

/* After a refusal. Sets has_refused_puts. */
void apply_name_refused_puts(struct apply *a);
/* Returns false, and prints nothing, if a version is the likely cause of the hosts' failures. */
bool apply_advise_instead_of_rollback(struct apply *a);
/* Before apply_follow. */
bool apply_has_down_services(const struct apply *a);
/* After a rollback: names the services and units which do not run. */
void apply_name_down(struct apply *a);

/* ---- apply_order.c ---- */

/* Before and after a write without turns. Both act only in a rollback of a site with `order`. */
int apply_order_begin(struct apply *a);
void apply_order_finish(struct apply *a);

/* ---- apply_signature.c ---- */

/* May also return -ENOKEY. */
int apply_sign(struct apply *a, enum statement_purpose purpose);
/* Before the write: refuses if the hold on new tokens has ended. */
int apply_check_token_hold(struct apply *a);
/* For an unchanged site: a command of 0.5.0 has not kept SIGNED_SCOPES up to date. */
void apply_repair_scopes(struct apply *a);
/* The hosts of a signed site that had no pin at the start; the caller's. */
json_t *apply_list_unpinned(const struct apply *a);
void apply_name_pins(struct apply *a, const json_t *unpinned);

/* ---- apply_grants.c ---- */

/* Compares the roles of the snapshot with the site, with further reads if necessary. */
int apply_compare_roles(struct apply *a, struct role_changes *ret);
/* Refuses a user who could not grant the new permissions. */
int apply_check_user(struct apply *a);
/* Whether a plan would show a secret to a group whose services do not name it. */
bool apply_would_leak(const struct apply *a);
/* Whether this group has hosts, which cannot test the version before apply_grant_early. */
bool apply_awaits_grant(const struct apply *a, const char *group);
/* For the plan: the rights of the existing groups. */
int apply_grant_early(struct apply *a);
/* Around a question: the groups have the lent permissions only while the command holds the lock. */
int apply_take_loan_back(struct apply *a);
int apply_lend_again(struct apply *a);
int apply_mark_secrets(struct apply *a);
/* Makes groups, rights and marks. */
int apply_grant(struct apply *a);
/* Whether the groups keep permissions that the site no longer needs. */
bool apply_has_unused_permissions(const struct apply *a);
/* Revokes the unused permissions; or restores the roles, if nothing is written. Adds the edits. */
int apply_revoke(struct apply *a, bool is_current, struct role_edits *ret);

/* ---- apply_parts.c ---- */

/* Writes new pieces of large files, for the plan and for the version. */
int apply_upload_pieces(struct apply *a);
/* Then: proposes the pieces still missing in the store. */
void apply_propose_pieces(struct apply *a, const struct site_group *g);
/* Whether the missing parts are too large for the txn of the version. */
bool apply_has_large_parts(const struct apply *a);
/* Adds the reads of apply_write_parts. */
void apply_want_parts(const struct apply *a, struct read_list *reads);
/* Writes the parts missing in the store, or adds their puts to the txn of the version if they are
 * small. Also adds the deletions of unused parts. */
int apply_write_parts(struct apply *a, json_t *operations);

/* ---- apply_publish.c ---- */

/* Keeps result.text as the diff of this apply. */
void apply_keep_diff(struct apply *a);
/* Before the first write of the record: finds record.user, and returns the put of the diff, the
 * caller's. Later calls return NULL. */
json_t *apply_publish_begin(struct apply *a);
/* Lists this apply among the applies without a write. */
void apply_note_unwritten(struct apply *a, enum version_outcome outcome);
/* Writes the results so far, if that is due and they have changed. */
void apply_publish_progress(struct apply *a);
/* Writes the results, if apply_publish_begin has run. further: an operation, or NULL. */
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

/* By site.conf and the flags. */
struct wave_rules apply_wave_rules(const struct apply *a);
/* After apply_find_hosts: shows the waves and their time, if any of their options is set. */
void apply_show_waves(struct apply *a);
/* After apply_find_hosts: the names of the canaries, or "" if no host follows them; the caller's.
 */
char *apply_name_canaries(const struct apply *a);

/* ---- apply_preview.c ---- */

/* After a passed plan: prints the files and the lines that change on the hosts. */
void apply_show_files(struct apply *a);
/* After apply_find_hosts: sums them up. */
void apply_show_summary(struct apply *a);

/* ---- apply_plan_verdict.c ---- */

/* Whether each host that takes part must answer the plan, and must be able to read what it needs.
 */
bool apply_needs_answers(const struct apply *a);
/* Tells the broken hosts from the hosts that refuse. Returns whether the plan has passed. */
bool apply_weigh_answers(struct apply *a);
/* Says why the plan has not passed, and what to do. */
void apply_explain_plan(struct apply *a);

/* ---- apply_plan.c ---- */

/* Before the plan opens: sets how long it outlasts a lost link. */
void apply_set_lease(struct apply *a);
/* Asks the hosts, and leaves the plan open. Appends the diffs. */
int apply_plan(struct apply *a, struct strbuf *ret_diffs);
/* Shows the answers. Returns whether the plan has passed. */
bool apply_judge_plan(struct apply *a, const struct strbuf *diffs);
/* For an unchanged site: names the edited files. Returns the number of services with an edit to
 * repair or to restore. */
size_t apply_find_edits(struct apply *a);

/* ---- apply_hosts.c ---- */

/* Makes turns.all from the answers to the plan and the records. */
void apply_find_hosts(struct apply *a);
/* NULL if turns.all has no such host. */
struct apply_host *apply_host_named(const struct apply *a, const char *name);
/* Adds a host that has missed the plan, if this answer has a changed service. Moves all hosts. */
void apply_add_newcomer(struct apply *a, const struct host_record *record, struct texts groups,
    const struct plan_answer *answer);

/* ---- apply_newcomers.c ---- */

/* Reads the hosts again, and hands the new and returned hosts to the coordinator. */
int apply_admit_newcomers(struct apply *a);
/* After the write: adds the tested newcomers to `hosts`. Returns the names of the uncalled hosts,
 * the caller's. */
json_t *apply_settle_newcomers(struct apply *a);

/* ---- apply_proof.c ---- */

/* After the write: names the untested hosts and services. */
void apply_name_untested(struct apply *a);
/* The value of SITE_PROOF, the caller's. */
char *apply_proof(const struct apply *a, const struct site_group *g);

/* ---- apply_proposed.c ---- */

void apply_read_proposed_ahead(struct apply *a);
/* Fails if a proposed value of the open plan is changed or gone. */
int apply_check_proposed(struct apply *a);

/* ---- apply_commit.c ---- */

/* Whether another apply has written a version since the comparison. */
int apply_is_overtaken(struct apply *a, bool *ret);
/* Fails if another apply or a put has come since the comparison. */
int apply_check_unchanged(struct apply *a);
/* Fails after an incident: an operator has frozen the site, or has put a value of this version. */
int apply_check_incident(struct apply *a);
/* Compares for a txn, the caller's. If they hold, there is no incident. NULL: too many values
 * change. */
json_t *apply_guard_incident(const struct apply *a);
/* Does the slow work of apply_commit now. *ret_has_worked: there was any. */
int apply_upload_ahead(struct apply *a, bool *ret_has_worked);
/* Tries once to write the version; see result.is_written. It is not written if a host has answered
 * since plan.seen, or may have. */
int apply_commit(struct apply *a);

/* ---- apply_question.c ---- */

enum { APPLY_BEGINS_AGAIN = CMD_SAID_NO + 1 }; /* the store has changed; see `verdict` */

/* Waits for a yes, without the lock. May also return APPLY_BEGINS_AGAIN. */
int apply_confirm(struct apply *a, const char *question);
/* After a time without the lock. May also return APPLY_BEGINS_AGAIN. */
int apply_step_in_again(struct apply *a);

/* ---- apply_stops.c ---- */

/* Prints the causes of the change set and of the hosts' answers, once. Returns the worst effect. */
enum stop_effect apply_tell_stops(struct apply *a);
/* The same, but returns CMD_SAID_NO if no question can lift them all. */
int apply_heed_stops(struct apply *a);
/* Then: asks about each kind of cause. May also return APPLY_BEGINS_AGAIN. */
int apply_ask_about_stops(struct apply *a);

/* ---- apply_rollback.c ---- */

enum {
    ROLLBACK_STAYS = APPLY_BEGINS_AGAIN + 1
}; /* there is nothing to roll back, and the user knows */

/* Whether the user has named no version, so the command chooses its target. */
bool rollback_lacks_number(const struct apply *a);
/* Before the lock, since a stopped rollback must end no running command. */
int rollback_check_start(struct apply *a);
/* With the lock. May also return ROLLBACK_STAYS. */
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
    int code;          /* for the exit */
    bool wants_revert; /* a host has refused the current version after its write */
    bool has_no_host;  /* the version changes known hosts, and none of them runs */
};

/* Waits until the hosts have the current version, and notes its outcome. */
struct followed apply_follow(struct apply *a);

/* ---- apply_rollouts.c ---- */

/* Before apply_follow: whether a service of the site had refused or held a change at the start. */
bool apply_has_stuck_services(const struct apply *a);
/* Lets such services try an earlier version again, and waits for the result. A dry run only names
 * them. */
void apply_retry_versions(struct apply *a);
/* After the write: deletes the keys of the removed services. */
void apply_sweep_rollouts(struct apply *a);

/* ---- apply_steps.c ---- */

/* Tests the change set on the hosts, and writes it. Without a failure, see `verdict`. */
int apply_act(struct apply *a);

/* ---- apply_run.c ---- */

/* Runs an apply or a rollback. Returns the exit code. ret_json NULL: prints the result. */
int apply_run(struct cli *cli, const struct apply_options *options, json_t **ret_json);
/* Ends a command with wrong flags like any other failed apply. Returns the exit code. */
int apply_refuse_options(struct cli *cli, const struct apply_options *options, const char *error);

#endif
