/* Leadership goes to the member with the longest log, or to a member named by a client. Raft ends a
 * transfer by itself after an election timeout without success. */
#include "hand_over.h"

#include "calls.h"

struct hand_over {
    struct list moving; /* STORE_MOVE_LEADER calls, until the transfer is over */
};

static const struct call_state moving;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->hand_over->moving);
}

/* ---- by itself ---- */

static bool is_better_target(
    const struct store *s, const struct raft_progress *p, const struct raft_progress *best)
{
    decree_assert(p->id != s->id && p != best);
    return !p->learner && p->recent_active && !p->repairing && !replica_is_suspect(s, p->id) &&
        (best == NULL || p->match > best->match);
}

bool replica_hand_over(struct store *s)
{
    struct raft_progress others[RAFT_MEMBERS_MAX];
    const struct raft_progress *best = NULL;
    struct raft_event event = {.type = RAFT_EV_TRANSFER};
    size_t n;

    if (s->state != REPLICA_RUNNING || !replica_leads(s)) {
        return false;
    }
    n = raft_progress(s->raft, others);
    for (size_t i = 0; i < n; i++) {
        if (is_better_target(s, &others[i], best)) {
            best = &others[i];
        }
    }
    if (best == NULL) {
        return false;
    }
    decree_assert(best->id != s->id);
    event.peer = best->id;
    if (replica_step(s, &event) != RAFT_OK) {
        return false;
    }
    log_info("handing over leadership to=%016" PRIx64, best->id);
    replica_mark(s);
    return true;
}

/* ---- for a client ---- */

int hand_over_admit(struct store *s, struct store_call *c)
{
    const struct store_member *to = members_find(&s->members, c->member.id);
    struct raft_event event = {.type = RAFT_EV_TRANSFER, .peer = c->member.id};
    int rc;

    decree_assert(c->kind == STORE_MOVE_LEADER);
    if (!replica_leads(s)) {
        return DECREE_ENOT_LEADER;
    }
    if (to == NULL || to->learner) {
        return DECREE_EBAD_TRANSFEREE;
    }
    rc = replica_step(s, &event);
    if (rc != RAFT_OK) {
        return rc == RAFT_NOT_LEADER ? DECREE_ENOT_LEADER : DECREE_EBAD_TRANSFEREE;
    }
    log_info("moving leadership to=%016" PRIx64, to->id);
    call_move(s, c, &moving, &s->hand_over->moving);
    return 0;
}

/* A transfer is over when the named member leads, or after two election timeouts. */
static void tick(struct store *s)
{
    struct store_call *c;
    struct list now = LIST_EMPTY_AT(now);

    list_splice_tail(&now, &s->hand_over->moving);
    while ((c = call_first(&now)) != NULL) {
        struct store_reply reply = {0};

        decree_assert(c->state_ == &moving && c->kind == STORE_MOVE_LEADER);
        if (s->status.leader == c->member.id) {
            call_answer(s, c, 0, &reply);
        } else if (call_age_ms(s, c) > 2 * replica_election_ms(s)) {
            call_refuse(s, c, DECREE_ETIMEOUT_TRANSFER);
        } else {
            call_move(s, c, &moving, &s->hand_over->moving);
        }
    }
}

static void status(struct store *s, const struct raft_status *before)
{
    decree_assert(before->term <= s->status.term);
    tick(s);
}

const struct replica_part hand_over_part = {
    REPLICA_STATE(hand_over), .init = init, .tick = tick, .status = status};
