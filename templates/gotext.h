/* Text as Go sees it: bytes, in most cases UTF-8. A byte outside of UTF-8 decodes to U+FFFD of
 * width 1, so each loop over runes ends. */
#ifndef DECREE_TEMPLATES_GOTEXT_H
#define DECREE_TEMPLATES_GOTEXT_H

#include "buf.h"

enum { RUNE_ERROR = 0xfffd, RUNE_MAX = 0x10ffff };

/* Returns the first rune of s and the number of its bytes, which is 0 only when s is empty. */
uint32_t text_decode(struct bytes s, size_t *ret_width);
/* rune must be a valid rune: at most RUNE_MAX, and no surrogate. */
void text_append_rune(struct strbuf *s, uint32_t rune);
bool text_is_valid(struct bytes s);
size_t text_rune_count(struct bytes s);
/* Appends s as valid UTF-8. map changes each rune, unless it is NULL. */
void text_map(struct strbuf *out, struct bytes s, uint32_t (*map)(uint32_t rune));

bool rune_is_letter(uint32_t rune);
bool rune_is_digit(uint32_t rune);
bool rune_is_print(uint32_t rune);
uint32_t rune_to_upper(uint32_t rune);
uint32_t rune_to_lower(uint32_t rune);

/* Appends s as a Go literal in double quotes. */
void text_quote(struct strbuf *out, struct bytes s);

/* Appends the value of a literal with its quotes, which may be " ' or `. Returns false when it has
 * a malformed escape. */
bool text_unquote(struct bytes literal, struct strbuf *out);

/* The beginning of s, within its first line, as the arguments of a %.*s in a message. */
#define TEXT_ARG(s) (int)text_shown_len(s), (const char *)(s).data
size_t text_shown_len(struct bytes s);

/* Returns s without its first i bytes; it must have as many. */
static inline struct bytes bytes_from(struct bytes s, size_t i)
{
    decree_assert(i <= s.len);
    return i == 0 ? s : bytes_make(s.data + i, s.len - i);
}
size_t bytes_count_byte(struct bytes s, uint8_t c);

#endif
