/* The first page travels as JSON, so a denial comes with the member's advice. Further pages travel
 * as gRPC, which is much cheaper to read. */
#include "key_pages.h"

int key_pages_next(struct key_pages *p, json_t **ret_kvs, struct err *reterr)
{
    const bool is_first = p->n_pages++ == 0;
    const bool is_long = !is_first && (p->keys_only || p->has_small_values);
    json_t *request =
        v3_keys(is_first ? bytes_str(p->start) : strbuf_bytes(&p->next), bytes_str(p->end));
    json_auto_t *reply = NULL;
    json_t *kvs;
    int r;

    (void)json_object_update_new(request,
        json_pack("{s:i, s:b, s:b}", "limit", is_long ? KEY_PAGE_SMALL_KEYS : KEY_PAGE_KEYS,
            "serializable", p->is_serializable, "keys_only", p->keys_only));
    rpc_prefer_grpc(p->rpc, !is_first);
    r = rpc_call(p->rpc, V3_READ, "/kv/range", request, &reply, reterr);
    rpc_prefer_grpc(p->rpc, false);

    kvs = json_object_get(reply, "kvs");
    p->revision = is_first ? v3_revision(reply) : p->revision;
    p->is_done = !v3_bool(reply, "more") || json_array_size(kvs) == 0;
    strbuf_clear(&p->next);
    (void)v3_append_bytes(json_array_get(kvs, json_array_size(kvs) - 1), "key", &p->next);
    strbuf_append_char(&p->next, '\0');
    *ret_kvs = json_incref(kvs);
    return r;
}

void key_pages_deinit(struct key_pages *p)
{
    strbuf_deinit(&p->next);
}

char *key_behind(const json_t *kv, const char *prefix)
{
    _cleanup_free_ char *key = NULL;
    const size_t len = v3_bytes(kv, "key", &key).len;

    return xstrdup(len > strlen(prefix) ? key + strlen(prefix) : "");
}
