/* A turn leaves these files in the state directory for the next agent:
 *
 *     canary   the proposed site, while a service has files that the saved site lacks
 *     held     the call and the values, if a stopping agent has left the version's files in place
 *
 * Without `held`, the next agent rolls all back at its start. With it, the agent holds the services
 * of that call until it knows what has become of the apply. */
#ifndef DECREE_AGENT_LEFTOVERS_H
#define DECREE_AGENT_LEFTOVERS_H

#include "tryouts.h"

/* Begin with {0}. */
struct leftovers {
    struct host_call call; /* its plan is 0 if no files are left */
    json_t *values;        /* {SERVICE: its encoded inputs}, for each held service; owned */
    struct arena memory;
    uint64_t given_up_ms; /* from then on, the host expects no call any more */
};

struct leftover_facts {
    uint64_t now_ms;
    bool is_written, is_paused, is_stopping;
    bool knows_calls; /* the agent would claim a call now */
};

/* Before the first file of a guest is written. */
void leftovers_save_site(const struct tryouts *h, const struct host_site *proposed);
/* Before tryouts_end. */
void leftovers_note_end(
    const struct tryouts *h, enum tryout_goal goal, const struct host_call *call);
/* Before tryouts_finish. */
void leftovers_note_finish(const struct tryouts *h);

/* At the start. Removes the file, so that a crash leads to a rollback. */
void leftovers_load(struct leftovers *l, const struct state_dir *dir);
/* After the first configuration: holds the services of the call, and takes other guests back. */
void leftovers_recover(const struct leftovers *l, struct tryouts *h);
/* Pure. Returns GOAL_HALT as long as the files wait. */
enum tryout_goal leftovers_goal(struct leftovers *l, const struct leftover_facts *f);
uint64_t leftovers_deadline_ms(const struct leftovers *l);
void leftovers_clear(struct leftovers *l);

#endif
