/* A host that has lost its permissions cannot delete its records. Their lease expires soon anyway,
 * so a failure here needs no message. */
#include "job_forget.h"

#include "job_host.h"
#include "job_rows.h"
#include "selection.h"

static bool has_text(const json_t *list, const json_t *text)
{
    v3_for_each (item, list) {
        if (json_equal(item, text)) {
            return true;
        }
    }
    return false;
}

json_t *job_list_of_hosts(const struct cli *cli, const char *group, const json_t *hosts)
{
    _cleanup_(job_rows_deinit) struct job_rows rows = {0};
    _cleanup_free_ char *prefix = xasprintf("%s.", group);
    json_t *names = json_array();

    (void)job_rows_read(cli, &rows, NULL);
    v3_for_each (row, rows.all) {
        json_t *name = json_object_get(row, "job");
        const bool is_theirs =
            !job_row_is_of_host(row) || has_text(hosts, json_object_get(row, "host"));

        if (is_theirs && !has_text(names, name) &&
            bytes_starts_with(bytes_str(v3_text(row, "job")), bytes_str(prefix))) {
            (void)json_array_append(names, name);
        }
    }
    return names;
}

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
