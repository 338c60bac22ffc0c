/*   the call ──> claim ──> answer, renew, look ... ──> the plan ends ──> read the proof
 *
 * The claim succeeds only if the call is unchanged since the host has read it. So the command can
 * withdraw an unclaimed call, and be sure that this host touches no file. The answer has a lease.
 * If the lease expires, the command knows that the host is lost. If its renewal fails, the host
 * knows that it has lost the store.
 *
 * The plan ends both after a write and after a failure. So the host then reads the proof, which is
 * the record of tests that the command writes together with the version. */
#include "call_link.h"

#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "plan_keys.h"
#include "site_read.h"

enum {
    TICK_MS = 100,
    RETRY_MS = 1000,
    /* How long to wait after the end of the plan before asking for the proof. After a write, the
     * agent usually finds the proof in its site first. */
    SITE_MS = 200,
};

static void on_timer(uv_timer_t *timer);

static void tick(struct call_link *l, uint64_t ms)
{
    (void)uv_timer_start(&l->timer, on_timer, ms, 0);
}

static struct v3_request *post(
    struct call_link *l, const char *path, json_t *body_consume, v3_reply_cb on_reply)
{
    return v3_post(l->lease->client, V3_READ, path, body_consume, on_reply, l);
}

static const struct host_site *site_of(const struct call_link *l)
{
    return site_follower_site(l->set->runners.feeds->site);
}

static void become_idle(struct call_link *l)
{
    answer_cancel(&l->sender);
    l->request = v3_cancel(l->request);
    l->renewal = v3_cancel(l->renewal);
    free(TAKE_PTR(l->answer));
    l->lease->is_held = false;
    l->state = LINK_IDLE;
    tick(l, l->has_failed ? RETRY_MS : 0); /* another call may have come meanwhile */
    l->on_news(l);
}

/* ---- the fate of the version ---- */

static void set_fate(struct call_link *l, enum apply_fate fate)
{
    l->fate = fate;
    l->on_news(l);
}

static bool is_decided(const struct call_link *l)
{
    return l->fate == FATE_WRITTEN || l->fate == FATE_ABANDONED;
}

static void lose_store(struct call_link *l)
{
    l->lease->is_held = false;
    if (l->fate == FATE_OPEN && l->state == LINK_CLAIMED) {
        log_warn("this host has lost the store, so it gives the proposed version up");
        set_fate(l, FATE_UNKNOWN);
    }
}

static void on_proofs(void *data, const struct v3_reply *reply)
{
    struct call_link *l = data;

    l->request = NULL;
    if (reply->outcome != V3_OK || is_decided(l)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(json_object_get(reply->body, "responses")); i++) {
        const json_t *kv = site_get_result(reply->body, i);
        _cleanup_arena_ struct arena memory = {0};
        _cleanup_free_ char *text = NULL;

        if (version_proof_parse(&memory, v3_bytes(kv, "value", &text), 0).plan == l->call.plan) {
            l->written_revision = v3_int(kv, "mod_revision");
        }
    }
    set_fate(l, l->written_revision != 0 ? FATE_WRITTEN : FATE_ABANDONED);
}

/* Reads only the proofs of the host's groups. On a slow link, reading the whole site could take
 * longer than the lease lasts. */
static void read_proofs(struct call_link *l)
{
    const struct host_site *site = site_of(l);
    json_t *reads = json_array();

    for (size_t i = 0; i < site->n; i++) {
        (void)json_array_append_new(
            reads, site_get_operation(SITE_GROUPS "%s" SITE_PROOF, site->groups[i]));
    }
    l->request = post(l, "/kv/txn", json_pack("{s:o}", "success", reads), on_proofs);
}

static void see_changes_of_call(struct call_link *l)
{
    const struct plan_watch *w = l->watch;
    _cleanup_arena_ struct arena memory = {0};
    struct host_call now;

    now = host_call_parse(&memory, strbuf_bytes(&w->call.value));
    if (now.plan == l->call.plan && now.turn == l->call.turn) {
        l->call.round = MAX(l->call.round, now.round);
        l->call.is_called_off = l->call.is_called_off || now.is_called_off;
    }
}

static void see_fate(struct call_link *l)
{
    const struct watched_key *open = &l->watch->open;

    if (is_decided(l)) {
        return;
    }
    l->written_revision = host_site_written_at(site_of(l), l->call.plan);
    if (l->written_revision != 0) {
        l->fate = FATE_WRITTEN;
    } else if (open->lease == l->plan_lease) {
        see_changes_of_call(l);
    } else if (l->closed_ms == 0 && open->known_revision >= l->call.plan) {
        l->closed_ms = clock_boot_ms();
        l->fate = l->call.role == CALL_WITNESS ? FATE_ABANDONED : l->fate;
        tick(l, SITE_MS);
    }
    l->on_news(l);
}

/* ---- answers ---- */

/* Two requests may overtake each other, so a newer answer waits for the reply to the older
 * answer. */
static void send_answer(struct call_link *l)
{
    if (l->answer != NULL && !answer_is_under_way(&l->sender)) {
        l->has_newer_answer = false;
        answer_send(&l->sender, (struct answer){.host = l->call.host, .text = l->answer});
    }
}

void call_link_answer(struct call_link *l, struct call_answer answer)
{
    decree_assert(l->state == LINK_CLAIMED);
    answer.plan = l->call.plan;
    answer.turn = l->call.turn;
    free(l->answer);
    l->answer = call_answer_format(&answer);
    l->has_newer_answer = true;
    send_answer(l);
}

static void on_answered(struct call_link *l, const struct v3_reply *reply)
{
    l->has_failed = reply->outcome != V3_OK;
    if (l->has_failed) {
        return; /* the timer sends the answer again */
    }
    if (!l->has_newer_answer) {
        free(TAKE_PTR(l->answer));
    }
    send_answer(l);
    if (l->answer == NULL && l->state == LINK_ENDING) {
        become_idle(l);
    }
}

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct call_link *l = data;

    l->renewal = NULL;
    l->has_failed = reply->outcome != V3_OK;
    if (l->has_failed) {
        return;
    }
    if (v3_int(json_object_get(reply->body, "result"), "TTL") <= 0) {
        lose_store(l);
        return;
    }
    l->lease->renewed_ms = clock_boot_ms();
    plan_watch_take(l->watch, NULL); /* read the plan's keys too, in case the watch is stuck */
}

static void beat(struct call_link *l, uint64_t now_ms)
{
    const uint64_t lease_ms = (uint64_t)turn_lease_s(&l->call) * 1000;
    const bool is_due = now_ms - l->lease->renewed_ms >= turn_renew_ms(&l->call);

    if (l->lease->id == 0 || now_ms - l->lease->renewed_ms >= lease_ms) {
        lose_store(l);
    }
    if (is_due && l->lease->is_held && l->renewal == NULL) {
        l->renewal = post(
            l, "/lease/keepalive", json_pack("{s:o}", "ID", v3_from_int(l->lease->id)), on_renewed);
    }
    if (l->closed_ms != 0 && !is_decided(l) && l->request == NULL) {
        read_proofs(l);
    }
    send_answer(l);
}

/* ---- the claim ---- */

static void on_claimed(struct call_link *l, const struct v3_reply *reply)
{
    l->has_failed = !v3_bool(reply->body, "succeeded");
    /* The call may have changed, so the timer tries again with the newest call. */
    if (l->has_failed) {
        if (reply->outcome != V3_OK) {
            log_warn("cannot take part in an apply: %s", reply->error);
        }
        l->has_failed = l->watch->call.mod_revision == l->guard_revision;
        become_idle(l);
        return;
    }
    l->lease->id = l->sender.used_lease;
    l->lease->is_held = true;
    l->done_lease = l->plan_lease;
    l->done_turn = l->call.turn;
    l->state = LINK_CLAIMED;
    l->fate = FATE_OPEN;
    l->closed_ms = 0;
    tick(l, RETRY_MS);
    see_fate(l);
}

static void on_sent(struct answer_sender *sender, const struct v3_reply *reply)
{
    struct call_link *l = container_of(sender, struct call_link, sender);

    (l->state == LINK_CLAIMING ? on_claimed : on_answered)(l, reply);
}

static void claim(struct call_link *l)
{
    const char *key = source_call_key(l->set->source);
    _cleanup_free_ char *text = call_answer_format(
        &(struct call_answer){.plan = l->call.plan, .turn = l->call.turn, .result = CALL_CLAIMED});
    json_t *guards = json_pack("[o, o]", v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), l->plan_lease),
        v3_compare_mod(v3_keys(bytes_str(key), (struct bytes){0}), "EQUAL", l->guard_revision));

    l->state = LINK_CLAIMING;
    answer_send(&l->sender,
        (struct answer){.host = l->call.host,
            .text = text,
            .guards_consume = guards,
            .lease_s = turn_lease_s(&l->call)});
}

static bool is_done(const struct call_link *l, int64_t turn)
{
    return l->watch->open.lease == l->done_lease && turn == l->done_turn;
}

static void look_for_call(struct call_link *l)
{
    const struct plan_watch *w = l->watch;
    const char *host = reporter_held_name(l->reporter);

    if (w->open.lease == 0 || w->call.lease != w->open.lease) {
        return;
    }
    if (host == NULL || site_follower_is_unread(l->set->runners.feeds->site)) {
        tick(l, TICK_MS); /* the agent has just started */
        return;
    }
    arena_deinit(&l->memory);
    l->call = host_call_parse(&l->memory, strbuf_bytes(&w->call.value));
    l->plan_lease = w->open.lease;
    if (strcmp(l->call.host, host) != 0 || source_call_key(l->set->source) == NULL) {
        return;
    }
    if (!l->call.is_called_off && !is_done(l, l->call.turn)) {
        l->guard_revision = w->call.mod_revision;
        claim(l);
    }
}

/* ---- steps ---- */

void call_link_see(struct call_link *l)
{
    if (l->state == LINK_CLAIMED) {
        see_fate(l);
    } else if (l->state == LINK_IDLE && !l->is_stopped) {
        look_for_call(l);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct call_link *l = timer->data;
    const uint64_t now_ms = clock_boot_ms();

    if (l->state == LINK_ENDING && now_ms >= l->last_answer_ms) {
        become_idle(l);
    } else if (l->state >= LINK_CLAIMED) {
        tick(l, l->is_stopped ? TICK_MS : RETRY_MS);
        beat(l, now_ms);
    } else {
        call_link_see(l);
    }
}

void call_link_end(struct call_link *l)
{
    decree_assert(l->state == LINK_CLAIMED);
    l->state = LINK_ENDING;
    l->last_answer_ms = clock_boot_ms() + (l->is_stopped ? RETRY_MS : TURN_LEASE_S * 1000);
    if (l->answer == NULL || is_decided(l)) {
        become_idle(l);
    }
}

/* ---- life ---- */

void call_link_init(struct call_link *l)
{
    l->sender = (struct answer_sender){.lease = l->lease, .done = on_sent};
    (void)uv_timer_init(l->set->runners.command.loop, &l->timer);
    l->timer.data = l;
}

void call_link_stop(struct call_link *l)
{
    l->is_stopped = true;
    l->last_answer_ms = clock_boot_ms() + RETRY_MS;
}

void call_link_close(struct call_link *l)
{
    decree_assert(l->state == LINK_IDLE);
    uv_close((uv_handle_t *)&l->timer, NULL);
}

void call_link_deinit(struct call_link *l)
{
    arena_deinit(&l->memory);
}
