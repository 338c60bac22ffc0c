/* jansson refuses integers beyond 63 bits, and the flags of Consul's keys use all 64. */
#ifndef DECREE_BASE_LONG_NUMBERS_H
#define DECREE_BASE_LONG_NUMBERS_H

#include "buf.h"

enum { LONG_NUMBER_DIGITS = 19 };

/* Appends a JSON text, with quotes around each number of LONG_NUMBER_DIGITS or more. Returns the
 * number of values in lists and objects, roughly: jansson's time grows with it. */
size_t long_numbers_quote(struct bytes json, struct strbuf *out);

#endif
