/* Tokens of logged-in users:
 *
 *     user in hexadecimal . end of validity in seconds since 1970 . signature
 *
 * The signature is an HMAC-SHA256 with the cluster's secret (auth_secret). So a token works on each
 * member, also on a new one, and costs no log entry. It covers the hash of the user's password: a
 * new password ends all tokens of the user, and so does the user's removal. */
#ifndef DECREE_STORE_API_TOKEN_H
#define DECREE_STORE_API_TOKEN_H

#include "auth.h"

/* The user must exist, and the secret too. */
void token_make(const struct auth *a, const char *user, uint64_t end_s, struct strbuf *out);
/* Reads untrusted bytes. Appends the user's name and gives the end of validity, which the caller
 * checks. Returns 0 or DECREE_EINVALID_TOKEN. */
int token_read(
    const struct auth *a, struct bytes token, struct strbuf *ret_user, uint64_t *ret_end_s);

#endif
