/* A long list of hosts on a terminal: the sums first, then some troubled hosts. */
#ifndef DECREE_CLI_OVERVIEW_H
#define DECREE_CLI_OVERVIEW_H

#include <jansson.h>

#include "table.h"

struct overview {
    bool is_brief; /* else the list is whole: it is short, or no terminal shows it */
    FILE *out;
    json_t *counts, *troubled; /* owned; by state */
    size_t n_hosts, n_shown;
};

struct overview overview_make(FILE *out, size_t n_hosts);
void overview_deinit(struct overview *o);
#define _cleanup_overview_ _cleanup_(overview_deinit)
/* Counts a host. Returns whether the list shows it. */
bool overview_add(struct overview *o, const char *state, bool is_troubled);
/* Prints the table of the shown hosts; in a brief list, below the sums. */
void overview_print(const struct overview *o, const struct table *t);

#endif
