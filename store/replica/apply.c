/* Applies committed entries. The result depends on the state and the entry alone, so it is the same
 * on every member. A failure, as of a put with an unknown lease, is an answer to the caller and no
 * difference between members. The member with the caller answers in the same turn.
 *
 *     committed --few keys--> applied, answered
 *         `--many--> at work --a step in each turn--> applied, answered
 *
 * During the work on an entry, the keyspace stands between two states (s->closed). No other entry
 * is applied, and reads and watchers wait. Raft's heartbeats, votes and appends go on, and so does
 * the disk. A long check of rights closes the keyspace in the same way. */
#include "apply.h"

#include "access.h"
#include "alarm_rules.h"
#include "auth_list.h"
#include "calls.h"
#include "compaction.h"
#include "consistency_check.h"
#include "kept_values.h"
#include "lease_clock.h"
#include "membership.h"
#include "proposals.h"
#include "read_rounds.h"
#include "release.h"
#include "txn_cost.h"
#include "watches.h"

enum {
    /* As many entries as a turn proposes. */
    SLICE_ENTRIES = 512,
    SLICE_BYTES = 1 << 20,
    AUTH_STEPS = WORK_STEPS / 2,  /* a change of rights may look at all permissions or users */
    CHECK_STEPS_PER_KEY = 8,      /* of auth_progress, for a step of apply.steps */
    DECODE_BYTES_PER_STEP = 1024, /* of the memory that a decoded txn takes */
    ARENA_KEEP_BYTES = 1 << 20,   /* larger blocks are freed after their reply */
    SLOW_MS = 100,                /* the limit of etcd_server_slow_apply_total, as in etcd */
};

/* The entry that is being applied. */
struct apply {
    struct arena arena; /* of the entry and its reply; without a limit, see mvcc.h */
    struct entry entry;
    struct store_reply reply;
    struct auth_progress check;
    bool begins_again;      /* in the next turn: a long check of rights goes on */
    struct mvcc_work *work; /* the work on a large entry, or NULL */
    size_t steps;           /* keys left for it in this slice */
    uint64_t begun_ms;      /* when it was begun, to the accuracy of a slice */
    uint64_t slow;          /* entries that took more than SLOW_MS */
};

static bool is_under_way(const struct apply *x)
{
    decree_assert(x->work == NULL || !x->begins_again);
    return x->work != NULL || x->begins_again;
}

/* ---- replies ---- */

static void reply_to(struct store *s, const struct entry *e, int status, struct store_reply *reply)
{
    struct store_call *c = proposals_find(s, e->id);

    decree_assert(status <= 0);
    if (c == NULL) {
        return;
    }
    if (status == 0 && e->type == ENTRY_COMPACT && e->compact.physical &&
        mvcc_compact_done(s->mvcc) < e->compact.revision) {
        compaction_wait(s, c);
        return;
    }
    if (status == 0 && e->type == ENTRY_TXN && txn_cost_status(s) < 0) {
        status = DECREE_EREPLY_DROPPED; /* its writes are done, as on all other members */
    }
    call_answer(s, c, status, status < 0 ? NULL : reply);
}

/* ---- the observer ---- */

static void on_change(void *data, const struct mvcc_change *c)
{
    struct store *s = data;

    decree_assert(s->applied < s->commit && (c->existed || c->exists));
    s->env->observer->key(s->env->data, s->applied + 1, &s->apply->entry, c);
}

/* ---- entries that may touch many keys ---- */

static void on_part(void *data, const struct store_part *part)
{
    struct store *s = data;
    struct store_call *c = proposals_find(s, s->apply->entry.id);

    decree_assert(s->apply->work != NULL);
    if (c != NULL && c->part != NULL) {
        (void)c->part(c, part);
    }
}

/* Does a slice of the work. Returns 1 if there is more, else the status of the entry. */
static int work(struct store *s)
{
    struct apply *x = s->apply;
    int rc = mvcc_work_step(x->work, &x->steps);

    decree_assert(s->closed);
    if (rc > 0) {
        MARK("entry_takes_many_turns");
        return rc;
    }
    x->work = mvcc_work_close(x->work);
    s->closed = false;
    return rc;
}

static int begin_work(struct store *s, struct mvcc_work *begun)
{
    decree_assert(!s->closed);
    s->apply->work = begun;
    s->closed = true;
    return work(s);
}

/* The keyspace is replaced or freed: ends the work on it. */
static void give_up(struct store *s, int status _unused_)
{
    struct apply *x = s->apply;

    decree_assert(x->work == NULL || s->closed);
    if (is_under_way(x)) {
        s->closed = false;
    }
    if (x->work != NULL) {
        x->work = mvcc_work_close(x->work);
    }
    x->begins_again = false;
    auth_progress_deinit(&x->check);
    arena_reset(&x->arena);
}

/* Begins a delete or a txn. */
static int begin_request(struct store *s, const struct entry *e, struct store_reply *reply)
{
    const struct store_call *c = proposals_find(s, e->id);
    struct arena *arena = &s->apply->arena;
    struct mvcc_answer answer = {.unwanted = c == NULL,
        .part = c != NULL && c->part != NULL ? on_part : NULL,
        .may_read = txn_cost_may_read,
        .data = s,
        .own = replica_own_keys()};

    decree_assert(e == &s->apply->entry);
    txn_cost_begin(s, c != NULL ? c->visits_ : 0, true);
    return begin_work(s,
        e->type == ENTRY_TXN ? mvcc_work_txn(s->mvcc, &e->txn, arena, &answer, &reply->txn)
                             : mvcc_work_delete(s->mvcc, &e->del, arena, &answer, &reply->del));
}

static int begin_revoke(struct store *s, int64_t id, bool expired)
{
    decree_assert(s->apply->work == NULL);
    lease_clock_revoked(s, id);
    return begin_work(s, mvcc_work_revoke(s->mvcc, id, expired));
}

static int begin_drop(struct store *s, int64_t id)
{
    decree_assert(s->apply->entry.type == ENTRY_LEASE_DROP && !s->closed);
    return mvcc_lease_key_count(s->mvcc, id) > 0 ? 0 : begin_revoke(s, id, false);
}

/* ---- other entries ---- */

/* A small entry may copy a value: into the new version, or into the reply. A shared value counts
 * too, since the reply has to be written. */
static int apply_put(struct store *s, const struct put_request *r, struct put_reply *ret)
{
    uint64_t before = mvcc_bytes(s->mvcc), copied;
    int err = mvcc_put(s->mvcc, r, ret);

    decree_assert(mvcc_bytes(s->mvcc) >= before);
    copied = mvcc_bytes(s->mvcc) - before + (r->prev_kv && ret->has_prev ? ret->prev.value.len : 0);
    s->apply->steps -= MIN(s->apply->steps, (size_t)(copied * WORK_STEPS / SLICE_BYTES));
    return err;
}

static void apply_publish(struct store *s, const struct entry *e)
{
    const struct members_publication *p = &e->publish;

    decree_assert(e->type == ENTRY_PUBLISH);
    if (members_publish(&s->members, p)) {
        s->members_moved = true;
        log_info("member has published its name and URLs name=%.*s member=%016" PRIx64,
            (int)p->name.len, (const char *)p->name.data, p->id);
    }
}

static int apply_compact(struct store *s, const struct entry *e)
{
    int err = (e->type == ENTRY_RAISE ? mvcc_raise : mvcc_compact)(s->mvcc, e->compact.revision);

    if (err == 0) {
        decree_assert(mvcc_compacted(s->mvcc) == e->compact.revision);
        /* The leader logs by itself why it compacts unasked. */
        log_at(proposals_find(s, e->id) != NULL ? LOG_LEVEL_INFO : LOG_LEVEL_DEBUG,
            "compacting revision=%" PRId64, e->compact.revision);
        compaction_go_on(s);
    }
    return err;
}

/* Does a slice of the check. Returns 1 if there is more, else 0 or the code of the refusal. */
static int check_rights(struct store *s)
{
    struct apply *x = s->apply;
    size_t given = access_slice_steps();
    int err;

    decree_assert(x->steps > 0 && s->closed == x->begins_again);
    s->closed = false;
    x->check.steps = given;
    err = access_check_entry(s, &x->entry, &x->check);
    x->steps -= MIN(x->steps - 1, (given - x->check.steps) / CHECK_STEPS_PER_KEY);
    s->closed = x->begins_again = err == AUTH_LATER;
    if (x->begins_again) {
        MARK("entry_check_takes_many_turns");
        return 1;
    }
    auth_progress_deinit(&x->check);
    return err;
}

/* Returns 0, the code of the answer, or 1 if the entry goes on in the next turn. */
static int apply_decoded(
    struct store *s, const struct entry *e, uint64_t term, struct store_reply *reply)
{
    int err = check_rights(s);

    decree_assert(e == &s->apply->entry && term == s->applied_term);
    if (err != 0) {
        return err;
    }
    if (alarm_rules_stop(s, e->type)) {
        if (e->type == ENTRY_LEASE_EXPIRE && e->lease_expire.term == term) {
            lease_clock_revoked(s, e->lease_expire.id); /* void: the leader will try again */
        }
        return DECREE_ECORRUPT_CLUSTER;
    }
    switch (e->type) {
    case ENTRY_PUT:
        return apply_put(s, &e->put, &reply->put);
    case ENTRY_DELETE:
    case ENTRY_TXN:
        return begin_request(s, e, reply);
    case ENTRY_COMPACT:
    case ENTRY_RAISE:
        return apply_compact(s, e);
    case ENTRY_LEASE_GRANT:
        reply->lease = (struct lease_reply){.id = e->lease_grant.id, .ttl = e->lease_grant.ttl};
        return mvcc_lease_grant(s->mvcc, e->lease_grant.id, e->lease_grant.ttl, replica_now(s));
    case ENTRY_LEASE_REVOKE:
        return begin_revoke(s, e->lease_revoke.id, false);
    case ENTRY_LEASE_DROP:
        return begin_drop(s, e->lease_revoke.id);
    case ENTRY_LEASE_EXPIRE:
        /* A leader may have slept while another member took over and renewed the lease. Its entry
         * counts only in the term in which it proved its leadership (R22). */
        return e->lease_expire.term == term ? begin_revoke(s, e->lease_expire.id, true) : 0;
    case ENTRY_PUBLISH:
        apply_publish(s, e);
        return 0;
    case ENTRY_ALARM:
        return alarm_rules_apply(s, e, &reply->alarms);
    case ENTRY_AUTH:
        s->apply->steps -= MIN(s->apply->steps, (size_t)AUTH_STEPS);
        err = access_apply(s, e);
        if (err == 0 && s->env->observer != NULL) {
            s->env->observer->auth(s->env->data, s->applied + 1, e);
        }
        return err;
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_FORMAT_2:
    case ENTRY_TYPE_END:
        break;
    }
    decree_fatal("log entry of type %d reached its application", (int)e->type);
}

int apply_refuse(
    const struct store *s, const struct raft_entry *re, int read_err, struct err *reterr)
{
    decree_assert(read_err != 0);
    if (read_err == ENTRY_UNKNOWN_TYPE) {
        return err_set(reterr, DECREE_ECORRUPT,
            "log entry %" PRIu64 " has type %u, which this version (%s) does not know: upgrade "
            "this member, then start it again. If no newer version ran here, replace this member",
            re->id.index, re->payload->data[0], release_version);
    }
    return err_set(reterr, DECREE_ECORRUPT,
        "log entry %" PRIu64 " of term %" PRIu64
        " cannot be read although its checksums are right. If this version (%s) is new "
        "here, go back to the version before. Otherwise remove the entry with \"decreed log "
        "cut %s\" and start this member again. Please report this",
        re->id.index, re->id.term, release_version, s->o.data_dir);
}

static _noreturn_ void stop_at(const struct store *s, const struct raft_entry *re, int read_err)
{
    struct err why = {0};

    decree_assert(re->id.index <= s->commit);
    (void)apply_refuse(s, re, read_err, &why);
    decree_fatal("%s", why.text);
}

static void decode(struct store *s, const struct raft_entry *re)
{
    struct entry *e = &s->apply->entry;
    int err = entry_read(re->payload, &s->apply->arena, e);

    decree_assert(s->apply->work == NULL); /* work under way needs the entry before it */
    if (err != 0) {
        stop_at(s, re, err);
    }
}

/* Runs before the answer, so that the reply's header and callbacks see the new state. */
static void move_applied(struct store *s, const struct raft_entry *re)
{
    decree_assert(re->id.index == s->applied + 1 && re->id.index <= s->commit);
    s->applied = re->id.index;
    s->applied_bytes += raft_entry_bytes(re);
    if (s->applied <= s->recovered) {
        mvcc_reset_counts(s->mvcc); /* graphs would show old writes as new ones */
    }
}

/* Returns false if the work on the entry goes on in the next turn. */
static bool apply_normal(struct store *s, const struct raft_entry *re)
{
    struct apply *x = s->apply;
    int rc;

    decree_assert(re->type == RAFT_ENTRY_NORMAL);
    if (re->payload->len == 0) { /* the first entry of a leadership */
        move_applied(s, re);
        return true;
    }
    if (x->work != NULL) {
        rc = work(s);
    } else if (x->begins_again) {
        rc = apply_decoded(s, &x->entry, re->id.term, &x->reply);
    } else {
        decode(s, re);
        if (x->entry.type == ENTRY_AUTH && auth_list_holds_back(s)) {
            arena_reset(&x->arena);
            return false;
        }
        x->steps -= MIN(x->steps - 1, x->arena.used / DECODE_BYTES_PER_STEP);
        x->reply = (struct store_reply){0};
        rc = apply_decoded(s, &x->entry, re->id.term, &x->reply);
    }
    if (rc > 0) {
        struct store_call *c = proposals_find(s, x->entry.id);

        if (c != NULL) {
            call_extend(s, c); /* the entry is committed */
        }
        return false;
    }
    move_applied(s, re);
    kept_values_applied(s, x->entry.id);
    reply_to(s, &x->entry, rc, &x->reply);
    if (s->apply->arena.used > ARENA_KEEP_BYTES) {
        arena_deinit(&s->apply->arena);
    } else {
        arena_reset(&s->apply->arena);
    }
    return true;
}

static size_t learners(const struct members *m)
{
    size_t n = 0;

    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < m->n; i++) {
        n += !members_has_vote(&m->list[i]);
    }
    return n;
}

static void apply_conf(struct store *s, const struct raft_entry *re)
{
    struct members members;

    decree_assert(re->type == RAFT_ENTRY_CONF && s->apply->work == NULL);
    if (members_decode_conf(buf_bytes(re->payload), &s->conf, &members) < 0) {
        stop_at(s, re, DECREE_EBAD_REQUEST);
    }
    if (s->members_assumed) {
        members_deinit(&s->members); /* that list was never applied */
        s->members_assumed = false;
    }
    members_take(&s->members, &members);
    s->members_moved = true;
    log_info("the list of members has changed n=%zu learners=%zu removed=%zu index=%" PRIu64,
        s->members.n, learners(&s->members), s->members.n_removed, re->id.index);
    if (s->env->observer != NULL) {
        s->env->observer->members(s->env->data, re->id.index, &s->members);
    }
    membership_applied(s, re->id);
    alarm_rules_members_changed(s);
}

static void enter_term(struct store *s, uint64_t term)
{
    decree_assert(term >= s->applied_term);
    if (term > s->applied_term) {
        s->applied_term = term;
        membership_new_term(s, term);
        proposals_new_term(s, term);
        read_rounds_retry(s);
    }
}

/* Applies an entry. The callback of its call may submit and cancel calls, but must not step raft.
 * Returns false if the work on the entry goes on in the next turn. */
static bool apply_entry(struct store *s, const struct raft_entry *re)
{
    decree_assert(re->id.index == s->applied + 1);
    if (!is_under_way(s->apply)) {
        enter_term(s, re->id.term);
    }
    if (re->type == RAFT_ENTRY_CONF) {
        move_applied(s, re);
        apply_conf(s, re);
    } else if (!apply_normal(s, re)) {
        return false;
    }
    if (s->env->observer != NULL) {
        s->env->observer->applied(s->env->data, s->applied);
    }
    consistency_check_applied(s);
    return true;
}

static void end_time(struct store *s)
{
    struct apply *x = s->apply;
    uint64_t now = replica_now(s);

    decree_assert(now >= x->begun_ms);
    x->slow += now - x->begun_ms > SLOW_MS;
    x->begun_ms = now;
}

void apply_committed(struct store *s)
{
    struct apply *x = s->apply;
    uint64_t to = MIN(s->commit, s->applied + SLICE_ENTRIES);
    uint64_t first = s->applied + 1;
    /* Reads, watchers and compaction get a turn before the keyspace closes again. */
    bool has_waited = is_under_way(x);
    const struct raft_entry *entries;
    size_t bytes = 0;

    decree_assert(s->applied >= s->snap_index && s->commit >= s->applied);
    if (s->commit <= s->applied || (s->closed && !has_waited)) {
        return;
    }
    mvcc_observe(s->mvcc, s->env->observer != NULL ? on_change : NULL, s); /* it may be new */
    if (s->env->observer != NULL && !has_waited) {
        s->env->observer->begin(s->env->data, first, s->mvcc);
    }
    entries = raft_entries(s->raft, first, to);
    x->steps = replica_work_steps();
    if (!has_waited) {
        x->begun_ms = replica_now(s);
    }
    for (uint64_t i = first; i <= to && bytes < SLICE_BYTES && x->steps > 0; i++) {
        if (i > first && (has_waited || BUGGIFY("apply_slice_short"))) {
            break;
        }
        bytes += entries[i - first].payload->len;
        if (!apply_entry(s, &entries[i - first])) {
            break;
        }
    }
    if (s->applied >= first) {
        end_time(s);
        wal_note_applied(s->wal, s->applied);
        watches_deliver(s);
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_APPLIED, .index = s->applied});
    }
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    decree_assert(s->apply->slow <= s->applied);
    ret->slow_applies = s->apply->slow;
}

static void deinit(struct store *s)
{
    decree_assert(!is_under_way(s->apply));
    arena_deinit(&s->apply->arena);
}

const struct replica_part apply_part = {
    REPLICA_STATE(apply), .abort = give_up, .metrics = metrics, .deinit = deinit};
