/* The rows of a plan for files changed by hand. `rows` maps each row to its hosts. */
#ifndef DECREE_CLI_DRIFT_ROWS_H
#define DECREE_CLI_DRIFT_ROWS_H

#include "name_map.h"
#include "plan_answer.h"

void drift_rows_add(struct name_map *rows, const char *host, const struct plan_line *line);
/* Safe for a terminal. An empty line follows the rows, if there are any. */
void drift_rows_print(const struct name_map *rows, FILE *out);

#endif
