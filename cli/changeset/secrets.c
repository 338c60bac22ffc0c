/* Secrets are not among the site's files, so they last from one version to the next. Before the
 * values are compared, this file decides which secrets the apply leaves alone. These secrets still
 * override their defaults and keep their types, and the user needs no permission for them.
 *
 * A secret stays unless the apply supplies it, supplies the list around it, prunes it, or rolls
 * back the version that has added it. A placeholder that has left the site is deleted too
 * (placeholders.c). */
#include "shape.h"
#include "stages.h"

enum fate {
    FATE_COMPARED,
    FATE_STAYS,
    FATE_FOREIGN, /* somebody has put a secret in the place of a default */
    FATE_UNREAD,  /* the site has not changed it, and the user may not read it */
};

/* What is known of a key. Each entry may be NULL. */
struct secret {
    struct bytes key;
    /* The key's value in the new site, and in the last version. */
    const struct tree_entry *wanted, *last;
    const struct tree_entry *recorded, *now;
    bool is_unread;
    bool is_of_base; /* the base of a signed site has it among its values */
};

/* ---- the supplied secrets ---- */

static void add_marks(struct changeset *c)
{
    for (struct bytes rest = strbuf_bytes(&c->site.marks); rest.len > 0;) {
        struct bytes mark = bytes_cut(&rest, '\n');

        if (!is_secret(c, mark)) {
            _cleanup_free_ char *text = xstrndup((const char *)mark.data, mark.len);

            texts_add(&c->memory, &c->secrets.new_marks, text);
            strbuf_printf(&c->marks, "\n%.*s\n", (int)mark.len, mark.data);
        }
    }
}

int secrets_check_supplied(struct changeset *c)
{
    struct shaped *supplied = &c->secrets.supplied;
    const size_t n_known = c->marks.len;
    int r;

    add_marks(c);
    if (c->policy.goes_back) {
        return 0;
    }
    r = site_check_secrets(&c->site, supplied, strbuf_bytes(&c->marks), &c->refusal);
    if (r != 0) {
        return r;
    }
    r = site_check_marks(
        &c->site, &supplied->values, bytes_make(c->marks.data, n_known), &c->refusal);
    if (r != 0) {
        return r;
    }
    return site_check_blanks(&c->site.values, strbuf_bytes(&c->marks), &c->refusal);
}

bool secrets_replace_list(const struct changeset *c, struct bytes key)
{
    const struct tree *shapes = &c->secrets.supplied.shapes;

    return shape_is_list(shapes_find(shapes, key)) || shapes_list_around(shapes, key).len > 0;
}

/* ---- the fate of a key ---- */

static bool is_given(const struct tree_entry *e)
{
    return e != NULL && !site_is_default(e);
}

static bool prunes_secrets(const struct changeset *c)
{
    return c->options->secrets_path != NULL && c->options->prunes;
}

/* Returns whether the site has the complete list around this key, because the list contains secrets
 * or is empty. Only then is a secret deleted if the list lacks it. An exported site has the list
 * without its secrets, and applying it must not delete them. */
static bool has_list_with_secrets(const struct changeset *c, struct bytes key)
{
    const struct bytes list = shapes_list_around(&c->site.shapes, key);
    const struct tree_span items = tree_below(&c->site.values, list);

    if (list.len == 0 || site_is_default(tree_find(&c->site.shapes, list))) {
        return false;
    }
    for (const struct tree_entry *e = items.first; e != items.end; e++) {
        if (is_secret(c, e->key)) {
            return true;
        }
    }
    return items.first == items.end;
}

static bool is_taken_away(const struct changeset *c, struct bytes key)
{
    return prunes_secrets(c) || secrets_replace_list(c, key) || placeholder_has_left(c, key);
}

static bool is_dropped(const struct changeset *c, const struct secret *s)
{
    if (tree_find(&c->back.unwanted_secrets, s->key) != NULL ||
        tree_find(&c->back.puts, s->key) != NULL) {
        return true;
    }
    if (is_taken_away(c, s->key)) {
        return true;
    }
    return s->recorded == NULL && has_list_with_secrets(c, s->key);
}

static enum fate fate_of(const struct changeset *c, const struct secret *s)
{
    const bool is_of_site = s->recorded != NULL || is_given(s->last);
    const bool is_default = !is_of_site && same_value(s->now, s->last);

    if (!s->is_unread && (s->now == NULL || is_default)) {
        return FATE_COMPARED;
    }
    if (c->options->keeps_secrets && (is_of_site || !s->is_unread)) {
        return is_of_site ? FATE_STAYS : FATE_FOREIGN;
    }
    if (is_of_site && !is_given(s->wanted)) {
        return is_dropped(c, s) ? FATE_COMPARED : FATE_STAYS;
    }
    if (s->is_unread) {
        return s->recorded == NULL && same_value(s->last, s->wanted) ? FATE_UNREAD : FATE_COMPARED;
    }
    return is_given(s->wanted) ? FATE_COMPARED : FATE_FOREIGN;
}

/* Like fate_of, for a signed secret. The store is not trusted here. So a signed secret stays even
 * if the store says that it is gone, and a put cannot override a default. If a secret stays without
 * a signature, the apply fails later (signing.c). */
static enum fate signed_fate_of(const struct changeset *c, const struct secret *s)
{
    const bool is_sealed = tree_find(&c->signing.sealed.secrets.values, s->key) != NULL;
    const bool is_replaced = is_given(s->wanted) && !c->options->keeps_secrets;
    const enum fate usual = fate_of(c, s);

    if (is_sealed && !is_replaced) {
        const bool is_pruned = is_taken_away(c, s->key);

        return is_pruned || (s->is_of_base && has_list_with_secrets(c, s->key)) ? FATE_COMPARED
                                                                                : FATE_STAYS;
    }
    if (usual == FATE_FOREIGN || (usual == FATE_STAYS && c->policy.goes_back)) {
        return FATE_COMPARED;
    }
    return usual;
}

/* ---- all keys ---- */

static void list_marked(const struct changeset *c, const struct tree *values, struct tree *ret)
{
    for (size_t i = 0; i < values->n; i++) {
        if (is_secret(c, values->entries[i].key)) {
            tree_add(ret, (struct tree_entry){.key = values->entries[i].key});
        }
    }
}

/* The keys that may be secrets, apart from the supplied keys. */
static void list_candidates(const struct changeset *c, struct tree *ret)
{
    const struct tree *supplied = &c->secrets.supplied.values;

    tree_add_all(ret, &c->store->last.secrets.values);
    tree_add_all(ret, &c->signing.sealed.secrets.values);
    list_marked(c, &c->store->last.values, ret);
    list_marked(c, &c->site.values, ret);
    list_marked(c, &c->site.defaults.values, ret);
    for (size_t i = 0; i < supplied->n; i++) {
        tree_add(ret, (struct tree_entry){.key = supplied->entries[i].key, .is_deleted = true});
    }
    (void)tree_sort(ret);
}

/* Returns whether nothing depends on the value of this secret. The command then does not read
 * it, which keeps a needless denial out of the audit log. */
static bool is_uninteresting(const struct changeset *c, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, key);

    if (recorded == NULL || recorded->is_skipped || c->options->secrets_path != NULL) {
        return false;
    }
    return !c->policy.goes_back && tree_find(&c->site.values, key) == NULL;
}

void secrets_need(struct changeset *c)
{
    _cleanup_tree_ struct tree all = {0};

    list_candidates(c, &all);
    for (size_t i = 0; i < all.n; i++) {
        if (!is_uninteresting(c, all.entries[i].key)) {
            need_optional_value(&c->needs, c->store, all.entries[i].key);
        }
    }
}

static struct secret secret_of(const struct changeset *c, struct bytes key)
{
    const bool is_unread =
        is_uninteresting(c, key) || tree_find(&c->store->keys.denied, key) != NULL;

    return (struct secret){.key = key,
        .wanted = tree_find(&c->site.values, key),
        .last = tree_find(&c->store->last.values, key),
        .recorded = tree_find(&c->store->last.secrets.values, key),
        .now = is_unread ? NULL : snapshot_value(c->store, key),
        .is_of_base = c->signing.base != NULL && site_find_given(c->signing.base, key) != NULL,
        .is_unread = is_unread};
}

/* Decides the fate of each secret, and adds the keys that hide their defaults to ret_secrets. */
static void decide_fates(struct changeset *c, struct tree *ret_secrets)
{
    _cleanup_tree_ struct tree all = {0};

    list_candidates(c, &all);
    for (size_t i = 0; i < all.n; i++) {
        const struct tree_entry e = {.key = all.entries[i].key};
        const struct secret s = secret_of(c, e.key);
        const enum fate fate = signs_secret(c, e.key) ? signed_fate_of(c, &s) : fate_of(c, &s);

        if (fate != FATE_COMPARED) {
            tree_add(fate == FATE_STAYS ? &c->secrets.staying : &c->secrets.skipped, e);
        }
        if (fate == FATE_STAYS || fate == FATE_FOREIGN) {
            tree_add(ret_secrets, e);
        }
    }
}

/* ---- shapes ---- */

/* Returns whether the rollback takes the types (shapes) of secrets from its target. A record
 * without the field `release` has no shapes. A rollback to such a version keeps the present shapes,
 * or it would turn the boolean false into a string. */
static bool restores_shapes(const struct changeset *c)
{
    if (!c->policy.goes_back || c->options->keeps_secrets) {
        return false;
    }
    return c->signing.is_on || c->policy.merges || c->back.target->release[0] != '\0';
}

static bool keeps_empty_list(const struct changeset *c, struct bytes key)
{
    if (restores_shapes(c) || prunes_secrets(c)) {
        return false;
    }
    if (is_given(tree_find(&c->site.shapes, key)) || site_find_given(&c->site, key) != NULL) {
        return false;
    }
    return !tree_has_at_or_below(&c->secrets.supplied.values, key);
}

static bool keeps_shape(const struct changeset *c, const struct tree_entry *shape)
{
    const struct tree *supplied = &c->secrets.supplied.values;
    const struct tree_span below = tree_below(supplied, shape->key);

    if (secrets_replace_list(c, shape->key)) {
        return false;
    }
    if (shape_is_keyless(shape_of(shape))) {
        return keeps_empty_list(c, shape->key);
    }
    if (tree_find(supplied, shape->key) != NULL) {
        return c->policy.goes_back && !restores_shapes(c);
    }
    return below.first != below.end || tree_has_at_or_below(&c->secrets.staying, shape->key);
}

static void find_shapes(struct changeset *c, struct tree *ret)
{
    const struct tree *last =
        c->signing.is_on ? &c->signing.sealed.secrets.shapes : &c->store->last.secrets.shapes;
    _cleanup_strbuf_ struct strbuf packed = {0};

    for (size_t i = 0; i < last->n; i++) {
        if (keeps_shape(c, &last->entries[i])) {
            tree_add(ret, last->entries[i]);
        }
    }
    tree_add_all(ret, restores_shapes(c) ? &c->site.secrets.shapes : &c->secrets.supplied.shapes);
    if (ret->n > 0) {
        shapes_pack(ret, &packed);
    }
    c->record.secret_shapes = arena_copy(&c->memory, strbuf_bytes(&packed));
    c->secrets.needs_record = !bytes_eq(c->record.secret_shapes, c->store->head->secret_shapes);
}

/* Demands --secrets if no present signer has signed the current secrets. Without a signed earlier
 * version, only the store says whether the site has secrets. A hostile store could claim that there
 * are none, and the hosts would then get the defaults. */
static int check_signed_secrets(struct changeset *c)
{
    const bool lacks_base = c->signing.is_on && c->signing.base == NULL;
    const bool may_have_secrets = c->site.n_marks > 0 || c->store->last.secrets.shapes.n > 0;
    const bool are_unknown = c->signing.has_stale_secrets || (lacks_base && may_have_secrets);

    if (are_unknown && c->options->secrets_path == NULL) {
        return refuse(c,
            "no present signer has signed the current secrets of this site. Give them with "
            "--secrets FILE, or with --secrets /dev/null if the directory has all values. "
            "Nothing is written");
    }
    return 0;
}

static void warn_of_restore(struct changeset *c)
{
    const bool has_secrets = c->site.n_marks > 0 || c->store->last.secrets.values.n > 0;

    if (c->store->reach.has_gone_back && has_secrets && c->options->secrets_path == NULL) {
        notice_warning(c,
            "the cluster was restored, so the hosts get the secrets of the backup. "
            "If a secret has changed since, apply the site with --secrets");
    }
}

int secrets_decide(struct changeset *c)
{
    _cleanup_shaped_ struct shaped all = {0};
    _cleanup_diagnostics_ struct diagnostics warnings = {};
    int r;

    decide_fates(c, &all.values);
    r = check_signed_secrets(c);
    if (r != 0) {
        return r;
    }
    tree_add_all(&all.values, &c->secrets.supplied.values);
    find_shapes(c, &all.shapes);
    site_set_secrets(&c->site, &all);
    warn_of_restore(c);
    if (!c->policy.goes_back) {
        site_lint_secrets(&c->site, &c->secrets.supplied.values, &warnings);
        notice_warnings(c, &warnings);
        placeholders_find_hidden(c);
    }
    return 0;
}
