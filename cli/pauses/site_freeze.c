/* The freeze is a record of operator_hold.h at SITE_FREEZE. */
#include "site_freeze.h"

#include "clock.h"
#include "commands.h"
#include "operator_hold.h"
#include "site_keys.h"
#include "table.h"

json_t *site_freeze_key(void)
{
    return v3_keys(BYTES_LITERAL(SITE_FREEZE), (struct bytes){0});
}

char *site_freeze_describe(struct bytes stored)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *sentence = NULL, *shown = NULL;
    const struct operator_hold order = operator_hold_parse(&memory, stored);

    if (!operator_hold_is_active(&order, (int64_t)clock_wall_ms())) {
        return nullptr;
    }
    sentence = operator_hold_sentence(&order);
    shown = text_escaped(bytes_str(sentence));
    return xasprintf("the site is frozen %s", shown);
}

int site_freeze_judge(struct bytes stored, struct err *reterr)
{
    _cleanup_free_ char *freeze = site_freeze_describe(stored);

    if (freeze == nullptr) {
        return 0;
    }
    return err_set(reterr, CMD_SAID_NO,
        "%s\nNothing is written. Add --ignore-freeze, or run: decree site unfreeze", freeze);
}

int site_freeze_check(struct rpc *rpc, struct err *reterr)
{
    _cleanup_free_ char *text = NULL;
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range", site_freeze_key(), &reply, reterr);
    const json_t *kv = json_array_get(json_object_get(reply, "kvs"), 0);

    if (r != 0) {
        return r;
    }
    return site_freeze_judge(v3_bytes(kv, "value", &text), reterr);
}
