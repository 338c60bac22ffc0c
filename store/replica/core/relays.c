/* The leader overwrites the CA's key in each entry and snapshot on its way to a relay. So the log
 * of a relay differs from the log of a voter. That is safe only because a relay never leads: raft
 * takes entries from leaders alone, also in a repair. */
#include "relays.h"

#include "entry_codec.h"
#include "links.h"
#include "trust.h"

size_t relays_count(const struct store *s)
{
    size_t n = 0;

    for (size_t i = 0; i < s->members.n; i++) {
        n += s->members.list[i].relay;
    }
    return n;
}

bool relays_include(const struct store *s, uint64_t id)
{
    const struct store_member *m = members_find(&s->members, id);

    return m != NULL && m->relay;
}

bool relays_withhold_key(const struct store *s, uint64_t to)
{
    const struct store_member *m = members_find(&s->members, to);
    _cleanup_members_ struct members pending = {0};

    m = m != NULL ? m : members_find(&s->links, to);
    if (m == NULL && links_pending(s, &pending)) {
        m = members_find(&pending, to); /* raft sends before the links follow a change */
    }
    return m == NULL || m->relay;
}

struct buf *relays_payload(const struct raft_entry *e)
{
    _cleanup_arena_ struct arena arena = {0};
    struct entry entry;
    struct buf *copy;
    size_t offset;

    if (e->type != RAFT_ENTRY_NORMAL || entry_type_of(buf_bytes(e->payload)) != ENTRY_AUTH ||
        entry_decode(buf_bytes(e->payload), &arena, &entry) != 0 ||
        entry.auth.action != AUTH_CA_SET || entry.auth.secret.len == 0) {
        return buf_ref(e->payload);
    }
    copy = buf_copy(buf_bytes(e->payload));
    offset = (size_t)(entry.auth.secret.data - e->payload->data);
    decree_assert(offset < copy->len && entry.auth.secret.len <= copy->len - offset);
    trust_ca_hide_key(copy->data + offset, entry.auth.secret.len);
    return copy;
}
