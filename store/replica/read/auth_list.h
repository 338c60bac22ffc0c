/* Answers STORE_USER_GET, STORE_USER_LIST, STORE_ROLE_GET, STORE_ROLE_LIST and STORE_AUTH_VISIT. */
#ifndef DECREE_STORE_REPLICA_AUTH_LIST_H
#define DECREE_STORE_REPLICA_AUTH_LIST_H

#include "replica_impl.h"

void auth_list_add(struct store *s, struct store_call *c);
/* Ask before a change of users or roles is applied. True: a visit is under way, for some turns.
 */
bool auth_list_holds_back(struct store *s);

#endif
