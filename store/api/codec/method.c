/* The methods, and how a request finds its method. */
#include "method.h"

#include "election.pb-c.h"
#include "health.pb-c.h"
#include "journal.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"
#include "site.pb-c.h"
#include "trust.pb-c.h"

#define PATHS(svc, rpc) .service = svc, .name = rpc, .grpc_path = "/" svc "/" rpc
#define TYPES(type) .request = &type##_request__descriptor, .response = &type##_response__descriptor
#define ETCD(svc, rpc, path, type)                                                                 \
    PATHS("etcdserverpb." svc, rpc), .json_path = path, TYPES(etcdserverpb__##type)
#define TRUST(rpc, path, method_kind, call, req)                                                   \
    PATHS("decreepb.Trust", rpc), .json_path = path, .kind = METHOD_##method_kind,                 \
                                  .trust = TRUST_CALL_##call,                                      \
                                  .request = &decreepb__##req##__descriptor,                       \
                                  .response = &decreepb__trust_response__descriptor
#define LOCK(verb, type) .kind = METHOD_LOCK, .lock = LOCK_##verb, TYPES(type)

/* Frequent methods first: a lookup compares the paths in this order. */
const struct method methods[METHOD_COUNT] = {
    {ETCD("KV", "Range", "/kv/range", range), .call = STORE_RANGE},
    {ETCD("KV", "Put", "/kv/put", put), .call = STORE_PUT, .takes_values = true},
    {ETCD("KV", "Txn", "/kv/txn", txn), .call = STORE_TXN, .takes_values = true},
    {ETCD("KV", "DeleteRange", "/kv/deleterange", delete_range), .call = STORE_DELETE},
    {ETCD("KV", "Compact", "/kv/compaction", compaction), .call = STORE_COMPACT},
    {ETCD("Watch", "Watch", "/watch", watch), .kind = METHOD_WATCH},
    {ETCD("Lease", "LeaseGrant", "/lease/grant", lease_grant), .call = STORE_LEASE_GRANT},
    {ETCD("Lease", "LeaseRevoke", "/lease/revoke", lease_revoke), .json_alias = "/kv/lease/revoke",
        .call = STORE_LEASE_REVOKE},
    {ETCD("Lease", "LeaseKeepAlive", "/lease/keepalive", lease_keep_alive),
        .kind = METHOD_KEEPALIVE, .call = STORE_LEASE_KEEPALIVE},
    {ETCD("Lease", "LeaseTimeToLive", "/lease/timetolive", lease_time_to_live),
        .json_alias = "/kv/lease/timetolive", .call = STORE_LEASE_TTL},
    {ETCD("Lease", "LeaseLeases", "/lease/leases", lease_leases), .json_alias = "/kv/lease/leases",
        .call = STORE_LEASE_LIST},
    {ETCD("Cluster", "MemberList", "/cluster/member/list", member_list), .call = STORE_MEMBER_LIST},
    {ETCD("Cluster", "MemberAdd", "/cluster/member/add", member_add), .call = STORE_MEMBER_ADD},
    {ETCD("Cluster", "MemberRemove", "/cluster/member/remove", member_remove),
        .call = STORE_MEMBER_REMOVE},
    {ETCD("Cluster", "MemberUpdate", "/cluster/member/update", member_update),
        .call = STORE_MEMBER_UPDATE},
    {ETCD("Cluster", "MemberPromote", "/cluster/member/promote", member_promote),
        .call = STORE_MEMBER_PROMOTE},
    {ETCD("Maintenance", "MoveLeader", "/maintenance/transfer-leadership", move_leader),
        .call = STORE_MOVE_LEADER},
    {ETCD("Maintenance", "Status", "/maintenance/status", status), .call = STORE_STATUS},
    {ETCD("Maintenance", "Alarm", "/maintenance/alarm", alarm), .call = STORE_ALARM},
    {ETCD("Maintenance", "Defragment", "/maintenance/defragment", defragment),
        .call = STORE_DEFRAGMENT},
    {ETCD("Maintenance", "Hash", "/maintenance/hash", hash), .call = STORE_HASH},
    {PATHS("etcdserverpb.Maintenance", "HashKV"), .json_path = "/maintenance/hashkv",
        .request = &etcdserverpb__hash_kvrequest__descriptor,
        .response = &etcdserverpb__hash_kvresponse__descriptor, .call = STORE_HASH_KV},
    {ETCD("Maintenance", "Snapshot", "/maintenance/snapshot", snapshot), .kind = METHOD_SNAPSHOT},
    {ETCD("Auth", "AuthEnable", "/auth/enable", auth_enable), .call = STORE_AUTH},
    {ETCD("Auth", "AuthDisable", "/auth/disable", auth_disable), .call = STORE_AUTH},
    {ETCD("Auth", "AuthStatus", "/auth/status", auth_status), .call = STORE_AUTH_STATUS},
    {ETCD("Auth", "Authenticate", "/auth/authenticate", authenticate), .kind = METHOD_PASSWORD,
        .call = STORE_AUTH_STATUS},
    {ETCD("Auth", "UserAdd", "/auth/user/add", auth_user_add), .kind = METHOD_PASSWORD,
        .call = STORE_AUTH},
    {ETCD("Auth", "UserGet", "/auth/user/get", auth_user_get), .call = STORE_USER_GET},
    {ETCD("Auth", "UserList", "/auth/user/list", auth_user_list), .call = STORE_USER_LIST},
    {ETCD("Auth", "UserDelete", "/auth/user/delete", auth_user_delete), .call = STORE_AUTH},
    {ETCD("Auth", "UserChangePassword", "/auth/user/changepw", auth_user_change_password),
        .kind = METHOD_PASSWORD, .call = STORE_AUTH},
    {ETCD("Auth", "UserGrantRole", "/auth/user/grant", auth_user_grant_role), .call = STORE_AUTH},
    {ETCD("Auth", "UserRevokeRole", "/auth/user/revoke", auth_user_revoke_role),
        .call = STORE_AUTH},
    {ETCD("Auth", "RoleAdd", "/auth/role/add", auth_role_add), .call = STORE_AUTH},
    {ETCD("Auth", "RoleGet", "/auth/role/get", auth_role_get), .call = STORE_ROLE_GET},
    {ETCD("Auth", "RoleList", "/auth/role/list", auth_role_list), .call = STORE_ROLE_LIST},
    {ETCD("Auth", "RoleDelete", "/auth/role/delete", auth_role_delete), .call = STORE_AUTH},
    {ETCD("Auth", "RoleGrantPermission", "/auth/role/grant", auth_role_grant_permission),
        .call = STORE_AUTH},
    {ETCD("Auth", "RoleRevokePermission", "/auth/role/revoke", auth_role_revoke_permission),
        .call = STORE_AUTH},
    {TRUST("Authority", "/auth/ca", JOIN, AUTHORITY, trust_request)},
    {TRUST("Certify", "/auth/certify", JOIN, CERTIFY, certify_request)},
    {TRUST("Member", "/auth/member", TRUST, MEMBER, trust_request)},
    {TRUST("Rotate", "/auth/ca/rotate", TRUST, ROTATE, rotate_request)},
    {TRUST("TokenAdd", "/auth/token/add", TRUST, TOKEN_ADD, join_token)},
    {TRUST("TokenList", "/auth/token/list", TRUST, TOKEN_LIST, trust_request)},
    {TRUST("TokenRevoke", "/auth/token/revoke", TRUST, TOKEN_REVOKE, join_token)},
    {PATHS("decreepb.Journal", "Log"), .json_path = "/journal/log", .kind = METHOD_JOURNAL,
        .request = &decreepb__log_request__descriptor,
        .response = &decreepb__journal_response__descriptor},
    {PATHS("decreepb.Journal", "Audit"), .json_path = "/journal/audit", .kind = METHOD_AUDIT,
        .request = &decreepb__audit_request__descriptor,
        .response = &decreepb__journal_response__descriptor},
    {PATHS("grpc.health.v1.Health", "Check"), .kind = METHOD_HEALTH,
        TYPES(grpc__health__v1__health_check)},
    {PATHS("v3lockpb.Lock", "Lock"), .json_path = "/lock/lock", LOCK(LOCK, v3lockpb__lock)},
    {PATHS("v3lockpb.Lock", "Unlock"), .json_path = "/lock/unlock", LOCK(UNLOCK, v3lockpb__unlock)},
    {PATHS("v3electionpb.Election", "Campaign"), .json_path = "/election/campaign",
        LOCK(CAMPAIGN, v3electionpb__campaign), .takes_values = true},
    {PATHS("v3electionpb.Election", "Proclaim"), .json_path = "/election/proclaim",
        LOCK(PROCLAIM, v3electionpb__proclaim), .takes_values = true},
    {PATHS("v3electionpb.Election", "Leader"), .json_path = "/election/leader",
        LOCK(LEADER, v3electionpb__leader)},
    {PATHS("v3electionpb.Election", "Observe"), .json_path = "/election/observe",
        LOCK(OBSERVE, v3electionpb__leader)},
    {PATHS("v3electionpb.Election", "Resign"), .json_path = "/election/resign",
        LOCK(RESIGN, v3electionpb__resign)},
    {PATHS("decreepb.Site", "Txn"), .json_path = "/site/txn", TYPES(etcdserverpb__txn),
        .call = STORE_TXN, .takes_values = true, .takes_version = true},
    {PATHS("decreepb.Site", "Roles"), .json_path = "/site/roles", .kind = METHOD_ROLES,
        TYPES(decreepb__roles)},
    {PATHS("decreepb.Site", "EditRoles"), .json_path = "/site/edit-roles", .kind = METHOD_EDITS,
        TYPES(decreepb__edit_roles)},
    {PATHS("decreepb.Site", "SealKey"), .json_path = "/site/seal-key", .kind = METHOD_SEALS,
        TYPES(decreepb__seal_key)},
    {PATHS("decreepb.Site", "Unseal"), .json_path = "/site/unseal", .kind = METHOD_SEALS,
        TYPES(decreepb__unseal), .takes_values = true, .takes_version = true},
};

static bool is(struct bytes b, const char *s)
{
    return s != NULL && bytes_eq(b, bytes_str(s));
}

const struct method *method_by_grpc_path(struct bytes path)
{
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        if (is(path, methods[i].grpc_path)) {
            return &methods[i];
        }
    }
    return NULL;
}

const struct method *method_by_json_path(struct bytes path)
{
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        if (is(path, methods[i].json_path) || is(path, methods[i].json_alias)) {
            return &methods[i];
        }
    }
    return NULL;
}

bool method_service_exists(struct bytes service)
{
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        if (is(service, methods[i].service)) {
            return true;
        }
    }
    return false;
}

enum store_right method_right(const struct method *m)
{
    static const enum store_right rights[] = {
#define X(kind, right) [METHOD_##kind] = RIGHT_##right,
        METHOD_KINDS(X)
#undef X
    };

    return rights[m->kind];
}

const char *method_absent(struct bytes path)
{
    return is(path, "/maintenance/downgrade") ? "/etcdserverpb.Maintenance/Downgrade" : NULL;
}

struct bytes method_json_path(struct bytes path)
{
    /* the second for clients of etcd 3.3 */
    static const struct bytes bases[] = {BYTES_INIT("/v3/"), BYTES_INIT("/v3beta/")};

    /* Clients append "/v3/…" to the URL, also if it ends with a slash. */
    if (bytes_starts_with(path, BYTES_LITERAL("//"))) {
        path = bytes_skip(path, 1);
    }
    for (size_t i = 0; i < ARRAY_SIZE(bases); i++) {
        if (bytes_starts_with(path, bases[i])) {
            return bytes_skip(path, bases[i].len - 1);
        }
    }
    return (struct bytes){0};
}
