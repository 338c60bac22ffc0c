/* The site of a command line without a directory. */
#ifndef DECREE_CLI_SITE_PLACE_H
#define DECREE_CLI_SITE_PLACE_H

#include "command_line.h"

/* The first site among ".", "site" and the directories above; else "site". */
const char *site_place_default(void);
/* The first argument, or else that default. */
const char *site_place_of(const struct args *args);
/* The same without the directories above. It is "." only with a site.conf or a values.yaml. */
const char *site_place_for_new(const struct args *args);
/* For additions to a site. Returns -EINVAL with a text if only the services below the
 * current directory suggest a site. */
int site_place_check_certain(struct err *reterr);
/* Returns -EINVAL with a text if there is neither an argument nor a site at the default place. */
int site_place_check(const struct args *args, struct err *reterr);
/* The argument for a hint: nothing for the default place, else a blank and the quoted
 * directory. The caller's. */
char *site_place_word(const char *directory);

#endif
