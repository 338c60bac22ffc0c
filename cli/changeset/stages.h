/* The stages of changeset.c, and their shared helpers. A stage cannot read the store, so it has
 * two functions. `…_need` adds the missing reads to c->needs, and is called until it adds
 * nothing. The second function then decides. It returns 0, or -EINVAL or a positive code with
 * the cause in c->refusal. For example, values_need asks for each key of the old and the new
 * site, and values_compare then finds the writes. */
#ifndef DECREE_CLI_STAGES_H
#define DECREE_CLI_STAGES_H

#include <errno.h>
#include <inttypes.h>

#include "changeset.h"

/* ---- notices.c ---- */

_printf_(2, 3) void notice_news(struct changeset *c, const char *format, ...);
/* Adds a warning for the user, which is a single line. */
_printf_(2, 3) void notice_warning(struct changeset *c, const char *format, ...);
void notice_warnings(struct changeset *c, const struct diagnostics *warnings);

#define refuse(c, ...) err_set(&(c)->refusal, CHANGESET_REFUSED, __VA_ARGS__)

/* Adds a row to c->values, with a copy of the key. The result is valid until the next call. */
struct value_change *note_value(struct changeset *c, enum value_action action, struct key_change k);

static inline bool is_secret(const struct changeset *c, struct bytes key)
{
    return secret_is_marked(bytes_make(c->marks.data, c->marks.len), key);
}

/* Returns whether hosts take this secret only with a signed digest. */
static inline bool signs_secret(const struct changeset *c, struct bytes key)
{
    return c->signing.is_on && !site_is_unsigned_key(&c->site, key);
}

/* Returns the salt for this name. Each name gets another salt, and no salt reveals the seed. */
static inline struct digest new_salt(const struct changeset *c, struct bytes name)
{
    return value_list_salt(digest_bytes(&c->seed), name);
}

/* Returns whether a person at the terminal will answer the questions. */
static inline bool asks_person(const struct changeset *c)
{
    return c->can_ask && !c->options->has_consent && !c->options->is_dry_run;
}

/* Returns whether this is a secret that stays in the store, although the site lacks it. */
static inline bool stays_in_store(const struct changeset *c, struct bytes key)
{
    return tree_find(&c->secrets.staying, key) != nullptr;
}

/* ---- site_changes.c ---- */

/* Returns whether the user's files differ from those of the live version. */
bool changes_site(const struct changeset *c);

/* ---- way_back.c ---- */

void way_back_need(struct changeset *c);
/* Makes the site of a rollback. */
int way_back_load(struct changeset *c);

/* Returns the site of the rollback's target. Unless the rollback is a merge, this is the new
 * site itself, which later stages change. */
static inline const struct site *way_back_target(const struct changeset *c)
{
    return c->policy.merges ? &c->back.before : &c->site;
}

/* Returns whether --only keeps any later version. */
bool way_back_is_partial(const struct changeset *c);
/* Returns the version that has written this value of the store. Returns NULL for a put, or if `now`
 * is NULL. */
const struct version_record *way_back_writer(
    const struct changeset *c, const struct tree_entry *now);
bool way_back_undoes(const struct changeset *c, const struct version_record *v);
/* Rejects a rollback with --only, for the cause in `refusal`, and adds advice. Returns
 * CHANGESET_REFUSED. */
int way_back_refuse_merge(struct changeset *c);
/* Rejects a rollback with --only, since a later version has changed this secret again. Returns
 * CHANGESET_REFUSED. */
int way_back_refuse_secret(struct changeset *c, struct bytes key);
/* Fills *ret with `now`, but with each entry that differs between `before` and `after` as it is
 * in `before`. */
void tree_undo(
    const struct tree *before, const struct tree *after, const struct tree *now, struct tree *ret);

#define for_each_undone(v, c)                                                                      \
    for (const struct version_record *(v) = (c)->back.undone;                                      \
        (v) < (c)->store->versions.all + (c)->store->versions.n &&                                 \
        (v)->number > (c)->back.target->number;                                                    \
        (v)++)

/* ---- target.c ---- */

void target_need(struct changeset *c);
/* For an apply: keeps the services that have left the directory, and adds a stop for each. */
int target_keep_services(struct changeset *c);
/* For a rollback: narrows the inferred keys of the target, since a prefix may have become secret
 * after it. */
int target_narrow_keys(struct changeset *c);
/* Tells the user the target of a rollback, and fails if its site has errors. */
int target_announce(struct changeset *c);

/* ---- trust.c ---- */

/* Finds out whether the new version is signed, and which signers count. */
int trust_begin(struct changeset *c);
void trust_need(struct changeset *c);
/* Finds the signed version from which the new version may take parts over. */
int trust_find_base(struct changeset *c);
/* Returns whether a rollback may restore this value of a secret. For a signed secret, the value
 * must match its signed digest. */
bool trust_accepts_restored(const struct changeset *c, struct bytes key, struct bytes value);
/* A rollback leaves `present_secrets` alone, and with --keep-secrets all secrets. This takes their
 * signed digests from the current version, and not from the target. */
void trust_current_secrets(struct changeset *c);

/* ---- signers.c ---- */

void signers_need(struct changeset *c);
/* Rejects a change of signers if it looks like a mistake, and fills `usable`. */
int signers_check(struct changeset *c);
/* After signing_review: fills `objection` and `questions`. */
void signers_list_questions(struct changeset *c);

/* ---- replaced.c ---- */

struct states;

void replaced_need(struct changeset *c, struct bytes key);
/* After the decision on this key: adds its present value to `replaced`, if a rollback needs it. */
void replaced_note(struct changeset *c, const struct states *s, bool is_written);
/* The remaining functions serve a rollback. The first returns the oldest undone version that has
 * written the key and has kept its previous value, or NULL. */
const struct version_record *replaced_first_writer(const struct changeset *c, struct bytes key);
/* Returns whether the last undone write of this key has deleted a value of the site. */
bool replaced_is_deleted(const struct changeset *c, struct bytes key);
/* A version saves the values that it replaces. Returns the undone version whose saved entry has
 * this key's value from before the first undone version, or NULL. */
const struct version_record *replaced_source(const struct changeset *c, struct bytes key);
/* Returns the key's value from just before the first undone version. PAST_UNREAD means that no
 * version has kept it. PAST_GONE means that only the store's history may have the target's
 * secret. */
struct past_value replaced_find(const struct changeset *c, struct bytes key);

/* ---- restore_puts.c ---- */

void puts_need(struct changeset *c);
/* Finds the target's puts for the rollback to restore. Fills `back.puts`. */
int puts_restore(struct changeset *c);
/* Decides whether a rollback may write this key, whether it is in conflict, and whether it gets
 * a kept put. */
void puts_judge(const struct changeset *c, struct states *s);

/* ---- restore_secrets.c ---- */

void restore_need(struct changeset *c);
/* Finds the secrets that a rollback restores, deletes or leaves alone. Rejects the rollback if a
 * needed secret is lost. */
int restore_secrets(struct changeset *c);

/* ---- doubts.c ---- */

/* Adds notices if a rollback does more or less than the user may expect. It runs after the
 * comparison. */
void doubts_find(struct changeset *c);

/* ---- unknown_hosts.c ---- */

void unknown_hosts_name(struct changeset *c);

/* ---- returns.c ---- */

void returns_need(struct changeset *c);
/* Adds a stop if the new version brings back all that a rollback has undone, and lists the
 * rollbacks whose guard this apply ends. */
void returns_find(struct changeset *c);

/* ---- unseen.c ---- */

/* Rejects a --base above the live version, which is probably meant for another cluster. */
int unseen_check_base(struct changeset *c);
void unseen_need(struct changeset *c);
/* Adds a stop for each unseen version whose work the new version would undo. */
void unseen_find(struct changeset *c);

/* ---- placeholders.c ---- */

/* After site_set_secrets: adds a stop wherever a value hides a secret. */
void placeholders_find_hidden(struct changeset *c);
/* Adds a stop if this write puts a value of the site in the place of a supplied secret. */
void placeholders_check_write(struct changeset *c, struct key_change k);
/* Returns whether the user has removed this key from the site's files, and its stored value would
 * still override a supplied secret. The key must then be deleted. Any other secret stays in the
 * store when it leaves the files, since an exported site has no secrets. */
bool placeholder_has_left(const struct changeset *c, struct bytes key);

/* ---- given_up_files.c ---- */

/* Adds the lists of given-up files to the site (agent/config/given_up.h). */
int files_give_up(struct changeset *c);
int files_check_partial(struct changeset *c);

/* ---- secrets.c ---- */

/* Collects the secret prefixes of the store and the site in `marks`, and checks --secrets
 * against them. */
int secrets_check_supplied(struct changeset *c);
void secrets_need(struct changeset *c);
/* Decides which secrets stay as they are, fills c->secrets, and tells the site its secrets. */
int secrets_decide(struct changeset *c);
/* Returns whether a supplied list takes the place of this key. */
bool secrets_replace_list(const struct changeset *c, struct bytes key);

/* ---- signing.c ---- */

/* Adds the derived keys, and the lists of a signed site. */
int signing_complete_site(struct changeset *c);
/* After the comparison: finds what a signer must read beside the usual diff. */
void signing_review(struct changeset *c);

/* ---- values.c ---- */

void values_need(struct changeset *c);
/* Decides for each key whether it is written, kept or in conflict. */
int values_compare(struct changeset *c);

/* ---- etcd_limits.c ---- */

/* Rejects a version that etcd cannot hold, or cannot give the permissions for. */
int etcd_limits_check(struct changeset *c);

/* ---- old_agents.c ---- */

/* Rejects an apply while a concerned host runs an agent too old for this command. A rollback
 * only gets a warning. */
int old_agents_check(struct changeset *c);

#endif
