/*   the call ──> read the order ──> grant a lease ──> claim ──> renew, look, answer ... ──> end
 *
 * The claim holds only if PLAN_OPEN is as the host has seen it. So the command can call another
 * host, and be sure that this host touches no file. The lease tells the command of a lost canary,
 * and its renewal tells the canary of a lost store. */
#include "canary_link.h"

#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "plan_keys.h"

enum { BEAT_MS = 2000 };

static void beat(struct canary_link *l);

static struct v3_request *post(
    struct canary_link *l, const char *path, json_t *body_consume, v3_reply_cb on_reply)
{
    return v3_post(source_client(l->set->source), V3_READ, path, body_consume, on_reply, l);
}

static void set_state(struct canary_link *l, enum link_state state)
{
    l->state = state;
    l->on_news(l);
}

static void on_look(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;

    l->look = NULL;
    if (reply->outcome == V3_OK) {
        canary_link_see(l, reply->body);
    }
}

static void look(struct canary_link *l)
{
    (void)v3_cancel(l->look);
    l->look = post(l, "/kv/range", v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), on_look);
}

/* The call stays known, so that the host does not follow it twice. */
static void become_idle(struct canary_link *l)
{
    l->request = v3_cancel(l->request);
    free(TAKE_PTR(l->answer));
    (void)uv_timer_stop(&l->timer);
    l->is_over = false;
    l->state = LINK_IDLE;
}

/* ---- answers ---- */

static json_t *answer_operation(const struct canary_link *l, const char *text)
{
    _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", l->order.host);

    return v3_put_operation(bytes_str(key), bytes_str(text), l->lease);
}

static void on_sent(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;

    l->request = NULL;
    if (reply->outcome != V3_UNREACHABLE) {
        free(TAKE_PTR(l->answer));
        if (l->is_over) {
            canary_link_end(l);
        }
    }
}

void canary_link_answer(struct canary_link *l, struct canary_answer answer)
{
    answer.plan = l->order.plan;
    answer.turn = l->call.turn;
    free(l->answer);
    l->answer = canary_answer_format(&answer);
    l->request = v3_cancel(l->request);
    beat(l);
}

void canary_link_end(struct canary_link *l)
{
    l->is_over = true;
    if (l->answer == NULL) {
        become_idle(l);
        look(l); /* another call may have come meanwhile */
    }
}

/* ---- the beat ---- */

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;

    l->request = NULL;
    if (v3_int(json_object_get(reply->body, "result"), "TTL") > 0) {
        l->heard_ms = clock_boot_ms();
        look(l); /* the watch may be stuck */
    }
}

static void beat(struct canary_link *l)
{
    if (l->request == NULL && l->answer != NULL) {
        l->request = post(
            l, "/kv/txn", json_pack("{s:[o]}", "success", answer_operation(l, l->answer)), on_sent);
    } else if (l->request == NULL) {
        l->request = post(
            l, "/lease/keepalive", json_pack("{s:o}", "ID", v3_from_int(l->lease)), on_renewed);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct canary_link *l = timer->data;
    bool is_lost = clock_boot_ms() - l->heard_ms >= CANARY_LOST_S * 1000;

    if (is_lost && l->state == LINK_CLAIMED) {
        log_warn("the store has not answered for %d s, so this canary goes back", CANARY_LOST_S);
        set_state(l, LINK_CALLED_OFF);
    } else if (is_lost && l->is_over) {
        become_idle(l);
    } else {
        beat(l);
    }
}

/* ---- the claim ---- */

/* Returns whether the claim goes on. Otherwise the command soon calls another host. */
static bool take_reply(struct canary_link *l, const struct v3_reply *reply, bool is_as_needed)
{
    l->request = NULL;
    if (reply->outcome != V3_OK) {
        log_warn("cannot become a canary: %s", reply->error);
    }
    if (reply->outcome != V3_OK || !is_as_needed) {
        become_idle(l);
    }
    return l->state == LINK_CLAIMING;
}

static void on_claimed(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;

    if (take_reply(l, reply, v3_bool(reply->body, "succeeded"))) {
        l->heard_ms = clock_boot_ms();
        (void)uv_timer_start(&l->timer, on_timer, BEAT_MS, BEAT_MS);
        set_state(l, LINK_CLAIMED);
        look(l);
    } else if (reply->outcome == V3_OK) { /* the command may only have called further hosts */
        l->call.turn = 0;
        look(l);
    }
}

static void on_granted(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;
    _cleanup_free_ char *claim = canary_answer_format(&(struct canary_answer){
        .plan = l->order.plan, .turn = l->call.turn, .result = CANARY_CLAIMED});

    if (take_reply(l, reply, true)) {
        l->lease = v3_int(reply->body, "ID");
        l->request = post(l, "/kv/txn",
            json_pack("{s:[o], s:[o]}", "compare",
                v3_compare_mod(v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), "EQUAL",
                    l->call_revision),
                "success", answer_operation(l, claim)),
            on_claimed);
    }
}

static void on_order(void *data, const struct v3_reply *reply)
{
    struct canary_link *l = data;
    const char *host = reporter_held_name(l->reporter);
    _cleanup_free_ char *memory = NULL;

    l->order = canary_order_parse(&l->memory,
        v3_bytes(json_array_get(json_object_get(reply->body, "kvs"), 0), "value", &memory));
    if (take_reply(l, reply, host != NULL && strcmp(l->order.host, host) == 0)) {
        l->request = post(l, "/lease/grant", json_pack("{s:i}", "TTL", CANARY_LOST_S), on_granted);
    }
}

static void follow_call(struct canary_link *l, struct canary_call call, const json_t *kv)
{
    const struct host_site *site = site_follower_site(l->set->runners.feeds->site);
    _cleanup_free_ char *key = canary_order_key(call, v3_int(kv, "lease"));

    /* Only the keys of its own groups are surely guarded. */
    if (!texts_have((struct texts){site->groups, site->n}, call.group)) {
        return;
    }
    arena_deinit(&l->memory);
    l->call.turn = call.turn;
    l->plan_lease = v3_int(kv, "lease");
    l->call_revision = v3_int(kv, "mod_revision");
    l->state = LINK_CLAIMING;
    l->request = post(l, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}), on_order);
}

void canary_link_see(struct canary_link *l, const json_t *reply)
{
    const json_t *kv = json_array_get(json_object_get(reply, "kvs"), 0);
    const char *host = l->state >= LINK_CLAIMED ? l->order.host : reporter_held_name(l->reporter);
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *text = NULL;
    struct bytes value = v3_bytes(kv, "value", &text);
    json_auto_t *question = json_loadb((const char *)value.data, value.len, 0, NULL);
    struct canary_call call = canary_call_of(&memory, question, host != NULL ? host : "");
    bool is_same_plan = v3_int(kv, "lease") == l->plan_lease;

    if (l->state == LINK_IDLE && call.turn != 0 && (!is_same_plan || call.turn != l->call.turn)) {
        follow_call(l, call, kv);
    } else if (l->state == LINK_CLAIMED && v3_revision(reply) >= l->call_revision &&
        (!is_same_plan || call.turn != l->call.turn)) {
        l->closed_revision = v3_revision(reply);
        set_state(l, is_same_plan ? LINK_CALLED_OFF : LINK_CLOSED);
    }
}

/* ---- life ---- */

void canary_link_init(struct canary_link *l)
{
    (void)uv_timer_init(l->set->runners.command.loop, &l->timer);
    l->timer.data = l;
}

void canary_link_close(struct canary_link *l)
{
    become_idle(l);
    l->look = v3_cancel(l->look);
    uv_close((uv_handle_t *)&l->timer, NULL);
}

void canary_link_deinit(struct canary_link *l)
{
    arena_deinit(&l->memory);
}
