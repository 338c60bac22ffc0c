/* The rows of a plan for files changed by hand. */
#ifndef DECREE_CLI_DRIFT_ROWS_H
#define DECREE_CLI_DRIFT_ROWS_H

#include "name_map.h"
#include "plan_answer.h"

/* Begin with {0}. */
struct drift_rows {
    struct name_map rows;  /* the hosts of each row */
    struct name_map extra; /* the hosts of each file that belongs to no service */
};

void drift_rows_deinit(struct drift_rows *all);
void drift_rows_add(struct drift_rows *all, const char *host, const struct plan_line *line);
/* Safe for a terminal. An empty line follows the rows, if there are any. */
void drift_rows_print(const struct drift_rows *all, FILE *out);

#endif
