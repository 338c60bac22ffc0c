/* One function for each request, and one switch over all of them. Nothing is copied: keys and
 * values stay in the protobuf message. */
#include "decode.h"

#include <assert.h>

#include "err.h"
#include "rpc.pb-c.h"

static void range_from(const Etcdserverpb__RangeRequest *m, struct range_request *ret)
{
    *ret = (struct range_request){
        .key = decode_bytes(m->key),
        .range_end = decode_bytes(m->range_end),
        .limit = m->limit,
        .revision = m->revision,
        /* The store refuses numbers outside the enums. */
        .sort_order = (enum sort_order)m->sort_order,
        .sort_target = (enum sort_target)m->sort_target,
        .serializable = m->serializable,
        .keys_only = m->keys_only,
        .count_only = m->count_only,
        .min_mod_revision = m->min_mod_revision,
        .max_mod_revision = m->max_mod_revision,
        .min_create_revision = m->min_create_revision,
        .max_create_revision = m->max_create_revision,
    };
}

static void put_from(const Etcdserverpb__PutRequest *m, struct put_request *ret)
{
    *ret = (struct put_request){
        .key = decode_bytes(m->key),
        .value = decode_bytes(m->value),
        .lease = m->lease,
        .prev_kv = m->prev_kv,
        .ignore_value = m->ignore_value,
        .ignore_lease = m->ignore_lease,
    };
}

static void delete_from(const Etcdserverpb__DeleteRangeRequest *m, struct delete_request *ret)
{
    *ret = (struct delete_request){
        .key = decode_bytes(m->key),
        .range_end = decode_bytes(m->range_end),
        .prev_kv = m->prev_kv,
    };
}

static int compare_from(const Etcdserverpb__Compare *m, struct compare *ret)
{
    static_assert(ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION == COMPARE_VERSION + 4 &&
            ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE == COMPARE_LEASE + 4,
        "targets and their operands have the same order");

    if ((unsigned)m->result > COMPARE_NOT_EQUAL || (unsigned)m->target > COMPARE_LEASE) {
        return DECREE_EBAD_REQUEST;
    }
    *ret = (struct compare){
        .result = (enum compare_result)m->result,
        .target = (enum compare_target)m->target,
        .key = decode_bytes(m->key),
        .range_end = decode_bytes(m->range_end),
    };
    if ((unsigned)m->target_union_case != (unsigned)m->target + 4) {
        return 0; /* as in etcd, an operand for another target counts as zero */
    }
    if (ret->target == COMPARE_VALUE) {
        ret->value = decode_bytes(m->value);
    } else {
        ret->number = m->version; /* a union: the same memory as the other numbers */
    }
    return 0;
}

static int txn_from(
    const Etcdserverpb__TxnRequest *m, struct arena *arena, struct txn_request *ret);

static int op_from(const Etcdserverpb__RequestOp *m, struct arena *arena, struct txn_op *ret)
{
    switch (m->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        ret->kind = OP_RANGE;
        range_from(m->request_range, &ret->range);
        return 0;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        ret->kind = OP_PUT;
        put_from(m->request_put, &ret->put);
        return 0;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        ret->kind = OP_DELETE;
        delete_from(m->request_delete_range, &ret->del);
        return 0;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        ret->kind = OP_TXN;
        ret->txn = arena_calloc(arena, 1, sizeof(*ret->txn));
        return ret->txn != NULL ? txn_from(m->request_txn, arena, ret->txn) : DECREE_ETOO_LARGE;
    default:
        ret->kind = OP_NONE;
        return 0;
    }
}

static int ops_from(
    Etcdserverpb__RequestOp *const *ops, size_t n, struct arena *arena, struct txn_op **ret)
{
    *ret = n != 0 ? arena_calloc(arena, n, sizeof(**ret)) : NULL;
    if (n != 0 && *ret == NULL) {
        return DECREE_ETOO_LARGE;
    }
    for (size_t i = 0; i < n; i++) {
        int r = op_from(ops[i], arena, &(*ret)[i]);

        if (r < 0) {
            return r;
        }
    }
    return 0;
}

/* PROTO_DEPTH_MAX limits the recursion: proto_guard.c and json_proto.c refuse deeper messages. */
static int txn_from(const Etcdserverpb__TxnRequest *m, struct arena *arena, struct txn_request *ret)
{
    int r;

    *ret = (struct txn_request){
        .n_compares = m->n_compare,
        .n_success = m->n_success,
        .n_failure = m->n_failure,
    };
    if (m->n_compare != 0) {
        ret->compares = arena_calloc(arena, m->n_compare, sizeof(*ret->compares));
        if (ret->compares == NULL) {
            return DECREE_ETOO_LARGE;
        }
    }
    for (size_t i = 0; i < m->n_compare; i++) {
        r = compare_from(m->compare[i], &ret->compares[i]);
        if (r < 0) {
            return r;
        }
    }
    r = ops_from(m->success, m->n_success, arena, &ret->success);
    return r < 0 ? r : ops_from(m->failure, m->n_failure, arena, &ret->failure);
}

/* m as a request message of this type. */
#define AS(type) ((const Etcdserverpb__##type *)m)

static void member_from(
    enum store_kind kind, const ProtobufCMessage *m, struct store_member_request *ret)
{
    switch (kind) {
    case STORE_MEMBER_ADD:
        ret->peer_urls = (const char *const *)AS(MemberAddRequest)->peerurls;
        ret->n_peer_urls = AS(MemberAddRequest)->n_peerurls;
        ret->learner = AS(MemberAddRequest)->islearner;
        ret->relay = AS(MemberAddRequest)->isrelay;
        break;
    case STORE_MEMBER_UPDATE:
        ret->id = AS(MemberUpdateRequest)->id;
        ret->peer_urls = (const char *const *)AS(MemberUpdateRequest)->peerurls;
        ret->n_peer_urls = AS(MemberUpdateRequest)->n_peerurls;
        break;
    case STORE_MEMBER_REMOVE:
        ret->id = AS(MemberRemoveRequest)->id;
        break;
    case STORE_MEMBER_PROMOTE:
        ret->id = AS(MemberPromoteRequest)->id;
        break;
    default:
        decree_assert(kind == STORE_MOVE_LEADER);
        ret->id = AS(MoveLeaderRequest)->targetid;
    }
}

static int alarm_from(const Etcdserverpb__AlarmRequest *m, struct store_alarm_request *ret)
{
    if ((unsigned)m->action >= STORE_ALARM_ACTION_END ||
        (unsigned)m->alarm >= STORE_ALARM_TYPE_END) {
        return DECREE_EBAD_REQUEST;
    }
    *ret = (struct store_alarm_request){.action = (enum store_alarm_action)m->action,
        .alarm = {.member = m->memberid, .type = (enum store_alarm_type)m->alarm}};
    return 0;
}

/* etcd's clients ask for all keys by the start "" or "\0". */
static struct bytes first_key(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    return key.len == 0 && range_end.len == 1 && range_end.data[0] == 0 ? BYTES_LITERAL("\0")
                                                                        : decode_bytes(key);
}

static void permission_from(const Authpb__Permission *p, struct auth_change *ret)
{
    static const unsigned rights[] = {1, 2, 3}; /* READ, WRITE, READWRITE as in enum auth_right */

    if (p != NULL &&
        (unsigned)p->permtype < ARRAY_SIZE(rights)) { /* else without rights: refused */
        ret->rights = rights[p->permtype];
        ret->key = first_key(p->key, p->range_end);
        ret->range_end = decode_bytes(p->range_end);
    }
}

/* The names of a request in any Auth message with them. */
#define NAME(type) .name = AS(type)->name
#define ROLE(type) .role = AS(type)->role

/* The type of the message says what to change. */
static void auth_from(const ProtobufCMessage *m, struct auth_change *ret)
{
    const ProtobufCMessageDescriptor *type = m->descriptor;

    if (type == &etcdserverpb__auth_enable_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_ENABLE};
    } else if (type == &etcdserverpb__auth_disable_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_DISABLE};
    } else if (type == &etcdserverpb__auth_user_add_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_USER_ADD,
            NAME(AuthUserAddRequest),
            .hash = AS(AuthUserAddRequest)->hashedpassword};
    } else if (type == &etcdserverpb__auth_user_delete_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_USER_DELETE, NAME(AuthUserDeleteRequest)};
    } else if (type == &etcdserverpb__auth_user_change_password_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_USER_SET_HASH,
            NAME(AuthUserChangePasswordRequest),
            .hash = AS(AuthUserChangePasswordRequest)->hashedpassword};
    } else if (type == &etcdserverpb__auth_user_grant_role_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_USER_GRANT,
            .name = AS(AuthUserGrantRoleRequest)->user,
            ROLE(AuthUserGrantRoleRequest)};
    } else if (type == &etcdserverpb__auth_user_revoke_role_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_USER_REVOKE,
            NAME(AuthUserRevokeRoleRequest),
            ROLE(AuthUserRevokeRoleRequest)};
    } else if (type == &etcdserverpb__auth_role_add_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_ROLE_ADD, .role = AS(AuthRoleAddRequest)->name};
    } else if (type == &etcdserverpb__auth_role_delete_request__descriptor) {
        *ret = (struct auth_change){.action = AUTH_ROLE_DELETE, ROLE(AuthRoleDeleteRequest)};
    } else if (type == &etcdserverpb__auth_role_grant_permission_request__descriptor) {
        *ret = (struct auth_change){
            .action = AUTH_ROLE_GRANT, .role = AS(AuthRoleGrantPermissionRequest)->name};
        permission_from(AS(AuthRoleGrantPermissionRequest)->perm, ret);
    } else {
        const Etcdserverpb__AuthRoleRevokePermissionRequest *r =
            AS(AuthRoleRevokePermissionRequest);

        decree_assert(type == &etcdserverpb__auth_role_revoke_permission_request__descriptor);
        *ret = (struct auth_change){.action = AUTH_ROLE_REVOKE,
            .role = r->role,
            .key = first_key(r->key, r->range_end),
            .range_end = decode_bytes(r->range_end)};
    }
}

int decode_request(
    enum store_kind kind, const ProtobufCMessage *m, struct arena *arena, struct store_call *call)
{
    call->kind = kind;
    switch (kind) {
    case STORE_RANGE:
        range_from(AS(RangeRequest), &call->range);
        break;
    case STORE_PUT:
        put_from(AS(PutRequest), &call->put);
        break;
    case STORE_DELETE:
        delete_from(AS(DeleteRangeRequest), &call->del);
        break;
    case STORE_TXN:
        return txn_from(AS(TxnRequest), arena, &call->txn);
    case STORE_COMPACT:
        call->compact.revision = AS(CompactionRequest)->revision;
        call->compact.physical = AS(CompactionRequest)->physical;
        if (AS(CompactionRequest)->raise_to != 0) {
            call->compact = (struct compact_request){
                .revision = AS(CompactionRequest)->raise_to, .raises = true};
        }
        break;
    case STORE_LEASE_GRANT:
        call->lease_grant.id = AS(LeaseGrantRequest)->id;
        call->lease_grant.ttl = AS(LeaseGrantRequest)->ttl;
        break;
    case STORE_LEASE_REVOKE:
        call->lease_id.id = AS(LeaseRevokeRequest)->id;
        break;
    case STORE_LEASE_KEEPALIVE:
        call->lease_id.id = AS(LeaseKeepAliveRequest)->id;
        break;
    case STORE_LEASE_TTL:
        call->lease_ttl.id = AS(LeaseTimeToLiveRequest)->id;
        call->lease_ttl.keys = AS(LeaseTimeToLiveRequest)->keys;
        break;
    case STORE_MEMBER_LIST:
        call->member_list.linearizable = AS(MemberListRequest)->linearizable;
        break;
    case STORE_MEMBER_ADD:
    case STORE_MEMBER_REMOVE:
    case STORE_MEMBER_UPDATE:
    case STORE_MEMBER_PROMOTE:
    case STORE_MOVE_LEADER:
        member_from(kind, m, &call->member);
        break;
    case STORE_ALARM:
        return alarm_from(AS(AlarmRequest), &call->alarm);
    case STORE_HASH_KV:
        call->hash_kv.revision = AS(HashKVRequest)->revision;
        break;
    case STORE_AUTH:
        auth_from(m, &call->auth);
        break;
    case STORE_USER_GET:
        call->auth.name = AS(AuthUserGetRequest)->name;
        break;
    case STORE_ROLE_GET:
        call->auth.role = AS(AuthRoleGetRequest)->role;
        break;
    case STORE_AUTH_STATUS:
    case STORE_USER_LIST:
    case STORE_ROLE_LIST:
    case STORE_AUTH_VISIT:
    case STORE_LEASE_LIST:
    case STORE_STATUS:
    case STORE_HASH:
    case STORE_DEFRAGMENT:
    case STORE_KIND_END:
        break; /* without fields */
    }
    return 0;
}
