/* The state of `decree apply` and `decree site revert`. apply_steps.c has the order of the steps,
 * and each file below uses only the files before it. Each step returns 0, -EINVAL, CMD_SAID_NO or
 * an outcome of rpc_call, with a text in `error`. */
#ifndef DECREE_CLI_APPLY_H
#define DECREE_CLI_APPLY_H

#include "apply_options.h"
#include "apply_result.h"
#include "cluster_name.h"
#include "commands.h"
#include "key_change.h"
#include "open_plan.h"
#include "plan_answers.h"
#include "progress.h"
#include "signed_store_calls.h"
#include "site_lists.h"
#include "site_serial.h"
#include "versions.h"

/* The changes to the roles of groups. apply_rights.c finds them, and apply_grants.c makes them. */
struct apply_rights {
    json_t *grants, *revocations; /* {GROUP: {KEY: true}}; a prefix ends with a slash */
    json_t *leaks;                /* the revocations that must precede a secret */
    json_t *granted, *revoked;    /* by this command, before the write */
    json_t *foreign;              /* {KEY: true}: this user may not read it, and so not grant it */
    json_t *roles;                /* {GROUP: its permissions}, as the store had them ... */
    uint64_t auth_revision;       /* ... at this revision; 0: unknown */
    bool needs_root;
    bool is_prepared; /* for the plan */
};

/* Of apply_order.c. */
struct apply_order {
    struct plan_lease *lease; /* or NULL */
    const char *released;
};

/* apply_revert.c fills it. */
struct apply_revert {
    const struct version_record *target; /* borrowed; NULL in an apply */
    struct tree unwanted_secrets;        /* added by the reverted versions */
    struct tree lost_secrets;            /* their earlier values are gone */
    int64_t revision;                    /* of the target; 0 in an apply */
    bool is_for_edits; /* the target equals the current version, as after --repair */
    bool is_confirmed; /* a person has agreed to this very target */
    struct apply_order order;
};

/* apply_secrets.c fills it. A key of neither `staying` nor `skipped` is compared as any value. */
struct apply_secrets {
    struct shaped supplied; /* by --secrets, or from the history for a revert */
    struct tree staying;    /* left alone, and named in the record */
    struct tree skipped;    /* left alone in silence */
    bool needs_record;      /* no key changes, but the record of the secrets does */
};

/* apply_groups.c fills it. */
struct apply_groups {
    json_t *changed_at;  /* {GROUP: the revision of its last version} */
    json_t *touched;     /* {GROUP: true}: its hosts must read this version */
    struct texts failed; /* these hosts still have the files of an earlier version */
    json_t
        *outdated; /* {GROUP: true}: the store has gone back, and its hosts may have a newer site */
    json_t *marked;            /* {GROUP: true}: it has SITE_RESTORED */
    struct site_serial serial; /* the newest in the store */
    int64_t held_serial;       /* the newest on the hosts that are ahead of the store */
    bool is_signed;            /* some group has SITE_SIGNED */
};

/* apply_trust.c fills it, but for the statement. */
struct apply_signing {
    bool is_on;
    struct trust trust;
    struct pairs usable; /* the signers whose keys the hosts know */
    struct texts from;   /* of a revert */
    struct signed_store store;
    const struct site *base; /* borrowed: `older`, the last site or the target; or NULL */
    struct site older;
    const struct site *verified; /* borrowed: the newest version of a present signer; or NULL */
    int64_t verified_number;
    bool is_of_former_signer;    /* the target of a revert; a person must vouch for it */
    bool has_unverified;         /* the usual diff does not show all that the statement covers */
    struct pairs pinned;         /* before an apply, the hosts should have these signers */
    struct plan_lease *changing; /* below SIGNERS_CHANGING; or NULL */
    json_t *stored_hosts;        /* as `hosts`, but also with groups that wait for `decree pin` */
    struct sealed sealed;        /* the secrets that may stay */
    bool has_stale_secrets;      /* a key that is no signer has changed them since the base */
    size_t n_ignored;            /* kept keys, for which signing begins */
    bool trusts_last;
    bool renews; /* all hosts must see the new statement, even if nothing else changes */
    struct statement statement;
};

/* The write of the version. apply_commit.c fills it. */
struct apply_commit {
    unsigned n_tries;
    bool is_unsure; /* its reply is lost */
};

/* apply_publish.c fills it. */
struct apply_publisher {
    const char *diff;            /* in `memory`; or NULL */
    uint64_t due_ms;             /* of the next report; 0: nothing is published yet */
    struct rpc_request *request; /* of the last report; or NULL */
    uint64_t hash;               /* of the last report */
    int64_t boot_time_ms;        /* plus clock_boot_ms: the time since 1970 */
};

/* All owned, but for cli and head. */
struct apply {
    struct cli *cli;
    struct apply_options options;
    struct apply_result result;
    struct err error;
    struct progress progress;
    struct apply_publisher publisher;
    struct arena memory;

    /* wanted */
    struct site site;
    struct strbuf packed; /* its files */
    struct apply_secrets secrets;
    struct tree derived; /* site_derived.h */
    struct strbuf marks; /* of the store and of the site */
    struct apply_revert revert;
    struct apply_signing signing;

    /* in the store */
    struct cluster_name cluster;
    struct versions versions;
    const struct version_record *head; /* before the first version, it is all zero */
    struct site last;
    json_t *groups, *hosts, *current; /* see groups.h */
    json_t *used_groups;              /* {GROUP: true}: it has hosts */
    struct fleet fleet;               /* until apply_follow */
    struct tree now;                  /* the keys of both sites, and the secrets */
    struct apply_groups reach;
    json_t *stored_parts; /* {KEY: its revision}; NULL until apply_list_parts */

    /* to do */
    struct version_record record; /* of this apply; its time names it until it is written */
    struct tree writes;           /* values in order; is_deleted: a deletion */
    size_t n_conflicts;
    json_t *new_marks;
    struct apply_rights rights;
    bool retries; /* the site is unchanged, and its failed hosts try again */

    /* on the hosts */
    struct open_plan plan;
    struct tree bundles; /* the proposals, by their keys without the lease */
    struct plan_answers answers;
    struct coordinator turns;
    json_t *positions; /* in turns.all, by the names of the hosts */
    json_t *unproven;  /* the hosts with unknown files; true if they have not answered */
    struct apply_commit commit;
    bool is_noted; /* among the unwritten applies */
};

#define apply_say(a, ...) apply_result_say(&(a)->result, __VA_ARGS__)
#define apply_warn(a, lines) apply_result_warn(&(a)->result, lines)

static inline bool apply_changes_group(const struct apply *a, const struct site_group *g)
{
    return !json_equal(json_object_get(a->current, g->name), g->current);
}

/* Then even an equal site is tested and written, for all groups. */
static inline bool apply_store_went_back(const struct apply *a)
{
    return json_object_size(a->reach.outdated) > 0;
}

static inline bool apply_concerns_all(const struct apply *a)
{
    return apply_store_went_back(a) || a->signing.renews;
}

/* Whether hosts take this secret only with a signed digest. */
static inline bool apply_signs_secret(const struct apply *a, struct bytes key)
{
    return a->signing.is_on && !site_is_unsigned_key(&a->site, key);
}

static inline bool apply_is_forced(const struct apply *a)
{
    return a->options.is_revert && a->options.writes_first;
}

static inline bool apply_heeds_freeze(const struct apply *a)
{
    return !a->options.is_revert && a->options.restarted == NULL && !a->options.ignores_freeze;
}

static inline int64_t apply_number(const struct apply *a)
{
    return a->head->number + 1;
}

/* ---- apply.c ---- */

void apply_init(struct apply *a, struct cli *cli, const struct apply_options *options);
void apply_deinit(struct apply *a);
#define _cleanup_apply_ _cleanup_(apply_deinit)
bool apply_group_has_hosts(const struct apply *a, const char *group);
/* The names of the new, changed and removed services of a group, the caller's. */
json_t *apply_redefined(const struct apply *a, const struct site_group *g);
/* Fills record.user, unless it is known. */
void apply_find_user(struct apply *a);
/* Ends the output of a command that has lost the store, with the fate of the version. */
void apply_say_lost(struct apply *a, char *fate_consume);
bool apply_can_ask(const struct apply *a);
/* Leaves the queue of applies, and waits for a yes. */
int apply_confirm(struct apply *a, const char *question);

/* ---- apply_reads.c ---- */

/* Sends the first reads of apply_read_store, for a step that needs some of them earlier. */
void apply_read_ahead(struct apply *a);
/* Fails if `decree site freeze` forbids this apply. */
int apply_check_freeze(struct apply *a);
/* Fills the part "in the store", but for `now` and `reach`. */
int apply_read_store(struct apply *a);

/* ---- apply_rollback.c ---- */

enum { ROLLBACK_STAYS = CMD_SAID_NO + 1 }; /* there is nothing to roll back, and the user knows */

/* A mistyped number must end no running apply, and the script of a failed apply no rollback. */
int rollback_check_start(struct apply *a);
/* After apply_read_groups. */
int rollback_heed_failures(struct apply *a);
/* The command for this version, with the user's flags; the caller's. further_flag may be NULL. */
char *rollback_command(const struct apply *a, int64_t version, const char *further_flag);
/* After hosts have refused the rollback. */
void rollback_advise_force(struct apply *a);

/* ---- apply_order.c ---- */

/* Before and after a write without turns. Both act only in a rollback of a site with `order`. */
int apply_order_begin(struct apply *a);
void apply_order_finish(struct apply *a);

/* ---- apply_groups.c ---- */

/* Also settles the outcome of the current version. */
int apply_read_groups(struct apply *a);
/* Whether the files or the values of this group change. */
bool apply_concerns_group(const struct apply *a, const struct site_group *g);
/* After the plan. */
void apply_find_touched(struct apply *a);
bool apply_touches(const struct apply *a, const char *group);
/* The revision of the last version for any of these groups; 0: none. */
int64_t apply_changed_at(const struct apply *a, const json_t *groups);
/* Whether a failed host of an earlier version still waits for another try. */
bool apply_has_failed_hosts(const struct apply *a);

/* ---- apply_signers.c ---- */

/* Refuses a change of signers by mistake, and fills `usable`. now: of signed_store_signers. */
int apply_check_signers(struct apply *a, const struct pin *now);
/* Before the first signature: asks about keys that come or go, and about a former signer's version.
 */
int apply_confirm_signing(struct apply *a);
/* Before a statement for an apply gets its serial. */
int apply_hold_tokens(struct apply *a);
/* Before the write: refuses if that hold has ended. */
int apply_check_token_hold(struct apply *a);
/* For an unchanged site: a command of 0.5.0 has not kept SIGNED_SCOPES up to date. */
void apply_repair_scopes(struct apply *a);

/* ---- apply_trust.c ---- */

/* After apply_read_groups, for an apply. */
int apply_trust_directory(struct apply *a);
/* The same for a revert, once its target is loaded. */
int apply_trust_target(struct apply *a);
/* Whether pinned hosts would take a revert to this version. True for an unsigned site. */
bool apply_trusts_version(struct apply *a, const struct version_record *v);
/* Whether a value from the store's history may be the secret of the target. */
bool apply_trusts_restored(const struct apply *a, struct bytes key, struct bytes value);
/* A revert keeps lost secrets, and all secrets with --keep-secrets, as the current version has
 * signed them. */
void apply_trust_current_secrets(struct apply *a);

/* ---- apply_signing.c ---- */

/* After apply_read_secrets: a group with only secrets needs a bundle for their digests. */
int apply_add_groups_of_secrets(struct apply *a);
/* After apply_add_lists: shows the whole difference from the verified version, unless the usual
 * diff does. */
void apply_show_unverified(struct apply *a);
/* For a signed site, once its secrets and derived keys are known. */
int apply_add_lists(struct apply *a);
void apply_warn_of_first_signature(struct apply *a);
/* May also return -ENOKEY. */
int apply_sign(struct apply *a, enum statement_purpose purpose);
/* The hosts of a signed site that had no pin at the start; the caller's. */
json_t *apply_list_unpinned(const struct apply *a);
void apply_name_pins(struct apply *a, const json_t *unpinned);

/* ---- apply_secrets.c ---- */

/* Reads --secrets, fills `marks` and `secrets`, and tells the site its secrets. */
int apply_read_secrets(struct apply *a);
/* Whether a supplied list takes the place of this key. */
bool apply_replaces_list(const struct apply *a, struct bytes key);

/* ---- apply_values.c ---- */

int apply_compare_values(struct apply *a);

/* ---- apply_files.c ---- */

/* Adds the lists of given-up files to the site (agent/config/given_up.h), and appends the news. */
int apply_give_up_files(struct apply *a, struct strbuf *text);

/* ---- apply_rights.c ---- */

bool right_is_prefix(const char *key);
/* The keys of a request, the caller's. */
json_t *right_range(const char *key);
/* all: {GROUP: {KEY: true}} */
void rights_add(json_t *all, const char *group, const char *key);
int apply_compare_rights(struct apply *a);
/* Finds the permissions that are missing by now, and renews rights.leaks. */
int apply_renew_rights(struct apply *a, json_t *ret_grants);
/* Refuses a user who could not grant the new rights. */
int apply_check_user(struct apply *a);

/* ---- apply_grants.c ---- */

/* Whether a plan would show a secret to a group whose services do not name it. */
bool apply_would_leak(const struct apply *a);
/* Whether this group has hosts, which cannot test the version before apply_grant_early. */
bool apply_awaits_grant(const struct apply *a, const char *group);
/* For the plan: the rights of the existing groups. */
int apply_grant_early(struct apply *a);
int apply_mark_secrets(struct apply *a);
/* Makes groups, rights and marks. */
int apply_grant(struct apply *a);
/* Revokes the unused rights; or restores the roles, if nothing is written. */
int apply_revoke(struct apply *a, bool is_written);

/* ---- apply_large.c ---- */

/* Fails while a running agent is too old for large_files. Names the option if the site needs it. */
int apply_check_large_files(struct apply *a);
/* The same for the other things in the site that agents of release 0.2.0 do not know. */
int apply_check_news(struct apply *a);

/* ---- apply_parts.c ---- */

int apply_list_parts(struct apply *a);
/* After apply_list_parts: writes new pieces of large files, for the plan and for the version. */
int apply_upload_pieces(struct apply *a);
/* Then: proposes the pieces still missing in the store. */
void apply_propose_pieces(struct apply *a, const struct site_group *g);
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
/* Writes the results so far, if that is due and they have changed. */
void apply_publish_progress(struct apply *a);
/* Writes the results, if apply_publish_begin has run. further: an operation, or NULL. */
void apply_publish_end(struct apply *a, json_t *further_consume);

/* ---- apply_compare.c ---- */

/* Fills the part "to do", and shows it. */
int apply_compare(struct apply *a);

/* ---- apply_revert.c ---- */

/* The secrets that differ in the target. The other secrets need no permission. */
void apply_list_changed_secrets(const struct apply *a, struct tree *ret);
/* Chooses the target, and loads its site and its secrets. */
int apply_load_target(struct apply *a);
/* Warns if this version brings the reverted version back. Returns whether it has. */
bool apply_warn_of_return(struct apply *a);

/* ---- apply_denied.c ---- */

/* Adds the commands that grant all missing permissions to the error. */
void apply_explain_denial(struct apply *a);
/* After a failure of apply_revoke: prints the commands that finish its work. */
void apply_explain_leftovers(struct apply *a, bool is_written);

/* ---- apply_waves.c ---- */

/* By site.conf and the flags. */
struct wave_rules apply_wave_rules(const struct apply *a);
/* After apply_find_hosts: shows the waves and their time, if any of their options is set. */
void apply_show_waves(struct apply *a);

/* ---- apply_plan.c ---- */

/* Before the plan opens: sets how long it outlasts a lost link. */
void apply_set_lease(struct apply *a);
/* Asks the hosts, and leaves the plan open. Appends the diffs. */
int apply_plan(struct apply *a, struct strbuf *ret_diffs);
/* Shows the answers. Returns the number of hosts that stop the version. */
size_t apply_judge_plan(struct apply *a, const struct strbuf *diffs);
/* For an unchanged site: names the edited files. Returns the number of services with an edit to
 * repair or to restore. */
size_t apply_find_edits(struct apply *a);

/* ---- apply_hosts.c ---- */

/* Makes turns.all from the answers to the plan and the records. */
void apply_find_hosts(struct apply *a);
/* NULL if turns.all has no such host. */
struct apply_host *apply_host_named(const struct apply *a, const char *name);
/* Adds a host that has missed the plan, if this answer has a changed service. Moves all hosts. */
void apply_add_newcomer(
    struct apply *a, const char *name, json_t *groups, const struct plan_answer *answer);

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
/* Tries once to write the version; see result.is_written. It is not written if a host has answered
 * since plan.seen, or may have. */
int apply_commit(struct apply *a);

/* ---- apply_turns.c ---- */

/* After apply_find_hosts: lets the hosts take the version, and writes it. Unless it is written,
 * they roll back, and turns.stop says why. */
int apply_take_turns(struct apply *a);

/* ---- apply_stop.c ---- */

/* Says why turns.stop has stopped the version, and what to do. */
void apply_explain_stop(struct apply *a);

/* ---- apply_follow.c ---- */

struct followed {
    int code;          /* for the exit */
    bool wants_revert; /* a host has refused the current version after its write */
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

/* Runs an apply or a revert. Returns the exit code. ret_json NULL: prints the result. */
int apply_run(struct cli *cli, const struct apply_options *options, json_t **ret_json);
/* Ends a command with wrong flags like any other failed apply. Returns the exit code. */
int apply_refuse_options(struct cli *cli, const struct apply_options *options, const char *error);

#endif
