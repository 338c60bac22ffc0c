#include "replaced_values.h"

#include <errno.h>

#include "etcd_seal.h"
#include "seal.h"
#include "site.h"
#include "tree_pack.h"
#include "version_keys.h"

enum { REQUEST_BYTES = 256 * 1024 }; /* a larger value has a request of its own */

int replaced_values_seal(
    struct rpc *rpc, const struct tree *values, struct strbuf *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    _cleanup_free_ char *memory = NULL;
    _cleanup_tree_ struct tree all = {0};
    const int r = rpc_is_etcd(rpc)
        ? etcd_seal_key(rpc, &reply, reterr)
        : rpc_call(rpc, V3_HARMLESS, REPLACED_KEY_PATH, json_object(), &reply, reterr);
    const struct bytes public_key = v3_bytes(reply, "public_key", &memory);

    if (r != 0) {
        return r;
    }
    for (const struct tree_entry *e = values->entries; e < values->entries + values->n; e++) {
        _cleanup_strbuf_ struct strbuf message = {0}, sealed = {0};

        strbuf_append_bytes(&message, e->key);
        strbuf_append_char(&message, '\0');
        strbuf_append_bytes(&message, e->value);
        if (!seal_close(public_key, strbuf_bytes(&message), &sealed)) {
            return err_set(reterr, -EINVAL, "the member has sent no usable key for old secrets");
        }
        tree_add(&all, (struct tree_entry){.key = e->key, .value = strbuf_bytes(&sealed)});
    }
    (void)tree_sort(&all);
    tree_pack(&all, ret);
    return 0;
}

int replaced_values_upload(
    struct put_batch batch, int64_t number, struct strbuf *sealed, struct err *reterr)
{
    const struct digest_id name = site_digest(strbuf_bytes(sealed));
    _cleanup_free_ char *head = version_key(VERSIONS_REPLACED, number);
    _cleanup_tree_ struct tree parts = {0};

    for (size_t at = 0; at < sealed->len; at += SITE_PART_BYTES_MAX) {
        _cleanup_free_ char *key = xasprintf("%s/%s/%03zu", head, name.text, parts.n);
        const size_t len = MIN(sealed->len - at, (size_t)SITE_PART_BYTES_MAX);

        tree_add(&parts,
            (struct tree_entry){
                .key = bytes_str(key), .value = bytes_make(sealed->data + at, len)});
    }
    strbuf_clear(sealed);
    strbuf_append_str(sealed, name.text);
    return put_batch_send(batch, &parts, reterr);
}

json_t *replaced_values_request(const struct version_record *record)
{
    _cleanup_free_ char *key = version_key(VERSIONS_REPLACED, record->number);
    _cleanup_free_ char *end = xasprintf("%s%c", key, '/' + 1);

    return v3_keys(bytes_str(key), bytes_str(end));
}

/* A rival apply with the same number may have left parts under another name. */
static bool unpack(const struct version_record *record, const json_t *kvs, struct tree *ret)
{
    const json_t *head = json_array_get(kvs, 0);
    _cleanup_free_ char *memory = NULL, *key = version_key(VERSIONS_REPLACED, record->number);
    const struct bytes value = v3_bytes(head, "value", &memory);
    _cleanup_free_ char *prefix = NULL;
    _cleanup_strbuf_ struct strbuf joined = {0};

    if (v3_int(head, "mod_revision") != record->revision || value.len == 0) {
        return false;
    }
    prefix = xasprintf("%s/%.*s/", key, (int)value.len, (const char *)value.data);
    v3_for_each (kv, kvs) {
        _cleanup_free_ char *key_memory = NULL, *part_memory = NULL;

        if (bytes_starts_with(v3_bytes(kv, "key", &key_memory), bytes_str(prefix))) {
            strbuf_append_bytes(&joined, v3_bytes(kv, "value", &part_memory));
        }
    }
    if (joined.len == 0) {
        return tree_unpack(ret, value);
    }
    return bytes_is(value, site_digest(strbuf_bytes(&joined)).text) &&
        tree_unpack(ret, strbuf_bytes(&joined));
}

json_t *replaced_values_take_sealed(
    const struct version_record *record, const json_t *reply, struct tree *ret)
{
    json_t *requests = json_array(), *list = NULL;
    _cleanup_tree_ struct tree all = {0};
    size_t bytes = 0;

    if (!unpack(record, json_object_get(reply, "kvs"), &all)) {
        return requests;
    }
    for (const struct tree_entry *e = all.entries; e < all.entries + all.n; e++) {
        bytes += e->value.len;
        if (json_array_size(list) % VERSIONS_UNSEAL_MAX == 0 || bytes > REQUEST_BYTES) {
            list = json_array();
            bytes = e->value.len;
            json_array_append_new(requests, json_pack("{s:o}", "sealed", list));
        }
        json_array_append_new(list, v3_from_bytes(e->value));
        tree_add(ret, (struct tree_entry){.key = e->key});
    }
    (void)tree_sort(ret);
    return requests;
}

void replaced_values_take_opened(const json_t *reply, struct tree *ret)
{
    v3_for_each (item, json_object_get(reply, "opened")) {
        json_auto_t *field = json_pack("{s:O}", "message", item);
        _cleanup_free_ char *memory = NULL;
        struct bytes message = v3_bytes(field, "message", &memory);
        const struct bytes key = bytes_cut(&message, '\0');

        tree_add(ret, (struct tree_entry){.key = key, .value = message});
    }
    (void)tree_sort(ret);
}
