/* Authenticate, UserAdd and UserChangePassword. */
#ifndef DECREE_STORE_API_V3_PASSWORD_CALLS_H
#define DECREE_STORE_API_V3_PASSWORD_CALLS_H

#include "exchange.h"
#include "method.h"

/* Executes a request of METHOD_PASSWORD. The request lies in ex->arena. */
void password_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes);
/* For any call that ends: cancels its worker, and wipes its password. */
void password_call_release(struct exchange *ex);
/* True for an AuthEnable with needs_root_password, if root has no password. */
bool password_call_would_lock_root_out(const struct exchange *ex, const ProtobufCMessage *m);

#endif
