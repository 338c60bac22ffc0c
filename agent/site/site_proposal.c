/* Any writer of keys may open a plan. So the plan itself only names a lease, and the proposed
 * bundles lie among the guarded keys of their groups. */
#include "site_proposal.h"

#include <inttypes.h>

#include "plan_keys.h"
#include "replace.h"
#include "scope.h"
#include "site_read.h"
#include "tree_pack.h"

enum part { PART_BUNDLE, PART_VALUES, PART_READER, PARTS };

json_t *site_proposal_request(const struct host_site *present, int64_t lease)
{
    static const char *const names[PARTS] = {
        SITE_PROPOSED_BUNDLE, SITE_PROPOSED_VALUES, SITE_PROPOSED_READER};
    json_t *reads = json_array();

    for (size_t i = 0; i < PARTS * present->n; i++) {
        json_array_append_new(reads,
            site_bundle_operation(xasprintf(SITE_GROUPS "%s" SITE_PROPOSED "%s%" PRId64,
                present->groups[i / PARTS], names[i % PARTS], lease)));
    }
    return json_pack("{s:o}", "success", reads);
}

void site_proposal_take(const struct host_site *present, const json_t *reply, struct host_site *ret,
    struct tree *ret_supplied)
{
    for (size_t i = 0; i < present->n; i++) {
        _cleanup_free_ char *memory = NULL;

        ret->groups[i] = xstrdup(present->groups[i]);
        ret->bundles[i] = site_bundle_result(reply, PARTS * i + PART_BUNDLE);
        if (ret->bundles[i] == NULL && present->bundles[i] != NULL) {
            ret->bundles[i] = buf_ref(present->bundles[i]);
        }
        (void)tree_unpack(ret_supplied,
            v3_bytes(site_get_result(reply, PARTS * i + PART_VALUES), "value", &memory));
    }
    ret->n = present->n;
}

json_t *site_proposal_reader(const struct host_site *present, const json_t *reply)
{
    json_t *ret = NULL;

    for (size_t i = 0; i < present->n && ret == NULL; i++) {
        _cleanup_free_ char *memory = NULL;
        struct bytes text =
            v3_bytes(site_get_result(reply, PARTS * i + PART_READER), "value", &memory);

        ret = json_loadb((const char *)text.data, text.len, 0, NULL);
    }
    return ret;
}

bool site_proposal_supplies(const struct tree *supplied, const char *host, const char *scope)
{
    const struct bytes mark = BYTES_LITERAL(SITE_SUPPLIED_SCOPE);

    for (size_t i = 0; i < supplied->n && bytes_starts_with(supplied->entries[i].key, mark); i++) {
        _cleanup_free_ char *filled = text_replace(
            (const char *)supplied->entries[i].key.data + mark.len, SERVICE_HOST_NAME, host);

        if (scope_covers(bytes_str(filled), bytes_str(scope))) {
            return true;
        }
    }
    return false;
}

static bool add_entry(void *tree, const struct mirror_entry *e)
{
    tree_add(tree, (struct tree_entry){.key = mirror_key(e), .value = mirror_value(e)});
    return true;
}

struct mirror *site_proposal_merge(struct tree *supplied, const struct mirror *read,
    const char *host, struct service *const *services, size_t n)
{
    _cleanup_free_ char *own_key = xasprintf(SITE_HOST_VALUES "%s" SITE_SUPPLIED_OWN, host);
    const struct mirror_entry *own = mirror_get(read, bytes_str(own_key));
    struct mirror *m = mirror_new(NULL, NULL);

    if (own != NULL) {
        (void)tree_unpack(supplied, mirror_value(own));
    }
    for (size_t i = 0; i < mirror_n_regions(read); i++) {
        mirror_walk(
            read, mirror_region_start(read, i), mirror_region_end(read, i), add_entry, supplied);
    }
    (void)tree_sort(supplied);
    for (size_t i = 0; i < n; i++) {
        (void)mirror_add_service(m, services[i]->n_scopes, services[i]->scopes);
    }
    mirror_build(m);
    mirror_load_begin(m);
    for (size_t i = 0; i < supplied->n; i++) {
        mirror_load_add(m, supplied->entries[i].key, supplied->entries[i].value, 1);
    }
    for (size_t i = 0; i < mirror_n_regions(m); i++) {
        mirror_load_commit(m, i, 1);
    }
    return m;
}
