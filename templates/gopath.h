/* Paths with slashes, and glob patterns, as in Go's package path. */
#ifndef DECREE_TEMPLATES_GOPATH_H
#define DECREE_TEMPLATES_GOPATH_H

#include "path_clean.h"

/* Returns the last part: "." for an empty path, "/" for slashes alone. It points into path or to a
 * literal. */
struct bytes path_base(struct bytes path);
/* Appends the path without its last part, cleaned. out must be empty. */
void path_dir(struct strbuf *out, struct bytes path);

bool glob_valid(struct bytes pattern);
/* Whether pattern, which must be valid, matches the whole of name. '*' and '?' match no slash. */
bool glob_match(struct bytes pattern, struct bytes name);
/* Returns the pattern up to its first special character: each match begins with this text. */
struct bytes glob_literal_prefix(struct bytes pattern);

#endif
