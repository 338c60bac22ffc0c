/* Each change of a role makes the store reject the calls that are under way, so a client cannot
 * send many grants at once. EditRoles makes these calls for it, one after the other, and as the
 * same user. It reports no cause: the client repeats the edit that has failed as a call of its own.
 */
#include "decode.h"
#include "intake.h"
#include "rpc_impl.h"
#include "site.pb-c.h"
#include "site_calls.h"

enum { TIME_MAX_NS = 1000 * 1000 * 1000 }; /* far below the timeout of a command */

static void submit_next(struct exchange *ex);

static void answer(struct exchange *ex)
{
    struct pbw w;

    pbw_init(&w, 0);
    pbw_u64(&w, 2, auth_revision(store_auth(api_store(ex))));
    pbw_u64(&w, 1, rpc_of(ex)->n_steps);
    rpc_send(ex, &w);
}

static void on_edited(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);
    const bool is_done = status == 0 || status == DECREE_EPERMISSION_NOT_GRANTED;

    intake_set_phase(ex, PHASE_REPLYING);
    rpc_of(ex)->n_steps += is_done;
    if (is_done && uv_hrtime() - ex->begun_ns < TIME_MAX_NS) {
        submit_next(ex);
    } else {
        answer(ex);
    }
}

/* NULL at the end. */
static const ProtobufCMessage *next_edit(const struct rpc *rpc)
{
    const Decreepb__EditRolesRequest *request = (const Decreepb__EditRolesRequest *)rpc->request;
    const Decreepb__RoleEdit *edit;

    if (rpc->n_steps == request->n_edits) {
        return NULL;
    }
    edit = request->edits[rpc->n_steps];
    if (edit->grant != NULL) {
        return &edit->grant->base;
    }
    return edit->revoke != NULL ? &edit->revoke->base : NULL;
}

/* A member that lags may not know of the newer change. But the entry of an edit has this member's
 * revision, and is rejected if that is old. */
static bool is_outdated(struct exchange *ex, const Decreepb__EditRolesRequest *request)
{
    return request->auth_revision != 0 &&
        request->auth_revision < auth_revision(store_auth(api_store(ex)));
}

static void submit_next(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);
    const ProtobufCMessage *edit = next_edit(rpc);

    rpc->call = (struct store_call){.cb = on_edited};
    if (edit == NULL || decode_request(STORE_AUTH, edit, &ex->arena, &rpc->call) < 0) {
        answer(ex);
        return;
    }
    rpc_submit(ex);
}

void role_edits_call(struct exchange *ex, ProtobufCMessage *request)
{
    if (!site_caller_deploys(ex)) {
        rpc_fail(ex, DECREE_EPERMISSION_DENIED);
        return;
    }
    intake_set_phase(ex, PHASE_REPLYING);
    if (is_outdated(ex, (const Decreepb__EditRolesRequest *)request)) {
        answer(ex);
        return;
    }
    rpc_of(ex)->request = request;
    submit_next(ex);
}
