/* A host that has lost its permissions cannot delete its records. Their lease expires soon anyway,
 * so a failure here needs no message. */
#include "job_forget.h"

#include "job_host.h"
#include "selection.h"

void job_forget_host(struct rpc *rpc, const char *group, const char *host)
{
    _cleanup_free_ char *prefix =
        group != NULL ? xasprintf(JOB_KEYS "%s.", group) : xstrdup(JOB_KEYS);
    json_t *range = selection_keys((struct selection){prefix, true});
    json_auto_t *reply = NULL;

    (void)json_object_set_new(range, "keys_only", json_true());
    (void)rpc_call(rpc, V3_READ, "/kv/range", range, &reply, NULL);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *memory = NULL;
        struct bytes rest, key = v3_bytes(kv, "key", &memory);

        (void)job_key_split(key, &rest);
        if (host[0] != '\0' && bytes_is(job_host_of_key(rest), host)) {
            (void)rpc_call(
                rpc, V3_WRITE, "/kv/deleterange", v3_keys(key, BYTES_LITERAL("")), NULL, NULL);
        }
    }
}
