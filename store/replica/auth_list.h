/* Answers STORE_USER_GET, STORE_USER_LIST, STORE_ROLE_GET and STORE_ROLE_LIST. */
#ifndef DECREE_STORE_REPLICA_AUTH_LIST_H
#define DECREE_STORE_REPLICA_AUTH_LIST_H

#include "replica_impl.h"

void auth_list_add(struct store *s, struct store_call *c);
/* A long list is under way, for some turns: users and roles must not change now. */
bool auth_list_is_open(const struct store *s);

#endif
