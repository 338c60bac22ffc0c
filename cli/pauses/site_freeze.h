/* The freeze of the site. Only commands heed it: it guards against a mistake, not against a
 * deployer. */
#ifndef DECREE_CLI_SITE_FREEZE_H
#define DECREE_CLI_SITE_FREEZE_H

#include "rpc.h"

/* The range of its key; the caller's. */
json_t *site_freeze_key(void);
/* Returns CMD_SAID_NO with the reason while the site is frozen; else as rpc_call. */
int site_freeze_check(struct rpc *rpc, struct err *reterr);
/* The same for a value of SITE_FREEZE, which may be empty. */
int site_freeze_judge(struct bytes stored, struct err *reterr);
/* Returns "the site is frozen by …", which the caller frees; or nullptr without a freeze. */
char *site_freeze_describe(struct bytes stored);

#endif
