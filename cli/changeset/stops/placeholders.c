/* A site often has a placeholder such as `password: changeme` among its values, while --secrets has
 * the real password. The value of a group or a host overrides a shared secret, so these hosts would
 * get `changeme`. A default never overrides a secret, so a placeholder belongs among the
 * defaults. */
#include "stages.h"

/* A version records a digest only for a value from --secrets. */
static bool is_supplied(const struct tree_entry *recorded)
{
    return recorded != NULL && !recorded->is_skipped && recorded->value.len > 0;
}

static bool was_hidden(
    const struct changeset *c, const struct tree_entry *value, struct bytes secret)
{
    const struct site *last = &c->store->last;
    const bool is_new_secret = tree_find(&c->secrets.supplied.values, secret) != NULL &&
        tree_find(&last->secrets.values, secret) == NULL;

    if (is_new_secret) {
        return false;
    }
    return same_value(value, tree_find(&last->values, value->key)) ||
        same_value(value, tree_find(&last->shapes, value->key));
}

static void add_hidden(void *data, const struct tree_entry *value, const char *secret)
{
    struct changeset *c = data;
    _cleanup_diagnostic_ struct diagnostic d = site_describe_placeholder(value, secret);

    stops_add(c,
        (struct stop){
            STOP_PLACEHOLDER, d.cause, d.remedy, was_hidden(c, value, bytes_str(secret)), d.at});
}

void placeholders_find_hidden(struct changeset *c)
{
    site_find_hidden_secrets(&c->site, add_hidden, c);
}

void placeholders_check_write(struct changeset *c, struct key_change k)
{
    const bool is_pruned = c->options->secrets_path != NULL && c->options->prunes;
    _cleanup_free_ char *cause = NULL;

    if (k.before == NULL || k.after == NULL || site_find_given(&c->site, k.key) != k.after) {
        return;
    }
    if (is_pruned || !is_secret(c, k.key) ||
        !is_supplied(tree_find(&c->store->last.secrets.values, k.key))) {
        return;
    }
    cause = xasprintf("this value would replace the stored secret %s", (const char *)k.key.data);
    stops_add(c,
        (struct stop){.kind = STOP_PLACEHOLDER,
            .at = AT_LINE(k.after->source, k.after->line),
            .cause = cause,
            .remedy = "Remove the value, or move it into " SITE_DEFAULTS_DIRECTORY
                      "/. To give the secret up, leave it out of --secrets, and add --prune"});
}

static bool hides_any(struct bytes key, const struct tree *secrets)
{
    for (const struct tree_entry *e = secrets->entries; e < secrets->entries + secrets->n; e++) {
        if (is_supplied(e) && site_key_hides(key, e->key)) {
            return true;
        }
    }
    return false;
}

bool placeholder_has_left(const struct changeset *c, struct bytes key)
{
    const struct site *last = &c->store->last;
    const struct tree_entry *recorded = tree_find(&last->secrets.values, key);
    const bool hides_supplied = hides_any(key, &c->secrets.supplied.values);
    const bool hides_stored = hides_any(key, &last->secrets.values);

    if (!c->policy.reads_directory || site_find_given(&c->site, key) != NULL) {
        return false;
    }
    /* The key has left the site's files in an earlier version. If it overrode a secret even then,
     * it may be a real secret of its group or host, so it stays. */
    if (recorded != NULL) {
        return recorded->is_skipped && hides_supplied && !hides_stored;
    }
    return site_find_given(last, key) != NULL && (hides_supplied || hides_stored);
}
