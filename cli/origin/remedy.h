/* Chooses the remedy for a failing service from the evidence. Pure; advice.h collects the evidence.
 */
#ifndef DECREE_CLI_REMEDY_H
#define DECREE_CLI_REMEDY_H

#include <stddef.h>

#include "service_state.h"

enum remedy {
    REMEDY_NONE,
    REMEDY_SETUP,             /* a new host lacks something */
    REMEDY_REVERT,            /* of a put, or of a deletion */
    REMEDY_START,             /* of the program */
    REMEDY_START_OR_ROLLBACK, /* a stop on all hosts looks like a late fault of the version */
    REMEDY_ROLLBACK,
};

struct evidence {
    /* Of the failing host. */
    enum service_state state;
    bool is_new;          /* the service has never had its files there */
    bool is_host_defect;  /* such as a full disk */
    bool is_left_down;    /* by an apply that has failed since */
    bool has_had_version; /* it has accepted the last version of the service */

    /* The running hosts of the group. */
    size_t n_working; /* with the version */
    size_t n_failing; /* without the new hosts */

    bool knows_version;
    bool has_read_keys;
    bool has_later_write; /* a put or a deletion after the version */
};

enum remedy remedy_choose(const struct evidence *e);

#endif
