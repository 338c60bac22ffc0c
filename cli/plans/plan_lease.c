/* Renewals never overlap. A failed renewal is repeated soon. */
#include "plan_lease.h"

#include "clock.h"
#include "plan_keys.h"

enum { RENEW_MS = PLAN_TTL_S * 1000 / 4, GAP_MS = 2 * RENEW_MS, RETRY_MS = 200 };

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
        const uint64_t now_ms = clock_boot_ms();

        if (now_ms - l->renewed_ms >= GAP_MS) {
            l->gap_ms = now_ms - l->renewed_ms;
            l->gap_ended_ms = now_ms;
        }
        l->renewed_ms = now_ms;
        (void)uv_timer_start(&l->timer, renew, RENEW_MS, 0);
    }
}

static void renew(uv_timer_t *timer)
{
    struct plan_lease *l = timer->data;

    l->request = v3_post(rpc_client(l->rpc), V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(l->id)), on_renewed, l);
}

static struct plan_lease *begin_renewals(struct rpc *rpc, const json_t *reply)
{
    struct plan_lease *l = xmalloc(sizeof(*l));

    *l = (struct plan_lease){.id = v3_int(reply, "ID"),
        .ttl_s = (int)v3_int(reply, "TTL"),
        .renewed_ms = clock_boot_ms(),
        .rpc = rpc};
    (void)uv_timer_init(rpc_loop(rpc), &l->timer);
    l->timer.data = l;
    (void)uv_timer_start(&l->timer, renew, RENEW_MS, 0);
    return l;
}

struct rpc_request *plan_lease_ask(struct rpc *rpc, int ttl_s)
{
    return rpc_start(rpc, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", ttl_s));
}

int plan_lease_finish(struct rpc *rpc, struct rpc_request *request_consume, struct plan_lease **ret,
    struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_finish(request_consume, &reply, reterr);

    (void)rpc_request_free(request_consume);
    if (r == 0) {
        *ret = begin_renewals(rpc, reply);
    }
    return r;
}

int plan_lease_grant(struct rpc *rpc, int ttl_s, struct plan_lease **ret, struct err *reterr)
{
    return plan_lease_finish(rpc, plan_lease_ask(rpc, ttl_s), ret, reterr);
}

uint64_t plan_lease_gap_ms(const struct plan_lease *l, uint64_t since_ms)
{
    const uint64_t now_ms = clock_boot_ms();

    if (now_ms - MAX(l->renewed_ms, since_ms) >= GAP_MS) {
        return now_ms - l->renewed_ms;
    }
    return l->gap_ended_ms > since_ms ? l->gap_ms : 0;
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
    (void)rpc_tidy_up(
        l->rpc, V3_HARMLESS, "/lease/revoke", json_pack("{s:o}", "ID", v3_from_int(l->id)), NULL);
    uv_close((uv_handle_t *)&l->timer, on_closed);
    return NULL;
}
