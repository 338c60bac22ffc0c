/* Proposes entries: for the calls of this member's clients, and for the member itself. On a
 * follower, raft forwards them to the leader. */
#ifndef DECREE_STORE_REPLICA_PROPOSALS_H
#define DECREE_STORE_REPLICA_PROPOSALS_H

#include "entry_codec.h"
#include "replica_impl.h"

enum {
    /* Bytes of encoded entries without a commit. Raft has the same limit on uncommitted bytes. */
    PROPOSALS_BYTES_MAX = 64 << 20,
    PROPOSALS_BATCH_BYTES = 256 << 10, /* of a message with several entries */
};

/* ---- for calls ---- */

/* Proposes the entry of c as soon as there is a leader. The entry's id must hold this member and
 * the id of c (call_ensure_id): the application of the entry finds the call by it. */
void proposals_add(struct store *s, struct store_call *c, struct buf *payload_consume);
/* Hands raft waiting entries: one batch in each turn. */
void proposals_step(struct store *s);
/* The call with this entry; NULL if no call waits for it. */
struct store_call *proposals_find(struct store *s, struct entry_id id);
/* An entry of `term` is applied. Proposes all entries of earlier leaderships again, under the same
 * ids: they can no longer be committed. */
void proposals_new_term(struct store *s, uint64_t term);

/* The leader has refused the entry of c. Does nothing if c does not wait for an entry.
 * DECREE_ENOT_LEADER: the outcome is open. */
void proposals_refused(struct store *s, struct store_call *c, int status);
/* The link to the leader broke, so entries on their way may be lost. Answers their calls as unknown
 * if the same leadership has not committed them within two election timeouts. */
void proposals_doubt(struct store *s);

/* ---- for this member itself ---- */

/* Gives e an id and proposes it once. There is no answer: look at the state later, and try again.
 */
void proposals_add_own(struct store *s, struct entry *e);

#endif
