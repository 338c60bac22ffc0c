/* Values in paths, queries and forms. */
#ifndef DECREE_STORE_API_CODEC_URL_TEXT_H
#define DECREE_STORE_API_CODEC_URL_TEXT_H

#include "arena.h"

/* Decodes %XX, and in a form also +. The result ends with a NUL. False: an escape is wrong. */
bool url_unescape(struct bytes text, bool is_form, struct arena *arena, struct bytes *ret);
/* False if the text is no decimal number of 64 bits. */
bool url_number(struct bytes text, uint64_t *ret);

#endif
