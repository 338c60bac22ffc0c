/* Signs a statement with the user's SSH key. */
#ifndef DECREE_CLI_SIGNING_KEY_H
#define DECREE_CLI_SIGNING_KEY_H

#include "err.h"
#include "statement.h"

#define SIGNING_KEY_VARIABLE "DECREE_SIGNING_KEY"

/* Uses the key in the variable, or else the first working key of these signers in ssh-agent or in
 * ~/.ssh. May ask for a passphrase. Returns 0 with *s as statement_read gives it; -ENOKEY if the
 * user has no signer's key; or -EINVAL. */
int signing_key_sign(
    struct arena *a, struct pairs signers, struct statement *s, struct err *reterr);

#endif
