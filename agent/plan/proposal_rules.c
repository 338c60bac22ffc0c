/* A bake may outlast the store's history, so the host reads the present keys. They live as long as
 * the plan, and their revisions show who has written them.
 *
 * A fault of the store is no state of a host. After a denial, the host says that it cannot take
 * part. After an error it tries again, and then fails the plan. Without contact it keeps trying,
 * until its lease tells the command. */
#include "proposal_rules.h"

#include "plan_keys.h"

enum { ERRORS_MAX = 15 }; /* with a second between them, they outlast several elections */

static json_t *proposed_key(struct bytes key)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    strbuf_append_str(&all, PLAN_VALUES);
    strbuf_append_bytes(&all, key);
    return v3_from_bytes(strbuf_bytes(&all));
}

json_t *proposed_values_read(int64_t plan, struct bytes start, struct bytes end)
{
    return json_pack("{s:{s:o, s:o, s:o}}", "request_range", "key", proposed_key(start),
        "range_end", proposed_key(end), "min_mod_revision", v3_from_int(plan));
}

json_t *proposed_secrets_read(int64_t plan, const char *role)
{
    _cleanup_free_ char *start = xasprintf(PLAN_ETCD_SECRETS "%s/", role);
    _cleanup_free_ char *end = xasprintf(PLAN_ETCD_SECRETS "%s0", role);

    return json_pack("{s:{s:o, s:o, s:o}}", "request_range", "key", v3_from_bytes(bytes_str(start)),
        "range_end", v3_from_bytes(bytes_str(end)), "min_mod_revision", v3_from_int(plan));
}

struct bytes proposed_value_key(struct bytes key)
{
    if (bytes_starts_with(key, BYTES_LITERAL(PLAN_ETCD_SECRETS))) {
        return bytes_skip(key, bytes_find(key, BYTES_LITERAL("/"), strlen(PLAN_ETCD_SECRETS)));
    }
    return bytes_skip(key, MIN(key.len, strlen(PLAN_VALUES)));
}

enum proposed_origin proposed_value_origin(int64_t plan, const json_t *kv)
{
    if (v3_int(kv, "create_revision") > plan) {
        return PROPOSED_BY_STRANGER;
    }
    return v3_int(kv, "mod_revision") == plan ? PROPOSED_BY_PLAN : PROPOSED_AND_CHANGED;
}

enum read_remedy read_remedy_for(enum read_failure failure, unsigned *n_errors)
{
    if (failure == READ_DENIED) {
        return READ_AS_BROKEN_HOST;
    }
    if (failure == READ_NO_CONTACT) {
        return READ_AGAIN;
    }
    return ++*n_errors < ERRORS_MAX ? READ_AGAIN : READ_FAILS_PLAN;
}
