/* The first failure of a turn, with the masked output of its command and the journal of its unit.
 */
#ifndef DECREE_AGENT_TURN_FAILURE_H
#define DECREE_AGENT_TURN_FAILURE_H

#include "tryouts.h"

/* Begin with {0}, and call turn_failure_begin. */
struct turn_failure {
    /* Found. */
    struct finding finding; /* not set without a failure */
    char *service;          /* owned; "" if the failure concerns the host */
    bool has_aftermath;     /* a service has not come back with its previous files */
    bool was_broken;        /* that service failed before the turn too */
    struct strbuf output;

    /* Private. */
    const struct tryouts *tryouts;
    const char *marks;
    uint64_t began_ms; /* since 1970 */
    struct unit_journal journal;
};

/* marks: of the secret keys of a proposed version. NULL for a stored version, whose output stays on
 * the disk for `decree why`. Both are borrowed until turn_failure_end. */
void turn_failure_begin(struct turn_failure *t, const struct tryouts *tryouts, const char *marks);
/* Only the first failure counts. */
void turn_failure_note(struct turn_failure *t, const char *service, const struct finding *f);
/* Notes the failures of the held services, and what their rollbacks have left behind. */
void turn_failure_look(struct turn_failure *t);
/* The journal is still to come. The set's listener hears of it. */
bool turn_failure_is_reading(const struct turn_failure *t);
/* The version's definition of the failed service, else the present one; or NULL. */
const struct service *turn_failure_service(const struct turn_failure *t);
void turn_failure_end(struct turn_failure *t);

#endif
