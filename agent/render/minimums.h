/* min_keys: the least number of keys that a service needs below a prefix. */
#ifndef DECREE_AGENT_MINIMUMS_H
#define DECREE_AGENT_MINIMUMS_H

#include "mirror.h"
#include "service.h"

/* Returns 0, or -ENODATA with a text. */
int minimums_check(const struct service *s, const struct mirror *m, struct err *reterr);

#endif
