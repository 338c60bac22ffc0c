/* The flags that `decree pause` and `decree site freeze` share. */
#ifndef DECREE_CLI_HOLD_ORDER_H
#define DECREE_CLI_HOLD_ORDER_H

#include "command_line.h"
#include "operator_hold.h"

/* Makes an order of this user. If it is_set, it needs --message, and may have --for. Returns 0 or
 * -EINVAL. */
int hold_order_read(const struct args *args, bool is_set, struct arena *memory,
    struct operator_hold *ret, struct err *reterr);

#endif
