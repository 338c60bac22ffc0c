/* Takes any bytes as a statement and as a pin. Each statement gives a pin that can be read again, a
 * pin survives its token, and no pin is valid without its end. */
#include "fuzz.h"

#include "joining.h"
#include "pin.h"

static void try_pin(struct arena *a, struct bytes text)
{
    _cleanup_join_token_ struct join_token token = {JOIN_AGENT,
                                               .endpoints = xstrdup("https://a:1")},
                                           again = {0};
    _cleanup_free_ char *printed = NULL;

    if (pin_parse(a, text).state != PIN_SET) {
        return;
    }
    decree_assert(pin_parse(a, bytes_make(text.data, text.len - 1)).state == PIN_CORRUPT);
    decree_assert(pin_parse(a, bytes_make(text.data, text.len / 2)).state == PIN_CORRUPT);
    token.pin = xstrndup((const char *)text.data, text.len);
    printed = join_token_format(&token);
    (void)join_token_parse(printed, &again, NULL);
    decree_assert(again.pin != NULL && bytes_is(text, again.pin));
}

static void try_statement(struct arena *a, struct bytes text)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    struct statement s = statement_read(a, text);
    struct pin p;

    if (s.serial == 0 && !statement_parse(a, text, &s)) {
        return;
    }
    p = pin_of_statement(&s);
    pin_format(&p, &saved);
    decree_assert(p.state == PIN_NONE ||
        pairs_have_same_keys(pin_parse(a, strbuf_bytes(&saved)).signers, s.signers));
    try_pin(a, strbuf_bytes(&saved));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_arena_ struct arena memory = {0};

    try_statement(&memory, bytes_make(data, size));
    try_pin(&memory, bytes_make(data, size));
    return 0;
}
