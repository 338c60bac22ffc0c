/* Reads the URLs of a `verify`. */
#ifndef DECREE_AGENT_PAGE_URLS_H
#define DECREE_AGENT_PAGE_URLS_H

#include <stdbool.h>

#include "err.h"

enum { PAGE_URLS_MAX = 100 }; /* the agent asks them all at once */

/* Whether the text begins like a URL, as no command does. */
bool page_urls_are_meant(const char *text);
/* Blanks separate the URLs; each may have quotes, and a comma after it. Returns 0 with a list for
 * argv_free, or -EINVAL with a text. */
int page_urls_parse(const char *text, char ***ret, struct err *reterr);

#endif
