/* The parts of a version are its packed files, its bundles, and with large_files their pieces. Each
 * lies under its digest, where no host looks before the version is current. So the command writes
 * only the missing parts, and the version's txn deletes the unused parts.
 *
 * The keys are listed once. Only the txn of a version deletes parts, and after a rival's txn the
 * command's own txn fails. */
#include <fnmatch.h>

#include "apply.h"
#include "piece_keys.h"
#include "put_batch.h"
#include "selection.h"
#include "site_pack.h"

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

static json_t *list_operation(const char *prefix)
{
    json_t *range = selection_keys((struct selection){prefix, true});

    json_object_set_new(range, "keys_only", json_true());
    return json_pack("{s:o}", "request_range", range);
}

int apply_list_parts(struct apply *a)
{
    json_auto_t *reply = NULL;
    int r;

    if (a->stored_parts != NULL) {
        return 0;
    }
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o, o, o]}", "success", list_operation(SITE_GROUPS),
            list_operation(VERSIONS_PARTS), list_operation(SITE_VERSIONS_PIECES)),
        &reply, &a->error);
    if (r != 0) {
        return r;
    }
    a->stored_parts = json_object();
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *key = NULL;

            if (v3_bytes(kv, "key", &key).len > 0 && is_part(key)) {
                json_object_set_new(a->stored_parts, key, json_true());
            }
        }
    }
    return 0;
}

void apply_propose_pieces(struct apply *a, const struct site_group *g)
{
    const struct pieces *pieces = &g->bundle.pieces;

    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->n; piece++) {
        _cleanup_free_ char *key = piece_key(g->name, piece);
        _cleanup_free_ char *proposed = piece_proposed_key(g->name, piece);

        if (!piece->is_in_list && json_object_get(a->stored_parts, key) == NULL) {
            tree_add(&a->bundles,
                (struct tree_entry){.key = bytes_str(proposed), .value = piece->bytes});
        }
    }
}

/* ---- writing ---- */

struct upload {
    struct apply *a;
    json_t *unused; /* {KEY: true} */
    struct put_batch batch;
    int r;
};

static void use_part(struct upload *u, char *key_consume, struct bytes value)
{
    _cleanup_free_ char *key = key_consume;
    struct apply *a = u->a;

    (void)json_object_del(u->unused, key);
    if (u->r != 0 || json_object_get(a->stored_parts, key) != NULL) {
        return;
    }
    json_object_set_new(a->stored_parts, key, json_true());
    u->r = put_batch_add(&u->batch, bytes_str(key), value, &a->error);
}

static void use_pieces(struct upload *u, const char *group, const struct pieces *pieces)
{
    for (const struct piece *piece = pieces->all; piece < pieces->all + pieces->n; piece++) {
        if (!piece->is_in_list) {
            use_part(u, piece_key(group, piece), piece->bytes);
        }
    }
}

static void use_group(struct upload *u, const struct site_group *g)
{
    _cleanup_free_ char *head =
        xasprintf(SITE_GROUPS "%s" SITE_BUNDLES "%s", g->name, v3_text(g->current, "bundle"));
    _cleanup_tree_ struct tree parts = {0};

    use_pieces(u, g->name, &g->bundle.pieces);
    bundle_split(head, packed_stored(&g->bundle), &parts);
    for (const struct tree_entry *part = parts.entries; part < parts.entries + parts.n; part++) {
        use_part(u, xstrdup((const char *)part->key.data), part->value);
    }
}

static int write_parts(struct apply *a, json_t *unused)
{
    const struct digest_id digest = site_digest(strbuf_bytes(&a->packed));
    struct upload u = {a, unused, .batch = {.rpc = a->cli->rpc}};

    for (size_t at = 0; at < a->packed.len; at += SITE_PART_BYTES_MAX) {
        use_part(&u, xasprintf(VERSIONS_PARTS "%s/%03zu", digest.text, at / SITE_PART_BYTES_MAX),
            bytes_make(a->packed.data + at, MIN(a->packed.len - at, (size_t)SITE_PART_BYTES_MAX)));
    }
    use_pieces(&u, NULL, &a->site.rest.pieces);
    for (size_t i = 0; i < a->site.n_groups; i++) {
        use_group(&u, &a->site.groups[i]);
    }
    u.r = u.r != 0 ? u.r : put_batch_flush(&u.batch, &a->error);
    put_batch_deinit(&u.batch);
    if (u.r == V3_REFUSED && a->error.cause == DECREE_EPERMISSION_DENIED) {
        err_prefix(&a->error, "only the roles root and " SITE_DEPLOY_ROLE " may write services");
    }
    if (u.r != 0) { /* it is unknown which parts have arrived */
        json_decref(TAKE_PTR(a->stored_parts));
    }
    return u.r;
}

/* ---- unused parts ---- */

/* The new version pushes the oldest version out. */
static size_t count_kept(const struct apply *a)
{
    return MIN(a->versions.n, (size_t)VERSIONS_KEPT - 1);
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
        const struct version_record *version = &a->versions.all[i];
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

/* The bundles of the last version stay for the undo, and for hosts that are reading them. */
static bool is_kept(const struct apply *a, const char *key)
{
    if (is_piece(key)) {
        return false;
    }
    for (size_t i = 0; i < count_kept(a); i++) {
        if (strstr(key, a->versions.all[i].digest) != NULL) {
            return true;
        }
    }
    for (size_t i = 0; i < a->last.n_groups; i++) {
        if (strstr(key, v3_text(a->last.groups[i].current, "bundle")) != NULL) {
            return true;
        }
    }
    return false;
}

int apply_write_parts(struct apply *a, json_t *ret_unused)
{
    json_auto_t *unused = NULL;
    const json_t *value;
    const char *key;
    int r = apply_list_parts(a);

    if (r != 0) {
        return r;
    }
    unused = json_copy(a->stored_parts);
    r = write_parts(a, unused);
    r = r != 0 ? r : keep_pieces_of_versions(a, unused);
    json_object_foreach(r == 0 ? unused : NULL, key, value)
    {
        if (!is_kept(a, key)) {
            json_array_append_new(ret_unused, json_string(key));
        }
    }
    return r;
}
