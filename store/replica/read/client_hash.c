/* Computes one hash after the other, each in slices.
 *
 *     waiting --first of the list--> hasher open --last slice--> answer */
#include "client_hash.h"

#include "calls.h"
#include "compaction.h"

struct client_hash {
    struct list waiting;        /* the hasher belongs to the first */
    struct mvcc_hasher *hasher; /* NULL: no hash is under way */
};

static void close_hasher(struct store *s)
{
    decree_assert(s->client_hash->hasher == NULL || !list_empty(&s->client_hash->waiting));
    if (s->client_hash->hasher != NULL) {
        s->client_hash->hasher = mvcc_hasher_close(s->client_hash->hasher);
        compaction_go_on(s);
    }
}

static void leave_waiting(struct store *s, struct store_call *c)
{
    decree_assert(c->kind == STORE_HASH || c->kind == STORE_HASH_KV);
    if (c == call_first(&s->client_hash->waiting)) {
        close_hasher(s);
    }
}

static const struct call_state waiting = {.leave = leave_waiting};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->client_hash->waiting);
}

void client_hash_serve(struct store *s, struct store_call *c)
{
    decree_assert(c->kind == STORE_HASH || c->kind == STORE_HASH_KV);
    call_move(s, c, &waiting, &s->client_hash->waiting);
    replica_mark(s);
}

/* Opens a hasher for the first call. Refuses calls with an impossible revision. */
static bool begin(struct store *s)
{
    struct client_hash *h = s->client_hash;

    decree_assert(h->hasher == NULL);
    for (struct store_call *c; (c = call_first(&h->waiting)) != NULL;) {
        bool kv = c->kind == STORE_HASH_KV;
        int err = kv && c->hash_kv.revision < 0
            ? DECREE_ECOMPACTED
            : mvcc_hasher_open(s->mvcc, kv ? MVCC_HASH_KEYS : MVCC_HASH_ALL,
                  kv ? c->hash_kv.revision : 0, &h->hasher);

        if (err == 0) {
            return true;
        }
        call_refuse(s, c, err);
    }
    return false;
}

/* As in etcd, the hash has 32 bits, and compact_revision is -1 without any compaction. */
static void answer(struct store *s)
{
    struct mvcc_hasher *hasher = s->client_hash->hasher;
    uint64_t value = mvcc_hasher_value(hasher);
    int64_t compacted = mvcc_hasher_compacted(hasher);
    struct store_reply reply = {.hash = {.hash = mvcc_hash_short(value),
                                    .compact_revision = compacted != 0 ? compacted : -1,
                                    .hash_revision = mvcc_hasher_revision(hasher)}};

    decree_assert(hasher != NULL && !list_empty(&s->client_hash->waiting));
    call_answer(s, call_first(&s->client_hash->waiting), 0, &reply); /* closes the hasher */
}

static bool turn(struct store *s)
{
    struct client_hash *h = s->client_hash;

    if (h->hasher == NULL && !begin(s)) {
        return false;
    }
    decree_assert(!list_empty(&h->waiting)); /* the hasher goes when its call goes */
    if (!mvcc_hasher_step(h->hasher, HASH_SLICE_BYTES)) {
        answer(s);
    }
    if (!list_empty(&h->waiting)) {
        replica_mark(s);
    }
    return false;
}

/* The hash begins anew on the new keyspace. */
static void abort_hasher(struct store *s, int status)
{
    decree_assert(status < 0);
    close_hasher(s);
}

const struct replica_part client_hash_part = {
    REPLICA_STATE(client_hash), .init = init, .turn = turn, .abort = abort_hasher};
