/* Strings of JSON, byte for byte as Go's encoding/json writes them. Broken UTF-8 becomes U+FFFD. */
#ifndef DECREE_STORE_API_CODEC_JSON_TEXT_H
#define DECREE_STORE_API_CODEC_JSON_TEXT_H

#include "buf.h"

void json_text_string(struct strbuf *out, struct bytes text);
/* The length of the text in JSON, without quotes. */
size_t json_text_len(struct bytes text);
/* Appends the text without quotes. */
void json_text_append(struct strbuf *out, struct bytes text);
/* The number of bytes at the start that need no escape. */
size_t json_text_plain_len(struct bytes text);

#endif
