/* The calls of the services Lock and Election. store/lock/lock_op.h does their work. */
#ifndef DECREE_STORE_API_LOCK_CALL_H
#define DECREE_STORE_API_LOCK_CALL_H

#include "exchange.h"
#include "method.h"

/* Executes the request, which lies in ex->arena. bytes: its encoded size. */
void lock_call_start(struct exchange *ex, ProtobufCMessage *m, size_t bytes);
/* A waiter leaves its queue. Accepts and returns NULL. */
struct lock_call *lock_call_free(struct lock_call *c);
/* The client has read most of ex->out. */
void lock_call_drained(struct lock_call *c);
/* True for a waiter behind another key and for an observer: no end is in sight. Accepts NULL. */
bool lock_call_waits(const struct lock_call *c);
/* Whether the user of a waiting call still has its rights: 0, the code of the refusal, or
 * AUTH_LATER until login_prepare has returned true. */
int lock_call_check_rights(const struct lock_call *c);

#endif
