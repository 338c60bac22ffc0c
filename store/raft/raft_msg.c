/* Messages: the meaning of their fields, the checks on incoming messages, and when messages may
 * leave.
 *
 * type             term        fields
 * VOTE             new term    prev = the candidate's last entry; transfer = ignore leases
 * VOTE_REPLY       own         reject
 * PREVOTE          own + 1     prev as in VOTE: "would you vote for me in that term?"
 * PREVOTE_REPLY    granted: the term asked for; rejected: own; reject
 * APPEND           own         prev, the entries after it, commit
 * APPEND_REPLY     own         accepted: index = durable and matching up to here;
 *                              rejected: index = the refused prev, hint = where the logs may meet
 * HEARTBEAT        own         commit = min(match, commit); context = read round or 0;
 *                              index = match: the last entry acknowledged by the receiver;
 *                              prev = the id of that entry, if it is still known
 * HEARTBEAT_REPLY  own         context as received; index = matching up to here, durable or not
 * PROPOSE          own: the leadership it is meant for; entries: types and payloads, no ids
 * READ             own         context = the asker's
 * READ_REPLY       own         context = the asker's; index, or reject = ask again
 * TIMEOUT_NOW      own         (start an election at once)
 * REPAIR_ASK       own         context = session of the repair
 * REPAIR_REPLY     own         context as received; reject = the sender is under repair as well
 * REPAIR_GOAL      own         context = session; index = healed when durable up to here
 * REPAIR_DONE      own         context as in REPAIR_GOAL
 *
 * APPEND_REPLY and HEARTBEAT_REPLY of a member under repair carry repairing, and the session as
 * context; such a heartbeat reply therefore confirms no read round. Fields not named here are zero
 * and not read. A reply with a higher term tells the sender of a stale message about that term.
 *
 * A message waits here until this member's term and vote are durable, because a member without them
 * after a crash could vote twice (R2 to R4). PROPOSE and READ only ask and do not wait. */
#include "buggify.h"
#include "raft_internal.h"

/* Messages that may wait for term and vote: a few per member. Further messages are dropped, as if
 * the network had lost them. */
enum { HELD_MAX = 8 * RAFT_MEMBERS_MAX };

/* No cluster counts this far: a larger number is damage. With this limit, no sum elsewhere can
 * overflow. */
#define COUNT_MAX ((uint64_t)1 << 62)

void raft_outbox_clear(struct raft_outbox *o)
{
    decree_assert(o->n != 0 || o->n_entries == 0); /* each entry belongs to a message */
    for (size_t i = 0; i < o->n_entries; i++) {
        buf_unref(o->entries[i].payload);
    }
    o->n_entries = 0;
    o->n = 0;
}

static bool payload_is_sane(const struct raft_entry *e)
{
    struct raft_conf conf;

    if (e->payload == NULL) {
        return false;
    }
    decree_assert(e->payload->refs > 0);
    return e->type == RAFT_ENTRY_NORMAL ||
        (e->type == RAFT_ENTRY_CONF && raft_conf_decode(buf_bytes(e->payload), &conf, NULL) == 0);
}

bool raft_entries_are_sane(
    struct raft_entry_id prev, const struct raft_entry *entries, size_t n, uint64_t term_max)
{
    decree_assert(entries != NULL || n == 0);
    for (size_t i = 0; i < n; i++) {
        const struct raft_entry *e = &entries[i];

        if (e->id.index != prev.index + 1 || e->id.term < prev.term || e->id.term == 0 ||
            e->id.term > term_max || !payload_is_sane(e)) {
            return false;
        }
        prev = e->id;
    }
    return true;
}

bool raft_msg_is_sane(const struct raft *r, const struct raft_msg *m)
{
    uint64_t n_entries = m->n_entries;

    decree_assert(r->options.id != RAFT_NONE);
    if (m->type < RAFT_MSG_VOTE || m->type >= RAFT_MSG_TYPE_END || m->to != r->options.id ||
        m->from == RAFT_NONE || m->from == r->options.id || m->term == 0 || m->term > COUNT_MAX) {
        return false;
    }
    if (m->prev.index > COUNT_MAX || m->prev.term > m->term || n_entries > COUNT_MAX / 2 ||
        (m->prev.index == 0) != (m->prev.term == 0) || m->index > COUNT_MAX) {
        return false;
    }
    switch (m->type) {
    case RAFT_MSG_APPEND:
        return raft_entries_are_sane(m->prev, m->entries, m->n_entries, m->term);
    case RAFT_MSG_PROPOSE:
        for (size_t i = 0; i < m->n_entries; i++) {
            if (!payload_is_sane(&m->entries[i])) {
                return false;
            }
        }
        return true;
    case RAFT_MSG_READ:
    case RAFT_MSG_READ_REPLY:
    case RAFT_MSG_REPAIR_ASK:
    case RAFT_MSG_REPAIR_REPLY:
    case RAFT_MSG_REPAIR_GOAL:
    case RAFT_MSG_REPAIR_DONE:
        return m->context != 0;
    case RAFT_MSG_APPEND_REPLY:
    case RAFT_MSG_HEARTBEAT_REPLY:
        return !m->repairing || m->context != 0;
    default:
        return true;
    }
}

bool raft_install_is_sane(const struct raft *r, const struct raft_event *event)
{
    struct raft_entry_id id = event->install.id;

    decree_assert(event->type == RAFT_EV_SNAPSHOT_INSTALL);
    return id.index > 0 && id.index <= COUNT_MAX && id.term > 0 && id.term <= event->install.term &&
        event->install.term <= COUNT_MAX && event->install.from != RAFT_NONE &&
        event->install.from != r->options.id && event->install.conf->n > 0 &&
        event->install.conf->n <= RAFT_MEMBERS_MAX;
}

struct raft_msg raft_msg_make(const struct raft *r, enum raft_msg_type type, uint64_t to)
{
    decree_assert(type >= RAFT_MSG_VOTE && type < RAFT_MSG_TYPE_END);
    return (struct raft_msg){.type = type, .from = r->options.id, .to = to, .term = r->term};
}

static void push_ready(struct raft_outbox *o, const struct raft_msg *m)
{
    decree_assert(m->to != RAFT_NONE && m->to != m->from);
    o->msgs = xgrow(o->msgs, o->n, &o->cap, sizeof(*o->msgs));
    o->msgs[o->n++] = *m;
}

void raft_msg_push(struct raft *r, const struct raft_msg *m)
{
    struct raft_outbox *o = &r->out;

    decree_assert(m->to != RAFT_NONE && m->to != r->options.id);
    if (!raft_stable_hard_pending(&r->stable) || m->type == RAFT_MSG_PROPOSE ||
        m->type == RAFT_MSG_READ) {
        push_ready(o, m);
    } else if (o->n_held < HELD_MAX) {
        o->held = xgrow(o->held, o->n_held, &o->held_cap, sizeof(*o->held));
        o->held[o->n_held++] = *m;
    }
}

void raft_msg_drop_held(struct raft *r)
{
    decree_assert(raft_stable_hard_pending(&r->stable)); /* the new term */
    if (r->out.n_held != 0) {
        MARK("held_messages_dropped");
    }
    r->out.n_held = 0;
}

void raft_msg_release_held(struct raft *r)
{
    decree_assert(!raft_stable_hard_pending(&r->stable));
    for (size_t i = 0; i < r->out.n_held; i++) {
        push_ready(&r->out, &r->out.held[i]);
    }
    r->out.n_held = 0;
}

void raft_msg_forward(struct raft *r, const struct raft_entry *entries, size_t n)
{
    struct raft_msg m = raft_msg_make(r, RAFT_MSG_PROPOSE, r->leader);
    struct raft_outbox *o = &r->out;
    size_t bytes = 0;

    decree_assert(r->role != RAFT_LEADER);
    for (size_t i = 0; i < n; i++) {
        if (m.n_entries != 0 && bytes + entries[i].payload->len > r->options.append_bytes_max) {
            raft_msg_push(r, &m);
            m.n_entries = 0;
            bytes = 0;
        }
        o->entries = xgrow(o->entries, o->n_entries, &o->entries_cap, sizeof(*o->entries));
        o->entries[o->n_entries++] =
            (struct raft_entry){.type = entries[i].type, .payload = buf_ref(entries[i].payload)};
        m.n_entries++;
        bytes += entries[i].payload->len;
    }
    if (m.n_entries != 0) {
        raft_msg_push(r, &m);
    }
}

void raft_msg_bind_entries(struct raft *r)
{
    const struct raft_entry *next = r->out.entries;

    for (size_t i = 0; i < r->out.n; i++) {
        if (r->out.msgs[i].type == RAFT_MSG_PROPOSE) {
            r->out.msgs[i].entries = next;
            next += r->out.msgs[i].n_entries;
        }
    }
    decree_assert(next == r->out.entries + r->out.n_entries);
}
