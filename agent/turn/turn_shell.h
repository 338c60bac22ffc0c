/* This host's turn in `decree apply`: does the work that fleet/participant.h decides. */
#ifndef DECREE_AGENT_TURN_SHELL_H
#define DECREE_AGENT_TURN_SHELL_H

#include "call_link.h"
#include "proposal.h"

struct turn_shell;

/* All must outlive the shell. */
struct turn_env {
    struct service_set *set;
    const struct reporter *reporter;
    struct plan_watch *watch;
    struct answer_lease *lease;
    /* Hands over the proposal that the plan with this number has read; or returns NULL. */
    struct proposal *(*take_proposal)(void *data, int64_t plan);
    /* Gets the masked output of a failure in this plan. */
    void (*on_failure)(void *data, const struct service *s, int64_t plan, struct bytes output);
    void *data;
};

struct turn_shell *turn_shell_new(const struct turn_env *env);
/* After the first configuration: takes back the new services that a crashed agent has held. */
void turn_shell_recover(struct turn_shell *t);
/* The watch, the site or the values may have news. */
void turn_shell_see(struct turn_shell *t);
/* Files of a proposal may be live, or the last answer is not sent. */
bool turn_shell_is_busy(const struct turn_shell *t);
/* Rolls back. set->on_status follows when it is no longer busy. */
void turn_shell_stop(struct turn_shell *t);
/* After turn_shell_stop: waits for no command. The next start rolls back. */
void turn_shell_abandon(struct turn_shell *t);
/* When it is not busy. The loop must run before turn_shell_free. */
void turn_shell_close(struct turn_shell *t);
void turn_shell_free(struct turn_shell *t);

#endif
