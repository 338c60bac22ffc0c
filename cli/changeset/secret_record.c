/* For each secret, a record has the digest of the supplied value, and the revision at which the
 * store got this value. After a renewal by a put, both stay as they are: so each later apply finds
 * that --secrets is unchanged, and that somebody else has changed the key. */
#include "secret_record.h"

#include "secret_digest.h"
#include "shell_word.h"

static void note_secret(struct changeset *c, struct version_secret secret)
{
    secret.key = arena_copy(&c->memory, secret.key);
    secret.digest = text_keep(&c->memory, secret.digest);
    LIST_ADD(c->record.secrets, c->record.n_secrets) = secret;
}

static struct version_secret as_recorded(const struct tree_entry *recorded)
{
    return (struct version_secret){
        recorded->key, recorded->revision, false, (const char *)recorded->value.data};
}

static void warn_of_leaving(struct changeset *c, struct bytes key, const char *source)
{
    _cleanup_free_ char *word = shell_word((const char *)key.data);
    _cleanup_free_ char *deletion = signs_secret(c, key)
        ? xstrdup("add --prune to --secrets, with /dev/null if no secret remains")
        : xasprintf("decree del %s", word);
    notice_warning(c,
        "%s lacks the secret %s, which stays on the hosts. "
        "Give it with --secrets, or if no template needs it any more, delete it: %s",
        source, word, deletion);
}

/* A secret stays when the site no longer gives it, since an export of the site has no secrets,
 * and the store may have the only copy. */
void secret_record_keep(struct changeset *c, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, key);
    const struct tree_entry *last = tree_find(&c->store->last.values, key);
    /* NULL if the key is absent or was not read. */
    const struct tree_entry *now = tree_find(&c->store->keys.values, key);
    const bool has_secrets = c->options->secrets_path != NULL;
    struct version_secret secret = {key, now != NULL ? now->revision : 0, false, ""};

    secret = recorded != NULL ? as_recorded(recorded) : secret;
    secret.has_left = !c->policy.goes_back && (recorded == NULL || recorded->is_skipped);
    note_secret(c, secret);
    if (recorded == NULL || has_secrets || c->options->keeps_secrets ||
        tree_find(&c->back.changed_secrets, key) != NULL) {
        note_value(c, VALUE_SECRET_KEPT, (struct key_change){.key = key});
    }
    if (secret.has_left) {
        warn_of_leaving(c, key, last != NULL ? last->source : "the site");
    } else if (has_secrets) {
        warn_of_leaving(c, key, "--secrets");
    }
}

void secret_record_need(struct changeset *c, const struct tree_entry *recorded)
{
    if (recorded != NULL && recorded->value.len == 0) {
        need_past_value(&c->needs, c->store, recorded->key, recorded->revision);
    }
}

/* Returns whether the secret had this value in the last version. If the record has no digest, the
 * value comes from the store's history. */
static bool is_recorded(struct changeset *c, const struct tree_entry *recorded, struct bytes value)
{
    struct past_value past;

    if (recorded->value.len > 0) {
        return secret_digest_matches(recorded->value, value);
    }
    past = snapshot_past_value(c->store, recorded->key, recorded->revision);
    return past.state == PAST_FOUND && bytes_eq(past.value, value);
}

bool secret_record_matches(
    struct changeset *c, const struct tree_entry *recorded, const struct tree_entry *now)
{
    return now == NULL || now->revision == recorded->revision ||
        is_recorded(c, recorded, now->value);
}

/* Records a supplied secret that the store has already. Without a new record, the next renewal
 * would count as a conflict. */
static void adopt_secret(struct changeset *c, struct key_change k)
{
    c->secrets.needs_record = true;
    note_value(c, VALUE_SECRET_ADOPTED, k);
}

/* A put may have renewed a secret while the target was live. If the rollback restores this renewed
 * value, this returns the target's entry for the secret, and otherwise NULL. */
static const struct tree_entry *find_renewed(const struct changeset *c, struct key_change k)
{
    const struct tree_entry *of_target = tree_find(&c->back.secrets, k.key);

    if (of_target == NULL || of_target->value.len == 0 || signs_secret(c, k.key)) {
        return NULL;
    }
    return secret_digest_matches(of_target->value, k.after->value) ? NULL : of_target;
}

void secret_record_add(struct changeset *c, struct states s, bool is_written)
{
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, s.k.key);
    const struct bytes earlier = recorded != NULL ? recorded->value : (struct bytes){0};
    const bool is_known = recorded != NULL && !s.has_new_value;
    struct version_secret secret = {.key = s.k.key, .digest = (const char *)earlier.data};
    const struct tree_entry *renewed = is_written ? find_renewed(c, s.k) : NULL;
    struct secret_digest digest;

    if (renewed != NULL) {
        note_secret(c, as_recorded(renewed));
        return;
    }
    if (!is_known || earlier.len == 0) {
        digest = secret_digest_make(s.k.after->value, earlier, new_salt(c, s.k.key));
        secret.digest = digest.text;
    }
    if (same_value(s.k.before, s.k.after)) {
        secret.revision = s.k.before->revision;
        if (!is_known || recorded->is_skipped) {
            adopt_secret(c, s.k);
        }
    } else if (!is_written && recorded != NULL) {
        secret.revision = recorded->revision;
    }
    note_secret(c, secret);
}

static bool had_value(const struct version_record *v, struct key_change k)
{
    for (const struct version_secret *s = v->secrets; s < v->secrets + v->n_secrets; s++) {
        if (bytes_eq(s->key, k.key)) {
            return secret_digest_matches(bytes_str(s->digest), k.after->value);
        }
    }
    return false;
}

/* Returns the newest apply after --base that has replaced this value of the secret, or NULL. A
 * rollback makes no secret old: returns.c judges what it has undone. */
static const struct version_record *find_replacing(const struct changeset *c, struct key_change k)
{
    const struct versions *all = &c->store->versions;
    bool later_had_it = all->n > 0 && had_value(all->all, k);

    if (later_had_it) {
        return NULL;
    }
    for (size_t i = 1; i < all->n && all->all[i - 1].number > c->options->base; i++) {
        const struct version_record *later = &all->all[i - 1];
        const bool had_it = had_value(&all->all[i], k);

        if (had_it && !later_had_it && later->left == 0) {
            return later;
        }
        later_had_it = had_it;
    }
    return NULL;
}

/* Adds a stop if --secrets has a value that an apply has replaced. Secrets are not in git, so a
 * current checkout may come with an old copy of them. */
static void find_stale_copy(struct changeset *c, struct key_change k)
{
    const struct version_record *replacing = find_replacing(c, k);
    _cleanup_free_ char *cause = NULL, *remedy = NULL;

    if (replacing == NULL) {
        return;
    }
    cause = xasprintf("--secrets brings back the value that %s had in version %" PRId64
                      ", although %s has replaced it in version %" PRId64,
        (const char *)k.key.data, replacing->number - 1, version_record_user(replacing),
        replacing->number);
    remedy = xasprintf("If your copy is old, update it. To go back to the older value on purpose, "
                       "add --base %" PRId64,
        replacing->number);
    stops_add(c, (struct stop){.kind = STOP_OLD_SECRET, .cause = cause, .remedy = remedy});
}

/* An older value of a secret may have expired or leaked, so the user must hear of it. */
void secret_record_warn_of_older(struct changeset *c, struct states s)
{
    _cleanup_free_ char *name = text_escaped(s.k.key);
    const bool is_renewed = !s.is_untouched && !s.has_new_value;

    if (c->policy.goes_back) {
        notice_warning(c,
            "this rollback restores an older value of the secret %s, which may have "
            "expired or leaked; --keep-secrets leaves the secrets alone",
            name);
    } else if (site_is_default(s.k.after)) {
        notice_warning(c, "--prune deletes the secret %s, so the hosts get its default from %s:%u",
            name, s.k.after->source, s.k.after->line);
    } else if (is_renewed && signs_secret(c, s.k.key)) {
        notice_warning(c,
            "the secret %s gets its signed value back. If a program renews it, declare it "
            "unsigned in " SITE_CONF_FILE,
            name);
    } else {
        find_stale_copy(c, s.k);
    }
}

bool secret_record_is_new(
    struct changeset *c, const struct tree_entry *recorded, struct key_change k)
{
    if (recorded == NULL) {
        return true;
    }
    if (k.before != NULL && k.before->revision == recorded->revision) {
        return !same_value(k.before, k.after);
    }
    return !is_recorded(c, recorded, k.after->value);
}
