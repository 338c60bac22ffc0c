/* Logins for APIs with Basic authentication and guests. Their `start` must set
 * conn_login.has_password for a request with a token, and their `gone` must wipe the token. */
#ifndef DECREE_STORE_API_LOGIN_LOGIN_BASIC_H
#define DECREE_STORE_API_LOGIN_LOGIN_BASIC_H

#include "login.h"

#define LOGIN_GUEST "guest" /* the role of requests without a known user */

/* Of a request. Begins with zeros. */
struct login_state {
    uint8_t proof[PASSWORD_PROOF_BYTES]; /* of its password */
    bool is_guest;                       /* the API must check the rights of LOGIN_GUEST itself */
};

enum { LOGIN_PASSWORD_NEEDED = 1 };
/* As login_identify. Returns LOGIN_PASSWORD_NEEDED until a password has been compared. */
int login_identify_any(struct exchange *ex, struct login_state *state, struct requester *ret);
/* After LOGIN_PASSWORD_NEEDED. cb gets ex, and must call login_basic_compared first. */
void login_basic_compare(struct exchange *ex, password_cb cb);
/* Sets PHASE_REPLYING. True: the password is right, so call login_identify_any again. */
bool login_basic_compared(struct exchange *ex, const char *hash);

#endif
