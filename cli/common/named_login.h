/* Finds the kept login for --to. */
#ifndef DECREE_CLI_NAMED_LOGIN_H
#define DECREE_CLI_NAMED_LOGIN_H

#include "cluster_name.h"
#include "credentials.h"

/* Asks the cluster of the newest login of this kind (kept_logins.h), and notes the answer. */
struct cluster_name named_login_learn(const char *kind);
/* Fills the empty `ret`, and returns true. A login with a password has only endpoints, and perhaps
 * a CA. Otherwise it appends the clusters of all logins to ret_others, with commas. */
bool named_login_find(const char *cluster, struct credentials *ret, struct strbuf *ret_others);

#endif
