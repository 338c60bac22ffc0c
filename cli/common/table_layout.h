/* Prints the cells of a table (table.h). A pipe gets each row whole, on a single line. A terminal
 * gets colour, and no line that is wider than its window. */
#ifndef DECREE_CLI_TABLE_LAYOUT_H
#define DECREE_CLI_TABLE_LAYOUT_H

#include <stdio.h>

#include "buf.h"

/* Counts characters. A wide character counts as one, which only costs alignment. */
size_t text_width(struct bytes text);
/* Takes the words of the next line. */
struct bytes text_take_line(struct bytes *text, size_t width);
/* cells: escaped; the titles, then row by row. */
void table_layout_print(char *const *cells, size_t n, size_t n_columns, size_t width, FILE *out);
/* A row without titles. All such rows have the same columns. */
void table_layout_print_pair(const char *label, const char *text, size_t width, FILE *out);

#endif
