/* Who makes a call, and calls with passwords.
 *
 * A call's user is, in this order:
 *   1. the user of its token: metadata `token` or `authorization`, with or without "Bearer ", or a
 *      browser's WebSocket subprotocol; a wrong token is an error, whatever else there is;
 *   2. the user of its connection (struct conn.user): root for a process of root on a unix socket,
 *      or the common name of the client's certificate, with --client-cert-auth or --secure.
 * gRPC and JSON follow the same order. */
#ifndef DECREE_STORE_API_LOGIN_H
#define DECREE_STORE_API_LOGIN_H

#include "auth_check.h"
#include "exchange.h"
#include "password.h"

/* Takes a token from a header. Calls without a use for it ignore it. */
void login_take_token(struct exchange *ex, struct bytes value);
/* Finds out who makes the call, for struct store_call.by. Returns 0, or DECREE_EINVALID_TOKEN. The
 * result is valid as long as ex, or until the next call of login_identify. */
int login_identify(struct exchange *ex, struct requester *ret);
/* The same for a stream. Its token may expire later, and its headers are forgotten. */
void login_keep(struct exchange *ex);
/* Does a short slice of the merge of the user's rights. False: call it again. */
bool login_prepare(struct exchange *ex);
/* Whether the user may read these keys now: 0, the code of the refusal, or AUTH_LATER until
 * login_prepare has returned true. */
int login_may_read(struct exchange *ex, struct bytes key, struct bytes range_end);
/* Whether the user has this right. For RIGHT_RULE the answer is 0, since another check follows. */
int login_check(struct exchange *ex, enum store_right right);
/* True for an AuthEnable with needs_root_password, if root has no password. */
bool login_would_lock_root_out(const struct exchange *ex, const ProtobufCMessage *m);

/* Executes Authenticate, UserAdd and UserChangePassword. The request lies in ex->arena. */
void login_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes);
/* The callback of api->slow_login: lets the next slow login compare its password. */
void login_resume_slow(struct deadline *d);
/* Ends what works for such a call, and wipes its password. */
void login_release(struct exchange *ex);

/* Has a worker compare a password. cb gets ex, and must call login_compared first. */
void login_compare(struct exchange *ex, const char *name, const char *password, password_cb cb);
void login_compared(struct exchange *ex, const char *name, bool is_right);
/* A worker has begun, or has ended (NULL): the budget bounds their number. */
void login_set_job(struct exchange *ex, struct password_job *job);

#endif
