/* The book of calls: the state of each call, its deadline, and its single answer.
 *
 * A call is always in a state and in a list, and both belong to the part which holds the call. The
 * book itself holds new calls until their admission, and refused calls until the end of the turn.
 */
#ifndef DECREE_STORE_REPLICA_CALLS_H
#define DECREE_STORE_REPLICA_CALLS_H

#include "replica_impl.h"

enum {
    /* Calls without an answer yet. The API server's memory for streams would allow three times as
     * many calls, but 100,000 calls are already about a second of work. */
    CALLS_MAX = 100000,
};

/* A state of a call. Each part defines its states as static constants. */
struct call_state {
    /* Releases everything that the part holds for the call. Runs when the call moves to another
     * state, is answered or is cancelled. NULL: nothing to release. */
    void (*leave)(struct store *s, struct store_call *c);
};

/* Moves all new calls to the empty list *ret. */
void calls_take_new(struct store *s, struct list *ret);
/* The number of admitted calls without an answer. */
size_t calls_waiting(const struct store *s);
/* The limit is reached: refuse further calls with DECREE_ETOO_MANY_REQUESTS. */
static inline bool calls_are_full(const struct store *s)
{
    decree_assert(s->state != REPLICA_STOPPED);
    return calls_waiting(s) >= CALLS_MAX;
}
/* Answers the calls that are past their deadlines with DECREE_ETIMEOUT or a more precise code: a
 * slice of them now, the others in the next turns. */
void calls_expire(struct store *s);
/* Answers all calls with a time limit, at once, with `status`. A call without a time limit is
 * answered by the abort hook of its part, so run replica_abort first. */
void calls_fail_all(struct store *s, int status);
/* Counts n failed writes, for the metrics. */
void calls_count_failed(struct store *s, size_t n);
/* Bytes of the encoded entries of all calls. */
size_t calls_payload_bytes(const struct store *s);

/* A new id for an entry or a question of this member. */
uint64_t calls_next_id(struct store *s);
/* Gives c an id if it has none. call_find finds the call by this id until it is answered. */
void call_ensure_id(struct store *s, struct store_call *c);
/* Returns NULL if no call has this id. */
struct store_call *call_find(struct store *s, uint64_t id);
/* Gives the call its encoded entry. */
void call_take_payload(struct store *s, struct store_call *c, struct buf *payload_consume);

/* The first call of a list, or NULL. */
static inline struct store_call *call_first(const struct list *l)
{
    decree_assert(l->next->prev == l);
    return list_empty(l) ? NULL : list_entry(l->next, struct store_call, link_);
}
/* Puts c into a state, and at the end of a list of the same part. */
void call_move(
    struct store *s, struct store_call *c, const struct call_state *state, struct list *to);
/* Admits the call again in the next turn, like a new one. Its time limit stays. */
void call_submit_again(struct store *s, struct store_call *c);
/* The call makes progress: its time limit begins anew. */
void call_extend(struct store *s, struct store_call *c);
/* Removes the time limit of a call. The part that holds the call must answer it in its abort hook.
 */
void call_wait_forever(struct store_call *c);
/* Milliseconds since the call came, or since its last call_extend. */
uint64_t call_age_ms(const struct store *s, const struct store_call *c);

/* Ends the call and runs its callback, which may submit and cancel calls. status and reply: see
 * store_cb. Fills in the reply's header if it has no revision. */
void call_answer(struct store *s, struct store_call *c, int status, struct store_reply *reply);
/* Answers c with a code at the end of the turn, or of a later turn if many are refused; no callback
 * runs now. Outside a turn, call replica_mark as well. */
void call_refuse(struct store *s, struct store_call *c, int status);

#endif
