/* Prints the rows of host_rows.h for people, with the number of hosts in each state. */
#ifndef DECREE_CLI_HOSTS_TABLE_H
#define DECREE_CLI_HOSTS_TABLE_H

#include "host_rows.h"

/* Of a large fleet, a terminal gets only some troubled hosts. */
void hosts_table_print(const struct host_rows *all);
/* Only the first n rows. */
void hosts_table_print_first(const struct host_rows *all, size_t n);
/* "12 hosts, 9 ok, 3 down" */
void hosts_table_print_sums(const struct host_rows *all);

#endif
