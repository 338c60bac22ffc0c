/* When a host fails its turn, the operator needs the first cause, without any secret in it. This
 * module keeps the first failure, with the masked output of its command and the journal of its
 * unit.
 *
 * Example: a check fails, and quotes a line with a proposed password. `output` gets the text
 * with the password masked, and the raw output is deleted from the disk. */
#ifndef DECREE_AGENT_TURN_FAILURE_H
#define DECREE_AGENT_TURN_FAILURE_H

#include "tryouts.h"

/* Initialize with {0}, and call turn_failure_begin. */
struct turn_failure {
    /* The caller reads these members. */
    struct finding finding; /* not set without a failure */
    char *service;          /* owned; "" if the failure concerns the host */
    bool has_aftermath;     /* a service has not come back with its previous files */
    bool was_broken;        /* the failed service was failing before the turn too */
    struct strbuf output;
    size_t n_journal_lines; /* the last lines of `output` */

    /* Private. */
    const struct tryouts *tryouts;
    const char *marks;
    uint64_t began_ms; /* when the turn began, in wall time */
    struct unit_journal journal;
};

/* Begins a turn. `marks` has the prefixes of the secret keys of a proposed version. It is NULL
 * for a stored version, whose output stays on the disk for `decree why`. Both pointers are
 * borrowed until turn_failure_end. */
void turn_failure_begin(struct turn_failure *t, const struct tryouts *tryouts, const char *marks);
/* Records a failure, unless the turn has failed already. */
void turn_failure_note(struct turn_failure *t, const char *service, const struct finding *f);
/* Records the failures of the tryouts, and any remaining damage after their rollbacks. */
void turn_failure_look(struct turn_failure *t);
/* Returns whether the unit's journal is still being read. The set's listener is called
 * afterwards. */
bool turn_failure_is_reading(const struct turn_failure *t);
/* Returns the version's definition of the failed service, else its stored definition, else NULL. */
const struct service *turn_failure_service(const struct turn_failure *t);
void turn_failure_end(struct turn_failure *t);

#endif
