/* Tokens, and the rights of a caller. */
#ifndef DECREE_STORE_API_CONSUL_RIGHTS_H
#define DECREE_STORE_API_CONSUL_RIGHTS_H

#include "auth_check.h"
#include "store.h"

struct consul_caller {
    struct store *store;
    struct requester by;
    bool is_guest; /* nobody has logged in: the role `guest` counts */
};

/* The user of a token (consul_keys.h), or NULL. Valid until the next change of users or roles. */
const char *consul_token_user(const struct auth *a, struct bytes token);

/* Does a slice of the merge of the caller's rights. True: the questions below have answers. */
bool consul_caller_prepare(const struct consul_caller *c);
/* False: users or roles have changed, and the caller must be identified again. */
bool consul_caller_is_current(const struct consul_caller *c);
/* Is the caller a user, or a guest where guests are welcome? */
bool consul_caller_is_known(const struct consul_caller *c);
/* Is the caller this user, or root? */
bool consul_caller_acts_for(const struct consul_caller *c, const char *user);

bool consul_may(const struct consul_caller *c, unsigned rights, struct bytes key);
bool consul_may_all(const struct consul_caller *c, unsigned rights, struct range_request range);
bool consul_may_some(const struct consul_caller *c, unsigned right, struct range_request range);

#endif
