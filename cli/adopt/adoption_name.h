/* Names for an adopted service and its sections. */
#ifndef DECREE_CLI_ADOPTION_NAME_H
#define DECREE_CLI_ADOPTION_NAME_H

#include "originals.h"
#include "site.h"

/* Fits a key, a file and a section, and has no underscore. The caller's. */
char *adoption_plain_name(struct bytes text);
/* A free name in the group with this directory, the caller's. g is NULL for a new group. Returns
 * NULL with a text if the group has adopted this path already. */
char *adoption_choose_name(const struct originals *o, const char *directory,
    const struct site_group *g, struct err *reterr);
/* Likewise for the jobs of the crontab at this path: cron-NAME. */
char *adoption_choose_cron_name(const char *path, const char *directory);

#endif
