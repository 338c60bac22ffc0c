/* Used by all parts: a step of raft, a frame to a member, another turn. */
#include "replica_impl.h"

void replica_mark(struct store *s)
{
    decree_assert(s->env->wake != NULL);
    if (!s->dirty) {
        s->dirty = true;
        s->env->wake(s->env->data);
    }
}

int replica_step(struct store *s, struct raft_event *event)
{
    decree_assert(s->raft != NULL && event->type <= RAFT_EV_CAMPAIGN);
    event->random = (uint32_t)replica_random(s);
    return raft_step(s->raft, event);
}

void replica_send_frame(struct store *s, uint64_t to, struct buf *frame_consume)
{
    decree_assert(to != RAFT_NONE && to != s->id);
    s->env->send(s->env->data, to, &frame_consume, 1);
    buf_unref(frame_consume);
    s->flush_due = true;
    replica_mark(s);
}

void replica_flush(struct store *s)
{
    decree_assert(!s->flush_due || s->raft != NULL);
    if (s->flush_due) {
        s->flush_due = false;
        s->env->flush(s->env->data);
    }
}

void replica_abort(struct store *s, int status)
{
    decree_assert(status < 0);
    replica_each(s, abort, s, status);
}

uint64_t replica_election_ms(const struct store *s)
{
    decree_assert(s->o.heartbeat_ms > 0 && s->o.election_ticks > 1);
    return (uint64_t)s->o.heartbeat_ms * s->o.election_ticks;
}

struct store_header store_header(struct store *s)
{
    decree_assert(s->applied <= s->commit);
    return (struct store_header){.cluster_id = s->cluster_id,
        .member_id = s->id,
        .revision = mvcc_revision(s->mvcc),
        .raft_term = s->status.term,
        .raft_index = s->commit,
        .leader = s->status.leader};
}
