/* The call Member of trust.proto: facts from the memory and the configuration of this member. */
#ifndef DECREE_STORE_API_MEMBER_CALL_H
#define DECREE_STORE_API_MEMBER_CALL_H

#include "exchange.h"

/* Answers at once, also without a leader and without a CA. */
void member_call(struct exchange *ex);

#endif
