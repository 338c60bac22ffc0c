/* An apply compares the roles of all groups with the site. etcd's RoleGet would need a request for
 * each group. Roles answers from this member's own state, after a linearizable read has brought the
 * member up to date. */
#include "site_calls.h"

#include "encode.h"
#include "intake.h"
#include "login.h"
#include "rpc_impl.h"
#include "site.pb-c.h"
#include "site_keys.h"

/* The loop encodes so many in about a millisecond. For more, the caller asks role by role. */
enum { PERMISSIONS_BYTES_MAX = 1024 * 1024, PERMISSION_FRAME_BYTES = 32 };

bool site_caller_deploys(struct exchange *ex)
{
    const struct auth *auth = store_auth(api_store(ex));
    struct requester by;

    if (!auth_is_enabled(auth) || login_identify(ex, &by) < 0 || by.user == NULL) {
        return false;
    }
    return auth_is_root(auth, by.user) || auth_has_role(auth, by.user, SITE_DEPLOY_ROLE);
}

static const struct auth_role *role_of(const struct auth *auth, const char *group)
{
    _cleanup_free_ char *name = xasprintf(SITE_GROUP_ROLE "%s", group);

    return auth_find_role(auth, name);
}

static bool fits_reply(const struct auth *auth, const Decreepb__RolesRequest *request)
{
    size_t bytes = 0;

    for (size_t i = 0; i < request->n_groups && bytes <= PERMISSIONS_BYTES_MAX; i++) {
        const struct auth_role *role = role_of(auth, request->groups[i]);

        for (size_t k = 0; role != NULL && k < role->n_permissions; k++) {
            const struct auth_permission *p = &role->permissions[k];

            bytes += p->key.len + p->range_end.len + PERMISSION_FRAME_BYTES;
        }
    }
    return bytes <= PERMISSIONS_BYTES_MAX;
}

static void encode_role(struct pbw *w, const char *group, const struct auth_role *role)
{
    const size_t mark = pbw_size(w);

    encode_permissions(w, role->permissions, role->n_permissions);
    pbw_bytes(w, 1, bytes_str(group));
    pbw_message(w, 2, mark);
}

static void answer(struct exchange *ex, const Decreepb__RolesRequest *request)
{
    const struct auth *auth = store_auth(api_store(ex));
    struct requester by;
    struct pbw w;

    if (!site_caller_deploys(ex)) {
        rpc_fail(ex, DECREE_EPERMISSION_DENIED);
        return;
    }
    if (!fits_reply(auth, request)) {
        rpc_fail(ex, DECREE_ETOO_LARGE);
        return;
    }
    (void)login_identify(ex, &by);
    pbw_init(&w, 0);
    pbw_bytes(&w, 3, bytes_str(by.user));
    for (size_t i = request->n_groups; i > 0; i--) {
        const struct auth_role *role = role_of(auth, request->groups[i - 1]);

        if (role != NULL) {
            encode_role(&w, request->groups[i - 1], role);
        }
    }
    pbw_u64(&w, 1, auth_revision(auth));
    rpc_send(ex, &w);
}

static void on_caught_up(
    struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    if (status < 0) {
        rpc_fail(ex, status);
    } else {
        answer(ex, (const Decreepb__RolesRequest *)rpc_of(ex)->request);
    }
}

void site_roles_call(struct exchange *ex, ProtobufCMessage *request)
{
    rpc_of(ex)->request = request;
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up};
    api_call_submit(ex, &rpc_of(ex)->call);
}
