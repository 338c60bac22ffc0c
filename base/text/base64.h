/* Base64 (RFC 4648 section 4), the form of bytes in the JSON of the v3 protocol. */
#ifndef DECREE_BASE_BASE64_H
#define DECREE_BASE_BASE64_H

#include "buf.h"

/* Appends b as padded text. */
void base64_encode(struct strbuf *out, struct bytes b);
/* Appends the bytes of a padded text without white space. Returns 0, or -EINVAL with `out`
 * unchanged. */
int base64_decode(struct strbuf *out, struct bytes text);

#endif
