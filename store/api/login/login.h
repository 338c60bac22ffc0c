/* Who makes a call.
 *
 * A call's user is, in this order:
 *   1. the user of its token: metadata `token` or `authorization`, with or without "Bearer ", or a
 *      browser's WebSocket subprotocol; a wrong token is an error, whatever else there is;
 *   2. the user of its connection (struct conn_login): root for a process of root on a unix socket,
 *      or the common name of the client's certificate, with --client-cert-auth or --secure.
 * gRPC and JSON follow the same order. */
#ifndef DECREE_STORE_API_LOGIN_H
#define DECREE_STORE_API_LOGIN_H

#include "api_env.h"
#include "auth_check.h"
#include "password.h"

/* For api_env.logins. The close must run in http_hooks.closing, and frees them later. */
struct logins *logins_new(struct api_env *env);
void logins_close(struct logins *l);
/* For http_hooks. */
void login_unix_peer(struct conn *c, uid_t uid);
void login_tls_peer(struct conn *c, const struct tls_session *session);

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

/* A token is valid on each member until its time, so no logout could end it. The status page
 * therefore trades it for a session: a token that only this member accepts, while it remembers it.
 * The first function appends such a token, and returns false unless the call has a plain token. */
bool login_begin_session(struct exchange *ex, struct strbuf *out);
void login_end_session(struct exchange *ex);

/* Has a worker compare a password, in PHASE_HASHING. cb gets ex, and must call login_compared
 * first. */
void login_compare(struct exchange *ex, const char *name, const char *password, password_cb cb);
void login_compared(struct exchange *ex, const char *name, bool is_right);
/* The same for the hash of a new password, with login_hashed. */
void login_hash(struct exchange *ex, const char *password, password_cb cb);
void login_hashed(struct exchange *ex);
/* The request ends: cb will not run. */
void login_release(struct exchange *ex);

#endif
