/* Finds the name and the addresses of this host in a file. */
#ifndef DECREE_CLI_OWN_NAMES_H
#define DECREE_CLI_OWN_NAMES_H

#include "bytes.h"
#include "str_list.h"

/* The host name without its domain, and each address outside loopback. */
struct str_list own_names_list(void);
/* A name that the text has as a whole word, outside comment lines; or NULL. */
const char *own_names_find(const struct str_list *names, struct bytes text);

#endif
