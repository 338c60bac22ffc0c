/* Bytes made safe for a terminal. */
#ifndef DECREE_BASE_ESCAPE_H
#define DECREE_BASE_ESCAPE_H

#include <stdio.h>

#include "buf.h"

/* Appends b, with control bytes and broken UTF-8 as \n, \t or \x1b: a stored value must not control
 * the terminal. */
void text_escape(struct strbuf *out, struct bytes b);
/* The same as a string, the caller's. */
char *text_escaped(struct bytes b);
/* b as it is, or escaped when terminal is set. */
void text_print(struct bytes b, bool terminal);
/* Like fprintf, for texts of a server or a host: escapes all that could control a terminal. */
_printf_(2, 3) void text_printf(FILE *to, const char *fmt, ...);
/* Takes the first character from b, and appends it, escaped if need be. */
void text_escape_one(struct strbuf *out, struct bytes *b);

#endif
