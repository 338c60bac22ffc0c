/* The parts of a version are its packed files, its bundles, and with large_files their pieces. Each
 * part is stored under its digest, and no host reads it unless a plan or a version names it. So the
 * command writes only the missing parts, and the version's txn deletes the unused parts.
 *
 * The command lists the stored parts only once. That is safe because only the txn of a version
 * deletes parts, and if another apply writes a version first, this command's txn fails. */
#include <fnmatch.h>

#include "apply_state.h"
#include "piece_keys.h"
#include "put_batch.h"
#include "site_pack.h"
#include "values_txn.h"

enum {
    DELETIONS_MIN = 49, /* the txn has room for so many deletions, however many values change */
    /* A repeatedly failing CI job could fill the store with pieces. So if failed applies have left
     * more parts than this, no further pieces are stored before the plan. As in a dry run, the plan
     * then gets copies of the pieces, which are deleted when it ends. */
    LEFTOVERS_MAX = 64,
};

/* ---- the stored parts ---- */

static bool is_piece(const char *key)
{
    return fnmatch(SITE_GROUPS "*" SITE_PIECES "*", key, FNM_PATHNAME) == 0 ||
        fnmatch(SITE_VERSIONS_PIECES "*", key, 0) == 0;
}

static bool is_part(const char *key)
{
    return is_piece(key) || fnmatch(SITE_GROUPS "*" SITE_BUNDLES "*", key, FNM_PATHNAME) == 0 ||
        fnmatch(VERSIONS_PARTS "*", key, 0) == 0;
}

static bool is_stored(const struct apply *a, const char *key)
{
    return tree_find(&a->store.listed, bytes_str(key)) != NULL ||
        json_object_get(a->uploaded, key) != NULL;
}

/* ---- the parts of the new version ---- */

struct parts {
    const struct apply *a;
    /* {KEY: its revision} for the stored parts; each needed part is taken out. */
    json_t *unused;
    struct tree missing; /* the parts missing in the store */
};

static struct parts parts_begin(const struct apply *a)
{
    const struct tree *listed = &a->store.listed;
    const struct parts p = {.a = a, .unused = json_object()};

    for (const struct tree_entry *e = listed->entries; e < listed->entries + listed->n; e++) {
        if (is_part((const char *)e->key.data)) {
            json_object_set_new(p.unused, (const char *)e->key.data, json_integer(e->revision));
        }
    }
    return p;
}

static void parts_deinit(struct parts *p)
{
    json_decref(p->unused);
    tree_deinit(&p->missing);
}

static void use_part(struct parts *p, char *key_consume, struct bytes value)
{
    _cleanup_free_ char *key = key_consume;

    (void)json_object_del(p->unused, key);
    if (!is_stored(p->a, key)) {
        tree_add(&p->missing, (struct tree_entry){.key = bytes_str(key), .value = value});
    }
}

static void use_pieces(struct parts *p, const char *group, const struct pieces *pieces)
{
    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->n; piece++) {
        if (!piece->is_in_list) {
            use_part(p, piece_key(group, piece), piece->bytes);
        }
    }
}

static void use_group(struct parts *p, const struct site_group *g)
{
    _cleanup_free_ char *head =
        xasprintf(SITE_GROUPS "%s" SITE_BUNDLES "%s", g->name, v3_text(g->current, "bundle"));
    _cleanup_tree_ struct tree parts = {0};

    use_pieces(p, g->name, &g->bundle.pieces);
    bundle_split(head, packed_stored(&g->bundle), &parts);
    for (const struct tree_entry *part = parts.entries; part < parts.entries + parts.n; part++) {
        use_part(p, xstrdup((const char *)part->key.data), part->value);
    }
}

static struct parts parts_of_version(const struct apply *a)
{
    const struct digest_id digest =
        site_digest(bytes_make(a->change.packed.data, a->change.packed.len));
    struct parts p = parts_begin(a);

    for (size_t at = 0; at < a->change.packed.len; at += SITE_PART_BYTES_MAX) {
        use_part(&p, xasprintf(VERSIONS_PARTS "%s/%03zu", digest.text, at / SITE_PART_BYTES_MAX),
            bytes_make(a->change.packed.data + at,
                MIN(a->change.packed.len - at, (size_t)SITE_PART_BYTES_MAX)));
    }
    use_pieces(&p, NULL, &a->change.site.rest.pieces);
    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        use_group(&p, &a->change.site.groups[i]);
    }
    (void)tree_sort(&p.missing); /* equal files share a piece */
    return p;
}

static int upload(struct apply *a, const struct tree *parts)
{
    const int r =
        put_batch_send((struct put_batch){a->cli->rpc, 0, &a->progress}, parts, &a->error);

    if (r == V3_REFUSED && a->error.cause == DECREE_EPERMISSION_DENIED) {
        err_prefix(&a->error, "only the roles root and " SITE_DEPLOY_ROLE " may write services");
    }
    for (size_t i = 0; i < parts->n && r == 0; i++) {
        json_object_set_new(a->uploaded, (const char *)parts->entries[i].key.data, json_true());
    }
    return r;
}

/* ---- before the plan ---- */

/* Counts the parts that failed applies have written since the last version, and that this
 * version does not need. */
static size_t count_leftovers(const struct apply *a)
{
    _cleanup_(parts_deinit) struct parts p = parts_of_version(a);
    const json_t *revision;
    const char *key;
    size_t n = 0;

    json_object_foreach(p.unused, key, revision)
    {
        n += json_integer_value(revision) > a->store.head->revision;
    }
    return n;
}

int apply_upload_pieces(struct apply *a)
{
    _cleanup_(parts_deinit) struct parts p = parts_begin(a);

    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        /* Skip a new group, since setting up the first group deletes all keys of the site. */
        if (snapshot_group(&a->store, g->name)->is_listed) {
            use_pieces(&p, g->name, &g->bundle.pieces);
        }
    }
    (void)tree_sort(&p.missing);
    return p.missing.n > 0 && count_leftovers(a) <= LEFTOVERS_MAX ? upload(a, &p.missing) : 0;
}

void apply_propose_pieces(struct apply *a, const struct site_group *g)
{
    const struct pieces *pieces = &g->bundle.pieces;

    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->n; piece++) {
        _cleanup_free_ char *key = piece_key(g->name, piece);
        _cleanup_free_ char *proposed = piece_proposed_key(g->name, piece);

        if (!piece->is_in_list && !is_stored(a, key)) {
            tree_add(&a->proposal.bundles,
                (struct tree_entry){.key = bytes_str(proposed), .value = piece->bytes});
        }
    }
}

/* ---- unused parts ---- */

/* Returns how many of the stored versions stay. The new version pushes the oldest version out of
 * a full log. */
static size_t count_kept(const struct apply *a)
{
    return MIN(a->store.versions.n, (size_t)VERSIONS_KEPT - 1);
}

static bool names_pieces(json_t *keys)
{
    const json_t *unused;
    const char *key;

    json_object_foreach(keys, key, unused)
    {
        if (is_piece(key)) {
            return true;
        }
    }
    return false;
}

static void keep_listed_pieces(const struct tree *lists, json_t *unused)
{
    for (const struct tree_entry *list = lists->entries; list < lists->entries + lists->n; list++) {
        _cleanup_pieces_ struct pieces pieces = {0};

        (void)pieces_decode(&pieces, list->value);
        for (size_t i = 0; i < pieces.n; i++) {
            _cleanup_free_ char *key = piece_key(site_list_group(list), &pieces.all[i]);

            if (!pieces.all[i].is_in_list) {
                (void)json_object_del(unused, key);
            }
        }
    }
}

static int keep_pieces_of_versions(struct apply *a, json_t *unused)
{
    for (size_t i = 0; i < count_kept(a) && names_pieces(unused); i++) {
        const struct version_record *version = &a->store.versions.all[i];
        _cleanup_strbuf_ struct strbuf packed = {0};
        _cleanup_tree_ struct tree lists = {0};
        int r;

        if (!version->has_pieces) {
            continue;
        }
        r = versions_read_packed(a->cli->rpc, version, &packed, &a->error);
        if (r != 0) {
            return r;
        }
        (void)site_unpack_lists(&lists, strbuf_bytes(&packed));
        keep_listed_pieces(&lists, unused);
    }
    return 0;
}

/* Returns whether an unused part must stay: the files of the kept versions, and the bundles of
 * the last version, which hosts may still be reading or may need to roll back. */
static bool is_kept(const struct apply *a, const char *key)
{
    if (is_piece(key)) {
        return false;
    }
    for (size_t i = 0; i < count_kept(a); i++) {
        if (strstr(key, a->store.versions.all[i].digest) != NULL) {
            return true;
        }
    }
    for (size_t i = 0; i < a->store.last.n_groups; i++) {
        if (strstr(key, v3_text(a->store.last.groups[i].current, "bundle")) != NULL) {
            return true;
        }
    }
    return false;
}

/* ---- the write ---- */

void apply_want_parts(const struct apply *a, struct read_list *reads)
{
    _cleanup_(parts_deinit) struct parts p = parts_of_version(a);

    for (size_t i = 0; i < count_kept(a) && names_pieces(p.unused); i++) {
        if (a->store.versions.all[i].has_pieces) {
            versions_want_files(reads, &a->store.versions.all[i]);
        }
    }
}

/* Adds the deletions of unused parts, as many as fit beside the values into a txn of the usual
 * size. The next version deletes the rest. */
static void add_deletions(const struct apply *a, json_t *unused, json_t *operations)
{
    const size_t n_values = MIN(a->change.writes.n, (size_t)VALUES_TXN_USUAL_MAX);
    size_t n_left = DELETIONS_MIN + (VALUES_TXN_USUAL_MAX - n_values) / 2;
    const json_t *revision;
    const char *key;

    json_object_foreach(unused, key, revision)
    {
        if (n_left > 0 && !is_kept(a, key)) {
            values_txn_add(
                operations, &(struct tree_entry){.key = bytes_str(key), .is_deleted = true});
            n_left--;
        }
    }
}

static bool needs_upload(const struct parts *p)
{
    const struct apply *a = p->a;
    const size_t bytes = values_txn_bytes(&a->change.writes) + a->commit.replaced.len;

    return values_txn_bytes(&p->missing) + bytes > PUT_BATCH_BYTES / 2;
}

bool apply_has_large_parts(const struct apply *a)
{
    _cleanup_(parts_deinit) struct parts p = parts_of_version(a);

    return p.missing.n > 0 && needs_upload(&p);
}

int apply_write_parts(struct apply *a, json_t *operations)
{
    _cleanup_(parts_deinit) struct parts p = parts_of_version(a);
    const int r = keep_pieces_of_versions(a, p.unused);

    if (r != 0) {
        return r;
    }
    add_deletions(a, p.unused, operations);
    if (needs_upload(&p)) {
        return upload(a, &p.missing);
    }
    for (size_t i = 0; i < p.missing.n; i++) {
        values_txn_add(operations, &p.missing.entries[i]);
    }
    return 0;
}
