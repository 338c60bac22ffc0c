/* The option `health` names the URL that a balancer asks. It is a URL, `none`, or a path beside the
 * first URL of `verify`. By default it is the path /health. Pure.
 *
 * For example, `health = /up` and `verify = http://localhost:8080/shop 401` give
 * http://localhost:8080/up. */
#ifndef DECREE_AGENT_HEALTH_OPTION_H
#define DECREE_AGENT_HEALTH_OPTION_H

#include "err.h"

/* Returns 0, or -EINVAL with a text. has_pages says whether `verify` has URLs. */
int health_option_check(const char *option, bool has_pages, struct err *reterr);

/* In the following functions, `option` is nullptr if the service has none. */

bool health_option_is_url(const char *option);
/* Returns the URL, which the caller frees, or nullptr if there is none to ask. `page` is the first
 * URL of `verify` as in page_urls.h, or nullptr. */
char *health_option_url(const char *option, const char *page);

#endif
