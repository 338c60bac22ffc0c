/* The troubles in `decree status`, for a person. */
#ifndef DECREE_CLI_STATUS_BRIEF_H
#define DECREE_CLI_STATUS_BRIEF_H

#include "host_rows.h"

/* Prints the first n hosts and the troubled jobs, a row each, and then the sums and the advice. */
void status_brief_print(const struct cli *cli, const struct host_rows *all, size_t n);

#endif
