/* Parses the options `waves`, `bake` and `spread` of site.conf, and the flags of the same names.
 * For example, `waves = 10%, 50%` with `bake = 5m` gives the version to a tenth of each group,
 * then to half, and then to the rest, with five minutes after each step. Sizes are totals, so
 * they must grow. */
#ifndef DECREE_FLEET_WAVE_RULES_H
#define DECREE_FLEET_WAVE_RULES_H

#include "amount.h"
#include "arena.h"
#include "err.h"

enum {
    WAVE_SIZES_MAX = 20,
    WAVE_LABEL_BYTES_MAX = 64,
    BAKE_MS_MAX = 24 * 3600 * 1000,
};

/* The sizes of the waves. Each says how many changed hosts of a group have the version after its
 * wave, counting the canaries. */
struct wave_sizes {
    struct amount all[WAVE_SIZES_MAX];
    size_t n;
};

/* With {0}, all hosts follow the canaries at once. */
struct wave_rules {
    struct wave_sizes sizes;
    uint64_t bake_ms;                      /* the wait after the canaries, and after each wave */
    char spread[WAVE_LABEL_BYTES_MAX + 1]; /* the label with the zone of a host, or "" */
};

/* These return 0, or -EINVAL with a text that does not name the option. */
int wave_sizes_parse(const char *text, struct wave_sizes *ret, struct err *reterr);
int wave_bake_parse(const char *text, uint64_t *ret_ms, struct err *reterr);
int wave_spread_parse(const char *text, struct wave_rules *rules, struct err *reterr);

/* Returns whether any option is set. */
bool wave_rules_are_set(const struct wave_rules *rules);
/* Returns the zone of a host with these labels, such as "zone=a,rack=7", or "" if it has none. */
const char *wave_zone_of(struct arena *a, const struct wave_rules *rules, const char *labels);

#endif
