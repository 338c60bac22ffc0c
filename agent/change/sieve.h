/* on_error = skip: finds the members of sets that make the check of a service fail. */
#ifndef DECREE_AGENT_SIEVE_H
#define DECREE_AGENT_SIEVE_H

#include "change_tests.h"

enum { SIEVE_CHECKS_MAX = 200 }; /* finds some ten bad members among a thousand changed members */

/* Begin with {0}. */
struct sieve {
    struct trial trial;           /* for the next check */
    struct trial_file *files;     /* owned; of the trial */
    struct sieve_member *members; /* owned: the changed members, by name */
    size_t n;
    size_t next, width; /* the members that the present check adds */
    unsigned n_checks;
};

enum sieve_step {
    SIEVE_PASSED, /* the change has lost its bad members, if any, and `r` names them */
    SIEVE_FAILED, /* the change fails as a whole */
    SIEVE_AGAIN,  /* run the service's check with the sieve's trial */
};

/* Takes the result of a check: first of the whole change. `failure` is NULL if the check has
 * passed. */
enum sieve_step sieve_step(
    struct sieve *s, struct change *c, struct rendered *r, const char *failure);
void sieve_deinit(struct sieve *s);

#endif
