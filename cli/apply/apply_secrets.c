/* Secrets live on beside the site. Before the values are compared, this file decides which secrets
 * the apply leaves alone: they hide their defaults, keep their shapes, and need no permission.
 *
 * A secret stays unless the apply supplies it, supplies the list around it, prunes it, or reverts
 * the version that has added it. */
#include <errno.h>
#include <unistd.h>

#include "apply.h"
#include "secret_marks.h"
#include "shape.h"

enum fate {
    FATE_COMPARED,
    FATE_STAYS,
    FATE_FOREIGN, /* somebody has put a secret in the place of a default */
    FATE_UNREAD,  /* the site has not changed it, and the user may not read it */
};

/* What is known of a key. Each entry may be NULL. */
struct secret {
    struct bytes key;
    const struct tree_entry *wanted, *last; /* among the values of both sites */
    const struct tree_entry *recorded, *now;
    bool is_unread;
    bool is_of_base; /* the base of a signed site has it among its values */
};

/* ---- the supplied secrets ---- */

static void add_marks(struct apply *a)
{
    for (struct bytes rest = strbuf_bytes(&a->site.marks); rest.len > 0;) {
        struct bytes mark = bytes_cut(&rest, '\n');

        if (!secret_is_marked(strbuf_bytes(&a->marks), mark)) {
            json_array_append_new(
                a->new_marks, json_stringn_nocheck((const char *)mark.data, mark.len));
            strbuf_printf(&a->marks, "\n%.*s\n", (int)mark.len, mark.data);
        }
    }
}

/* An empty file is an error, since a decryption may have failed. But `decree del` cannot end the
 * last secret of a signed site. */
static bool supplies_nothing(const struct apply *a)
{
    const char *path = a->options.secrets_path;

    return path == NULL || (a->signing.is_on && strcmp(path, "/dev/null") == 0);
}

static int read_supplied(struct apply *a)
{
    struct shaped *supplied = &a->secrets.supplied;
    const size_t n_known = a->marks.len;
    int r = 0;

    add_marks(a);
    if (a->options.is_revert) {
        return 0;
    }
    if (!supplies_nothing(a)) {
        r = site_secrets_read(supplied, a->options.secrets_path, &a->error);
    }
    r = r != 0 ? r : site_check_secrets(&a->site, supplied, strbuf_bytes(&a->marks), &a->error);
    r = r != 0 ? r
               : site_check_marks(
                     &a->site, &supplied->values, bytes_make(a->marks.data, n_known), &a->error);
    return r != 0 ? r : site_check_blanks(&a->site.values, strbuf_bytes(&a->marks), &a->error);
}

bool apply_replaces_list(const struct apply *a, struct bytes key)
{
    const struct tree *shapes = &a->secrets.supplied.shapes;

    return shape_is_list(shapes_find(shapes, key)) || shapes_list_around(shapes, key).len > 0;
}

/* ---- the fate of a key ---- */

static bool is_given(const struct tree_entry *e)
{
    return e != NULL && !site_is_default(e);
}

static bool prunes_secrets(const struct apply *a)
{
    return a->options.secrets_path != NULL && a->options.prunes;
}

/* An export has the list without its secrets, and must not delete them. */
static bool has_list_with_secrets(const struct apply *a, struct bytes key)
{
    const struct bytes list = shapes_list_around(&a->site.shapes, key);
    const struct tree_span items = tree_below(&a->site.values, list);

    if (list.len == 0 || site_is_default(tree_find(&a->site.shapes, list))) {
        return false;
    }
    for (const struct tree_entry *e = items.first; e != items.end; e++) {
        if (secret_is_marked(strbuf_bytes(&a->marks), e->key)) {
            return true;
        }
    }
    return items.first == items.end;
}

static bool is_dropped(const struct apply *a, const struct secret *s)
{
    if (tree_find(&a->revert.unwanted_secrets, s->key) != NULL) {
        return true;
    }
    if (prunes_secrets(a) || apply_replaces_list(a, s->key)) {
        return true;
    }
    return s->recorded == NULL && has_list_with_secrets(a, s->key);
}

static enum fate fate_of(const struct apply *a, const struct secret *s)
{
    const bool is_of_site = s->recorded != NULL || is_given(s->last);
    const bool is_default = !is_of_site && same_value(s->now, s->last);

    if (!s->is_unread && (s->now == NULL || is_default)) {
        return FATE_COMPARED;
    }
    if (a->options.keeps_secrets && (is_of_site || !s->is_unread)) {
        return is_of_site ? FATE_STAYS : FATE_FOREIGN;
    }
    if (is_of_site && !is_given(s->wanted)) {
        return is_dropped(a, s) ? FATE_COMPARED : FATE_STAYS;
    }
    if (s->is_unread) {
        return s->recorded == NULL && same_value(s->last, s->wanted) ? FATE_UNREAD : FATE_COMPARED;
    }
    return is_given(s->wanted) ? FATE_COMPARED : FATE_FOREIGN;
}

/* The store must neither end a signed secret, nor hide a default. An apply fails later for a secret
 * that stays without a signature. */
static enum fate signed_fate_of(const struct apply *a, const struct secret *s)
{
    const bool is_sealed = tree_find(&a->signing.sealed.secrets.values, s->key) != NULL;
    const bool is_replaced = is_given(s->wanted) && !a->options.keeps_secrets;
    const enum fate usual = fate_of(a, s);

    if (is_sealed && !is_replaced) {
        const bool is_pruned = prunes_secrets(a) || apply_replaces_list(a, s->key);

        return is_pruned || (s->is_of_base && has_list_with_secrets(a, s->key)) ? FATE_COMPARED
                                                                                : FATE_STAYS;
    }
    if (usual == FATE_FOREIGN || (usual == FATE_STAYS && a->options.is_revert)) {
        return FATE_COMPARED;
    }
    return usual;
}

/* ---- all keys ---- */

static void list_marked(const struct apply *a, const struct tree *values, struct tree *ret)
{
    for (size_t i = 0; i < values->n; i++) {
        if (secret_is_marked(strbuf_bytes(&a->marks), values->entries[i].key)) {
            tree_add(ret, (struct tree_entry){.key = values->entries[i].key});
        }
    }
}

/* The keys that may be secrets, apart from the supplied keys. */
static void list_candidates(const struct apply *a, struct tree *ret)
{
    const struct tree *supplied = &a->secrets.supplied.values;

    tree_add_all(ret, &a->last.secrets.values);
    tree_add_all(ret, &a->signing.sealed.secrets.values);
    list_marked(a, &a->last.values, ret);
    list_marked(a, &a->site.values, ret);
    list_marked(a, &a->site.defaults.values, ret);
    for (size_t i = 0; i < supplied->n; i++) {
        tree_add(ret, (struct tree_entry){.key = supplied->entries[i].key, .is_deleted = true});
    }
    (void)tree_sort(ret);
}

/* Nothing depends on the value of such a secret, so the journal is spared a denial. */
static bool is_uninteresting(const struct apply *a, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&a->last.secrets.values, key);

    if (recorded == NULL || recorded->is_skipped || a->options.secrets_path != NULL) {
        return false;
    }
    return !a->options.is_revert && tree_find(&a->site.values, key) == NULL;
}

static int read_candidates(struct apply *a, const struct tree *all, struct tree *ret_unread)
{
    _cleanup_tree_ struct tree keys = {0};

    for (size_t i = 0; i < all->n; i++) {
        tree_add(is_uninteresting(a, all->entries[i].key) ? ret_unread : &keys, all->entries[i]);
    }
    return values_read_permitted(a->cli->rpc, &keys, &a->now, ret_unread, &a->error);
}

/* Adds the keys that hide their defaults to ret_secrets. */
static int decide_fates(struct apply *a, struct tree *ret_secrets)
{
    _cleanup_tree_ struct tree all = {0}, unread = {0};
    int r;

    list_candidates(a, &all);
    r = read_candidates(a, &all, &unread);
    for (size_t i = 0; i < all.n && r == 0; i++) {
        const struct tree_entry e = {.key = all.entries[i].key};
        const enum fate fate = (apply_signs_secret(a, e.key) ? signed_fate_of : fate_of)(a,
            &(struct secret){.key = e.key,
                .wanted = tree_find(&a->site.values, e.key),
                .last = tree_find(&a->last.values, e.key),
                .recorded = tree_find(&a->last.secrets.values, e.key),
                .now = tree_find(&a->now, e.key),
                .is_of_base =
                    a->signing.base != NULL && site_find_given(a->signing.base, e.key) != NULL,
                .is_unread = tree_find(&unread, e.key) != NULL});

        if (fate != FATE_COMPARED) {
            tree_add(fate == FATE_STAYS ? &a->secrets.staying : &a->secrets.skipped, e);
        }
        if (fate == FATE_STAYS || fate == FATE_FOREIGN) {
            tree_add(ret_secrets, e);
        }
    }
    return r;
}

/* ---- shapes ---- */

/* A version of release 0.2.0 has no shapes, and its revert must not turn false into a text again.
 */
static bool restores_shapes(const struct apply *a)
{
    if (!a->options.is_revert || a->options.keeps_secrets) {
        return false;
    }
    return a->signing.is_on || a->revert.target->release[0] != '\0';
}

static bool keeps_empty_list(const struct apply *a, struct bytes key)
{
    if (restores_shapes(a) || prunes_secrets(a)) {
        return false;
    }
    if (is_given(tree_find(&a->site.shapes, key)) || site_find_given(&a->site, key) != NULL) {
        return false;
    }
    return !tree_has_at_or_below(&a->secrets.supplied.values, key);
}

static bool keeps_shape(const struct apply *a, const struct tree_entry *shape)
{
    const struct tree *supplied = &a->secrets.supplied.values;
    const struct tree_span below = tree_below(supplied, shape->key);

    if (apply_replaces_list(a, shape->key)) {
        return false;
    }
    if (shape_is_keyless(shape_of(shape))) {
        return keeps_empty_list(a, shape->key);
    }
    if (tree_find(supplied, shape->key) != NULL) {
        return a->options.is_revert && !restores_shapes(a);
    }
    return below.first != below.end || tree_has_at_or_below(&a->secrets.staying, shape->key);
}

static void find_shapes(struct apply *a, struct tree *ret)
{
    const struct tree *last =
        a->signing.is_on ? &a->signing.sealed.secrets.shapes : &a->last.secrets.shapes;
    _cleanup_strbuf_ struct strbuf packed = {0};

    for (size_t i = 0; i < last->n; i++) {
        if (keeps_shape(a, &last->entries[i])) {
            tree_add(ret, last->entries[i]);
        }
    }
    tree_add_all(ret, restores_shapes(a) ? &a->site.secrets.shapes : &a->secrets.supplied.shapes);
    if (ret->n > 0) {
        shapes_pack(ret, &packed);
    }
    a->record.secret_shapes = arena_copy(&a->memory, strbuf_bytes(&packed));
    a->secrets.needs_record = !bytes_eq(a->record.secret_shapes, a->head->secret_shapes);
}

/* Without a base, only the store says whether the site has secrets. It could deny them, and hosts
 * would get their defaults. */
static int check_signed_secrets(struct apply *a)
{
    const bool lacks_base = a->signing.is_on && a->signing.base == NULL;
    const bool may_have_secrets = a->site.n_marks > 0 || a->last.secrets.shapes.n > 0;
    const bool are_unknown = a->signing.has_stale_secrets || (lacks_base && may_have_secrets);

    if (are_unknown && a->options.secrets_path == NULL) {
        return err_set(&a->error, CMD_SAID_NO,
            "no present signer has signed the current secrets of this site. Give them with "
            "--secrets FILE, or with --secrets /dev/null if the directory has all values. "
            "Nothing is written");
    }
    return 0;
}

static void warn_of_restore(struct apply *a)
{
    const bool has_secrets = a->site.n_marks > 0 || a->last.secrets.values.n > 0;

    if (apply_store_went_back(a) && has_secrets && a->options.secrets_path == NULL) {
        apply_warn(a,
            BYTES_LITERAL("the cluster was restored, so the hosts get the secrets of the backup. "
                          "If a secret has changed since, apply the site with --secrets"));
    }
}

/* An adopted file such as pg_hba.conf is edited there. */
static void note_unread_directory(struct apply *a)
{
    _cleanup_free_ char *site = NULL, *secrets = NULL;

    if (a->options.secrets_path != NULL || a->options.directory == NULL) {
        return;
    }
    site = realpath(a->options.directory, NULL);
    secrets = site != NULL ? xasprintf("%s" SITE_SECRETS_ENDING, site) : NULL;
    if (secrets != NULL && access(secrets, F_OK) == 0) {
        apply_say(a, "note: changes in %s are deployed only with --secrets\n", secrets);
    }
}

int apply_read_secrets(struct apply *a)
{
    _cleanup_shaped_ struct shaped all = {0};
    _cleanup_strbuf_ struct strbuf warnings = {0};
    int r = read_supplied(a);

    r = r != 0 ? r : decide_fates(a, &all.values);
    r = r != 0 ? r : check_signed_secrets(a);
    if (r != 0) {
        return r;
    }
    tree_add_all(&all.values, &a->secrets.supplied.values);
    find_shapes(a, &all.shapes);
    site_set_secrets(&a->site, &all);
    warn_of_restore(a);
    if (!a->options.is_revert) {
        note_unread_directory(a);
        site_lint_secrets(&a->site, &a->secrets.supplied.values, &warnings);
        apply_warn(a, strbuf_bytes(&warnings));
    }
    return 0;
}
