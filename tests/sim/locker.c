/* Lockers: clients that compete for one lock through the product's store/lock. A locker may have
 * two calls with the same lease, like a client that has lost patience with its first member. It
 * sends no keepalives, so leases end while it waits or holds.
 *
 * The truth gives the life of each key of the queue. At the end each grant is compared with it. */
#include "world.h"

#include <stdio.h>

#include "lock_op.h"

#define NAME "queue"

struct lock_try {
    struct locker *locker;
    struct member *member;
    struct lock_op *op; /* NULL: no call */
};

struct locker {
    struct world *w;
    int64_t lease; /* 0: none. It takes a new lease after each release */
    bool holds;
    struct lock_try tries[2], unlock;
    struct store_call lease_call;
    struct member *lease_member; /* has lease_call; NULL: no call */
};

struct place {
    int64_t lease, created, deleted; /* deleted: INT64_MAX while the key exists */
    char key[32];
    bool is_taken_away; /* deleted while its lease lived and its locker wanted it */
};

struct grant {
    int64_t lease, token, revision;
};

struct lockers {
    struct locker all[SIM_LOCKERS_MAX];
    struct locks *locks[SIM_MEMBERS_MAX]; /* owned; NULL until a process needs it */
    int64_t last_lease;
    struct place *places; /* owned, by create revision */
    struct grant *grants; /* owned */
    size_t n_places, n_grants;
};

/* ---- calls ---- */

static void on_done(void *data, int status, const struct lock_reply *reply)
{
    struct lock_try *t = data;
    struct locker *x = t->locker;
    struct lockers *l = x->w->lockers;

    t->op = NULL;
    if (member_is_mute(t->member) || t == &x->unlock) {
        return;
    }
    world_trace(x->w, "  lock with lease %" PRIx64 ": status %d revision %" PRId64,
        (uint64_t)reply->kv.lease, status, reply->header.revision);
    world_mix(x->w, (uint64_t)reply->header.revision);
    if (status == 0) {
        l->grants = xgrow_list(l->grants, l->n_grants, sizeof(*l->grants));
        l->grants[l->n_grants++] =
            (struct grant){reply->kv.lease, reply->kv.create_revision, reply->header.revision};
        x->w->counts.locks_granted++;
        x->holds = x->holds || reply->kv.lease == x->lease;
    } else if (status == DECREE_ELEASE_NOT_FOUND && reply->kv.lease == x->lease) {
        x->lease = 0;
        x->holds = false;
    }
}

static void on_wait(void *data, size_t key_bytes _unused_)
{
    ((struct lock_try *)data)->locker->w->counts.lock_waits++;
}

static void start(struct locker *x, struct lock_try *t, struct member *m)
{
    static const struct lock_callbacks callbacks = {.done = on_done, .waits = on_wait};
    _cleanup_free_ char *key = xasprintf(NAME "/%" PRIx64, (uint64_t)x->lease);
    const struct lock_request r = {.verb = t == &x->unlock ? LOCK_UNLOCK : LOCK_LOCK,
        .name = BYTES_LITERAL(NAME),
        .key = bytes_str(key),
        .lease = x->lease,
        .user = AUTH_ROOT};
    struct locks **locks = &x->w->lockers->locks[m->i];

    if (t->op == NULL) {
        *locks = *locks != NULL ? *locks : locks_new(m->replica);
        *t = (struct lock_try){x, m, lock_op_start(*locks, &r, &callbacks, t)};
    }
}

static void on_lease(struct store_call *call, int status, const struct store_reply *reply)
{
    struct locker *x = call->data;
    struct member *m = TAKE_PTR(x->lease_member);

    if (status == 0 && call->kind == STORE_LEASE_GRANT && !member_is_mute(m)) {
        x->lease = reply->lease.id;
        start(x, &x->tries[0], m);
    }
}

static void call_lease(struct locker *x, struct member *m, struct store_call call)
{
    if (x->lease_member == NULL) {
        x->lease = 0;
        x->holds = false;
        x->lease_member = m;
        x->lease_call = call;
        x->lease_call.cb = on_lease;
        x->lease_call.data = x;
        (void)member_input(m, &(struct input){.kind = INPUT_SUBMIT, .call = &x->lease_call});
    }
}

void locker_do(struct world *w, const struct item *item)
{
    struct locker *x = &w->lockers->all[item->args[0] % SIM_LOCKERS_MAX];
    struct lock_try *t = &x->tries[item->args[1] % 2];
    struct member *m =
        item->kind == ITEM_lock_cancel ? t->member : &w->members[member_named(w, item->args[1])];

    if (m == NULL || !member_is_up(m)) {
        return;
    }
    x->w = w;
    if (item->kind == ITEM_lock && x->lease == 0) {
        call_lease(x, m,
            (struct store_call){.kind = STORE_LEASE_GRANT,
                .lease_grant = {.id = ++w->lockers->last_lease, .ttl = (int64_t)item->args[2]}});
    } else if (item->kind == ITEM_lock) {
        start(x, &x->tries[x->tries[0].op != NULL], m);
    } else if (item->kind == ITEM_lock_cancel && t->op != NULL) {
        t->op = lock_op_cancel(t->op);
    } else if (item->kind == ITEM_lock_revoke && x->lease != 0) {
        call_lease(
            x, m, (struct store_call){.kind = STORE_LEASE_REVOKE, .lease_id = {.id = x->lease}});
    } else if (item->kind == ITEM_unlock && x->holds) {
        start(x, &x->unlock, m);
        x->lease = 0;
        x->holds = false;
    } else {
        return;
    }
    w->counts.items[item->kind]++;
    member_poke(m);
}

/* After a fatal error the operations stay in memory, with the replica. */
static void end_at(struct lock_try *t, const struct member *m)
{
    if (t->op != NULL && t->member == m) {
        t->op = m->replica != NULL ? lock_op_cancel(t->op) : NULL;
    }
}

void lockers_on_gone(struct world *w, const struct member *m)
{
    struct locks *locks = TAKE_PTR(w->lockers->locks[m->i]);

    for (size_t i = 0; i < SIM_LOCKERS_MAX; i++) {
        struct locker *x = &w->lockers->all[i];

        end_at(&x->tries[0], m);
        end_at(&x->tries[1], m);
        end_at(&x->unlock, m);
        if (x->lease_member == m && m->replica != NULL) {
            store_cancel(m->replica, &x->lease_call);
        }
        x->lease_member = x->lease_member != m ? x->lease_member : NULL;
    }
    if (locks != NULL && m->replica != NULL) {
        (void)locks_free(locks);
    }
}

bool lockers_are_idle(const struct world *w)
{
    for (size_t i = 0; i < SIM_LOCKERS_MAX; i++) {
        const struct locker *x = &w->lockers->all[i];

        if (x->tries[0].op != NULL || x->tries[1].op != NULL || x->unlock.op != NULL ||
            x->lease_member != NULL) {
            return false;
        }
    }
    for (size_t i = 0; i < w->n; i++) {
        if (w->lockers->locks[i] != NULL && locks_are_leaving(w->lockers->locks[i])) {
            return false;
        }
    }
    return true;
}

/* ---- the verdict ---- */

bool lockers_own(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(NAME "/"));
}

void lockers_on_change(struct world *w, const struct watch_event *e)
{
    struct lockers *l = w->lockers;
    struct place *p;

    if (lockers_own(e->kv.key) && !e->is_delete && e->kv.version == 1) {
        l->places = xgrow_list(l->places, l->n_places, sizeof(*l->places));
        p = &l->places[l->n_places++];
        *p = (struct place){
            .lease = e->kv.lease, .created = e->kv.mod_revision, .deleted = INT64_MAX};
        (void)snprintf(
            p->key, sizeof(p->key), "%.*s", (int)e->kv.key.len, (const char *)e->kv.key.data);
    }
    for (size_t i = 0; e->is_delete && i < l->n_places; i++) {
        p = &l->places[i];
        if (p->deleted == INT64_MAX && bytes_eq(bytes_str(p->key), e->kv.key)) {
            p->deleted = e->kv.mod_revision;
            for (size_t k = 0; k < SIM_LOCKERS_MAX && !e->is_expiry; k++) {
                p->is_taken_away = p->is_taken_away || l->all[k].lease == p->lease;
            }
        }
    }
}

/* The promise that a grant breaks, or NULL. */
static const char *flaw_of(const struct lockers *l, const struct grant *g)
{
    const struct place *own = NULL;

    for (size_t i = 0; i < l->n_places; i++) {
        const struct place *p = &l->places[i];

        if (p->created < g->token && p->deleted > g->revision) {
            return "an earlier client still held the lock, or waited for it";
        }
        own = p->created == g->token && p->lease == g->lease ? p : own;
    }
    if (own == NULL || own->created > g->revision || own->deleted <= g->revision) {
        return "its key did not exist";
    }
    for (size_t i = 0; i < l->n_grants; i++) {
        if (l->grants[i].revision <= g->revision && l->grants[i].token > g->token) {
            return "an earlier holder had a higher token";
        }
    }
    return own->is_taken_away ? "it lost its key without a release, while its lease lived" : NULL;
}

void lockers_judge(struct world *w)
{
    for (size_t i = 0; i < w->lockers->n_grants; i++) {
        const struct grant *g = &w->lockers->grants[i];
        const char *flaw = flaw_of(w->lockers, g);

        if (flaw != NULL) {
            world_fail(w,
                "lock: lease %" PRIx64 " got token %" PRId64 " at revision %" PRId64 ", but %s",
                (uint64_t)g->lease, g->token, g->revision, flaw);
        }
    }
}

struct lockers *lockers_new(void)
{
    return xcalloc(1, sizeof(struct lockers));
}

void lockers_free(struct lockers *l)
{
    free(l->places);
    free(l->grants);
    free(l);
}
