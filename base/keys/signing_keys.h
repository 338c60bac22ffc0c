/* Two keys by which the commands of a signed site prevent mistakes. No host trusts them. */
#ifndef DECREE_BASE_SIGNING_KEYS_H
#define DECREE_BASE_SIGNING_KEYS_H

#include "site_keys.h"

/* The signed scopes of the current version (signed_scopes.h). Each user may read it. */
#define SIGNED_SCOPES SITE_KEYS "signed-scopes"
/* With a lease: a running apply changes the signers, so tokens with pins must wait. */
#define SIGNERS_CHANGING SITE_KEYS "signers-changing"

#endif
