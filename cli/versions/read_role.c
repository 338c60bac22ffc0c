/* A key belongs here only if no writer puts a value, a file or a digest of a secret into it.
 * tests/integration/apply/team/readers.py reads each of them at each revision. */
#include "read_role.h"

#include "catalog_keys.h"
#include "cluster_keys.h"
#include "fleet_keys.h"
#include "grant.h"
#include "job_record.h"
#include "lock.h"
#include "plan_keys.h"
#include "public_twins.h"
#include "secret_keys.h"

int read_role_ensure(struct rpc *rpc, struct err *reterr)
{
    static const char *const prefixes[] = {FLEET_ALIVE, FLEET_BACKUPS, CATALOG_KEYS, FLEET_DENIED,
        FLEET_HOSTS, JOB_KEYS, LOCK_GROUPS, SITE_HISTORY, SITE_HOSTS};
    static const char *const keys[] = {CLUSTER_NAME_KEY, PLAN_OPEN, SECRET_MARKS, SITE_FREEZE};
    _cleanup_grant_ struct grant g = {.rpc = rpc};

    grant_role(&g, SITE_READ_ROLE);
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        grant_allow(&g, "READ", GRANT_PREFIX, prefixes[i], "");
    }
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        grant_allow(&g, "READ", GRANT_KEY, keys[i], "");
    }
    return g.outcome != 0 ? grant_outcome(&g, reterr) : public_twins_complete(rpc, reterr);
}

/* etcd shows a role to its users. Decree's store does so too, but would note the refusal for any
 * other user in its audit log. */
static bool has_role(struct rpc *rpc)
{
    json_auto_t *overview = NULL, *history = grant_keys(GRANT_PREFIX, SITE_HISTORY, "");

    if (rpc_call(rpc, V3_READ, V3_OVERVIEW, json_object(), &overview, NULL) != 0) {
        return rpc_call(rpc, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", SITE_READ_ROLE),
                   NULL, NULL) == 0;
    }
    v3_for_each (permission, json_object_get(overview, "rights")) {
        if (json_equal(json_object_get(permission, "key"), json_object_get(history, "key"))) {
            return true;
        }
    }
    return false;
}

void read_role_explain_denial(struct rpc *rpc)
{
    if (rpc != NULL && has_role(rpc)) {
        (void)fputs("decree: the role " SITE_READ_ROLE
                    " only looks. Files, plans and changes of the "
                    "site need the role " SITE_DEPLOY_ROLE ",\nother keys need a role with a "
                    "permission for them, and all else needs the role root\n",
            stderr);
    }
}
