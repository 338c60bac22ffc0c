/* Turns the results of a check into the health that proxies see. Pure.
 *
 * A worse result counts at once. A better result counts at once after the first fall. From the
 * second fall on it must last for a wait, which doubles with each fall. */
#ifndef DECREE_CLIENT_FLAP_DAMPER_H
#define DECREE_CLIENT_FLAP_DAMPER_H

#include "catalog.h"

enum {
    FLAP_WAIT_MIN_MS = 4000, /* longer than the default interval of a check */
    FLAP_WAIT_MAX_MS = 60 * 1000,
    FLAP_FORGET_MS = 2 * FLAP_WAIT_MAX_MS, /* with an unchanged result */
};

/* Begin with {0}. */
struct flap_damper {
    enum catalog_status result; /* the last */
    enum catalog_status held;   /* the health until the wait is over */
    uint64_t since_ms;          /* of the result */
    unsigned n_falls;
    bool has_result, is_falling;
};

void flap_damper_add(struct flap_damper *d, enum catalog_status result, uint64_t now_ms);
enum catalog_status flap_damper_status(const struct flap_damper *d, uint64_t now_ms);
/* For which a better result must last now. */
uint64_t flap_damper_wait_ms(const struct flap_damper *d);
/* Forgets all falls. */
void flap_damper_forgive(struct flap_damper *d);

#endif
