/* A site is older if any group has a lower serial than on the host. The cause does not matter: a
 * restore, a disk snapshot, or force-new-cluster.
 *
 * Commands before 0.5.0 write no serials. For their versions, only the mark of a restore tells that
 * the store has gone back. */
#include "older_store.h"

static int index_of(const struct host_site *site, const char *group)
{
    return names_find((const char *const *)site->groups, site->n, group);
}

/* ---- the verdict ---- */

static bool has_lower_serial(const struct host_site *own, const struct site_result *read)
{
    for (size_t i = 0; i < read->site.n; i++) {
        const int at = index_of(own, read->site.groups[i]);

        if (at >= 0 && !read->lacks_serial[i] &&
            site_serial_is_older(read->site.serials[i], own->serials[at])) {
            return true;
        }
    }
    return false;
}

static bool has_same_groups(const struct host_site *own, const struct host_site *read)
{
    for (size_t i = 0; i < read->n; i++) {
        if (index_of(own, read->groups[i]) < 0) {
            return false;
        }
    }
    return own->n == read->n;
}

static bool is_older_by_mark(
    struct older_store last, const struct host_site *own, const struct site_result *read)
{
    if (read->site.written_revision >= MIN(own->written_revision, read->restored_revision)) {
        return false;
    }
    if (last.held_serial != 0 || own->read_revision < read->restored_revision) {
        return true;
    }
    /* A host that leaves a group after the restore may get an older version, and rightly so. */
    return has_same_groups(own, &read->site);
}

struct older_store older_store_judge(
    struct older_store last, const struct host_site *own, const struct site_result *read)
{
    struct older_store verdict = {.held_serial = 1};
    const bool is_older = has_lower_serial(own, read) || is_older_by_mark(last, own, read);

    if (!is_older) {
        return (struct older_store){0};
    }
    for (size_t i = 0; i < own->n; i++) {
        verdict.held_serial = MAX(verdict.held_serial, own->serials[i].number);
    }
    return verdict;
}

void older_store_keep_site(const struct host_site *own, struct host_site *read)
{
    for (size_t i = 0; i < read->n; i++) {
        const int at = index_of(own, read->groups[i]);
        struct version_proof *proof = &read->proofs[i];

        *proof = (struct version_proof){.revision = proof->revision, .plan = proof->plan};
        if (at < 0) {
            continue;
        }
        (void)buf_unref(read->bundles[i]);
        read->bundles[i] = own->bundles[at] != NULL ? buf_ref(own->bundles[at]) : NULL;
        read->ids[i] = own->ids[at];
        read->serials[i] = own->serials[at];
    }
    /* After a disk snapshot, the store gives the higher revisions to other writes. */
    read->written_revision = MIN(own->written_revision, read->read_revision);
}

/* A host without services needs the notices of the store's groups, or it would never read again. */
void older_store_keep_groups(const struct host_site *own, struct host_site *read)
{
    struct host_site kept = {.read_revision = read->read_revision};
    bool has_services = false;

    for (size_t i = 0; i < read->n; i++) {
        read->bundles[i] = buf_unref(read->bundles[i]);
        read->serials[i] = (struct site_serial){0};
    }
    older_store_keep_site(own, read);
    for (size_t i = 0; i < own->n; i++) {
        has_services = has_services || own->bundles[i] != NULL;
    }
    if (has_services && !host_site_equal(own, read)) {
        host_site_share(&kept, own);
        host_site_deinit(read);
        *read = kept;
        older_store_keep_site(own, read);
    }
}

/* ---- on disk ---- */

void older_store_encode(struct older_store verdict, const struct host_site *own, struct strbuf *out)
{
    json_t *groups = json_object(), *json = json_pack("{s:o}", "groups", groups);
    _cleanup_free_ char *text = NULL;

    for (size_t i = 0; i < own->n; i++) {
        (void)json_object_set_new(groups, own->groups[i], site_serial_json(own->serials[i]));
    }
    field_set_count(json, "held_serial", verdict.held_serial);
    text = json_take_text(json);
    strbuf_printf(out, "%s\n", text);
}

struct older_store older_store_decode(struct bytes saved, struct host_site *own)
{
    json_auto_t *json = json_of_text(saved);
    const json_t *groups = json_object_get(json, "groups");

    for (size_t i = 0; i < own->n; i++) {
        own->serials[i] = site_serial_read(json_object_get(groups, own->groups[i]));
    }
    return (struct older_store){.held_serial = field_count(json, "held_serial")};
}
