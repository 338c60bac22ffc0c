/* An entry from its encoding to its application.
 *
 *     waiting --raft takes it--> proposed --applied here--> answer
 *        ^------- new leadership ---'
 *
 * When an entry of a new leadership is applied here, the log holds every entry of earlier
 * leaderships with a chance of a commit, and forwarded entries are void under another leader
 * (raft.h). So an entry which has not come by then is dead, and is proposed again under the same
 * id: the client sees a slow write instead of an error. If the outcome cannot be known, the answer
 * is one of etcd's "unavailable" codes, never a definite refusal.
 *
 * A follower's entries may get lost on the way to the leader. If the leader refuses them (too much
 * under way, no room on its disk), its answer is definite: it drops a repetition of the message
 * (raft_frames.c). If the link breaks or the leader hands over, the entries are in doubt. The
 * answer "outcome unknown" comes after two election timeouts in the same leadership, long before
 * the deadline; a new leadership settles the matter by itself. */
#include "proposals.h"

#include "calls.h"
#include "log_writes.h"

enum {
    BATCH_ENTRIES = 512,
    /* Forwarded entries without an application here. Half of a link's queue: a full queue drops
     * frames, and their loss shows only by a timeout. */
    FORWARD_BYTES_MAX = 4 << 20,
};

struct proposals {
    struct list waiting;  /* until there is a leader */
    struct list proposed; /* taken by raft in term_ */
    size_t proposed_bytes;
    bool has_worked; /* on a batch  in this turn */
    /* Entries forwarded in this term, up to this id, are in doubt. */
    uint64_t doubt_id, doubt_term;
    unsigned doubt_ticks; /* until their answer; 0: no doubt */
};

static void leave_proposed(struct store *s, struct store_call *c)
{
    decree_assert(s->proposals->proposed_bytes >= c->payload_->len);
    s->proposals->proposed_bytes -= c->payload_->len;
}

static const struct call_state waiting;
static const struct call_state proposed = {.leave = leave_proposed};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->proposals->waiting);
    list_init(&s->proposals->proposed);
}

void proposals_add(struct store *s, struct store_call *c, struct buf *payload_consume)
{
    decree_assert(c->id_ != 0);
    call_take_payload(s, c, payload_consume);
    call_move(s, c, &waiting, &s->proposals->waiting);
}

struct store_call *proposals_find(struct store *s, struct entry_id id)
{
    struct store_call *c = id.origin == s->id ? call_find(s, id.sequence) : NULL;

    decree_assert(c == NULL || c->state_ != &proposed || c->payload_ != NULL);
    return c != NULL && (c->state_ == &proposed || c->state_ == &waiting) ? c : NULL;
}

/* ---- proposing ---- */

static void refuse_batch(struct store *s, size_t n, int status)
{
    decree_assert(n > 0 && status < 0);
    calls_count_failed(s, n);
    for (; n > 0; n--) {
        call_refuse(s, call_first(&s->proposals->waiting), status);
    }
}

static void take_batch(struct store *s, size_t n)
{
    uint64_t term = replica_raft_now(s).term;

    decree_assert(term >= s->status.term);
    for (; n > 0; n--) {
        struct store_call *c = call_first(&s->proposals->waiting);

        c->term_ = term;
        call_move(s, c, &proposed, &s->proposals->proposed);
        s->proposals->proposed_bytes += c->payload_->len;
    }
}

/* Fills the next message with entries, and returns their bytes. */
static size_t fill_batch(
    const struct store *s, struct raft_entry batch[BATCH_ENTRIES], size_t *ret_n)
{
    size_t bytes = 0, n = 0;

    list_for_each (it, &s->proposals->waiting) {
        const struct store_call *c = list_entry(it, struct store_call, link_);
        struct buf *payload = c->payload_;

        if (n == BATCH_ENTRIES ||
            (bytes != 0 &&
                (bytes + payload->len > PROPOSALS_BATCH_BYTES || BUGGIFY("proposal_alone")))) {
            break;
        }
        batch[n++] = (struct raft_entry){.type = RAFT_ENTRY_NORMAL, .payload = payload};
        bytes += payload->len;
    }
    decree_assert(n != 0); /* each round of proposals_step takes at least one call */
    *ret_n = n;
    return bytes;
}

/* Can the link to the leader take so many bytes now? */
static bool can_forward(const struct store *s, size_t bytes)
{
    const struct proposals *p = s->proposals;

    decree_assert(s->status.leader != RAFT_NONE && s->status.leader != s->id);
    return (p->proposed_bytes == 0 || p->proposed_bytes + bytes <= FORWARD_BYTES_MAX) &&
        s->env->connected_since(s->env->data, s->status.leader, replica_now(s));
}

void proposals_step(struct store *s)
{
    struct raft_entry batch[BATCH_ENTRIES];

    while (!s->proposals->has_worked && !list_empty(&s->proposals->waiting) &&
        s->status.leader != RAFT_NONE) {
        struct raft_event event = {.type = RAFT_EV_PROPOSE, .propose = {.list = batch}};
        size_t bytes;
        int rc;

        bytes = fill_batch(s, batch, &event.propose.n);
        decree_assert(event.propose.n > 0);
        if (!replica_leads(s) && !can_forward(s, bytes)) {
            return; /* wait for applied entries, the link, or another leader */
        }
        if (replica_leads(s) && !log_writes_have_room(s, event.propose.n, bytes)) {
            if (log_writes_hand_over(s)) {
                return; /* the next leader may have room */
            }
            refuse_batch(s, event.propose.n, DECREE_ENO_SPACE);
            continue;
        }
        rc = replica_step(s, &event);
        if (rc == RAFT_BUSY) {
            refuse_batch(s, event.propose.n, DECREE_ETOO_MANY_REQUESTS);
        } else if (rc != RAFT_OK) {
            return; /* no leader: wait until the deadline */
        } else {
            take_batch(s, event.propose.n);
            s->proposals->has_worked = true;
        }
    }
}

static bool turn(struct store *s)
{
    struct proposals *p = s->proposals;
    bool has_more = p->has_worked && !list_empty(&p->waiting);

    decree_assert(list_empty(&p->proposed) == (p->proposed_bytes == 0));
    p->has_worked = false;
    return has_more;
}

void proposals_new_term(struct store *s, uint64_t term)
{
    struct proposals *p = s->proposals;
    struct list dead = LIST_EMPTY_AT(dead);

    decree_assert(term == s->applied_term);
    while (!list_empty(&p->proposed) && call_first(&p->proposed)->term_ < term) {
        call_move(s, call_first(&p->proposed), &waiting, &dead);
    }
    if (!list_empty(&dead)) {
        MARK("proposed_again");
        list_splice_head(&p->waiting, &dead); /* before newer calls */
        replica_mark(s);
    }
}

void proposals_add_own(struct store *s, struct entry *e)
{
    struct raft_entry proposal = {.type = RAFT_ENTRY_NORMAL};
    struct raft_event event = {.type = RAFT_EV_PROPOSE, .propose = {.list = &proposal, .n = 1}};

    decree_assert(e->id.sequence == 0);
    e->id = (struct entry_id){.origin = s->id, .sequence = calls_next_id(s)};
    if (entry_encode(e, &proposal.payload) == 0) {
        (void)replica_step(s, &event);
        buf_unref(proposal.payload);
        replica_mark(s);
    }
}

/* The received snapshot may contain these entries or not: their outcome is unknown. */
static void abort_proposed(struct store *s, int status)
{
    struct store_call *c;

    while ((c = call_first(&s->proposals->proposed)) != NULL) {
        if (status != DECREE_ESTOPPED) {
            MARK("outcome_unknown_after_snapshot");
        }
        calls_count_failed(s, 1);
        call_refuse(s, c, status);
    }
    decree_assert(s->proposals->proposed_bytes == 0);
}

/* ---- forwarded entries ---- */

void proposals_doubt(struct store *s)
{
    struct proposals *p = s->proposals;

    decree_assert(list_empty(&p->proposed) == (p->proposed_bytes == 0));
    if (replica_leads(s) || p->doubt_ticks != 0 || list_empty(&p->proposed)) {
        return;
    }
    p->doubt_id = calls_next_id(s);
    p->doubt_term = s->status.term;
    /* Longer than an election takes, since a new leader settles the matter. */
    p->doubt_ticks = 2 * s->o.election_ticks;
}

void proposals_refused(struct store *s, struct store_call *c, int status)
{
    decree_assert(status < 0);
    if (c->state_ != &proposed) {
        return;
    }
    if (status == DECREE_ENOT_LEADER) {
        proposals_doubt(s);
        return;
    }
    calls_count_failed(s, 1);
    call_refuse(s, c, status);
    replica_mark(s);
}

static void tick(struct store *s)
{
    struct proposals *p = s->proposals;

    decree_assert(p->doubt_ticks == 0 || p->doubt_term <= s->status.term);
    if (p->doubt_ticks == 0 || s->status.leader == RAFT_NONE) {
        return; /* the next leader settles it */
    }
    if (s->status.term != p->doubt_term) {
        p->doubt_ticks = 0;
        return;
    }
    if (--p->doubt_ticks > 0) {
        return;
    }
    list_for_each_safe (it, &p->proposed) {
        struct store_call *c = list_entry(it, struct store_call, link_);

        if (c->term_ == p->doubt_term &&
            (int64_t)(c->id_ - p->doubt_id) < 0) { /* ids wrap around */
            calls_count_failed(s, 1);
            call_refuse(s, c, DECREE_ETIMEOUT_CONNECTION);
        }
    }
}

const struct replica_part proposals_part = {
    REPLICA_STATE(proposals), .init = init, .turn = turn, .tick = tick, .abort = abort_proposed};
