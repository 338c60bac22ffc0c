/* Raft's messages on the links between members. Every entry is decoded before it reaches the log:
 * an entry that this version cannot read would stop this member now and at each later start. Such a
 * message changes nothing, not even the term. The sender may be newer than this member, or broken.
 */
#include "raft_frames.h"

#include "forwarded_calls.h"
#include "forwarded_once.h"
#include "frame_codec.h"
#include "leadership.h"
#include "log_writes.h"
#include "relays.h"
#include "release.h"

static void encode_for_relay(const struct raft_msg *m, struct frame_parts *ret)
{
    _cleanup_free_ struct raft_entry *entries = xcalloc(m->n_entries, sizeof(*entries));
    struct raft_msg keyless = *m;

    for (size_t i = 0; i < m->n_entries; i++) {
        entries[i] = m->entries[i];
        entries[i].payload = relays_payload(&m->entries[i]);
    }
    keyless.entries = entries;
    msg_encode(&keyless, ret);
    for (size_t i = 0; i < m->n_entries; i++) {
        buf_unref(entries[i].payload);
    }
}

void raft_frames_send(struct store *s, const struct raft_update *u)
{
    for (size_t i = 0; i < u->n_msgs; i++) {
        const struct raft_msg *m = &u->msgs[i];
        struct frame_parts parts = {0};

        decree_assert(m->from == s->id && m->to != s->id);
        if (m->type == RAFT_MSG_APPEND && m->n_entries != 0 && relays_withhold_key(s, m->to)) {
            encode_for_relay(m, &parts);
        } else {
            msg_encode(m, &parts);
        }
        s->env->send(s->env->data, m->to, parts.list, parts.n);
        frame_parts_deinit(&parts);
    }
    if (u->n_msgs != 0) {
        s->env->flush(s->env->data);
    }
    leadership_sent(s, u);
}

static size_t entries_bytes(const struct raft_msg *m)
{
    size_t n = 0;

    decree_assert(m->entries != NULL || m->n_entries == 0);
    for (size_t i = 0; i < m->n_entries; i++) {
        n += m->entries[i].payload->len;
    }
    return n;
}

/* A leader begins its term with an empty entry. Nobody proposes an empty entry or a configuration,
 * and no proposal may come twice. */
static bool entries_are_sane(struct store *s, const struct raft_msg *m)
{
    bool proposed = m->type == RAFT_MSG_PROPOSE;
    _cleanup_arena_ struct arena arena = {0};

    decree_assert(m->to == s->id);
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct raft_entry *entry = &m->entries[i];
        struct entry_id id = {0};

        if (!proposed && entry->type == RAFT_ENTRY_NORMAL && entry->payload->len == 0) {
            continue;
        }
        if ((proposed && entry->type != RAFT_ENTRY_NORMAL) ||
            entry_check(entry, &arena, &id) != 0) {
            log_error("refused a message from a member: this version (%s) cannot read one "
                      "of its entries. Nothing was written. If that member runs "
                      "a newer version, upgrade this one member=%016" PRIx64 " index=%" PRIu64
                      " type=%u",
                release_version, m->from, entry->id.index,
                entry->payload->len != 0 ? entry->payload->data[0] : 0);
            return false;
        }
        if (proposed && replica_leads(s) && m->term == s->status.term &&
            forwarded_once_is_again(s, id, m->term)) {
            return false;
        }
        arena_reset(&arena);
    }
    return true;
}

static void step(struct store *s, uint64_t from, const struct raft_msg *m)
{
    int rc;

    decree_assert(m->from == from && m->to == s->id);
    leadership_heard(s, m);
    if (m->n_entries != 0 && !log_writes_have_room(s, m->n_entries, entries_bytes(m))) {
        log_debug("entries dropped: the log has no room from=%016" PRIx64, from);
        if (m->type == RAFT_MSG_PROPOSE && replica_leads(s) && m->term == s->status.term) {
            forwarded_calls_refuse_writes(
                s, from, m, log_writes_hand_over(s) ? DECREE_ENOT_LEADER : DECREE_ENO_SPACE);
        }
        return;
    }
    rc = replica_step(s, &(struct raft_event){.type = RAFT_EV_MSG, .msg = m});
    if (rc != RAFT_OK) {
        forwarded_calls_refuse_writes(
            s, from, m, rc == RAFT_BUSY ? DECREE_ETOO_MANY_REQUESTS : DECREE_ENOT_LEADER);
    }
    replica_mark(s);
}

void raft_frames_take(struct store *s, uint64_t from, struct bytes body, struct buf *whole)
{
    struct msg_decoded m;

    decree_assert(s->state == REPLICA_RUNNING && frame_kind(body) == FRAME_RAFT);
    if (msg_decode(body, whole, &m) < 0 || m.msg.from != from || m.msg.to != s->id) {
        log_debug("message dropped: malformed or not this link's from=%016" PRIx64, from);
    } else if (entries_are_sane(s, &m.msg)) {
        step(s, from, &m.msg);
    }
    msg_decoded_deinit(&m);
}
