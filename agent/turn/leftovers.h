/* An agent may stop in the middle of an apply, for example during an upgrade. So that the next
 * agent process can continue or undo the turn, the turn leaves these files in the state
 * directory:
 *
 *     canary   the proposed site, while a service has files that the saved site lacks
 *     held     the call and the values, if a stopping agent has left the version's files in place
 *
 * Without `held`, the next agent rolls everything back at its start. With `held`, it keeps the
 * version's files until it knows the outcome of the apply. For example, it commits them if the
 * version was written while the agent was down. */
#ifndef DECREE_AGENT_LEFTOVERS_H
#define DECREE_AGENT_LEFTOVERS_H

#include "tryouts.h"

/* Initialize with {0}. */
struct leftovers {
    struct host_call call; /* its plan is 0 if no files are left */
    json_t *values;        /* owned; maps each service of the turn to its encoded values */
    struct arena memory;
    uint64_t given_up_ms; /* the time after which the host no longer expects a call */
};

struct leftover_facts {
    uint64_t now_ms;
    bool is_written, is_paused, is_stopping;
    bool knows_calls; /* the agent would claim a call now */
};

/* Saves the proposed site if the turn has a service that the stored site lacks. Call this before
 * the first file is written. */
void leftovers_save_site(const struct tryouts *h, const struct host_site *proposed);
/* Saves the call for GOAL_LEAVE, or removes the saved site for GOAL_COMMIT. Call this before
 * tryouts_end. */
void leftovers_note_end(
    const struct tryouts *h, enum tryout_goal goal, const struct host_call *call);
/* Removes the saved site, unless the agent is stopping. Call this before tryouts_finish. */
void leftovers_note_finish(const struct tryouts *h);

/* Loads the file `held` when the agent starts. It removes the file, so that a later crash leads
 * to a rollback. */
void leftovers_load(struct leftovers *l, const struct state_dir *dir);
/* Adds a tryout for each service of the saved call, and rolls back other services that only the
 * proposed site has. Call this after the services are first configured. */
void leftovers_recover(const struct leftovers *l, struct tryouts *h);
/* Returns the goal for the files: commit, roll back, or leave them again. Returns GOAL_HALT as
 * long as they wait for a call. It does no I/O. */
enum tryout_goal leftovers_goal(struct leftovers *l, const struct leftover_facts *f);
/* Returns the time at which the host rolls back if no call has come. */
uint64_t leftovers_deadline_ms(const struct leftovers *l);
void leftovers_clear(struct leftovers *l);

#endif
