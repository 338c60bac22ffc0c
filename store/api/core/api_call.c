/* The rules for calls of the store that hold in all APIs. */
#include "api_call.h"

#include "address.h"

void api_call_submit(struct exchange *ex, struct store_call *call)
{
    call->owner = ex->conn;
    call->host = budget_owner(ex->server->budgets, ex->conn->budget_id);
    intake_set_phase(ex, PHASE_CALLING);
    store_submit(api_store(ex), call);
}

void api_call_release(struct exchange *ex, struct store_call *call)
{
    if (ex->intake.phase == PHASE_CALLING) {
        intake_set_phase(ex, PHASE_REPLYING);
        store_cancel(api_store(ex), call);
    }
    intake_release(ex);
}

bool api_call_is_read(const struct store_call *call)
{
    switch (call->kind) {
    case STORE_RANGE:
    case STORE_LEASE_TTL:
    case STORE_LEASE_LIST:
    case STORE_MEMBER_LIST:
    case STORE_STATUS:
    case STORE_AUTH_STATUS:
    case STORE_USER_GET:
    case STORE_USER_LIST:
    case STORE_ROLE_GET:
    case STORE_ROLE_LIST:
    case STORE_AUTH_VISIT:
    case STORE_HASH:
    case STORE_HASH_KV:
        return true;
    case STORE_TXN:
        return store_txn_is_readonly(call);
    case STORE_ALARM:
        return call->alarm.action == STORE_ALARM_GET;
    default:
        return false;
    }
}

int api_call_check_urls(const struct exchange *ex, const struct store_call *call)
{
    bool has_urls = call->kind == STORE_MEMBER_ADD || call->kind == STORE_MEMBER_UPDATE;

    for (size_t i = 0; has_urls && api_options(ex)->has_own_ca && i < call->member.n_peer_urls;
        i++) {
        if (!address_is_tls(call->member.peer_urls[i])) {
            return DECREE_EBAD_PEER_URLS;
        }
    }
    return 0;
}
