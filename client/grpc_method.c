/* The methods of etcd that Decree's programs call. The frequent methods come first. */
#include "grpc_method.h"

#include <string.h>

#include "macros.h"
#include "rpc.pb-c.h"

#define METHOD(json, name, type)                                                                   \
    .json_path = (json), .path = "/etcdserverpb." name,                                            \
    .request = &etcdserverpb__##type##_request__descriptor,                                        \
    .response = &etcdserverpb__##type##_response__descriptor

static const struct grpc_method known[] = {
    {METHOD("/kv/range", "KV/Range", range)},
    {METHOD("/kv/put", "KV/Put", put)},
    {METHOD("/kv/txn", "KV/Txn", txn)},
    {METHOD("/kv/deleterange", "KV/DeleteRange", delete_range)},
    {METHOD("/kv/compaction", "KV/Compact", compaction)},
    {METHOD("/watch", "Watch/Watch", watch), .streams_replies = true, .stays_open = true},
    {METHOD("/lease/grant", "Lease/LeaseGrant", lease_grant)},
    {METHOD("/lease/revoke", "Lease/LeaseRevoke", lease_revoke)},
    {METHOD("/lease/keepalive", "Lease/LeaseKeepAlive", lease_keep_alive), .streams_replies = true},
    {METHOD("/lease/timetolive", "Lease/LeaseTimeToLive", lease_time_to_live)},
    {METHOD("/lease/leases", "Lease/LeaseLeases", lease_leases)},
    {METHOD("/cluster/member/list", "Cluster/MemberList", member_list)},
    {METHOD("/cluster/member/add", "Cluster/MemberAdd", member_add)},
    {METHOD("/cluster/member/remove", "Cluster/MemberRemove", member_remove)},
    {METHOD("/cluster/member/update", "Cluster/MemberUpdate", member_update)},
    {METHOD("/cluster/member/promote", "Cluster/MemberPromote", member_promote)},
    {METHOD("/maintenance/transfer-leadership", "Maintenance/MoveLeader", move_leader)},
    {METHOD("/maintenance/status", "Maintenance/Status", status)},
    {METHOD("/maintenance/alarm", "Maintenance/Alarm", alarm)},
    {METHOD("/maintenance/defragment", "Maintenance/Defragment", defragment)},
    {METHOD("/maintenance/snapshot", "Maintenance/Snapshot", snapshot), .streams_replies = true},
    {METHOD("/auth/enable", "Auth/AuthEnable", auth_enable)},
    {METHOD("/auth/disable", "Auth/AuthDisable", auth_disable)},
    {METHOD("/auth/status", "Auth/AuthStatus", auth_status)},
    {METHOD("/auth/authenticate", "Auth/Authenticate", authenticate)},
    {METHOD("/auth/user/add", "Auth/UserAdd", auth_user_add)},
    {METHOD("/auth/user/get", "Auth/UserGet", auth_user_get)},
    {METHOD("/auth/user/list", "Auth/UserList", auth_user_list)},
    {METHOD("/auth/user/delete", "Auth/UserDelete", auth_user_delete)},
    {METHOD("/auth/user/changepw", "Auth/UserChangePassword", auth_user_change_password)},
    {METHOD("/auth/user/grant", "Auth/UserGrantRole", auth_user_grant_role)},
    {METHOD("/auth/user/revoke", "Auth/UserRevokeRole", auth_user_revoke_role)},
    {METHOD("/auth/role/add", "Auth/RoleAdd", auth_role_add)},
    {METHOD("/auth/role/get", "Auth/RoleGet", auth_role_get)},
    {METHOD("/auth/role/list", "Auth/RoleList", auth_role_list)},
    {METHOD("/auth/role/delete", "Auth/RoleDelete", auth_role_delete)},
    {METHOD("/auth/role/grant", "Auth/RoleGrantPermission", auth_role_grant_permission)},
    {METHOD("/auth/role/revoke", "Auth/RoleRevokePermission", auth_role_revoke_permission)},
    {.json_path = "/site/txn",
        .path = "/decreepb.Site/Txn",
        .request = &etcdserverpb__txn_request__descriptor,
        .response = &etcdserverpb__txn_response__descriptor},
};

const struct grpc_method *grpc_method_find(const char *json_path)
{
    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        if (strcmp(known[i].json_path, json_path) == 0) {
            return &known[i];
        }
    }
    return NULL;
}
