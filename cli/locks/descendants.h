/* The processes below this process, as /proc shows them. */
#ifndef DECREE_CLI_DESCENDANTS_H
#define DECREE_CLI_DESCENDANTS_H

#include <stddef.h>

bool descendants_are_visible(void);
void descendants_signal(int number);
/* Writes "NAME (PID), …" for the first few. */
void descendants_name(char *ret, size_t size);

#endif
