/* The rows of a plan for the files that differ by hand. `rows` begins as an empty object. */
#ifndef DECREE_CLI_DRIFT_ROWS_H
#define DECREE_CLI_DRIFT_ROWS_H

#include "plan_answer.h"

void drift_rows_add(json_t *rows, const char *host, const struct plan_line *line);
/* Safe for a terminal. An empty line follows the rows, if there are any. */
void drift_rows_print(json_t *rows, FILE *out);

#endif
