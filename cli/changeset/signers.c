/* Signers change only on purpose. The hosts decide which keys count, so these rules guard against
 * mistakes, and not against a hostile store:
 *
 * - An old checkout cannot change the signers.
 * - A removed key returns only with --restore-signer, with a person's yes, or if all keys are lost.
 * - A person at a terminal is asked about each added or removed key. */

#include "shell_word.h"
#include "stages.h"

bool changeset_changes_signers(const struct changeset *c)
{
    const struct signing *s = &c->signing;

    return s->pinned.keys.n > 0 && !pairs_have_same_keys(s->pinned, s->trust.signers);
}

static bool asks_no_host(const struct apply_options *o)
{
    return o->writes_first && o->skips_checks;
}

/* ---- mistakes ---- */

static bool is_forced(const struct changeset *c)
{
    return c->options->overwrites && asks_no_host(c->options);
}

static bool guards_signers(const struct changeset *c)
{
    return changeset_changes_signers(c) && !is_forced(c);
}

/* Returns the signers that the hosts should have now. While signing is off, it returns the last
 * signers in the history. */
static struct pairs last_signers(const struct changeset *c)
{
    const struct statements *history = &c->signing.store.history;
    struct pairs signers = c->signing.pinned;

    for (size_t i = history->n; i > 0 && signers.keys.n == 0; i--) {
        signers = history->items[i - 1].signers;
    }
    return signers;
}

static bool has_pinned_signers(const struct changeset *c, const struct version_record *v)
{
    _cleanup_arena_ struct arena memory = {0};

    return pairs_have_same_keys(
        statement_read(&memory, bytes_str(v->statement)).signers, c->signing.pinned);
}

void signers_need(struct changeset *c)
{
    for (size_t i = 0; i < c->store->versions.n && guards_signers(c); i++) {
        const struct version_record *v = &c->store->versions.all[i];

        if (has_pinned_signers(c, v)) {
            need_version(&c->needs, c->store, v, VERSION_ORDER);
            need_version(&c->needs, c->store, v, VERSION_SIGNERS);
        }
    }
}

/* Rejects a change of signers that comes from an old checkout. It looks at each version with the
 * present signers, since the current version may be a rollback, which names no signers and has
 * the commit of its target. */
static int check_checkout(struct changeset *c)
{
    for (size_t i = 0; i < c->store->versions.n; i++) {
        const struct version_record *v = &c->store->versions.all[i];
        const struct kept_version *kept = snapshot_version(c->store, v);

        if (!has_pinned_signers(c, v)) {
            continue;
        }
        if (kept->is_newer_than_checkout) {
            return refuse(c,
                "%s: its commit %.12s is older than %.12s of version %" PRId64
                ", and has other signers. Run git pull first. "
                "To apply this old commit, give it the current file " SITE_SIGNERS_FILE
                ". Nothing is written",
                c->options->directory, c->record.checkout.commit, v->checkout.commit, v->number);
        }
        if (!asks_person(c) && kept->checkout_leaves_signers) {
            return refuse(c,
                "%s: version %" PRId64
                " has other signers, and this checkout lacks that change. Run git pull first, once "
                "the change is committed and pushed. To undo the change, apply at a terminal, "
                "without --yes. Nothing is written",
                c->options->directory, v->number);
        }
    }
    return 0;
}

/* Returns whether --restore-signer names this signer. The list is not split, since a name may
 * have spaces and commas. */
static bool is_restored(const struct apply_options *o, const char *name)
{
    _cleanup_free_ char *all =
        xasprintf(",%s,", o->restored_signers != NULL ? o->restored_signers : "");
    _cleanup_free_ char *item = xasprintf(",%s,", name);

    return strstr(all, item) != NULL;
}

static bool has_lost_all_keys(const struct signing *s)
{
    for (size_t i = 0; i < s->pinned.keys.n; i++) {
        if (pairs_get(s->trust.signers, s->pinned.keys.items[i]) != NULL) {
            return false;
        }
    }
    return true;
}

static int check_removed_keys(struct changeset *c, const struct pin *now)
{
    const struct pairs wanted = c->signing.trust.signers, last = last_signers(c);
    const bool is_anew = asks_no_host(c->options) && has_lost_all_keys(&c->signing);
    _cleanup_free_ char *word = NULL;
    _cleanup_strbuf_ struct strbuf names = {0};
    const int64_t until = now->state == PIN_SET ? now->serial : INT64_MAX;
    bool is_meant = true;

    if (asks_person(c) || is_anew) {
        return 0;
    }
    for (size_t i = 0; i < wanted.keys.n; i++) {
        const char *key = wanted.keys.items[i], *name = wanted.values.items[i];

        if (pairs_get(last, key) == NULL &&
            signed_store_former_name(&c->signing.store, key, until) != NULL) {
            strbuf_printf(&names, "%s%s", names.len > 0 ? "," : "", name);
            is_meant = is_meant && is_restored(c->options, name);
        }
    }
    if (is_meant) {
        return 0;
    }
    word = shell_word(strbuf_cstr(&names));
    return refuse(c,
        SITE_SIGNERS_FILE
        ": the key of %s was removed from this cluster, and would come back. Nothing is written. "
        "Run git pull first, or delete its line. If the key shall sign again, add --restore-signer "
        "%s",
        strbuf_cstr(&names), word);
}

/* Finds the keys that may sign this version: the keys in the directory, as far as the hosts know
 * them. After a restore of the store, the hosts may know signers that the store has lost, so any
 * key in the directory is allowed. */
static int choose_keys(struct changeset *c, const struct pin *now)
{
    const bool replaces_keys = c->options->overwrites || asks_no_host(c->options);
    const bool allows_any = now->state != PIN_SET || replaces_keys || c->store->reach.has_gone_back;
    struct signing *s = &c->signing;
    const struct pairs claimed = signed_store_claimed_signers(&s->store, s->trust);

    for (size_t i = 0; i < s->trust.signers.keys.n; i++) {
        const char *key = s->trust.signers.keys.items[i];

        if (allows_any || pairs_get(now->signers, key) != NULL || pairs_get(claimed, key) != NULL) {
            pairs_add(&c->memory, &s->usable, key, s->trust.signers.values.items[i]);
        }
    }
    if (s->usable.keys.n == 0) {
        return refuse(c,
            SITE_SIGNERS_FILE ": the hosts know none of these keys. Keep a present key for one "
                              "more apply, and sign with it. "
                              "If all keys are lost, add --write-first --no-plan, and then run "
                              "decree pin on each host");
    }
    return 0;
}

/* Warns if a key has a new name. A user may write "revoked" before a key to remove it, but this
 * word only becomes its name. */
static void warn_of_new_names(struct changeset *c)
{
    const struct pairs after = c->signing.trust.signers;
    struct pairs before = {0};

    for (size_t i = 0; i < c->store->versions.n && before.keys.n == 0; i++) {
        before = statement_read(&c->memory, bytes_str(c->store->versions.all[i].statement)).signers;
    }
    for (size_t i = 0; i < after.keys.n; i++) {
        const char *former = pairs_get(before, after.keys.items[i]);

        if (former != NULL && strcmp(former, after.values.items[i]) != 0) {
            notice_warning(c,
                "the key of %s is now named %s, and can still "
                "sign. To remove a key, delete its line",
                former, after.values.items[i]);
        }
    }
}

int signers_check(struct changeset *c)
{
    struct pin now;
    int r = 0;

    if (!c->signing.is_on || !c->policy.reads_directory) {
        return 0;
    }
    now = signed_store_signers(&c->signing.store, c->signing.trust);
    warn_of_new_names(c);
    if (guards_signers(c)) {
        r = check_checkout(c);
    }
    if (r != 0) {
        return r;
    }
    if (!is_forced(c)) {
        r = check_removed_keys(c, &now);
    }
    if (r != 0) {
        return r;
    }
    return choose_keys(c, &now);
}

/* ---- questions ---- */

static void ask_about_key(struct changeset *c, const char *deed, struct pairs keys, size_t i)
{
    _cleanup_free_ char *text =
        xasprintf("%s %s (%s)", deed, keys.values.items[i], keys.keys.items[i]);
    _cleanup_free_ char *question = text_escaped(bytes_str(text));

    texts_add(&c->memory, &c->signing.questions, question);
}

static void ask_about_keys(struct changeset *c)
{
    const struct pairs before = last_signers(c), after = c->signing.trust.signers;

    for (size_t i = 0; i < after.keys.n; i++) {
        const bool returns =
            signed_store_former_name(&c->signing.store, after.keys.items[i], INT64_MAX) != NULL;

        if (pairs_get(before, after.keys.items[i]) == NULL) {
            ask_about_key(
                c, returns ? "Bring back the REMOVED signer" : "Add the signer", after, i);
        }
    }
    for (size_t i = 0; i < before.keys.n; i++) {
        if (pairs_get(after, before.keys.items[i]) == NULL) {
            ask_about_key(c, "Remove the signer", before, i);
        }
    }
}

/* Returns whether a signer must be able to read this difference in full. Copied files are often
 * binary, or hold private keys, so they only get a warning. */
static bool must_be_read(const struct difference *d)
{
    const char *path = (const char *)d->k.key.data;

    return d->kind == DIFFERENCE_FILE && !site_is_copy(path);
}

static void object_to_hidden_files(struct changeset *c)
{
    const struct site_difference *all = &c->signing.unverified;

    for (const struct difference *d = all->all; d < all->all + all->n; d++) {
        if (d->is_hidden && must_be_read(d)) {
            _cleanup_free_ char *path = text_escaped(d->k.key);
            _cleanup_free_ char *text = xasprintf(
                "%s cannot be shown in full, and only a former signer vouches for it. Apply that "
                "version from git, with the current signers. Nothing is written",
                path);

            c->signing.objection = text_keep(&c->memory, text);
            return;
        }
    }
}

/* Even a plan runs commands, so the question about a version comes before any signature. */
void signers_list_questions(struct changeset *c)
{
    struct signing *s = &c->signing;

    if (s->is_of_former_signer) {
        object_to_hidden_files(c);
    }
    if (s->is_of_former_signer || (s->unverified.n > 0 && asks_person(c))) {
        texts_add(&c->memory, &s->questions, "Sign all of this difference with your own key");
    }
    if (s->is_on && c->policy.reads_directory && last_signers(c).keys.n > 0 && asks_person(c)) {
        ask_about_keys(c);
    }
}
