/* Takes any bytes as the file signers. A mistake names the file, and no comment of a key adds a
 * line to the statement. */
#include "fuzz.h"

#include "site.h"
#include "statement.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct statement s = {"production", 1, STATEMENT_FOR_APPLY, .site = "x"}, again;
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_site_ struct site site = {0};
    _cleanup_err_ struct err e = {0};
    bool is_valid;

    tree_add(&site.files,
        (struct tree_entry){
            .key = BYTES_LITERAL(SITE_SIGNERS_FILE), .value = bytes_make(data, size)});
    if (site_signers_parse(&site, &e) != 0) {
        decree_assert(bytes_starts_with(bytes_str(e.text), BYTES_LITERAL(SITE_SIGNERS_FILE ":")));
        return 0;
    }
    s.signers = site.signers;
    statement_format(&s, &text);
    is_valid = statement_parse(&site.signers_memory, strbuf_bytes(&text), &again);
    decree_assert(is_valid && pairs_have_same_keys(again.signers, site.signers));
    return 0;
}
