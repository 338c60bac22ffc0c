/* Finds the kept login for --to. */
#ifndef DECREE_CLI_NAMED_LOGIN_H
#define DECREE_CLI_NAMED_LOGIN_H

#include "cluster_name.h"
#include "credentials.h"

/* Asks the cluster of the newest login of this kind (kept_logins.h), and notes the answer. */
struct cluster_name named_login_learn(const char *kind);
/* Returns the number of logins whose cluster, or else one of whose members, has this name. A single
 * login fills the empty `ret`; with a password it has only endpoints, and perhaps a CA. Otherwise
 * it appends the clusters of all logins to ret_others, with commas. */
size_t named_login_find(const char *cluster, struct credentials *ret, struct strbuf *ret_others);
/* Asks no store. The noted name of this member's cluster, the caller's; NULL if the word is no
 * member of exactly one cluster. */
char *named_login_cluster_of(const char *member);

#endif
