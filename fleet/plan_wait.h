/* Decides how long a command waits for the answers to its plan. Pure.
 *
 * An apply needs each answer, so it waits while any host says that it is working. A rollback is
 * urgent. It waits 10 s, and for a host that is busy with an earlier change also for the rest of
 * that host's drain. Then it goes on, and the host takes the version later by itself.
 *
 * For example, web3 hangs in the reload of a cancelled apply, and keeps saying so. A rollback goes
 * on without web3 after 10 s. */
#ifndef DECREE_FLEET_PLAN_WAIT_H
#define DECREE_FLEET_PLAN_WAIT_H

#include "plan_host.h"

/* A longer wait for a host names the host. */
constexpr uint64_t WAIT_NAMED_MS = 5000;
/* A rollback waits so long for a busy host, beside the rest of the host's drain. */
constexpr uint64_t WAIT_URGENT_MS = 10 * 1000;

struct plan_wait {
    /* The caller sets these members before plan_wait_begin. */
    bool is_urgent;
    bool has_progress;   /* hosts with slow checks say that they are working */
    uint64_t wait_ms;    /* the whole wait, unless has_progress is set */
    uint64_t silence_ms; /* how long a needed host may be silent, if it has not left */

    /* The functions below keep these members. */
    uint64_t began_ms, heard_ms;
    uint64_t drained_ms; /* when the last drain of a busy host ends */
    size_t n_asked, n_awaited;
    size_t n_needed, n_working; /* among the awaited hosts */
};

void plan_wait_begin(struct plan_wait *w, struct plan_hosts hosts, uint64_t now_ms);
/* Takes a host's news into its entry, and counts it: the final answer, or a word that the host is
 * still working. The host must be awaited. */
void plan_wait_take(
    struct plan_wait *w, struct plan_host *h, struct plan_answer answer_consume, uint64_t now_ms);
/* Ends the wait for a host that has been paused, or whose sign of life has ended. The caller gives
 * it a line that says so. was_paused_before means that its pause is older than the command. */
void plan_wait_drop(struct plan_wait *w, struct plan_host *h, bool was_paused_before);

/* Returns the time at which the command stops waiting, unless news comes first. */
uint64_t plan_wait_deadline_ms(const struct plan_wait *w);
/* Returns whether the longest wait is over, so a host still at work counts as refusing. */
bool plan_wait_is_exhausted(const struct plan_wait *w, uint64_t now_ms);

#endif
