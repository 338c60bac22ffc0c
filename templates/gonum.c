/* Literals are read, and floats are written, with the functions of the C library. This file adds
 * the base prefixes and underscores of Go, and its choice between 1000000 and 1e+06. */
#include "gonum.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>

bool num_parse_int(struct bytes s, int64_t *ret, bool *ret_range)
{
    bool negative = s.len > 0 && s.data[0] == '-', range = false;
    size_t first = negative || (s.len > 0 && s.data[0] == '+') ? 1 : 0;
    int64_t v = 0;

    decree_assert(first <= s.len);
    *ret_range = false;
    for (size_t i = first; i < s.len; i++) {
        int digit = s.data[i] - '0';

        if (digit < 0 || digit > 9) {
            return false;
        }
        range = range || __builtin_mul_overflow(v, 10, &v) ||
            __builtin_add_overflow(v, negative ? -digit : digit, &v);
    }
    *ret = v;
    *ret_range = range;
    return !range && s.len > first;
}

bool num_parse_literal(struct bytes s, struct num_literal *ret, bool *ret_range)
{
    enum { LITERAL_MAX = 400 }; /* the longest float without an exponent has 309 digits */
    char text[LITERAL_MAX + 1], *end;
    size_t n = 0, first;
    int base = 0;

    *ret = (struct num_literal){0};
    *ret_range = s.len > LITERAL_MAX;
    for (size_t i = 0; i < s.len && !*ret_range; i++) {
        if (s.data[i] != '_') {
            text[n++] = (char)s.data[i];
        }
    }
    decree_assert(n <= LITERAL_MAX);
    text[n] = 0;
    first = text[0] == '-' || text[0] == '+';
    if (text[first] == '0' && strchr("bBoO", text[first + 1]) != NULL && text[first + 1] != 0) {
        base = (text[first + 1] | 0x20) == 'b' ? 2 : 8;
        memmove(text + first, text + first + 2, n - first - 1); /* the C library lacks 0b and 0o */
    }
    errno = 0;
    ret->i = strtoll(text, &end, base);
    ret->is_int = end != text && *end == 0 && errno == 0;
    ret->is_float_form = !ret->is_int && strpbrk(text, ".eEpP") != NULL;
    *ret_range = *ret_range || (*end == 0 && errno == ERANGE);
    if (ret->is_float_form) {
        ret->f = strtod(text, &end);
        ret->is_float_form = end != text && *end == 0 && isfinite(ret->f);
        ret->i = fabs(ret->f) < 0x1p63 ? (int64_t)ret->f : 0;
        ret->is_int = ret->is_float_form && (double)ret->i == ret->f;
    }
    return ret->is_int || ret->is_float_form;
}

void num_append_shortest(struct strbuf *out, double v)
{
    enum { DECIMALS_MAX = 21 }; /* 17 digits tell each double apart, behind up to 4 zeros */
    bool fixed = v == 0 || (v >= 1e-4 && v < 1e6);
    char text[DECIMALS_MAX + 16];

    decree_assert(isfinite(v) && v >= 0);
    for (int decimals = 0; decimals <= DECIMALS_MAX; decimals++) {
        (void)snprintf(text, sizeof(text), fixed ? "%.*f" : "%.*e", decimals, v);
        if (strtod(text, NULL) == v) {
            break;
        }
    }
    strbuf_append_str(out, text);
}
