/* On disk: a CRC-32C of the rest, the format's number, both revisions, then each name and bundle.
 */
#include "host_site.h"

#include <errno.h>

#include "codec.h"
#include "crc32c.h"
#include "tree_pack.h"

enum { FORMAT = 1 };

void host_site_deinit(struct host_site *s)
{
    for (size_t i = 0; i < s->n; i++) {
        free(s->groups[i]);
        buf_unref(s->bundles[i]);
    }
    arena_deinit(&s->memory);
    *s = (struct host_site){0};
}

void host_site_share(struct host_site *to, const struct host_site *from)
{
    decree_assert(to->n == 0);
    for (; to->n < from->n; to->n++) {
        to->ids[to->n] = from->ids[to->n];
        to->groups[to->n] = xstrdup(from->groups[to->n]);
        to->bundles[to->n] = from->bundles[to->n] != NULL ? buf_ref(from->bundles[to->n]) : NULL;
    }
}

static struct bytes bundle_of(const struct host_site *s, size_t i)
{
    return s->bundles[i] != NULL ? buf_bytes(s->bundles[i]) : (struct bytes){0};
}

bool host_site_equal(const struct host_site *a, const struct host_site *b)
{
    bool ret = a->n == b->n;

    for (size_t i = 0; ret && i < a->n; i++) {
        ret = strcmp(a->groups[i], b->groups[i]) == 0 && bytes_eq(bundle_of(a, i), bundle_of(b, i));
    }
    return ret;
}

const struct version_proof *host_site_group_proof(const struct host_site *s, const char *group)
{
    int i = group != NULL ? names_find((const char *const *)s->groups, s->n, group) : -1;

    return i >= 0 ? &s->proofs[i] : NULL;
}

const struct version_proof *host_site_proof(
    const struct host_site *s, const struct service *service, const char *host)
{
    const struct version_proof *p = host_site_group_proof(s, service->group);

    return p != NULL && version_proof_names(p, service->name, host) ? p : NULL;
}

int64_t host_site_repaired_at(const struct host_site *s, const struct service *service)
{
    const struct version_proof *p = host_site_group_proof(s, service->group);

    return p != NULL && p->repairs ? p->revision : 0;
}

int64_t host_site_reverted_at(const struct host_site *s, const struct service *service)
{
    const struct version_proof *p = host_site_group_proof(s, service->group);

    return p != NULL && p->is_revert ? p->revision : 0;
}

struct version_place host_site_version_place(
    const struct host_site *s, const struct service *service)
{
    const struct version_proof *p = host_site_group_proof(s, service->group);

    if (p == NULL || p->revision == 0) {
        return (struct version_place){0};
    }
    return (struct version_place){.planned_at = p->plan != 0 ? p->plan : p->revision - 1,
        .reverts_to = p->repairs ? 0 : p->reverts_to,
        .reverts_until = p->reverts_until};
}

bool host_site_had_version(const struct host_site *s, const char *group)
{
    if (names_find((const char *const *)s->groups, s->n, group) < 0) {
        return false;
    }
    for (size_t i = 0; i < s->n; i++) {
        if (s->bundles[i] != NULL) {
            return true;
        }
    }
    return false;
}

int64_t host_site_written_at(const struct host_site *s, int64_t plan)
{
    for (size_t i = 0; i < s->n; i++) {
        if (s->proofs[i].plan == plan) {
            return s->proofs[i].revision;
        }
    }
    return 0;
}

void host_site_encode(const struct host_site *s, struct strbuf *out)
{
    const size_t start = out->len;
    _cleanup_strbuf_ struct strbuf crc = {0};

    enc_u32(out, 0);
    const size_t body = out->len;

    enc_u8(out, FORMAT);
    enc_u64(out, (uint64_t)s->read_revision);
    enc_u64(out, (uint64_t)s->written_revision);
    for (size_t i = 0; i < s->n; i++) {
        enc_bytes(out, bytes_str(s->groups[i]));
        enc_bytes(out, bundle_of(s, i));
    }
    enc_u32(&crc, crc32c(0, out->data + body, out->len - body));
    memcpy(out->data + start, crc.data, crc.len);
}

bool host_site_decode(struct bytes saved, struct host_site *ret)
{
    struct dec d = dec_make(saved);
    uint32_t crc = dec_u32(&d);

    d.bad = d.bad || crc != crc32c(0, d.p, dec_left(&d)) || dec_u8(&d) != FORMAT;
    ret->read_revision = (int64_t)dec_u64(&d);
    ret->written_revision = (int64_t)dec_u64(&d);
    while (!d.bad && dec_left(&d) > 0 && ret->n < SITE_HOST_GROUPS_MAX) {
        struct bytes name = dec_bytes(&d), bundle = dec_bytes(&d);

        d.bad = d.bad || name.len == 0;
        if (!d.bad) {
            ret->groups[ret->n] = xstrndup((const char *)name.data, name.len);
            ret->bundles[ret->n++] = bundle.len > 0 ? buf_copy(bundle) : NULL;
        }
    }
    if (!dec_done(&d)) {
        host_site_deinit(ret);
    }
    return dec_done(&d);
}

int host_site_load(const struct host_site *s, struct config_sources from,
    struct services_config *ret, struct err *reterr)
{
    struct tree files[SITE_HOST_GROUPS_MAX] = {0};
    struct config_text *texts[SITE_HOST_GROUPS_MAX] = {0};
    struct config_bundle bundles[SITE_HOST_GROUPS_MAX] = {0};
    int rc = 0;

    for (size_t i = 0; i < s->n; i++) {
        if (s->bundles[i] != NULL && !tree_unpack_borrowing(&files[i], bundle_of(s, i))) {
            rc = err_set(reterr, -EBADMSG,
                "the services of the group %s have an unknown format: upgrade this host",
                s->groups[i]);
        }
        texts[i] = xcalloc(files[i].n + 1, sizeof(*texts[i]));
        for (size_t j = 0; j < files[i].n; j++) {
            texts[i][j] = (struct config_text){
                (const char *)files[i].entries[j].key.data, files[i].entries[j].value};
        }
        bundles[i] = (struct config_bundle){s->groups[i], texts[i], files[i].n, s->bundles[i]};
    }
    from.host.groups = (const char *const *)s->groups;
    from.bundles = bundles;
    from.host.n_groups = from.n_bundles = s->n;
    if (rc >= 0) {
        rc = services_config_load(&from, ret, reterr);
    }
    for (size_t i = 0; i < s->n; i++) {
        tree_deinit(&files[i]);
        free(texts[i]);
    }
    return rc;
}
