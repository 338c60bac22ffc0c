/* A member publishes the incarnation of its data directory in the log. The links refuse a known
 * member with a new directory: it has lost its data, and with its vote the cluster could lose
 * acknowledged writes.
 *
 * After a restart, the snapshot or the founding entry may be older than a publication, and the log
 * is not applied yet. So this part reads the publications directly from the recovered log; as in
 * members_publish, the first of each member counts. They need not be committed. At worst a member
 * is refused because it lost its data before the cluster agreed on its publication. */
#include "incarnations.h"

#include "entry_codec.h"

struct incarnations {
    struct {
        uint64_t member, incarnation;
    } * list; /* owned */
    size_t n;
    uint64_t
        until; /* index of the last publication: the table has all of them after its application */
};

static bool is_publication(const struct raft_entry *e)
{
    decree_assert(e->id.index != 0);
    return e->type == RAFT_ENTRY_NORMAL && e->payload->len != 0 &&
        e->payload->data[0] == ENTRY_PUBLISH;
}

static void learn(struct incarnations *k, const struct raft_entry *e)
{
    _cleanup_arena_ struct arena arena = {0};
    struct entry entry;

    if (entry_decode(buf_bytes(e->payload), &arena, &entry) != 0) {
        return; /* it is refused when it is applied */
    }
    decree_assert(entry.type == ENTRY_PUBLISH);
    for (size_t i = 0; i < k->n; i++) {
        if (k->list[i].member == entry.publish.id) {
            return;
        }
    }
    k->list = xreallocarray(k->list, k->n + 1, sizeof(*k->list));
    k->list[k->n].member = entry.publish.id;
    k->list[k->n++].incarnation = entry.publish.incarnation;
}

void incarnations_learn(struct store *s, const struct raft_entry *entries, size_t n)
{
    decree_assert(s->incarnations->n == 0);
    for (size_t i = 0; i < n; i++) {
        if (is_publication(&entries[i])) {
            learn(s->incarnations, &entries[i]);
            s->incarnations->until = entries[i].id.index;
        }
    }
}

static void forget(struct store *s)
{
    decree_assert((s->incarnations->list == NULL) == (s->incarnations->n == 0));
    free(s->incarnations->list);
    *s->incarnations = (struct incarnations){0};
}

void incarnations_fill(struct store *s, struct members *links)
{
    struct incarnations *k = s->incarnations;

    decree_assert(k->n == 0 || k->until != 0);
    if (s->applied >= k->until) {
        forget(s);
    }
    for (size_t i = 0; i < k->n; i++) {
        struct store_member *m = members_find(links, k->list[i].member);

        if (m != NULL && m->incarnation == 0) {
            m->incarnation = k->list[i].incarnation;
        }
    }
}

const struct replica_part incarnations_part = {REPLICA_STATE(incarnations), .deinit = forget};
