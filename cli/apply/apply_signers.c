/* Signers change only on purpose. The hosts decide which keys count, so these rules guard against
 * mistakes, and not against a hostile store:
 *
 *     an old checkout   changes no signer
 *     a removed key     returns by --restore-signer, by a person's yes, or when all keys are lost
 *     a terminal        is asked about each key that comes or goes */
#include <inttypes.h>

#include "apply.h"
#include "checkout.h"
#include "shell_word.h"
#include "signing_keys.h"
#include "table.h"

static bool changes_signers(const struct apply_signing *s)
{
    return s->pinned.keys.n > 0 && !pairs_have_same_keys(s->pinned, s->trust.signers);
}

static bool asks_person(const struct apply *a)
{
    return apply_can_ask(a) && !a->options.has_consent && !a->options.is_dry_run;
}

static bool asks_no_host(const struct apply_options *o)
{
    return o->writes_first && o->skips_checks;
}

/* ---- mistakes ---- */

/* A revert has the commit of its target, and no signers, so the current version is not enough. */
static int check_checkout(struct apply *a)
{
    for (size_t i = 0; i < a->versions.n; i++) {
        const struct version_record *v = &a->versions.all[i];
        const struct statement s = statement_read(&a->memory, bytes_str(v->statement));

        if (!pairs_have_same_keys(s.signers, a->signing.pinned)) {
            continue;
        }
        if (checkout_is_older(a->options.directory, a->record.checkout, v->checkout)) {
            return err_set(&a->error, CMD_SAID_NO,
                "%s: its commit %.12s is older than %.12s of version %" PRId64
                ", and has other signers. Run git pull first. "
                "To apply this old commit, give it the current file " SITE_SIGNERS_FILE
                ". Nothing is written",
                a->options.directory, a->record.checkout.commit, v->checkout.commit, v->number);
        }
        if (!asks_person(a) &&
            checkout_has_left_signers_alone(
                a->options.directory, a->record.checkout, v->checkout)) {
            return err_set(&a->error, CMD_SAID_NO,
                "%s: version %" PRId64
                " has other signers, and this checkout lacks that change. Run git pull first, once "
                "the change is committed and pushed. To undo the change, apply at a terminal, "
                "without --yes. Nothing is written",
                a->options.directory, v->number);
        }
    }
    return 0;
}

/* A name may have blanks and commas. */
static bool is_restored(const struct apply_options *o, const char *name)
{
    _cleanup_free_ char *all =
        xasprintf(",%s,", o->restored_signers != NULL ? o->restored_signers : "");
    _cleanup_free_ char *item = xasprintf(",%s,", name);

    return strstr(all, item) != NULL;
}

static bool has_lost_all_keys(const struct apply_signing *s)
{
    for (size_t i = 0; i < s->pinned.keys.n; i++) {
        if (pairs_get(s->trust.signers, s->pinned.keys.items[i]) != NULL) {
            return false;
        }
    }
    return true;
}

static int check_removed_keys(struct apply *a, const struct pin *now)
{
    const struct pairs wanted = a->signing.trust.signers;
    _cleanup_free_ char *names = NULL, *word = NULL;
    json_auto_t *returning = json_array();
    bool is_meant = true;

    if (asks_person(a) || (asks_no_host(&a->options) && has_lost_all_keys(&a->signing))) {
        return 0;
    }
    for (size_t i = 0; i < wanted.keys.n; i++) {
        const char *key = wanted.keys.items[i], *name = wanted.values.items[i];

        if (pairs_get(now->signers, key) == NULL &&
            signed_store_former_name(&a->signing.store, key, now->serial) != NULL) {
            (void)json_array_append_new(returning, text_json(name));
            is_meant = is_meant && is_restored(&a->options, name);
        }
    }
    if (is_meant) {
        return 0;
    }
    names = cmd_join(returning, ",");
    word = shell_word(names);
    return err_set(&a->error, CMD_SAID_NO,
        SITE_SIGNERS_FILE
        ": the key of %s was removed from this cluster, and would come back. Nothing is written. "
        "Run git pull first, or delete its line. If the key shall sign again, add --restore-signer "
        "%s",
        names, word);
}

/* After a restore, the hosts know more than the history does. */
static int choose_keys(struct apply *a, const struct pin *now)
{
    const bool replaces_keys = a->options.overwrites || asks_no_host(&a->options);
    const bool allows_any = now->state != PIN_SET || replaces_keys || apply_store_went_back(a);
    struct apply_signing *s = &a->signing;
    const struct pairs claimed = signed_store_claimed_signers(&s->store, s->trust);

    for (size_t i = 0; i < s->trust.signers.keys.n; i++) {
        const char *key = s->trust.signers.keys.items[i];

        if (allows_any || pairs_get(now->signers, key) != NULL || pairs_get(claimed, key) != NULL) {
            pairs_add(&a->memory, &s->usable, key, s->trust.signers.values.items[i]);
        }
    }
    if (s->usable.keys.n == 0) {
        return err_set(&a->error, CMD_SAID_NO,
            SITE_SIGNERS_FILE ": the hosts know none of these keys. Keep a present key for one "
                              "more apply, and sign with it. "
                              "If all keys are lost, add --write-first --no-plan, and then run "
                              "decree pin on each host");
    }
    return 0;
}

/* A word before a key, such as "revoked", is only its name. */
static void warn_of_new_names(struct apply *a)
{
    const struct pairs after = a->signing.trust.signers;
    struct pairs before = {0};

    for (size_t i = 0; i < a->versions.n && before.keys.n == 0; i++) {
        before = statement_read(&a->memory, bytes_str(a->versions.all[i].statement)).signers;
    }
    for (size_t i = 0; i < after.keys.n; i++) {
        const char *former = pairs_get(before, after.keys.items[i]);

        if (former != NULL && strcmp(former, after.values.items[i]) != 0) {
            _cleanup_free_ char *text = xasprintf("the key of %s is now named %s, and can still "
                                                  "sign. To remove a key, delete its line",
                former, after.values.items[i]);

            apply_warn(a, bytes_str(text));
        }
    }
}

int apply_check_signers(struct apply *a, const struct pin *now)
{
    const bool is_forced = a->options.overwrites && asks_no_host(&a->options);
    int r = 0;

    a->signing.pinned = now->signers;
    warn_of_new_names(a);
    if (changes_signers(&a->signing) && !is_forced) {
        r = check_checkout(a);
        r = r != 0 ? r : check_removed_keys(a, now);
    }
    return r != 0 ? r : choose_keys(a, now);
}

/* ---- questions ---- */

static int confirm_key(struct apply *a, const char *deed, struct pairs keys, size_t i)
{
    _cleanup_free_ char *text =
        xasprintf("%s %s (%s)", deed, keys.values.items[i], keys.keys.items[i]);
    _cleanup_free_ char *question = text_escaped(bytes_str(text));

    return apply_confirm(a, question);
}

static int confirm_keys(struct apply *a)
{
    const struct pairs before = a->signing.pinned, after = a->signing.trust.signers;
    int r = 0;

    for (size_t i = 0; i < after.keys.n && r == 0; i++) {
        const bool returns =
            signed_store_former_name(&a->signing.store, after.keys.items[i], INT64_MAX) != NULL;

        if (pairs_get(before, after.keys.items[i]) == NULL) {
            r = confirm_key(
                a, returns ? "Bring back the REMOVED signer" : "Add the signer", after, i);
        }
    }
    for (size_t i = 0; i < before.keys.n && r == 0; i++) {
        if (pairs_get(after, before.keys.items[i]) == NULL) {
            r = confirm_key(a, "Remove the signer", before, i);
        }
    }
    return r;
}

/* Copied files are often binary, or hold private keys, so a warning must do for them. */
static int check_all_is_shown(struct apply *a)
{
    v3_for_each (row, a->result.unverified) {
        const char *path = v3_text(row, "path");
        const bool is_copied = bytes_starts_with(
            bytes_str(path + strcspn(path, "/")), BYTES_LITERAL("/" SITE_FILES_DIRECTORY "/"));

        if (json_is_true(json_object_get(row, "hidden")) && path[0] != '\0' && !is_copied) {
            return err_set(&a->error, CMD_SAID_NO,
                "%s cannot be shown in full, and only a former signer vouches for it. Apply that "
                "version from git, with the current signers. Nothing is written",
                path);
        }
    }
    return 0;
}

/* Even a plan runs commands, so the question about a version comes before any signature. */
int apply_confirm_signing(struct apply *a)
{
    const bool must_vouch =
        a->signing.is_of_former_signer || (a->signing.has_unverified && asks_person(a));
    int r = a->signing.is_of_former_signer ? check_all_is_shown(a) : 0;

    if (r == 0 && must_vouch) {
        r = apply_confirm(a, "Sign all of this difference with your own key");
    }
    return r == 0 && changes_signers(&a->signing) && asks_person(a) ? confirm_keys(a) : r;
}

/* ---- tokens ---- */

/* Each apply has a key of its own. The caller frees it. */
static char *hold_key(const struct apply_signing *s)
{
    return xasprintf(SIGNERS_CHANGING "/%" PRId64, s->changing->id);
}

int apply_check_token_hold(struct apply *a)
{
    _cleanup_free_ char *key = NULL;
    json_auto_t *reply = NULL;
    int r;

    if (a->signing.changing == NULL || a->result.is_written) {
        return 0;
    }
    key = hold_key(&a->signing);
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}),
        &reply, &a->error);
    if (r == 0 && v3_int(reply, "count") == 0) {
        return err_set(&a->error, CMD_SAID_NO,
            "this apply has paused for too long, so a new token could miss its change of signers. "
            "Nothing is written. Apply the site again");
    }
    return r;
}

/* No statement from before a token changes the token's signers (pin.h). So a token from between
 * this signature and its write would keep the former signers. */
int apply_hold_tokens(struct apply *a)
{
    enum { TTL_S = 180 }; /* no renewal runs while a person types a passphrase */
    struct apply_signing *s = &a->signing;
    _cleanup_free_ char *key = NULL;
    int r;

    if (!changes_signers(s) || s->changing != NULL) {
        return 0;
    }
    r = plan_lease_grant(a->cli->rpc, TTL_S, &s->changing, &a->error);
    if (r != 0) {
        return r;
    }
    key = hold_key(s);
    return rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o]}", "success",
            v3_put_operation(bytes_str(key), BYTES_LITERAL(""), s->changing->id)),
        NULL, &a->error);
}
