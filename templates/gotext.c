/* Runes, quoting and search. Character classes and case come from the C.UTF-8 tables of the C
 * library, which are loaded once: results are equal on each host, in each locale. Without these
 * tables, characters beyond ASCII have no case and are no letters. */
#include "gotext.h"

#include <locale.h>
#include <pthread.h>
#include <wctype.h>

/* \a \b \t \n \v \f \r are the characters 7 to 13. */
static const char short_escapes[] = "abtnvfr";

static locale_t utf8_locale;
static pthread_once_t utf8_once = PTHREAD_ONCE_INIT;

static void load_utf8(void)
{
    decree_assert(utf8_locale == (locale_t)0); /* it runs once */
    utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

static bool have_tables(void)
{
    (void)pthread_once(&utf8_once, load_utf8);
    return utf8_locale != (locale_t)0;
}

/* ---- UTF-8 ---- */

static bool is_surrogate(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    return rune >= 0xd800 && rune <= 0xdfff;
}

uint32_t text_decode(struct bytes s, size_t *ret_width)
{
    static const uint32_t min[] = {0, 0, 0x80, 0x800, 0x10000}; /* by the length of the sequence */
    uint32_t rune;
    size_t n;

    if (s.len == 0) {
        *ret_width = 0;
        return RUNE_ERROR;
    }
    *ret_width = 1;
    if (s.data[0] < 0x80) {
        return s.data[0];
    }
    n = s.data[0] < 0xe0 ? 2 : s.data[0] < 0xf0 ? 3 : 4;
    if (s.data[0] < 0xc2 || s.data[0] > 0xf4 || n > s.len) {
        return RUNE_ERROR;
    }
    decree_assert(n >= 2 && n < ARRAY_SIZE(min));
    rune = s.data[0] & (0x7fu >> n);
    for (size_t i = 1; i < n; i++) {
        if ((s.data[i] & 0xc0) != 0x80) {
            return RUNE_ERROR;
        }
        rune = rune << 6 | (s.data[i] & 0x3fu);
    }
    if (rune < min[n] || rune > RUNE_MAX || is_surrogate(rune)) {
        return RUNE_ERROR;
    }
    *ret_width = n;
    return rune;
}

void text_append_rune(struct strbuf *s, uint32_t rune)
{
    uint8_t utf8[4];
    size_t n = rune < 0x80 ? 1 : rune < 0x800 ? 2 : rune < 0x10000 ? 3 : 4;

    decree_assert(rune <= RUNE_MAX && !is_surrogate(rune));
    for (size_t i = n - 1; i > 0; i--) {
        utf8[i] = (uint8_t)(0x80 | (rune & 0x3f));
        rune >>= 6;
    }
    utf8[0] = (uint8_t)(n == 1 ? rune : (0xf00u >> n & 0xffu) | rune);
    strbuf_append(s, utf8, n);
}

void text_map(struct strbuf *out, struct bytes s, uint32_t (*map)(uint32_t rune))
{
    for (size_t i = 0, width; i < s.len; i += width) {
        uint32_t rune = text_decode(bytes_from(s, i), &width);

        decree_assert(width > 0);
        text_append_rune(out, map != NULL ? map(rune) : rune);
    }
}

bool text_is_valid(struct bytes s)
{
    size_t width = 1;

    for (size_t at = 0; at < s.len && width > 0; at += width) {
        width = bytes_utf8_len(s, at);
    }
    return width > 0;
}

size_t text_rune_count(struct bytes s)
{
    size_t n = 0, width;

    for (size_t i = 0; i < s.len; i += width) {
        (void)text_decode(bytes_from(s, i), &width);
        n++;
    }
    decree_assert(n <= s.len && s.len <= 4 * n);
    return n;
}

/* ---- characters ---- */

bool rune_is_letter(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    if (rune < 0x80) {
        return (rune | 0x20) >= 'a' && (rune | 0x20) <= 'z';
    }
    return have_tables() && iswalpha_l((wint_t)rune, utf8_locale) != 0;
}

bool rune_is_digit(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    return rune >= '0' && rune <= '9';
}

bool rune_is_print(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    if (rune < 0x80) {
        return rune >= 0x20 && rune < 0x7f;
    }
    /* Go counts U+0020 alone among the spaces as printable. */
    return have_tables() && iswprint_l((wint_t)rune, utf8_locale) != 0 &&
        iswspace_l((wint_t)rune, utf8_locale) == 0 && rune != 0xa0 && rune != 0xad &&
        rune != 0x2007 && rune != 0x202f;
}

uint32_t rune_to_upper(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    if (rune < 0x80) {
        return rune >= 'a' && rune <= 'z' ? rune - 0x20 : rune;
    }
    return have_tables() ? (uint32_t)towupper_l((wint_t)rune, utf8_locale) : rune;
}

uint32_t rune_to_lower(uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX);
    if (rune < 0x80) {
        return rune >= 'A' && rune <= 'Z' ? rune + 0x20 : rune;
    }
    return have_tables() ? (uint32_t)towlower_l((wint_t)rune, utf8_locale) : rune;
}

/* ---- quotes ---- */

static void append_escaped(struct strbuf *out, uint32_t rune)
{
    decree_assert(rune <= RUNE_MAX && !is_surrogate(rune));
    if (rune == '"' || rune == '\\') {
        strbuf_append_char(out, '\\');
        strbuf_append_char(out, (char)rune);
    } else if (rune_is_print(rune)) {
        text_append_rune(out, rune);
    } else if (rune >= 7 && rune <= 13) {
        strbuf_printf(out, "\\%c", short_escapes[rune - 7]);
    } else {
        strbuf_printf(out,
            rune < 0x80          ? "\\x%02x"
                : rune < 0x10000 ? "\\u%04x"
                                 : "\\U%08x",
            (unsigned)rune);
    }
}

void text_quote(struct strbuf *out, struct bytes s)
{
    size_t width;

    strbuf_append_char(out, '"');
    for (size_t i = 0; i < s.len; i += width) {
        uint32_t rune = text_decode(bytes_from(s, i), &width);

        decree_assert(width > 0 && width <= s.len - i);
        if (rune == RUNE_ERROR && width == 1) {
            strbuf_printf(out, "\\x%02x", s.data[i]);
        } else {
            append_escaped(out, rune);
        }
    }
    strbuf_append_char(out, '"');
}

/* Reads n digits at *at and moves *at behind them. */
static bool read_digits(struct bytes s, size_t *at, size_t n, uint32_t base, uint32_t *ret)
{
    decree_assert(n <= 8 && base <= 16); /* the result fits */
    *ret = 0;
    for (; n > 0 && *at < s.len; n--) {
        uint8_t c = s.data[(*at)++];
        uint32_t digit = rune_is_digit(c) ? c - (uint32_t)'0'
            : rune_is_letter(c)           ? (c | 0x20u) - 'a' + 10
                                          : base;

        if (digit >= base) {
            return false;
        }
        *ret = *ret * base + digit;
    }
    return n == 0;
}

/* Reads an escape from behind its backslash, and appends its character. */
static bool append_escape(struct strbuf *out, struct bytes s, size_t *at, uint8_t quote)
{
    uint8_t c = *at < s.len ? s.data[*at] : 0;
    const char *letter = c != 0 ? strchr(short_escapes, c) : NULL;
    uint32_t rune;

    decree_assert(*at > 0 && s.data[*at - 1] == '\\');
    if (c >= '0' && c <= '7') {
        if (!read_digits(s, at, 3, 8, &rune) || rune > 255) {
            return false;
        }
        strbuf_append_char(out, (char)rune);
        return true;
    }
    ++*at;
    if (c == 'x') {
        if (!read_digits(s, at, 2, 16, &rune)) {
            return false;
        }
        strbuf_append_char(out, (char)rune);
    } else if (c == 'u' || c == 'U') {
        if (!read_digits(s, at, c == 'u' ? 4 : 8, 16, &rune) || rune > RUNE_MAX ||
            is_surrogate(rune)) {
            return false;
        }
        text_append_rune(out, rune);
    } else if (letter != NULL) {
        strbuf_append_char(out, (char)(7 + (letter - short_escapes)));
    } else {
        strbuf_append_char(out, (char)c);
        return c == '\\' || c == quote;
    }
    return true;
}

bool text_unquote(struct bytes literal, struct strbuf *out)
{
    uint8_t quote = literal.data[0];
    struct bytes s = bytes_make(literal.data + 1, literal.len - 2);

    decree_assert(literal.len >= 2 && literal.data[literal.len - 1] == quote);
    for (size_t at = 0; at < s.len;) {
        uint8_t c = s.data[at++];

        if (quote != '`' && c == '\\') {
            if (!append_escape(out, s, &at, quote)) {
                return false;
            }
        } else if (quote != '`' || c != '\r') { /* as in Go, raw strings lose carriage returns */
            strbuf_append_char(out, (char)c);
        }
    }
    return true;
}

/* ---- search ---- */

size_t text_shown_len(struct bytes s)
{
    enum { SHOWN_BYTES_MAX = 60 };
    size_t n = 0;

    decree_assert(s.data != NULL || s.len == 0);
    while (n < s.len && n < SHOWN_BYTES_MAX && s.data[n] != '\n' && s.data[n] != 0) {
        n++;
    }
    return n;
}

size_t bytes_count_byte(struct bytes s, uint8_t c)
{
    size_t n = 0;

    decree_assert(s.data != NULL || s.len == 0);
    for (size_t i = 0; i < s.len; i++) {
        n += s.data[i] == c;
    }
    return n;
}
