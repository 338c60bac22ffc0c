/* Output for people: aligned tables, and bytes made safe for a terminal. */
#ifndef DECREE_CLI_TABLE_H
#define DECREE_CLI_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "buf.h"
#include "err.h"
#include "escape.h"
#include "quantity.h"

struct table;

/* titles: "NAME|SIZE?|LAST CHANGE". A narrow terminal leaves out the columns with "?". */
struct table *table_new(const char *titles);
void table_freep(struct table **t);
#define _cleanup_table_ _cleanup_(table_freep)
/* Adds one cell; rows fill from left to right. Escapes control bytes and broken UTF-8. Cuts a cell
 * of more than width_max columns (0 = no limit) and ends it with "…". */
void table_add(struct table *t, struct bytes cell, size_t width_max);
_printf_(2, 3) void table_addf(struct table *t, const char *fmt, ...);
/* Adds milliseconds since 1970 as a time in UTC, or "-" for 0. */
void table_add_time(struct table *t, uint64_t time_ms);
void table_print(const struct table *t, FILE *out);
/* Prints a short label on standard output, and a text that wraps beside it. Escapes the text. */
void table_print_pair(const char *label, const char *text);

/* Sets the error `"KEY": why`, with the key escaped. `why` is a fixed sentence. Returns -EINVAL. */
int text_refuse_key(struct err *reterr, struct bytes key, const char *why);
/* Of a line of this stream; SIZE_MAX unless it is a terminal. */
size_t text_width_of(FILE *out);
/* Columns of the terminal, 80 when unknown. */
size_t text_terminal_width(void);

#endif
