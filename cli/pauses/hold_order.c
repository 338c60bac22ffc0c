/* A reason is required, since the next operator must know whether the order may go. */
#include "hold_order.h"

#include <errno.h>

#include "clock.h"
#include "commands.h"
#include "table.h"
#include "user_name.h"

int hold_order_read(const struct args *args, bool is_set, struct arena *memory,
    struct operator_hold *ret, struct err *reterr)
{
    static const struct duration_rule rule = {1000, UINT64_C(366) * 24 * 3600 * 1000, 0};
    const char *message = args_has(args, FLAG_REASON) ? args->values[FLAG_REASON] : "";
    _cleanup_free_ char *author = cmd_author(), *reason = text_escaped(bytes_str(message));
    uint64_t duration_ms = 0;

    if (is_set && message[strspn(message, " \t")] == '\0') {
        return err_set(reterr, -EINVAL, "say why, as in: -m 'incident 4711'");
    }
    if (strlen(message) > HOLD_REASON_BYTES_MAX) {
        return err_set(
            reterr, -EINVAL, "--message may have at most %d bytes", HOLD_REASON_BYTES_MAX);
    }
    if (args_duration_within(args, FLAG_HOLD_FOR, &rule, &duration_ms, reterr) < 0) {
        return -EINVAL;
    }
    *ret = (struct operator_hold){.since_ms = (int64_t)clock_wall_ms(),
        .is_set = is_set,
        .by = text_keep(memory, author),
        .reason = text_keep(memory, reason)};
    ret->until_ms = duration_ms != 0 ? ret->since_ms + (int64_t)duration_ms : 0;
    return 0;
}

void hold_order_name_user(struct operator_hold *order, struct rpc *rpc, struct arena *memory)
{
    _cleanup_free_ char *user = user_name_own(rpc);

    order->user = text_keep(memory, user);
}
