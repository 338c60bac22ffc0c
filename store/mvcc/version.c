/* Allocation of versions: [struct version_lease] struct version, key, value. */
#include "version.h"

static size_t struct_size(size_t key_len, size_t value_len)
{
    decree_assert(key_len < 1 << 24 && value_len <= UINT32_MAX);
    return MAX(sizeof(struct version), offsetof(struct version, bytes) + key_len + value_len);
}

struct version *version_new(struct bytes key, struct bytes value, struct buf *shared, int64_t lease,
    enum mvcc_action action)
{
    bool is_large = value.len >= SHARED_VALUE_BYTES;
    size_t front = lease != 0 ? sizeof(struct version_lease) : 0;
    uint8_t *p = xmalloc(front + struct_size(key.len, is_large ? sizeof(struct buf *) : value.len));
    struct version *v = (struct version *)(void *)(p + front);

    decree_assert(key.len < 1 << 24 && value.len <= UINT32_MAX);
    *v = (struct version){
        .value_len = (uint32_t)value.len,
        .key_len = (uint32_t)key.len & 0xffffff,
        .action = (unsigned)action & 0xf,
        .leased = lease != 0,
    };
    memcpy(v->bytes, key.data, key.len);
    if (is_large) {
        shared = shared != NULL ? buf_ref(shared) : buf_copy(value);
        memcpy(v->bytes + key.len, &shared, sizeof(struct buf *));
    } else if (value.len != 0) {
        memcpy(v->bytes + key.len, value.data, value.len);
    }
    if (lease != 0) {
        *version_lease(v) = (struct version_lease){.id = lease};
    }
    return v;
}

void version_free(struct version *v)
{
    if (v == NULL) {
        return;
    }
    buf_unref(version_shared(v));
    if (v->leased) {
        decree_assert(version_lease(v)->id != 0);
        free(version_lease(v));
    } else {
        free(v);
    }
}

size_t version_size(const struct version *v)
{
    size_t size = v->leased * sizeof(struct version_lease) + struct_size(v->key_len, v->value_len);

    decree_assert(size > version_bytes(v));
    /* All members must count alike, whatever their release and their malloc. */
    return (size + 8 + 15) / 16 * 16;
}

struct kv version_kv(const struct version *v)
{
    decree_assert(v->create <= v->mod);
    return (struct kv){
        .key = version_key(v),
        .value = version_value(v),
        .shared = version_shared(v),
        .create_revision = v->create,
        .mod_revision = v->mod,
        .version = v->version,
        .lease = version_lease_id(v),
    };
}
