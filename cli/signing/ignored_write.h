/* Would the hosts of a signed site ignore a put or a del? */
#ifndef DECREE_CLI_IGNORED_WRITE_H
#define DECREE_CLI_IGNORED_WRITE_H

#include "awaited_write.h"

/* scopes: the value of SIGNED_SCOPES. Returns 0, CMD_SAID_NO with the remedy, or as rpc_call. */
int ignored_write_check(struct rpc *rpc, struct bytes scopes, enum write_kind kind,
    const json_t *request, struct err *reterr);

#endif
