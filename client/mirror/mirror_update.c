/* The txn asks each region for the keys that have changed since the older mirror's revision, and
 * for the number of all its keys. The known and the changed keys together include each key that the
 * store has. So if there are as many, none has been deleted. A region that the older mirror does
 * not cover is simply read. */
#include "mirror_update.h"

#include "mirror_impl.h"
#include "sync.h"

static bool copy_entry(void *keys, const struct mirror_entry *e)
{
    tree_add(keys,
        (struct tree_entry){
            .key = mirror_key(e), .value = mirror_value(e), .revision = e->mod_revision});
    return true;
}

/* Returns 0 unless a single region of the mirror has the whole range. */
static int64_t revision_of_range(const struct mirror *m, struct bytes start, struct bytes end)
{
    const struct mirror_region *region = mirror_region_of(m, start);

    if (region == NULL || bytes_cmp(end, region->end) > 0) {
        return 0;
    }
    return mirror_revision(m, region->group);
}

json_t *mirror_update_begin(
    struct mirror_update *u, const struct mirror *fresh, const struct mirror *known)
{
    json_t *reads;

    if (mirror_n_regions(fresh) > SYNC_RANGES) {
        return NULL;
    }
    reads = json_array();
    for (size_t i = 0; i < mirror_n_regions(fresh); i++) {
        const struct bytes start = mirror_region_start(fresh, i), end = mirror_region_end(fresh, i);
        const int64_t revision = revision_of_range(known, start, end);

        if (revision != 0) {
            mirror_walk_as(known, true, start, end, copy_entry, &u->keys);
        }
        (void)json_array_append_new(reads,
            json_pack("{s:{s:o, s:o, s:i, s:o}}", "request_range", "key", v3_from_bytes(start),
                "range_end", v3_from_bytes(end), "limit", SYNC_PAGE_KEYS, "min_mod_revision",
                v3_from_int(revision + 1)));
    }
    return json_pack("{s:o}", "success", reads);
}

static const json_t *range_of(const json_t *reply, size_t region)
{
    return json_object_get(
        json_array_get(json_object_get(reply, "responses"), region), "response_range");
}

static void add_changed(struct tree *keys, const json_t *range)
{
    v3_for_each (kv, json_object_get(range, "kvs")) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        tree_add(keys,
            (struct tree_entry){.key = v3_bytes(kv, "key", &key),
                .value = v3_bytes(kv, "value", &value),
                .revision = v3_int(kv, "mod_revision")});
    }
}

static bool is_whole(
    const struct tree *keys, const struct mirror *m, size_t region, const json_t *range)
{
    const size_t n = tree_seek(keys, mirror_region_end(m, region)) -
        tree_seek(keys, mirror_region_start(m, region));

    return range != NULL && !v3_bool(range, "more") && v3_int(range, "count") == (int64_t)n;
}

bool mirror_update_end(struct mirror_update *u, struct mirror *fresh, const json_t *reply)
{
    const size_t n_regions = mirror_n_regions(fresh);
    const int64_t revision = v3_revision(reply);

    for (size_t i = 0; i < n_regions; i++) {
        add_changed(&u->keys, range_of(reply, i));
    }
    (void)tree_sort(&u->keys);
    for (size_t i = 0; i < n_regions; i++) {
        if (revision <= 0 || !is_whole(&u->keys, fresh, i, range_of(reply, i))) {
            return false;
        }
    }
    mirror_load_begin(fresh);
    for (const struct tree_entry *e = u->keys.entries; e < u->keys.entries + u->keys.n; e++) {
        mirror_load_add(fresh, e->key, e->value, e->revision);
    }
    for (size_t i = 0; i < n_regions; i++) {
        if (mirror_region_group(fresh, i) == i) {
            mirror_load_commit(fresh, i, revision);
        }
    }
    return true;
}

void mirror_update_deinit(struct mirror_update *u)
{
    tree_deinit(&u->keys);
    *u = (struct mirror_update){0};
}
