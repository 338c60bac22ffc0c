/* A restart has no way back. So when `decree restart` stops, the operator must know which hosts run
 * the new program, for example with a new OpenSSL. A host may have restarted although it has not
 * passed: its verify has failed, or another host has failed first. */
#ifndef DECREE_FLEET_RESTART_FATE_H
#define DECREE_FLEET_RESTART_FATE_H

#include "apply_host.h"

enum restart_fate {
    RESTART_FATE_VERIFIED,
    RESTART_FATE_UNVERIFIED, /* it has restarted, but has not passed */
    RESTART_FATE_UNKNOWN,    /* it has begun its turn, and has not said how far it came */
    RESTART_FATE_NONE,
};

static inline enum restart_fate restart_fate_of(const struct host_turn *turn)
{
    if (turn->has_passed) {
        return RESTART_FATE_VERIFIED;
    }
    if (turn->restart == RESTART_DONE) {
        return RESTART_FATE_UNVERIFIED;
    }
    if (turn->has_claimed && turn->restart == RESTART_UNKNOWN) {
        return RESTART_FATE_UNKNOWN;
    }
    return RESTART_FATE_NONE;
}

#endif
