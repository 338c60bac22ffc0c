/* The methods, and how a request finds its method. */
#include "method.h"

#include "election.pb-c.h"
#include "health.pb-c.h"
#include "journal.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"
#include "trust.pb-c.h"

#define PATHS(svc, rpc) .service = svc, .name = rpc, .grpc_path = "/" svc "/" rpc
#define TYPES(req, rep)                                                                            \
    .request = &etcdserverpb__##req##__descriptor, .response = &etcdserverpb__##rep##__descriptor
#define TRUST(rpc, path, method_kind, call, req)                                                   \
    PATHS("decreepb.Trust", rpc), .json_path = path, .kind = METHOD_##method_kind,                 \
                                  .trust = TRUST_CALL_##call,                                      \
                                  .request = &decreepb__##req##__descriptor,                       \
                                  .response = &decreepb__trust_response__descriptor
#define LOCK(verb, type)                                                                           \
    .kind = METHOD_LOCK, .lock = LOCK_##verb, .request = &type##_request__descriptor,              \
    .response = &type##_response__descriptor

/* Frequent methods first: a lookup compares the paths in this order. */
const struct method methods[METHOD_COUNT] = {
    {PATHS("etcdserverpb.KV", "Range"), .json_path = "/kv/range",
        TYPES(range_request, range_response), .call = STORE_RANGE},
    {PATHS("etcdserverpb.KV", "Put"), .json_path = "/kv/put", TYPES(put_request, put_response),
        .call = STORE_PUT, .takes_values = true},
    {PATHS("etcdserverpb.KV", "Txn"), .json_path = "/kv/txn", TYPES(txn_request, txn_response),
        .call = STORE_TXN, .takes_values = true},
    {PATHS("etcdserverpb.KV", "DeleteRange"), .json_path = "/kv/deleterange",
        TYPES(delete_range_request, delete_range_response), .call = STORE_DELETE},
    {PATHS("etcdserverpb.KV", "Compact"), .json_path = "/kv/compaction",
        TYPES(compaction_request, compaction_response), .call = STORE_COMPACT},
    {PATHS("etcdserverpb.Watch", "Watch"), .json_path = "/watch", .kind = METHOD_WATCH,
        TYPES(watch_request, watch_response)},
    {PATHS("etcdserverpb.Lease", "LeaseGrant"), .json_path = "/lease/grant",
        TYPES(lease_grant_request, lease_grant_response), .call = STORE_LEASE_GRANT},
    {PATHS("etcdserverpb.Lease", "LeaseRevoke"), .json_path = "/lease/revoke",
        .json_alias = "/kv/lease/revoke", TYPES(lease_revoke_request, lease_revoke_response),
        .call = STORE_LEASE_REVOKE},
    {PATHS("etcdserverpb.Lease", "LeaseKeepAlive"), .json_path = "/lease/keepalive",
        .kind = METHOD_KEEPALIVE, TYPES(lease_keep_alive_request, lease_keep_alive_response),
        .call = STORE_LEASE_KEEPALIVE},
    {PATHS("etcdserverpb.Lease", "LeaseTimeToLive"), .json_path = "/lease/timetolive",
        .json_alias = "/kv/lease/timetolive",
        TYPES(lease_time_to_live_request, lease_time_to_live_response), .call = STORE_LEASE_TTL},
    {PATHS("etcdserverpb.Lease", "LeaseLeases"), .json_path = "/lease/leases",
        .json_alias = "/kv/lease/leases", TYPES(lease_leases_request, lease_leases_response),
        .call = STORE_LEASE_LIST},
    {PATHS("etcdserverpb.Cluster", "MemberList"), .json_path = "/cluster/member/list",
        TYPES(member_list_request, member_list_response), .call = STORE_MEMBER_LIST},
    {PATHS("etcdserverpb.Cluster", "MemberAdd"), .json_path = "/cluster/member/add",
        TYPES(member_add_request, member_add_response), .call = STORE_MEMBER_ADD},
    {PATHS("etcdserverpb.Cluster", "MemberRemove"), .json_path = "/cluster/member/remove",
        TYPES(member_remove_request, member_remove_response), .call = STORE_MEMBER_REMOVE},
    {PATHS("etcdserverpb.Cluster", "MemberUpdate"), .json_path = "/cluster/member/update",
        TYPES(member_update_request, member_update_response), .call = STORE_MEMBER_UPDATE},
    {PATHS("etcdserverpb.Cluster", "MemberPromote"), .json_path = "/cluster/member/promote",
        TYPES(member_promote_request, member_promote_response), .call = STORE_MEMBER_PROMOTE},
    {PATHS("etcdserverpb.Maintenance", "MoveLeader"),
        .json_path = "/maintenance/transfer-leadership",
        TYPES(move_leader_request, move_leader_response), .call = STORE_MOVE_LEADER},
    {PATHS("etcdserverpb.Maintenance", "Status"), .json_path = "/maintenance/status",
        TYPES(status_request, status_response), .call = STORE_STATUS},
    {PATHS("etcdserverpb.Maintenance", "Alarm"), .json_path = "/maintenance/alarm",
        TYPES(alarm_request, alarm_response), .call = STORE_ALARM},
    {PATHS("etcdserverpb.Maintenance", "Defragment"), .json_path = "/maintenance/defragment",
        TYPES(defragment_request, defragment_response), .call = STORE_DEFRAGMENT},
    {PATHS("etcdserverpb.Maintenance", "Hash"), .json_path = "/maintenance/hash",
        TYPES(hash_request, hash_response), .call = STORE_HASH},
    {PATHS("etcdserverpb.Maintenance", "HashKV"), .json_path = "/maintenance/hashkv",
        TYPES(hash_kvrequest, hash_kvresponse), .call = STORE_HASH_KV},
    {PATHS("etcdserverpb.Maintenance", "Snapshot"), .json_path = "/maintenance/snapshot",
        .kind = METHOD_SNAPSHOT, TYPES(snapshot_request, snapshot_response)},
    {PATHS("etcdserverpb.Auth", "AuthEnable"), .json_path = "/auth/enable",
        TYPES(auth_enable_request, auth_enable_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "AuthDisable"), .json_path = "/auth/disable",
        TYPES(auth_disable_request, auth_disable_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "AuthStatus"), .json_path = "/auth/status",
        TYPES(auth_status_request, auth_status_response), .call = STORE_AUTH_STATUS},
    {PATHS("etcdserverpb.Auth", "Authenticate"), .json_path = "/auth/authenticate",
        .kind = METHOD_PASSWORD, TYPES(authenticate_request, authenticate_response),
        .call = STORE_AUTH_STATUS},
    {PATHS("etcdserverpb.Auth", "UserAdd"), .json_path = "/auth/user/add", .kind = METHOD_PASSWORD,
        TYPES(auth_user_add_request, auth_user_add_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "UserGet"), .json_path = "/auth/user/get",
        TYPES(auth_user_get_request, auth_user_get_response), .call = STORE_USER_GET},
    {PATHS("etcdserverpb.Auth", "UserList"), .json_path = "/auth/user/list",
        TYPES(auth_user_list_request, auth_user_list_response), .call = STORE_USER_LIST},
    {PATHS("etcdserverpb.Auth", "UserDelete"), .json_path = "/auth/user/delete",
        TYPES(auth_user_delete_request, auth_user_delete_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "UserChangePassword"), .json_path = "/auth/user/changepw",
        .kind = METHOD_PASSWORD,
        TYPES(auth_user_change_password_request, auth_user_change_password_response),
        .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "UserGrantRole"), .json_path = "/auth/user/grant",
        TYPES(auth_user_grant_role_request, auth_user_grant_role_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "UserRevokeRole"), .json_path = "/auth/user/revoke",
        TYPES(auth_user_revoke_role_request, auth_user_revoke_role_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "RoleAdd"), .json_path = "/auth/role/add",
        TYPES(auth_role_add_request, auth_role_add_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "RoleGet"), .json_path = "/auth/role/get",
        TYPES(auth_role_get_request, auth_role_get_response), .call = STORE_ROLE_GET},
    {PATHS("etcdserverpb.Auth", "RoleList"), .json_path = "/auth/role/list",
        TYPES(auth_role_list_request, auth_role_list_response), .call = STORE_ROLE_LIST},
    {PATHS("etcdserverpb.Auth", "RoleDelete"), .json_path = "/auth/role/delete",
        TYPES(auth_role_delete_request, auth_role_delete_response), .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "RoleGrantPermission"), .json_path = "/auth/role/grant",
        TYPES(auth_role_grant_permission_request, auth_role_grant_permission_response),
        .call = STORE_AUTH},
    {PATHS("etcdserverpb.Auth", "RoleRevokePermission"), .json_path = "/auth/role/revoke",
        TYPES(auth_role_revoke_permission_request, auth_role_revoke_permission_response),
        .call = STORE_AUTH},
    {TRUST("Authority", "/auth/ca", JOIN, AUTHORITY, trust_request)},
    {TRUST("Certify", "/auth/certify", JOIN, CERTIFY, certify_request)},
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
        .request = &grpc__health__v1__health_check_request__descriptor,
        .response = &grpc__health__v1__health_check_response__descriptor},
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
