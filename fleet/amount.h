/* Options such as max_failures take a number of hosts or a percentage, so that a site fits
 * fleets of any size. For example, "3" is always 3 hosts, and "25%" of 10 hosts is 2 hosts. */
#ifndef DECREE_FLEET_AMOUNT_H
#define DECREE_FLEET_AMOUNT_H

#include <stddef.h>

enum { AMOUNT_MAX = 1000 * 1000 };

struct amount {
    unsigned n;
    bool is_share; /* n is in percent */
};

/* Parses a text such as "3" or "25%". Returns false for any other text, and for more than
 * AMOUNT_MAX or 100%. */
bool amount_parse(const char *text, struct amount *ret);
/* Returns how many of n_hosts the amount means. A percentage is rounded down. */
size_t amount_of(struct amount amount, size_t n_hosts);

#endif
