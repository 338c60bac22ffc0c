/* Read indexes (thesis 6.4): a read may be served from the state at index i if i was the commit
 * index of the leader at some moment after the read was asked for.
 *
 * Leader: all reads of a turn share one round. The leader notes its commit index, once an entry of
 * its own term has committed (R15), and sends heartbeats with a new round number. The numbers rise,
 * so an answer confirms its round and all earlier ones, but never a newer one, however late it
 * arrives (R16). A round is confirmed by the same majority that commits entries.
 *
 * Follower: it sends one question for all reads of a turn, under the context of the last of them.
 * The answer serves that read and all earlier ones. Contexts never repeat, not even after a
 * restart, so an old answer cannot serve a new question. Reads whose answer got lost fail after an
 * election timeout. */
#include "buggify.h"
#include "raft_internal.h"

enum {
    /* Waiting reads. The store asks once per turn and member, so thousands of waiting reads mean a
     * round of thousands of turns. Further reads fail at once. */
    READS_MAX = 8192,
};

/* Answers a read to the caller or to the asking member. The read stays in the list. */
static void finish(struct raft *r, const struct raft_read *read, uint64_t index, bool failed)
{
    struct raft_reads *q = &r->reads;

    decree_assert(read->context != 0);
    if (read->from != r->options.id) {
        struct raft_msg m = raft_msg_make(r, RAFT_MSG_READ_REPLY, read->from);

        m.context = read->context;
        m.index = index;
        m.reject = failed;
        raft_msg_push(r, &m);
        return;
    }
    q->results = xgrow(q->results, q->n_results, &q->results_cap, sizeof(*q->results));
    q->results[q->n_results++] =
        (struct raft_read_result){.context = read->context, .index = index, .failed = failed};
}

/* Removes the oldest n reads, which have been answered. */
static void forget(struct raft_reads *q, size_t n)
{
    decree_assert(n <= q->begun && q->begun <= q->n);
    if (n != 0) {
        q->n -= n;
        q->begun -= n;
        memmove(q->list, q->list + n, q->n * sizeof(*q->list));
    }
}

static void enqueue(struct raft *r, uint64_t from, uint64_t context)
{
    struct raft_read read = {.context = context, .from = from, .since = r->ticks};
    struct raft_reads *q = &r->reads;

    decree_assert(q->begun <= q->n && q->n <= READS_MAX);
    if (q->n == READS_MAX) {
        finish(r, &read, 0, true);
        return;
    }
    q->list = xgrow(q->list, q->n, &q->cap, sizeof(*q->list));
    q->list[q->n++] = read;
}

int raft_on_read(struct raft *r, uint64_t context)
{
    decree_assert(context != 0);
    if (r->leader == RAFT_NONE) {
        return RAFT_NOT_LEADER;
    }
    enqueue(r, r->options.id, context);
    return RAFT_OK;
}

void raft_on_read_msg(struct raft *r, const struct raft_msg *m)
{
    struct raft_read read = {.context = m->context, .from = m->from};

    decree_assert(m->term == r->term);
    if (r->role == RAFT_LEADER) {
        enqueue(r, m->from, m->context);
    } else {
        finish(r, &read, 0, true);
    }
}

void raft_on_read_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_reads *q = &r->reads;
    size_t i = 0;

    decree_assert(m->term == r->term);
    if (r->role != RAFT_FOLLOWER || r->leader != m->from) {
        return;
    }
    while (i < q->begun && q->list[i].context != m->context) {
        i++;
    }
    if (i == q->begun) {
        return; /* the question was given up */
    }
    for (size_t j = 0; j <= i; j++) {
        finish(r, &q->list[j], m->reject ? 0 : m->index, m->reject);
    }
    forget(q, i + 1);
}

/* Reads of other members need no answer here: a member fails its reads itself when it hears of
 * another leader, or after an election timeout. */
void raft_reads_drop(struct raft *r)
{
    struct raft_reads *q = &r->reads;

    decree_assert(q->begun <= q->n);
    for (size_t i = 0; i < q->n; i++) {
        if (q->list[i].from == r->options.id) {
            finish(r, &q->list[i], 0, true);
        }
    }
    q->n = q->begun = 0;
}

void raft_reads_tick(struct raft *r)
{
    struct raft_reads *q = &r->reads;
    size_t n = 0;

    decree_assert(r->role == RAFT_LEADER || q->n == 0 || q->list[0].from == r->options.id);
    while (r->role == RAFT_FOLLOWER && n < q->begun &&
        r->ticks - q->list[n].since >= r->options.election_ticks) {
        finish(r, &q->list[n++], 0, true);
    }
    forget(q, n);
}

static void ask_leader(struct raft *r)
{
    struct raft_reads *q = &r->reads;
    struct raft_msg m = raft_msg_make(r, RAFT_MSG_READ, r->leader);

    decree_assert(r->role == RAFT_FOLLOWER && q->n > 0);
    m.context = q->list[q->n - 1].context;
    raft_msg_push(r, &m);
    q->begun = q->n;
}

static void begin_round(struct raft *r)
{
    struct raft_reads *q = &r->reads;

    decree_assert(r->role == RAFT_LEADER && q->begun < q->n);
    q->nonce++;
    for (; q->begun < q->n; q->begun++) {
        q->list[q->begun].round = q->nonce;
        q->list[q->begun].index = r->commit;
    }
    r->beat = true;
}

void raft_ask_all(struct raft *r)
{
    decree_assert(r->reads.asked <= r->reads.nonce);
    if (r->role == RAFT_LEADER) {
        r->reads.asked = ++r->reads.nonce;
        r->beat = true;
    }
}

uint64_t raft_reads_confirmed(const struct raft *r)
{
    uint64_t acks[RAFT_MEMBERS_MAX];
    size_t n = 0;

    decree_assert(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (!p->learner) {
            acks[n++] = p == r->self ? r->reads.nonce : p->read_ack;
        }
    }
    return raft_quorum_value(acks, n);
}

void raft_reads_flush(struct raft *r)
{
    struct raft_reads *q = &r->reads;
    bool unasked = q->begun < q->n;
    uint64_t confirmed;
    size_t n = 0;

    if (q->n == 0) {
        return;
    }
    if (r->role != RAFT_LEADER) {
        if (unasked) {
            ask_leader(r);
        }
        return;
    }
    if (unasked && raft_log_term(&r->log, r->commit) == r->term) {
        begin_round(r);
    }
    confirmed = raft_reads_confirmed(r);
    decree_assert(confirmed <= q->nonce);
    while (n < q->begun && q->list[n].round <= confirmed) {
        finish(r, &q->list[n], q->list[n].index, false);
        n++;
    }
    forget(q, n);
}

uint64_t raft_reads_nonce(const struct raft *r)
{
    const struct raft_reads *q = &r->reads;

    decree_assert(q->asked <= q->nonce);
    return q->begun != 0 || q->asked != 0 || raft_repair_is_led(r) ? q->nonce : 0;
}
