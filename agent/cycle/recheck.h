/* Repeats verify while a service is at rest, and notices a lasting failure. It changes no file.
 * Pure, and a part of the cycle (cycle.h). Begin with {0}. */
#ifndef DECREE_AGENT_RECHECK_H
#define DECREE_AGENT_RECHECK_H

#include "cycle_io.h"

struct recheck {
    uint64_t due_ms; /* 0: the service has had no files yet */
    uint64_t interval_ms;
    uint64_t failing_since_ms; /* 0: the last verify has passed */
    bool is_running;
    bool is_void;             /* the files have changed under the running verify */
    struct finding unhealthy; /* set after a lasting failure */
};

/* Begins again with short intervals. */
void recheck_hurry(struct recheck *r, const struct cycle_facts *f);
/* Something else says that the service fails. Never delays the next verify. */
void recheck_doubt(struct recheck *r, const struct cycle_facts *f);
/* An attempt has judged the service, so earlier results mean nothing. */
void recheck_reset(struct recheck *r, const struct cycle_facts *f);
/* When the next verify shall start; 0: never. */
uint64_t recheck_deadline_ms(const struct recheck *r, const struct cycle_facts *f);
/* Takes EVENT_RECHECKED. Returns whether `unhealthy` has come or gone. */
bool recheck_take(struct recheck *r, const struct cycle_facts *f, const struct cycle_event *e);

#endif
