/* For each secret, a record has the digest of the supplied value, and the revision at which the
 * store got this value. After a renewal by a put, both stay as they are: so each later apply finds
 * that --secrets is unchanged, and that somebody else has changed the key. */
#include "secret_record.h"

#include "secret_digest.h"
#include "shell_word.h"
#include "site_diff.h"
#include "table.h"

static void note_secret(struct apply *a, struct version_secret secret)
{
    secret.key = arena_copy(&a->memory, secret.key);
    secret.digest = text_keep(&a->memory, secret.digest);
    LIST_ADD(a->record.secrets, a->record.n_secrets) = secret;
}

static struct version_secret as_recorded(const struct tree_entry *recorded)
{
    return (struct version_secret){
        recorded->key, recorded->revision, false, (const char *)recorded->value.data};
}

static void warn_of_leaving(struct apply *a, struct bytes key, const char *source)
{
    _cleanup_free_ char *word = shell_word((const char *)key.data);
    _cleanup_free_ char *deletion = apply_signs_secret(a, key)
        ? xstrdup("add --prune to --secrets, with /dev/null if no secret remains")
        : xasprintf("decree del %s", word);
    _cleanup_free_ char *text =
        xasprintf("%s no longer has the secret %s, but it stays on the hosts. "
                  "Give it with --secrets, or delete it: %s",
            source, word, deletion);

    apply_warn(a, bytes_str(text));
}

/* An export has no secrets, and nothing else may have a copy. */
void secret_record_keep(struct apply *a, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&a->last.secrets.values, key);
    const struct tree_entry *last = tree_find(&a->last.values, key), *now = tree_find(&a->now, key);
    const bool has_secrets = a->options.secrets_path != NULL;
    struct version_secret secret = {key, now != NULL ? now->revision : 0, false, ""};

    secret = recorded != NULL ? as_recorded(recorded) : secret;
    secret.has_left = !a->options.is_revert && (recorded == NULL || recorded->is_skipped);
    note_secret(a, secret);
    if (recorded == NULL || has_secrets || a->options.keeps_secrets) {
        site_diff_value((struct key_change){.key = key, .before = now}, "keep", key,
            a->result.values, &a->result.text);
    }
    if (secret.has_left) {
        warn_of_leaving(a, key, last != NULL ? last->source : "the site");
    } else if (has_secrets) {
        warn_of_leaving(a, key, "--secrets");
    }
}

/* Whether the last version got this value. Without a digest, only the history knows. */
static bool is_recorded(struct apply *a, const struct tree_entry *recorded, struct bytes value)
{
    json_auto_t *reply = NULL;
    _cleanup_free_ char *memory = NULL;
    const json_t *pair;
    json_t *request;

    if (recorded->value.len > 0) {
        return secret_digest_matches(recorded->value, value);
    }
    request = v3_keys(recorded->key, (struct bytes){0});
    json_object_set_new(request, "revision", v3_from_int(recorded->revision));
    (void)rpc_call(a->cli->rpc, V3_READ, "/kv/range", request, &reply, NULL);
    pair = json_array_get(json_object_get(reply, "kvs"), 0);
    return pair != NULL && bytes_eq(v3_bytes(pair, "value", &memory), value);
}

bool secret_record_matches(
    struct apply *a, const struct tree_entry *recorded, const struct tree_entry *now)
{
    return now == NULL || now->revision == recorded->revision ||
        is_recorded(a, recorded, now->value);
}

/* Without a new record, the next renewal would count as a conflict. */
static void adopt_secret(struct apply *a, struct bytes key)
{
    _cleanup_free_ char *name = text_escaped(key);

    a->secrets.needs_record = true;
    strbuf_printf(
        &a->result.text, "%-8s %s  " SECRET_MASK ", which the store has already\n", "adopt", name);
}

void secret_record_add(struct apply *a, struct states s, bool is_written)
{
    const struct tree_entry *recorded = tree_find(&a->last.secrets.values, s.k.key);
    const struct bytes earlier = recorded != NULL ? recorded->value : (struct bytes){0};
    const bool is_known = recorded != NULL && !s.has_new_value;
    struct version_secret secret = {.key = s.k.key, .digest = (const char *)earlier.data};
    struct secret_digest digest;

    if (!is_known || earlier.len == 0) {
        digest = secret_digest_make(s.k.after->value, earlier);
        secret.digest = digest.text;
    }
    if (same_value(s.k.before, s.k.after)) {
        secret.revision = s.k.before->revision;
        if (!is_known || recorded->is_skipped) {
            adopt_secret(a, s.k.key);
        }
    } else if (!is_written && recorded != NULL) {
        secret.revision = recorded->revision;
    }
    note_secret(a, secret);
}

/* The older value may have expired or leaked. */
void secret_record_warn_of_older(struct apply *a, struct states s)
{
    _cleanup_free_ char *name = text_escaped(s.k.key), *text = NULL;
    const bool is_renewed = !s.is_untouched && !s.has_new_value;

    if (a->options.is_revert) {
        text = xasprintf("this revert restores an older value of the secret %s, which may have "
                         "expired or leaked; --keep-secrets leaves the secrets alone",
            name);
    } else if (site_is_default(s.k.after)) {
        text = xasprintf("--prune deletes the secret %s, so the hosts get its default from %s:%u",
            name, s.k.after->source, s.k.after->line);
    } else if (is_renewed && apply_signs_secret(a, s.k.key)) {
        text = xasprintf(
            "the secret %s gets its signed value back. If a program renews it, declare it "
            "unsigned in " SITE_CONF_FILE,
            name);
    } else if (is_renewed) {
        text = xasprintf("--overwrite replaces the renewed secret %s with its older value", name);
    } else {
        return;
    }
    apply_warn(a, bytes_str(text));
}

bool secret_record_is_new(struct apply *a, const struct tree_entry *recorded, struct key_change k)
{
    if (recorded == NULL) {
        return true;
    }
    if (k.before != NULL && k.before->revision == recorded->revision) {
        return !same_value(k.before, k.after);
    }
    return !is_recorded(a, recorded, k.after->value);
}
