/* The changes of roles that a user with SITE_DEPLOY_ROLE may make. */
#ifndef DECREE_STORE_AUTH_DEPLOYER_GRANTS_H
#define DECREE_STORE_AUTH_DEPLOYER_GRANTS_H

#include "auth.h"

/* The answer holds for the current revision of users and roles. user may be NULL. */
bool deployer_may_change(struct auth *a, const char *user, const struct auth_change *c);

#endif
