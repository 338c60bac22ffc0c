/* The links follow the newest configuration in the log. Links of the applied configuration stay
 * until the change is applied: a removed member must receive the log up to its removal. They even
 * stay a little longer: the removed member may be the old leader, with its last answer on the way.
 */
#include "links.h"

#include "incarnations.h"

enum {
    LINGER_TICKS = 3 /* enough for a frame from before the removal */
};

struct links_state {
    struct members before;     /* the members at the last refresh */
    unsigned linger_ticks;     /* until the links to removed members end */
    struct raft_entry_id conf; /* the newest configuration at the last refresh */
};

struct buf *links_conf_payload(const struct members *m)
{
    _cleanup_strbuf_ struct strbuf context = {0};
    _cleanup_strbuf_ struct strbuf payload = {0};
    struct raft_conf conf = members_conf(m);

    decree_assert(m->n != 0); /* a cluster without members could not elect a leader */
    members_encode(m, &context);
    raft_conf_encode(&conf, strbuf_bytes(&context), &payload);
    return buf_copy(strbuf_bytes(&payload));
}

bool links_pending(const struct store *s, struct members *ret)
{
    uint64_t index = raft_conf_index(s->raft);
    struct raft_conf conf;

    decree_assert(ret->n == 0); /* or its list would leak */
    return index > s->applied && index >= replica_raft_now(s).first_index &&
        members_decode_conf(buf_bytes(raft_entries(s->raft, index, index)->payload), &conf, ret) ==
        0;
}

/* A relay with the alarm CORRUPT answers as a learner does, so its hosts move away. */
bool links_is_learner(const struct store *s)
{
    const struct store_member *self = members_find(&s->members, s->id);

    decree_assert(s->id != RAFT_NONE);
    if (self == NULL) {
        self = members_find(&s->links, s->id); /* its addition is not applied here yet */
    }
    return self == NULL || (self->relay ? replica_is_suspect(s, s->id) : self->learner);
}

/* ---- making them ---- */

static void add_link(struct members *links, const struct store_member *m)
{
    decree_assert(links->n <= RAFT_MEMBERS_MAX);
    if (members_find(links, m->id) == NULL && links->n < RAFT_MEMBERS_MAX) {
        members_add(links, m->id, m->peer_urls, m->n_peer_urls, m->learner);
        members_find(links, m->id)->incarnation = m->incarnation;
        members_find(links, m->id)->joining = m->joining;
        members_find(links, m->id)->relay = m->relay;
    }
}

static void add_links(struct members *links, const struct members *more)
{
    decree_assert(links != more);
    for (size_t i = 0; i < more->n; i++) {
        const struct store_member *m = &more->list[i];

        if (members_is_removed(links, m->id)) {
            continue;
        }
        add_link(links, m);
        if (members_find(links, m->id) != NULL) {
            members_set_urls(links, m->id, m->peer_urls, m->n_peer_urls);
        }
    }
}

/* Keeps the links to recently removed members. */
static void linger(struct store *s, const struct members *links_before)
{
    struct links_state *x = s->links_state;

    decree_assert(links_before != &s->links);
    for (size_t i = 0; i < links_before->n; i++) {
        const struct store_member *m = &links_before->list[i];

        if (!members_is_removed(&s->links, m->id) || m->id == s->id) {
            continue;
        }
        if (members_find(&x->before, m->id) != NULL) {
            x->linger_ticks = LINGER_TICKS;
        }
        if (x->linger_ticks > 0) {
            add_link(&s->links, m);
        }
    }
    members_deinit(&x->before);
    members_copy(&s->members, &x->before);
}

bool links_refresh(struct store *s)
{
    struct links_state *x = s->links_state;
    uint64_t index = raft_conf_index(s->raft);
    struct raft_entry_id id = {.index = index, .term = raft_term_of(s->raft, index)};
    struct members newest = {0}, before;

    if (!s->members_moved && id.index == x->conf.index && id.term == x->conf.term) {
        return false;
    }
    s->members_moved = false;
    x->conf = id;
    before = s->links;
    members_copy(&s->members, &s->links);
    if (members_find(&s->members, s->id) == NULL) {
        add_links(&s->links, &s->joined);
    }
    if (links_pending(s, &newest)) {
        add_links(&s->links, &newest);
    }
    members_deinit(&newest);
    incarnations_fill(s, &s->links);
    linger(s, &before);
    members_deinit(&before);
    decree_assert(s->links.n <= RAFT_MEMBERS_MAX);
    return true;
}

void links_update(struct store *s)
{
    decree_assert(s->raft != NULL);
    if (links_refresh(s)) {
        replica_flush(s);
        s->env->members_changed(s->env->data);
    }
}

/* ---- the part ---- */

static void tick(struct store *s)
{
    struct links_state *x = s->links_state;

    decree_assert(x->linger_ticks <= LINGER_TICKS);
    if (x->linger_ticks > 0 && --x->linger_ticks == 0) {
        s->members_moved = true;
    }
}

static void deinit(struct store *s)
{
    decree_assert(s->state == REPLICA_STOPPED);
    members_deinit(&s->links_state->before);
}

const struct replica_part links_state_part = {
    REPLICA_STATE(links_state), .tick = tick, .deinit = deinit};
