/* Durations as people write them in options, resource files and commands: "500ms", "2s", "1m30s",
 * "1.5h".
 *
 * The rule is the same everywhere, and comes from Go's time.ParseDuration: one or more numbers,
 * each with its unit (ms, s, m, h, and here d for 24h), in any order; the sum counts. "0" needs no
 * unit. A caller may define a unit for numbers without a unit where etcd does so: etcd's
 * --heartbeat-interval=100 means 100 ms. Everywhere else such a number is an error. */
#ifndef DECREE_BASE_DURATION_H
#define DECREE_BASE_DURATION_H

#include <stdint.h>

#include "err.h"

/* What a caller accepts. */
struct duration_rule {
    uint64_t min_ms, max_ms; /* both are allowed; max_ms is below UINT64_MAX */
    uint64_t bare_ms; /* unit of a number without a unit: 1 or 1000; 0 = a unit is required */
};

/* Reads text as milliseconds and cuts off fractions of a millisecond. Returns 0, or
 * DECREE_EINVALID_CONFIG with a message: it quotes the text and shows the allowed values. The
 * message does not name the option; put the name in front with err_prefix. */
int duration_parse(
    const char *text, const struct duration_rule *rule, uint64_t *ret_ms, struct err *reterr);

#endif
