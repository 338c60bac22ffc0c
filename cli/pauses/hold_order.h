/* The flags that `decree pause` and `decree site freeze` share. */
#ifndef DECREE_CLI_HOLD_ORDER_H
#define DECREE_CLI_HOLD_ORDER_H

#include "command_line.h"
#include "operator_hold.h"
#include "rpc.h"

/* Makes an order of this user. If it is_set, it needs --message, and may have --for. Returns 0 or
 * -EINVAL. */
int hold_order_read(const struct args *args, bool is_set, struct arena *memory,
    struct operator_hold *ret, struct err *reterr);
/* Asks the store for the name of the user, and adds it to the order. A pause of this host must work
 * without a store, and so has no user. */
void hold_order_name_user(struct operator_hold *order, struct rpc *rpc, struct arena *memory);

#endif
