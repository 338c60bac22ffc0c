/* Runs this host's turn in an apply. The participant (fleet/participant.h) decides each step
 * without I/O; this shell gathers its facts and does its work.
 *
 * Example: the command calls this host. The shell reads the proposal, starts a tryout for each
 * changed service, and answers that the host has passed. It commits when the version is written,
 * and rolls back if the apply ends without it. */
#ifndef DECREE_AGENT_TURN_SHELL_H
#define DECREE_AGENT_TURN_SHELL_H

#include "call_link.h"
#include "late_host.h"
#include "leftovers.h"
#include "proposal.h"

struct turn_shell;

/* The targets of these pointers must outlive the shell. */
struct turn_env {
    struct service_set *set;
    const struct reporter *reporter;
    struct plan_watch *watch;
    struct answer_lease *lease;
    /* Returns the proposal that the plan with this number has read, which the shell then owns;
     * or NULL. */
    struct proposal *(*take_proposal)(void *data, int64_t plan);
    /* Gets the masked output of a failure in this plan. */
    void (*on_failure)(void *data, const struct service *s, int64_t plan, struct bytes output);
    bool (*has_question)(void *data); /* a plan waits for this host's answer */
    void (*on_free)(void *data);      /* called when the shell may no longer be busy */
    void *data;
};

struct turn_shell *turn_shell_new(const struct turn_env *env);
/* Takes over the turn of the previous agent process, and empties *leftovers. Call this after the
 * services are first configured. */
void turn_shell_recover(struct turn_shell *t, struct leftovers *leftovers);
/* Call this when a runner has made a step, or when the site or the values have changed. */
void turn_shell_wake(struct turn_shell *t);
/* Returns the state with which this host catches up on a missed version. */
struct late_host *turn_shell_late_host(struct turn_shell *t);
/* Call this when the plan's keys or the site may have changed. */
void turn_shell_see(struct turn_shell *t);
/* Returns whether a turn is under way, or its last answer is not sent yet. */
bool turn_shell_is_busy(const struct turn_shell *t);
/* Returns whether an apply would fail if the agent stopped now, because the new files have not
 * passed yet. */
bool turn_shell_awaits_pass(const struct turn_shell *t);
/* Ends the turn because the agent stops. set->on_status is called when the shell is no longer
 * busy. */
void turn_shell_stop(struct turn_shell *t);
/* Stops waiting for running commands, after turn_shell_stop. The next start of the agent rolls
 * back. */
void turn_shell_abandon(struct turn_shell *t);
/* Call this once the shell is not busy. The loop must run before turn_shell_free. */
void turn_shell_close(struct turn_shell *t);
void turn_shell_free(struct turn_shell *t);

#endif
