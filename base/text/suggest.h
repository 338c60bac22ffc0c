/* "Did you mean …?": finds the candidate nearest to a mistyped word. */
#ifndef DECREE_BASE_SUGGEST_H
#define DECREE_BASE_SUGGEST_H

#include <stddef.h>

/* Initialise with {0}, then offer all candidates. */
struct suggestion {
    const char *best; /* borrowed; NULL when no candidate is near */
    size_t distance;
};

void suggestion_offer(struct suggestion *s, const char *typed, const char *candidate);

#endif
