/* One read index for all reads of a turn.
 *
 *     wanted --begin--> flying --raft's result--> known --index is applied--> taken
 *        ^-----failed, leader changed, too slow-----'
 *
 * Each attempt has a new context, so that a late answer never confirms a newer read (R16). */
#include "read_rounds.h"

#include "calls.h"
#include "log_writes.h"

/* Rounds on their way at the same time. More than one: a new read need not wait for the round
 * before it. Only a few: a busy member must not send heartbeats in every turn. */
enum { FLYING_MAX = 4 };

struct read_round {
    struct list link; /* in flying, then in known */
    struct list calls;
    uint64_t context, index;
    uint64_t term;  /* at the begin */
    unsigned ticks; /* under way */
    bool proof;     /* begun for read_rounds_want_proof */
};

struct read_rounds {
    struct list wanted; /* calls for the next round */
    struct list flying, known;
    size_t n_flying;
    uint64_t next_context;
    bool proof_wanted;
    bool hold; /* the last attempt failed: wait for a change or a tick */
};

static const struct call_state reading;

static void init(struct store *s)
{
    struct read_rounds *r = s->read_rounds;

    decree_assert(r->n_flying == 0);
    list_init(&r->wanted);
    list_init(&r->flying);
    list_init(&r->known);
    r->next_context = replica_random(s);
}

void read_rounds_want(struct store *s, struct store_call *c)
{
    decree_assert(c->payload_ == NULL && c->reader_ == NULL);
    call_move(s, c, &reading, &s->read_rounds->wanted);
}

void read_rounds_want_proof(struct store *s, bool wanted)
{
    decree_assert(!wanted || replica_leads(s));
    s->read_rounds->proof_wanted = wanted;
}

void read_rounds_retry(struct store *s)
{
    decree_assert(s->read_rounds->n_flying <= FLYING_MAX);
    s->read_rounds->hold = false;
}

/* ---- asking ---- */

void read_rounds_begin(struct store *s)
{
    struct read_rounds *r = s->read_rounds;
    struct raft_event event = {.type = RAFT_EV_READ};
    struct read_round *round;

    decree_assert(list_empty(&r->flying) == (r->n_flying == 0));
    if ((list_empty(&r->wanted) && !r->proof_wanted) || r->hold || r->n_flying >= FLYING_MAX ||
        s->status.leader == RAFT_NONE) {
        return;
    }
    r->next_context += r->next_context == 0; /* 0 is no context */
    event.context = r->next_context++;
    if (replica_step(s, &event) != RAFT_OK) {
        r->hold = true;
        return;
    }
    round = xcalloc(1, sizeof(*round));
    list_init(&round->calls);
    list_splice_tail(&round->calls, &r->wanted);
    round->context = event.context;
    round->term = s->status.term;
    round->proof = r->proof_wanted;
    r->proof_wanted = false;
    list_add_tail(&r->flying, &round->link);
    r->n_flying++;
    decree_assert(r->n_flying <= FLYING_MAX);
}

/* Returns the calls of a round to the front of the waiting calls, for the next round. */
static void ask_again(struct read_rounds *r, struct read_round *round)
{
    decree_assert(r->n_flying > 0);
    list_splice_head(&r->wanted, &round->calls);
    list_del(&round->link);
    r->n_flying--;
    free(round);
}

void read_rounds_result(struct store *s, const struct raft_read_result *result)
{
    struct read_rounds *r = s->read_rounds;

    decree_assert(result->context != 0);
    list_for_each (it, &r->flying) {
        struct read_round *round = list_entry(it, struct read_round, link);

        if (round->context != result->context) {
            continue;
        }
        if (result->failed) {
            MARK("read_round_failed");
            ask_again(r, round);
            r->hold = true;
            return;
        }
        round->index = result->index;
        list_del(&round->link);
        r->n_flying--;
        list_add_tail(&r->known, &round->link);
        return;
    }
}

/* Rounds from before a change of leadership get no result. */
static void status(struct store *s, const struct raft_status *before)
{
    struct read_rounds *r = s->read_rounds;

    if (before->leader == s->status.leader && before->term == s->status.term) {
        return;
    }
    while (!list_empty(&r->flying)) {
        ask_again(r, list_entry(r->flying.prev, struct read_round, link));
    }
    decree_assert(r->n_flying == 0);
    r->hold = false;
}

/* ---- finished rounds ---- */

bool read_rounds_take(struct store *s, size_t *left, struct list *ret, uint64_t *ret_proven)
{
    list_for_each (it, &s->read_rounds->known) {
        struct read_round *round = list_entry(it, struct read_round, link);

        if (round->index > s->applied) {
            MARK("read_waits_for_apply");
            continue;
        }
        decree_assert(round->context != 0 && round->term != 0);
        for (; *left > 0 && !list_empty(&round->calls); --*left) {
            call_move(s, call_first(&round->calls), &reading, ret);
        }
        *ret_proven = 0;
        if (list_empty(&round->calls)) {
            *ret_proven = round->proof ? round->term : 0;
            list_del(&round->link);
            free(round);
        }
        return true;
    }
    return false;
}

/* The disk is full, so this member cannot take the entries up to the read index. Refuses these
 * reads now: another member can answer them. */
static void refuse_beyond_reach(struct store *s)
{
    uint64_t last_index = replica_raft_now(s).last_index;
    struct store_call *c;

    decree_assert(log_writes_are_refused(s));
    list_for_each_safe (it, &s->read_rounds->known) {
        struct read_round *round = list_entry(it, struct read_round, link);

        if (round->index <= last_index) {
            continue;
        }
        MARK("read_beyond_a_full_disk");
        while ((c = call_first(&round->calls)) != NULL) {
            call_refuse(s, c, DECREE_ETIMEOUT_APPLIED);
        }
        list_del(&round->link);
        free(round);
    }
}

/* Messages of a round may be lost: repeats the round after half an election timeout. */
static void tick(struct store *s)
{
    struct read_rounds *r = s->read_rounds;

    r->hold = false;
    if (log_writes_are_refused(s)) {
        refuse_beyond_reach(s);
    }
    list_for_each_safe (it, &r->flying) {
        struct read_round *round = list_entry(it, struct read_round, link);

        decree_assert(round->context != 0);
        if (++round->ticks > s->o.election_ticks / 2) {
            MARK("read_round_too_slow");
            ask_again(r, round);
        }
    }
}

static void deinit(struct store *s)
{
    list_splice_tail(&s->read_rounds->known, &s->read_rounds->flying);
    list_for_each_safe (it, &s->read_rounds->known) {
        struct read_round *round = list_entry(it, struct read_round, link);

        decree_assert(list_empty(&round->calls));
        free(round);
    }
}

const struct replica_part read_rounds_part = {
    REPLICA_STATE(read_rounds), .init = init, .tick = tick, .status = status, .deinit = deinit};
