/* Renewals never overlap. A failed renewal is repeated soon. */
#include "plan_lease.h"

#include "clock.h"
#include "plan_keys.h"

enum { RENEW_MS = PLAN_TTL_S * 1000 / 4, RETRY_MS = 200 };

static void renew(uv_timer_t *timer);

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct plan_lease *l = data;

    l->request = NULL;
    if (reply->outcome != V3_OK) {
        (void)uv_timer_start(&l->timer, renew, RETRY_MS, 0);
        return;
    }
    l->has_ended = v3_int(json_object_get(reply->body, "result"), "TTL") <= 0;
    if (!l->has_ended) {
        l->renewed_ms = clock_boot_ms();
        (void)uv_timer_start(&l->timer, renew, RENEW_MS, 0);
    }
}

static void renew(uv_timer_t *timer)
{
    struct plan_lease *l = timer->data;

    l->request = v3_post(rpc_client(l->rpc), V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(l->id)), on_renewed, l);
}

int plan_lease_grant(struct rpc *rpc, int ttl_s, struct plan_lease **ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r =
        rpc_call(rpc, V3_READ, "/lease/grant", json_pack("{s:i}", "TTL", ttl_s), &reply, reterr);
    struct plan_lease *l;

    if (r != 0) {
        return r;
    }
    l = xmalloc(sizeof(*l));
    *l = (struct plan_lease){
        .id = v3_int(reply, "ID"), .ttl_s = ttl_s, .renewed_ms = clock_boot_ms(), .rpc = rpc};
    (void)uv_timer_init(rpc_loop(rpc), &l->timer);
    l->timer.data = l;
    (void)uv_timer_start(&l->timer, renew, RENEW_MS, 0);
    *ret = l;
    return 0;
}

void plan_lease_renew_now(struct plan_lease *l)
{
    if (l != NULL && l->request == NULL && !l->has_ended) {
        (void)uv_timer_start(&l->timer, renew, 0, 0);
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct plan_lease *plan_lease_revoke(struct plan_lease *l)
{
    if (l == NULL) {
        return NULL;
    }
    l->request = v3_cancel(l->request);
    (void)uv_timer_stop(&l->timer);
    (void)rpc_call(l->rpc, V3_WRITE, "/lease/revoke", json_pack("{s:o}", "ID", v3_from_int(l->id)),
        NULL, NULL);
    uv_close((uv_handle_t *)&l->timer, on_closed);
    return NULL;
}
