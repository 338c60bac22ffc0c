/* A follower sends a call to the leader. The leader submits it as a call of its own, and sends the
 * reply back.
 *
 * A question about a lease may be asked twice, so the follower repeats it after a lost frame. A
 * change of the members is sent once in a leadership, and the leader takes it once
 * (forwarded_once.h). Each call names the term of the leader and is void in any other term.
 *
 * The keys of a lease may not fit into a frame. So the follower asks only for the time to live, and
 * then reads the keys from its own keyspace, like a linearizable range. */
#include "forwarded_calls.h"

#include "calls.h"
#include "forwarded_once.h"
#include "frame_codec.h"
#include "proposals.h"
#include "read_rounds.h"

enum { REPLY_BYTES_MAX = 2 << 20 /* must fit into a frame */ };

struct forwarded_calls {
    /* All in the state `asked`. term_ of a call: the term of the asked leader, 0 = not asked yet.
     */
    struct list changes;
    struct list unsent, sent; /* questions about leases */
    unsigned ticks;           /* since the last look_through */
    struct hmap served;       /* struct served by sequence */
};

/* On the leader: a follower's call, under way as a call of this member. */
struct served {
    struct hmap_node node;
    struct store *s;
    struct arena arena; /* of the request */
    uint64_t from, term, sequence;
    struct store_call call;
};

static const struct call_state asked;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->forwarded_calls->changes);
    list_init(&s->forwarded_calls->unsent);
    list_init(&s->forwarded_calls->sent);
}

static bool is_change(const struct store_call *c)
{
    decree_assert(c->kind != STORE_RANGE && c->payload_ == NULL); /* neither read nor write */
    return c->kind != STORE_LEASE_KEEPALIVE && c->kind != STORE_LEASE_TTL;
}

/* ---- the follower ---- */

static void ask(struct store *s, struct store_call *c)
{
    struct store_call question = *c;

    decree_assert(c->state_ == &asked && s->status.leader != s->id);
    if (s->status.leader == RAFT_NONE) {
        return;
    }
    call_ensure_id(s, c);
    c->term_ = s->status.term;
    if (c->kind == STORE_LEASE_TTL) {
        question.lease_ttl.keys = false;
    }
    replica_send_frame(s, s->status.leader, call_encode(&question, c->term_, c->id_));
}

void forwarded_calls_add(struct store *s, struct store_call *c)
{
    struct forwarded_calls *f = s->forwarded_calls;

    decree_assert(!replica_leads(s));
    call_move(s, c, &asked, is_change(c) ? &f->changes : &f->unsent);
    c->term_ = 0;
    if (is_change(c)) {
        ask(s, c);
    }
    replica_mark(s);
}

/* Sends a slice of the questions about leases. */
static bool turn(struct store *s)
{
    struct forwarded_calls *f = s->forwarded_calls;
    struct store_call *c;

    if (s->state != REPLICA_RUNNING || s->status.leader == RAFT_NONE) {
        return false;
    }
    for (size_t left = replica_slice_calls(); left > 0 && (c = call_first(&f->unsent)) != NULL;
         left--) {
        decree_assert(c->state_ == &asked && !is_change(c));
        if (replica_leads(s)) {
            call_submit_again(s, c);
        } else {
            call_move(s, c, &asked, &f->sent);
            ask(s, c);
        }
    }
    return !list_empty(&f->unsent);
}

/* Asks the leader for all calls which are still to ask or may be asked again. */
static void look_through(struct store *s)
{
    struct forwarded_calls *f = s->forwarded_calls;

    f->ticks = 0;
    list_splice_tail(&f->unsent, &f->sent);
    list_for_each_safe (it, &f->changes) {
        struct store_call *c = list_entry(it, struct store_call, link_);

        decree_assert(c->state_ == &asked && c->term_ <= s->status.term);
        if (c->term_ != 0) {
            if (c->term_ != s->status.term) {
                call_refuse(s, c, DECREE_ELEADER_CHANGED); /* the outcome is unknown */
            }
        } else if (replica_leads(s)) {
            call_submit_again(s, c);
        } else {
            ask(s, c);
        }
    }
}

bool forwarded_calls_have_change(const struct store *s)
{
    list_for_each (it, &s->forwarded_calls->changes) {
        const struct store_call *c = list_entry(it, struct store_call, link_);

        decree_assert(c->state_ == &asked);
        if (c->term_ == 0) {
            return true;
        }
    }
    return false;
}

static void status(struct store *s, const struct raft_status *before)
{
    decree_assert(before->term <= s->status.term);
    look_through(s);
}

static void tick(struct store *s)
{
    decree_assert(s->state == REPLICA_RUNNING);
    if (++s->forwarded_calls->ticks >= s->o.election_ticks / 2) {
        look_through(s);
    }
}

static void take_reply(struct store *s, struct store_call *c, const struct forwarded_answer *a)
{
    _cleanup_arena_ struct arena arena = {.limit = READ_ARENA_BYTES_MAX};
    struct store_reply reply = {.header = store_header(s)};
    struct members table = {0};
    int err;

    decree_assert(a->status == 0 && c->state_ == &asked);
    if (is_change(c)) {
        err = members_decode(a->reply, &table);
        reply.members.list = table.list;
        reply.members.n = table.n;
        reply.members.added = err == 0 && c->kind == STORE_MEMBER_ADD
            ? members_find_url(&table, c->member.peer_urls[0])
            : NULL;
    } else {
        err = lease_reply_decode(a->reply, &arena, &reply.lease);
    }
    /* The reply is from the leader's revision, and this member may not have applied it yet. */
    reply.header.revision = MAX(reply.header.revision, a->revision);
    if (err == 0 && c->kind == STORE_LEASE_TTL && c->lease_ttl.keys && reply.lease.ttl >= 0) {
        c->ttl_ = reply.lease.ttl;
        c->granted_ = reply.lease.granted;
        c->term_ = 0; /* further answers are repetitions */
        read_rounds_want(s, c);
        replica_mark(s);
    } else if (err == 0) {
        call_answer(s, c, 0, &reply);
    }
    members_deinit(&table);
}

void forwarded_calls_on_answer(struct store *s, uint64_t from, struct bytes body)
{
    struct forwarded_answer a;
    struct store_call *c;

    decree_assert(frame_kind(body) == FRAME_ANSWER);
    if (answer_decode(body, &a) < 0) {
        log_debug("answer dropped: malformed from=%016" PRIx64, from);
        return;
    }
    c = call_find(s, a.sequence);
    if (c == NULL || c->term_ != a.term) {
        return; /* already answered, cancelled, or repeated in another term */
    }
    if (c->state_ != &asked) {
        if (a.status < 0) {
            proposals_refused(s, c, a.status);
        }
    } else if (a.status == DECREE_ENOT_LEADER) {
        MARK("asked_of_no_leader");
        c->term_ = 0; /* nothing was done: send it again at the next tick */
        s->forwarded_calls->ticks = s->o.election_ticks;
    } else if (a.status == DECREE_EUNHEALTHY) {
        call_answer(s, c, a.status, &(struct store_reply){.silent = a.reply});
    } else if (a.status < 0) {
        call_answer(s, c, a.status, NULL);
    } else {
        take_reply(s, c, &a);
    }
}

/* ---- the leader ---- */

static void refuse(struct store *s, uint64_t to, uint64_t term, uint64_t sequence, int status)
{
    const struct forwarded_answer a = {.term = term, .sequence = sequence, .status = status};

    decree_assert(status < 0);
    replica_send_frame(s, to, answer_encode(&a));
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct served *x = call->data;
    struct store *s = x->s;
    _cleanup_strbuf_ struct strbuf text = {0};

    decree_assert(status <= 0);
    if (status == 0 && is_change(call)) {
        members_encode(&s->members, &text);
    } else if (status == 0) {
        lease_reply_encode(&reply->lease, &text);
    } else if (reply != NULL) {
        strbuf_append_bytes(&text, reply->silent);
    }
    if (text.len > REPLY_BYTES_MAX) {
        refuse(s, x->from, x->term, x->sequence, DECREE_ETOO_LARGE);
    } else {
        replica_send_frame(s, x->from,
            answer_encode(&(struct forwarded_answer){.term = x->term,
                .sequence = x->sequence,
                .status = status,
                .revision = reply != NULL ? reply->header.revision : 0,
                .reply = strbuf_bytes(&text)}));
    }
    hmap_remove(&s->forwarded_calls->served, &x->node);
    arena_deinit(&x->arena);
    free(x);
}

/* Is this a repetition of a call under way? The answer goes to the newest repetition. */
static bool is_served(const struct store *s, uint64_t from, const struct forwarded_call *f)
{
    decree_assert(replica_leads(s) && f->term == s->status.term);
    for (struct hmap_node *n = hmap_first(&s->forwarded_calls->served, hmap_hash_u64(f->sequence));
         n != NULL; n = hmap_next_same(n)) {
        struct served *x = container_of(n, struct served, node);

        if (x->from == from && x->sequence == f->sequence) {
            MARK("asked_again");
            x->term = f->term;
            return true;
        }
    }
    return false;
}

static void serve(
    struct store *s, uint64_t from, const struct forwarded_call *f, struct arena *arena_consume)
{
    struct served *x = xmalloc(sizeof(*x));

    decree_assert(replica_leads(s) && f->term == s->status.term);
    *x = (struct served){.s = s,
        .arena = *arena_consume,
        .from = from,
        .term = f->term,
        .sequence = f->sequence,
        .call = f->call};
    *arena_consume = (struct arena){0};
    x->call.cb = on_reply;
    x->call.data = x;
    hmap_insert(&s->forwarded_calls->served, &x->node, hmap_hash_u64(x->sequence));
    store_submit(s, &x->call);
}

/* forwarded_once.h learns of a change before the change can be refused: the network may repeat the
 * frame, and a refused change must not be done later. */
void forwarded_calls_on_call(struct store *s, uint64_t from, struct bytes body)
{
    _cleanup_arena_ struct arena arena = {0};
    struct forwarded_call f;

    decree_assert(frame_kind(body) == FRAME_CALL);
    if (call_decode(body, &arena, &f) < 0) {
        log_debug("forwarded call dropped: malformed from=%016" PRIx64, from);
    } else if (!replica_leads(s) || f.term != s->status.term) {
        refuse(s, from, f.term, f.sequence, DECREE_ENOT_LEADER);
    } else if (is_served(s, from, &f) ||
        (is_change(&f.call) &&
            forwarded_once_is_again(s, (struct entry_id){from, f.sequence}, f.term))) {
        return; /* its answer is on its way, or will follow */
    } else if (calls_are_full(s)) {
        refuse(s, from, f.term, f.sequence, DECREE_ETOO_MANY_REQUESTS);
    } else {
        serve(s, from, &f, &arena);
    }
}

void forwarded_calls_refuse_writes(
    struct store *s, uint64_t to, const struct raft_msg *m, int status)
{
    for (size_t i = 0; i < m->n_entries; i++) {
        _cleanup_arena_ struct arena arena = {0};
        struct entry e;
        int err = entry_decode(buf_bytes(m->entries[i].payload), &arena, &e);

        decree_assert(err == 0); /* checked by raft_frames_take */
        if (e.id.origin == to) {
            refuse(s, to, m->term, e.id.sequence, status);
        }
    }
}

static void deinit(struct store *s)
{
    decree_assert(s->forwarded_calls->served.count == 0);
    hmap_deinit(&s->forwarded_calls->served);
}

const struct replica_part forwarded_calls_part = {REPLICA_STATE(forwarded_calls), .init = init,
    .turn = turn, .tick = tick, .status = status, .deinit = deinit};
