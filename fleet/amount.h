/* A number of hosts, or a share of some hosts: "3" or "25%". */
#ifndef DECREE_FLEET_AMOUNT_H
#define DECREE_FLEET_AMOUNT_H

#include <stdbool.h>
#include <stddef.h>

enum { AMOUNT_MAX = 1000 * 1000 };

struct amount {
    unsigned n;
    bool is_share; /* n is in percent */
};

/* Returns false for any other text, and for more than AMOUNT_MAX or 100%. */
bool amount_parse(const char *text, struct amount *ret);
/* A share is rounded down. */
size_t amount_of(struct amount amount, size_t n_hosts);

#endif
