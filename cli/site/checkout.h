/* The commit of git from which a site is applied. A site without git has none. */
#ifndef DECREE_CLI_CHECKOUT_H
#define DECREE_CLI_CHECKOUT_H

#include <jansson.h>
#include <stdbool.h>

/* Returns the fields "commit" and "ancestors" for the record of a version, or an empty object. */
json_t *checkout_read(const char *directory);
/* Whether the checkout is provably older than the commit of the record. */
bool checkout_is_older(const char *directory, const json_t *checkout, const json_t *record);

#endif
