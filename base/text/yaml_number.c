/* go-yaml v2 drops underscores, and tries an integer of any base, then a decimal float. confd
 * prints the result with Itoa or FormatFloat('f', -1). Integers beyond 63 bits stay text here:
 * confd would drop or round them. */
#include "yaml_number.h"

#include <errno.h>
#include <float.h>
#include <stdio.h>

/* The fewest digits that mean the same number, without an exponent. */
static void append_float(struct strbuf *out, double number)
{
    char text[32];
    const char *c = text;
    long exponent;

    for (int decimals = 0; decimals < DBL_DECIMAL_DIG; decimals++) {
        (void)snprintf(text, sizeof(text), "%.*e", decimals, number);
        if (strtod(text, NULL) == number) {
            break;
        }
    }
    exponent = strtol(strchr(text, 'e') + 1, NULL, 10);
    if (*c == '-') {
        strbuf_append_char(out, *c++);
    }
    for (long place = MAX(exponent, 0L); place >= 0 || *c != 'e'; place--) {
        strbuf_append_str(out, place == -1 ? "." : "");
        strbuf_append(out, place > exponent || *c == 'e' ? "0" : c++, 1);
        c += *c == '.';
    }
}

static bool append_number(struct strbuf *out, const char *text)
{
    const char *digits = text + (text[0] == '-' || text[0] == '+');
    int base = strncasecmp(digits, "0b", 2) == 0 ? 2 : strncasecmp(digits, "0o", 2) == 0 ? 8 : 0;
    long long integer;
    double number;
    char *end;

    digits += base != 0 ? 2 : 0;
    if (strspn(digits, "0123456789.") == 0) {
        return false;
    }
    errno = 0;
    integer = strtoll(digits, &end, base);
    if (*end == '\0' && errno == 0) {
        strbuf_printf(out, "%lld", text[0] == '-' ? -integer : integer);
        return true;
    }
    if (*end == '\0' || text[strspn(text, "0123456789+-.eE")] != '\0') {
        return false;
    }
    errno = 0;
    number = strtod(text, &end);
    if (*end != '\0' || errno != 0) {
        return false;
    }
    append_float(out, number);
    return true;
}

bool yaml_number_append(struct strbuf *out, const char *word)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (strspn(word, "0123456789+-.") == 0) {
        return false;
    }
    for (; *word != '\0'; word++) {
        strbuf_append(&text, word, *word != '_');
    }
    return append_number(out, strbuf_cstr(&text));
}
