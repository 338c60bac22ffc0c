/* What happens to a client's JSON before jansson parses it. jansson needs 10 nanoseconds for each
 * byte and 200 for each key, and all other clients wait for it. So its input is counted, and long
 * values do not pass through it. */
#ifndef DECREE_STORE_API_JSON_SCAN_H
#define DECREE_STORE_API_JSON_SCAN_H

#include "buf.h"
#include "err.h"

/* Finds the end of each JSON value in a stream. */
struct json_scan {
    unsigned depth;
    bool in_string, escaped, started;
};

enum json_scan_result { JSON_SCAN_MORE, JSON_SCAN_VALUE };

/* Scans b, which continues the bytes of earlier calls. JSON_SCAN_VALUE: an object or array has
 * ended after *ret_used bytes of b, and the next call begins a new value. Anything else before an
 * object also counts as a value, up to the next white space; the parser then refuses it. */
enum json_scan_result json_scan(struct json_scan *s, struct bytes b, size_t *ret_used);

/* True if there is nothing but white space. */
bool json_is_blank(struct bytes text);

/* Checks the depth and the number of values. Returns their
 * number, DECREE_EBAD_REQUEST or DECREE_ETOO_MANY_OPS. */
int json_check(struct bytes text, unsigned values_max, struct err *reterr);

/* Appends text to ret_text, but decodes its long base64 strings to ret_values. In ret_text there is
 * a reference instead. Errors: DECREE_EBAD_REQUEST if text contains "\u0000", with which references
 * begin; DECREE_ETOO_LARGE if more than scale * JSON_TEXT_BYTES_MAX are left. */
int json_shorten(struct bytes text, unsigned scale, struct strbuf *ret_text,
    struct strbuf *ret_values, struct err *reterr);
/* Returns the value for a string of the short text, or a value without data if it is no reference.
 * It points into values. */
struct bytes json_reference(const char *string, size_t len, const struct strbuf *values);

#endif
