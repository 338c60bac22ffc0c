/* This host's turn in `decree apply`: does the work that fleet/participant.h decides. */
#ifndef DECREE_AGENT_TURN_SHELL_H
#define DECREE_AGENT_TURN_SHELL_H

#include "call_link.h"
#include "late_host.h"
#include "leftovers.h"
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
    bool (*has_question)(void *data); /* a plan waits for this host's answer */
    void (*on_free)(void *data);      /* turn_shell_is_busy may have ended */
    void *data;
};

struct turn_shell *turn_shell_new(const struct turn_env *env);
/* After the first configuration: takes over what the last agent has left, and empties it. */
void turn_shell_recover(struct turn_shell *t, struct leftovers *leftovers);
/* A runner, the site or the values have news. */
void turn_shell_wake(struct turn_shell *t);
/* For the turns of a late host. */
struct late_host *turn_shell_late_host(struct turn_shell *t);
/* The watch or the site may have news for the call. */
void turn_shell_see(struct turn_shell *t);
/* Files of a proposal may be live, or the last answer is not sent. */
bool turn_shell_is_busy(const struct turn_shell *t);
/* Whether an apply would fail if the agent stopped now, because its files have yet to pass. */
bool turn_shell_awaits_pass(const struct turn_shell *t);
/* Rolls back. set->on_status follows when it is no longer busy. */
void turn_shell_stop(struct turn_shell *t);
/* After turn_shell_stop: waits for no command. The next start rolls back. */
void turn_shell_abandon(struct turn_shell *t);
/* When it is not busy. The loop must run before turn_shell_free. */
void turn_shell_close(struct turn_shell *t);
void turn_shell_free(struct turn_shell *t);

#endif
