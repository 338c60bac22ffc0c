/* Both stores answer the same calls, and Decree's store reports a version of etcd. So the roles
 * tell the kind where they can, and else a call that only Decree's store has. That call comes last,
 * since a proxy for gRPC may hide it. */
#include "store_kind.h"

#include "site_keys.h"

struct store_questions store_kind_ask(struct rpc_batch *b)
{
    const size_t status = rpc_batch_add(b, "/auth/status", json_object());
    const size_t roles = rpc_batch_add(b, "/auth/role/list", json_object());
    /* A deployer may not list the roles, but may read this one. */
    const size_t guard =
        rpc_batch_add(b, "/auth/role/get", json_pack("{s:s}", "role", SITE_GUARD_ROLE));

    return (struct store_questions){status, roles, guard};
}

static bool lists_role(const struct rpc_item *roles, const char *name)
{
    v3_for_each (role, json_object_get(roles->reply, "roles")) {
        if (json_is_string(role) && strcmp(json_string_value(role), name) == 0) {
            return true;
        }
    }
    return false;
}

/* etcd 3.4 lacks the call, and 3.5 and 3.6 serve it only to root. */
static bool may_be_refused_by_etcd(const struct rpc_item *status)
{
    return status->error.cause == DECREE_EUNIMPLEMENTED ||
        status->error.cause == DECREE_EPERMISSION_DENIED;
}

/* Later releases of etcd give any user the status, so only a sign of Decree's store counts. */
static int tell_etcd(struct rpc *rpc, const struct rpc_batch *b, struct store_questions q,
    bool *ret, struct err *reterr)
{
    const struct rpc_item *status = &b->items[q.status], *roles = &b->items[q.roles];
    _cleanup_err_ struct err e = {0};
    int r;

    if (b->items[q.guard].reply != NULL) {
        return 0;
    }
    if (rpc_is_etcd(rpc) || lists_role(roles, SITE_ETCD_ROLE)) {
        *ret = true;
        return 0;
    }
    if (status->reply == NULL &&
        (!may_be_refused_by_etcd(status) || roles->error.cause == DECREE_EUNIMPLEMENTED)) {
        return err_copy(reterr, &status->error);
    }
    r = rpc_call(rpc, V3_READ, "/auth/ca", json_object(), NULL, &e);
    if (r == 0 || e.cause == DECREE_ENO_CA) {
        return 0;
    }
    *ret = r == V3_REFUSED || e.cause == DECREE_EUNIMPLEMENTED;
    return *ret ? 0 : err_copy(reterr, &e);
}

/* On etcd 3.4, root sees no difference, except in the error of a login without a name. */
static int probe_auth(struct rpc *rpc, bool *ret, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    const int r = rpc_call(rpc, V3_READ, "/auth/authenticate", json_object(), NULL, &e);

    *ret = e.cause == DECREE_EAUTH_FAILED;
    return r == 0 || *ret || e.cause == DECREE_EAUTH_NOT_ENABLED ? 0 : err_copy(reterr, &e);
}

int store_kind_take(struct rpc *rpc, const struct rpc_batch *b, struct store_questions q,
    struct store_kind *ret, struct err *reterr)
{
    const struct rpc_item *status = &b->items[q.status], *roles = &b->items[q.roles];
    int r;

    *ret = (struct store_kind){.has_auth = v3_bool(status->reply, "enabled"),
        .is_root = roles->reply != NULL,
        .has_etcd_role = lists_role(roles, SITE_ETCD_ROLE)};
    r = tell_etcd(rpc, b, q, &ret->is_etcd, reterr);
    if (r != 0) {
        return r;
    }
    if (!ret->is_etcd) {
        return status->reply != NULL ? 0 : err_copy(reterr, &status->error);
    }
    rpc_set_etcd(rpc);
    if (ret->has_etcd_role) {
        rpc_guard_token(rpc);
    }
    if (roles->error.cause == DECREE_EPERMISSION_DENIED) {
        ret->has_auth = true;
        return 0;
    }
    if (roles->reply == NULL) {
        return err_copy(reterr, &roles->error);
    }
    return status->reply != NULL ? 0 : probe_auth(rpc, &ret->has_auth, reterr);
}

int store_kind_read(struct rpc *rpc, struct store_kind *ret, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    const struct store_questions q = store_kind_ask(&b);
    const int r = rpc_batch_run(&b, rpc, reterr);

    *ret = (struct store_kind){0};
    if (r != 0) {
        return r;
    }
    return store_kind_take(rpc, &b, q, ret, reterr);
}

int store_kind_check_etcd(struct store_kind kind, struct err *reterr)
{
    if (!kind.has_auth) {
        return err_set(reterr, V3_REFUSED,
            "this etcd has no authentication, and services run commands as root. Run decree auth "
            "enable, and then decree site enable");
    }
    if (!kind.is_root) {
        return err_set(reterr, V3_REFUSED,
            "on etcd, only users with the role root may change a site, since etcd cannot limit a "
            "deployer. Log in as such a user, or let root run: decree user grant-role USER root");
    }
    return 0;
}

int store_kind_check_etcd_site(struct store_kind kind, struct err *reterr)
{
    const int r = store_kind_check_etcd(kind, reterr);

    if (r != 0 || kind.has_etcd_role) {
        return r;
    }
    return err_set(reterr, V3_REFUSED,
        "this store is etcd, which cannot guard the services of a site by itself. To keep a site "
        "here, run: decree site enable");
}
