/* All news start a timer, and the timer runs rollout_step. So no callback runs inside a call.
 *
 * A write is safe on an old view, since it has conditions. So the usual canary gets its turn with a
 * single request, and checks its files meanwhile. An answer to the cycle needs a fresh view,
 * or the event of the canary's acceptance. So a good change waits only for the write of this
 * acceptance. */
#include "backoff.h"
#include "clock.h"
#include "fleet_keys.h"
#include "log.h"
#include "state_queue.h"
#include "rollout_impl.h"
#include "shell_word.h"
#include "sync.h"

enum {
    REQUESTS_MAX = 4, /* of an agent, which may have a thousand services */
    DENIED_AGAIN_MS = 10 * 1000,
};

static void rollout_step(uv_timer_t *timer);

void rollout_step_after(struct rollout *r, uint64_t ms)
{
    (void)uv_timer_start(&r->timer, rollout_step, ms, 0);
}

void rollout_wake(struct rollout *r)
{
    rollout_step_after(r, 0);
}

/* A full store answers reads only. A host without files, or without other hosts, goes on then. */
static bool needs_no_turn(const struct rollout *r)
{
    const struct rollout_view *v = &r->reading.view;

    return r->host.phase == ROLLOUT_ASKS && !r->host.wish.is_shrunk &&
        !rollout_turn_exists(&v->record.hold) &&
        (r->host.wish.is_first ||
            (!r->all->is_nameless && clock_boot_ms() < r->fresh_until_ms && v->n_listed == 0 && v->n_slots == 0));
}

/* ---- the former group ---- */

static void move_begin(struct rollout *r)
{
    strbuf_append_str(&r->former_key, FLEET_ROLLOUTS);
    if (!state_queue_read(r->all->env.dir, STATE_COHORTS, r->names.service, &r->former_key)) {
        r->move = MOVE_INHERITING; /* a new service: there is nothing to read */
    } else if (strcmp(strbuf_cstr(&r->former_key), r->names.record) != 0) {
        r->move = MOVE_READING;
    }
}

/* Not synced: the next start writes a lost file again. */
static void move_end(struct rollout *r)
{
    state_queue_write(r->all->env.dir, STATE_COHORTS, r->names.service,
        bytes_str(r->names.record + strlen(FLEET_ROLLOUTS)));
    r->move = MOVE_NONE;
}

/* ---- requests ---- */

static void set_denial(struct rollout *r, char *text_consume)
{
    free(r->denial);
    r->denial = text_consume;
    r->keys_lease = text_consume != NULL ? 0 : r->keys_lease; /* only a write shows the rights */
    if (r->s != NULL) {
        r->handler->on_rights(r->data);
    }
}

/* Without the rights, the host takes each change at once, and says so. */
static void take_denial(struct rollout *r)
{
    if (r->denial == NULL) {
        _cleanup_free_ char *host = shell_word(r->all->env.host),
                            *scope = shell_word(r->names.scope);
        _cleanup_free_ char *remedy = fleet_grant_is_wide(r->names.scope)
            ? xasprintf(" of %s. " FLEET_GRANT_TOO_WIDE, r->names.scope)
            : xasprintf("; run: " FLEET_GRANT " %s %s", host, scope);

        set_denial(r,
            xasprintf("takes changes without a canary, since it lacks permissions for rollouts%s",
                remedy));
        if (r->s != NULL) { /* else the host has left the group of this service */
            log_warn("this host %s service=%s", r->denial, r->names.service);
        }
    }
    r->host.verdict.outcome = ROLLOUT_NO_VERDICT;
    r->denied_until_ms = clock_boot_ms() + DENIED_AGAIN_MS;
    if (r->host.phase == ROLLOUT_ASKS && !r->host.wish.is_shrunk) {
        rollout_answer_go(r, ROLE_FOLLOWER);
    } else if (r->host.phase == ROLLOUT_ASKS) {
        r->handler->on_wait(r->data, &(struct rollout_wait){ROLLOUT_WAIT_CONSENT, "", "", NULL});
    }
}

static void take_failure(struct rollout *r, const struct v3_reply *reply)
{
    static const struct backoff retry = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};

    free(r->failure);
    r->failure = xstrdup(reply->error);
    r->retry_at_ms = clock_boot_ms() + backoff_ms(&retry, ++r->failures);
    /* After a restore or a long outage, all hosts have lost their leases, and no host is listed. */
    if (needs_no_turn(r) &&
        (r->host.wish.is_first ||
            reply->code != DECREE_ELEASE_NOT_FOUND)) {
        rollout_answer_go(r, ROLE_FOLLOWER);
    }
}

/* Lets the oldest stalled rollout go on. */
static void wake_stalled(struct rollouts *all)
{
    if (all->n_requests < REQUESTS_MAX && !list_empty(&all->stalled)) {
        rollout_wake(list_entry(all->stalled.next, struct rollout, stalled_link));
    }
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct rollout *r = data;
    bool is_whole;

    r->all->n_requests -= r->request != NULL;
    r->request = NULL;
    r->pooled = NULL;
    wake_stalled(r->all);
    rollout_wake(r);
    if (r->move == MOVE_READING && (reply->outcome == V3_OK || reply->code == DECREE_EPERMISSION_DENIED)) {
        r->former = rollout_txn_read_former(reply->body);
        r->move = MOVE_INHERITING;
        if (reply->outcome != V3_OK) { /* perhaps only the former record is denied */
            return;
        }
    }
    if (reply->outcome != V3_OK) {
        if (reply->code == DECREE_EPERMISSION_DENIED) {
            take_denial(r);
        } else {
            take_failure(r, reply);
        }
        if (reply->maybe_done && r->request_lease != 0) {
            r->keys_lease = 0; /* the write may still land, and only a newer write fences it off */
        }
        r->reading.view.revision = 0; /* a write may have been done */
        r->fresh_until_ms = 0;
        return;
    }
    r->host.has_restarted = r->host.has_restarted || r->reading.revision == 0;
    is_whole = rollout_txn_read(reply->body, &r->reading);
    r->host.has_restarted =
        r->host.has_restarted && rollout_turn_is_own(&r->reading.view.record.trial, &r->host);
    r->fresh_until_ms = is_whole ? clock_boot_ms() + LOOK_UNWATCHED_MS : 0;
    if (r->request_lease != 0 && json_is_true(json_object_get(reply->body, "succeeded"))) {
        r->keys_lease = r->request_lease;
        r->is_arriving = false;
        r->failures = 0;
        if (r->request_tells) {
            rollout_verdict_told(&r->host);
        }
        if (r->denial != NULL) {
            set_denial(r, NULL);
        }
    }
}

/* A version may move all services of a host at once, and nobody waits for these requests. */
static bool only_moves(const struct rollout *r)
{
    if (r->host.phase == ROLLOUT_ASKS || r->host.verdict.outcome != ROLLOUT_NO_VERDICT) {
        return false;
    }
    return r->is_arriving || r->has_moved;
}

static void send_txn(struct rollout *r, const struct rollout_step *s)
{
    struct rollouts *all = r->all;
    json_t *txn = rollout_txn_make(&r->names, &r->reading, &(struct rollout_request){.step = s,
        .host = r->host.name.text,
        .lease = all->lease,
        .counts_hosts = s != NULL || r->reading.view.n_slots == 0,
        .may_be_brief = only_moves(r),
        .former_record = r->move == MOVE_READING ? strbuf_cstr(&r->former_key) : NULL});

    if (only_moves(r)) {
        r->pooled = txn_pool_post(all->pool, txn, s != NULL, on_reply, r);
    } else {
        all->n_requests++;
        r->request =
            v3_post(all->env.client, s != NULL ? V3_FENCED : V3_READ, "/kv/txn", txn, on_reply, r);
    }
}

static void post(struct rollout *r, const struct rollout_step *s)
{
    struct rollouts *all = r->all;

    if (s != NULL && all->lease == 0) {
        if (needs_no_turn(r) &&
            clock_boot_ms() - MAX(r->waits_since_ms, all->leased_ms) > V3_TIMEOUT_MS) {
            rollout_answer_go(r, ROLE_FOLLOWER);
        } else {
            rollout_wait_for_store(r, "this host has no lease", LOOK_UNWATCHED_MS);
        }
    } else if (all->n_requests == REQUESTS_MAX) {
        list_add_tail(&all->stalled, &r->stalled_link);
    } else {
        rollout_watch_close(r);
        r->request_lease = s != NULL ? all->lease : 0;
        r->request_tells = s != NULL && s->writes_record && r->move == MOVE_NONE &&
            r->host.verdict.outcome != ROLLOUT_NO_VERDICT;
        send_txn(r, s);
        if (s != NULL && s->role == ROLE_CANARY && s->writes_record && r->claim == CLAIM_NONE) {
            r->claim = CLAIM_ANNOUNCED;
            r->handler->on_claim(r->data);
        }
    }
}

/* ---- what is next ---- */

static void on_closed(uv_handle_t *timer)
{
    struct rollout *r = timer->data;

    rollout_names_deinit(&r->names);
    strbuf_deinit(&r->reading.previous_key);
    strbuf_deinit(&r->former_key);
    rollout_host_forget_pasts(&r->host, ROLLOUT_PASTS);
    (void)inputs_unref(r->host.kept);
    free(r->failure);
    free(r->denial);
    free(r);
}

static void rollout_close(struct rollout *r)
{
    decree_assert(r->s == NULL);
    v3_cancel(r->request);
    txn_pool_cancel(r->pooled);
    list_del(&r->link);
    uv_close((uv_handle_t *)&r->timer, on_closed);
}

/* Does the next step depend on news from the store? */
static bool is_attentive(const struct rollout *r)
{
    return r->host.phase == ROLLOUT_ASKS || r->host.verdict.outcome == ROLLOUT_REFUSED ||
        (r->host.phase == ROLLOUT_RESTS && rollout_record_is_open(&r->reading.view.record));
}

/* A store that went back in time has proofs for its old values, but the hosts have changed since. A
 * restore deletes them; nothing does if a disk is set back. So a host with files from another store
 * drops the proofs before it asks. It cannot tell old proofs from new proofs, and at worst causes
 * another canary. Returns whether *ret is this step. */
static bool drop_old_proofs(struct rollout *r, struct rollout_step *ret)
{
    const struct rollout_view *v = &r->reading.view;
    const struct rollout_host *h = &r->host;

    if (r->trusts_proofs || h->kept == NULL || h->kept->version.revision != 0) {
        return false;
    }
    if (r->s == NULL || h->phase != ROLLOUT_ASKS || h->verdict.outcome != ROLLOUT_NO_VERDICT) {
        return false;
    }
    if (v->record.stamps.n == 0 && v->record.order != ROLLOUT_RESUMED) {
        r->trusts_proofs = true;
        return false;
    }
    *ret = (struct rollout_step){.keys = v->own, .writes_record = true, .record = v->record};
    ret->record.stamps.n = ret->record.keys.n = 0;
    if (ret->record.order == ROLLOUT_RESUMED) {
        ret->record.order = ROLLOUT_NO_ORDER;
    }
    return true;
}

static struct rollout_step next_step(struct rollout *r, uint64_t now)
{
    const struct rollout_view *v = &r->reading.view;
    struct rollout_host *h = &r->host;
    struct rollout_step s;

    if (r->move == MOVE_INHERITING && h->newest != NULL) {
        s = rollout_inherit(v, h, &r->former);
        if (s.writes_record) {
            return s;
        }
        move_end(r);
    }
    if (drop_old_proofs(r, &s)) {
        return s;
    }
    h->free_ms = r->free_since_ms != 0 ? now - r->free_since_ms : 0;
    h->verdict_ms = now - r->verdict_at_ms;
    s = rollout_decide(v, h);
    if (r->s == NULL) {
        s.keys = (struct rollout_keys){0};
    } else if (r->move != MOVE_NONE) { /* a listed host makes the group look used */
        s = (struct rollout_step){.keys = v->own};
    }
    return s;
}

static void act(struct rollout *r, const struct rollout_step *s, uint64_t now)
{
    if (s->action == ROLLOUT_GO) {
        rollout_answer_go(r, s->role);
    } else if (s->action == ROLLOUT_READ) {
        rollout_past_start(r, s->past, s->revision);
    } else if (rollout_answer_lost(r)) {
        return;
    } else if (s->action == ROLLOUT_GO_PAST) {
        rollout_end_wait(r);
        r->handler->on_past(r->data, r->host.pasts[s->past].inputs);
    } else if (s->action == ROLLOUT_RETRY) {
        r->host.retried_record = s->record.mod_revision;
        rollout_wake(r);
        r->handler->on_retry(r->data);
    } else if (is_attentive(r)) {
        rollout_wait_for_hosts(r, s, now);
    } else if (r->host.phase == ROLLOUT_RESTS) {
        rollout_watch_close(r);
        rollout_host_forget_pasts(&r->host, ROLLOUT_PASTS);
    }
}

static void on_swept(void *data, const struct v3_reply *reply _unused_)
{
    struct rollout *r = data;

    r->pooled = NULL;
    rollout_wake(r);
}

/* A proof ends when all hosts have gone on to other templates. A hold stays for late hosts. */
static void sweep_or_close(struct rollout *r)
{
    const struct rollout_view *v = &r->reading.view;

    if (r->has_moved && v->n_listed == 0 && r->reading.record_revision != 0 &&
        !rollout_record_is_open(&v->record)) {
        r->has_moved = false;
        r->pooled = txn_pool_post(r->all->pool, rollout_txn_sweep(&r->names, &r->reading), true, on_swept, r);
    } else {
        rollout_close(r);
    }
}

/* The keys and turns under the host's name are those of another machine. Without a slot of its own,
 * the host waits until the other hosts need none. */
static void follow_without_name(struct rollout *r, uint64_t now)
{
    struct rollout_view v = r->reading.view;
    struct rollout_host h = r->host;
    bool is_paced = rollout_host_policy(&h).mode != ROLLOUT_CANARY;
    struct rollout_step s;

    h.verdict.outcome = r->host.verdict.outcome = ROLLOUT_NO_VERDICT;
    if (h.phase != ROLLOUT_ASKS) {
        return;
    }
    if (now >= r->fresh_until_ms) {
        post(r, NULL);
        return;
    }
    v.n_slots += v.own.has_slot;
    v.n_queued += v.own.is_queued;
    v.own = (struct rollout_keys){0};
    h.name = (struct rollout_text){"~"};
    h.policy = (struct rollout_policy){.mode = ROLLOUT_CANARY};
    s = rollout_decide(&v, &h);
    if (s.action == ROLLOUT_READ ||
        ((s.action == ROLLOUT_GO || s.action == ROLLOUT_GO_PAST) && s.role == ROLE_FOLLOWER &&
            (!is_paced || v.n_slots + v.n_queued == 0))) {
        act(r, &s, now);
    } else {
        rollout_wait_for_store(r, "another machine holds its name", LOOK_UNWATCHED_MS);
    }
}

static void follow_rules(struct rollout *r, uint64_t now)
{
    struct rollout_step s = next_step(r, now);
    bool has_lease = r->all->lease != 0;
    /* Without a lease, a slot under the host's name may be that of another machine. */
    bool writes = rollout_step_writes(&s, &r->reading.view) ||
        (has_lease ? r->keys_lease != r->all->lease : s.action == ROLLOUT_GO && s.keys.has_slot);
    bool follows = s.action == ROLLOUT_GO && s.role == ROLE_FOLLOWER && r->has_acceptance &&
        now < r->watched_until_ms;
    bool needs_read = now >= r->fresh_until_ms && is_attentive(r) && !follows;

    if (needs_read && !(writes && has_lease)) {
        post(r, NULL);
    } else if (writes) {
        post(r, &s);
    } else if (r->host.verdict.outcome != ROLLOUT_NO_VERDICT) {
        rollout_verdict_told(&r->host);
        rollout_wake(r);
    } else if (r->s == NULL) {
        sweep_or_close(r);
    } else {
        act(r, &s, now);
    }
}

static void rollout_step(uv_timer_t *timer)
{
    struct rollout *r = timer->data;
    uint64_t now = clock_boot_ms();

    if (r->request != NULL || r->pooled != NULL || r->past_state == PAST_READING) {
        return;
    }
    list_del(&r->stalled_link);
    list_init(&r->stalled_link);
    rollout_past_end(r);
    if (r->s == NULL && (r->denial != NULL || r->all->is_nameless)) {
        rollout_close(r);
    } else if (r->s != NULL && r->all->env.is_apart(r->all->env.data, r->s)) {
        rollout_step_after(r, LOOK_UNWATCHED_MS);
    } else if (now < r->retry_at_ms) {
        rollout_wait_for_store(r, r->failure, r->retry_at_ms - now);
    } else if (r->denial != NULL && now < r->denied_until_ms &&
        (r->host.phase != ROLLOUT_ASKS || r->host.wish.is_shrunk)) {
        rollout_step_after(r, r->denied_until_ms - now);
    } else if (r->reading.view.revision <= 0) {
        post(r, NULL);
    } else if (r->all->is_nameless) {
        follow_without_name(r, now);
    } else {
        follow_rules(r, now);
    }
    wake_stalled(r->all);
}

/* ---- life ---- */

struct rollout *rollout_leave(struct rollout *r)
{
    if (r != NULL) {
        r->s = NULL;
        inputs_replace(&r->host.newest, NULL);
        rollout_end_wait(r);
        rollout_past_end(r);
        rollout_wake(r);
    }
    return NULL;
}

struct rollout *rollout_quit(struct rollout *r)
{
    if (r != NULL) {
        r->has_moved = true;
    }
    return rollout_leave(r);
}

struct rollout *rollout_configure(struct rollouts *all, struct rollout *old,
    const struct service *s, const struct rollout_handler *handler, void *data)
{
    struct rollout *r = old;
    struct rollout_names names;

    if (all == NULL || s->rollout.mode == ROLLOUT_ALL || !service_has_hooks(s)) {
        return rollout_leave(old);
    }
    rollout_names_init(&names, s, all->name);
    if (old != NULL && strcmp(old->names.hosts.own, names.hosts.own) == 0) {
        rollout_names_deinit(&names);
    } else {
        if (old != NULL) {
            old->has_moved = strcmp(old->names.record, names.record) != 0;
        }
        (void)rollout_leave(old);
        r = xcalloc(1, sizeof(*r));
        *r = (struct rollout){.all = all, .handler = handler, .data = data, .names = names};
        r->host.name = rollout_text_of(bytes_str(all->name));
        list_add_tail(&all->all, &r->link);
        list_init(&r->stalled_link);
        (void)uv_timer_init(all->env.loop, &r->timer);
        r->timer.data = r;
        r->verdict_at_ms = clock_boot_ms();
        r->is_arriving = old != NULL && old->has_moved;
        move_begin(r);
    }
    r->s = s;
    r->host.policy = s->rollout;
    r->host.failed_revision = 0;
    rollout_host_forget_pasts(&r->host, ROLLOUT_PASTS);
    return r;
}

struct rollouts *rollouts_new(const struct rollouts_env *env)
{
    struct rollouts *all = xcalloc(1, sizeof(*all));

    all->env = *env;
    all->name = xstrdup(env->host);
    all->pool = txn_pool_new(env->loop, env->client);
    list_init(&all->all);
    list_init(&all->stalled);
    return all;
}

const struct rollouts_env *rollouts_env_of(const struct rollouts *all)
{
    return &all->env;
}

/* The host has written nothing under its first name, so no key stays behind. */
static void rename_host(struct rollout *r)
{
    r->all->n_requests -= r->request != NULL;
    r->request = v3_cancel(r->request);
    r->pooled = txn_pool_cancel(r->pooled);
    rollout_names_deinit(&r->names);
    rollout_names_init(&r->names, r->s, r->all->name);
    r->host.name = rollout_text_of(bytes_str(r->all->name));
    r->reading.view.revision = 0;
}

void rollouts_set_host(struct rollouts *all, const char *name, int64_t lease, bool is_displaced)
{
    bool is_renamed = name != NULL && strcmp(name, all->name) != 0;

    if (is_renamed) {
        free(all->name);
        all->name = xstrdup(name);
    }
    all->leased_ms = all->lease != 0 ? clock_boot_ms() : all->leased_ms;
    all->lease = lease;
    all->is_nameless = name == NULL && is_displaced;
    list_for_each (it, &all->all) {
        struct rollout *r = list_entry(it, struct rollout, link);

        if (is_renamed && r->s != NULL) {
            rename_host(r);
        }
        rollout_wake(r);
    }
}

struct rollouts *rollouts_free(struct rollouts *all)
{
    if (all != NULL) {
        list_for_each_safe (it, &all->all) {
            rollout_close(list_entry(it, struct rollout, link));
        }
        (void)txn_pool_free(all->pool);
        free(all->name);
        free(all);
    }
    return NULL;
}
