/* Declares the internal functions of an attempt (attempt.h). To avoid circular calls, the phases
 * are listed from the last to the first, and each file calls only the files above it.
 * attempt_events.c calls them all.
 *
 * A function attempt_after_X handles the EVENT_DONE of the work X. For example,
 * attempt_after_reload starts verify after a good reload, and begins the verdict after a failed
 * reload. The functions put the next work into s->action. */
#ifndef DECREE_AGENT_ATTEMPT_PHASES_H
#define DECREE_AGENT_ATTEMPT_PHASES_H

#include "attempt.h"

/* ---- attempt_moves.c ---- */

void attempt_move(const struct attempt_step *s, enum attempt_state to, enum cycle_work work);
void attempt_wait_in(const struct attempt_step *s, enum attempt_state state, uint64_t ms);
void attempt_finish(const struct attempt_step *s, enum attempt_end how);
void attempt_fail(const struct attempt_step *s, enum service_state state, const char *summary);
/* Starts writing files, after stopping units if necessary. `state` is ATTEMPT_SWAPPING,
 * ATTEMPT_RESTORING or ATTEMPT_REAPPLYING. */
void attempt_write(const struct attempt_step *s, enum attempt_state state);
void attempt_after_stop(const struct attempt_step *s);
/* Returns false for an attempt that only reloads. */
bool attempt_has_files(const struct attempt *a);
void attempt_keep_failure(const struct attempt_step *s, enum service_state state);
void attempt_show_progress(
    const struct attempt_step *s, enum service_state state, const char *text);
/* Returns whether the next verify is the verify of the previous definition. */
bool attempt_uses_former(const struct attempt *a);
/* Returns whether a verify applies to the installed files. */
bool attempt_has_verify(const struct attempt_step *s);
uint64_t attempt_verify_timeout_ms(const struct attempt_step *s);
void attempt_start_test(
    const struct attempt_step *s, enum attempt_state state, uint64_t timeout_ms);
/* Returns whether only live keys change, in a service that has had files before. */
bool attempt_only_follows_live_keys(const struct attempt *a);
void attempt_reload(const struct attempt_step *s);

/* ---- attempt_verdict.c ---- */

/* Returns whether the health before the swap lets the attempt blame a failure on the change. */
bool attempt_blames_change(const struct attempt *a);
void attempt_conclude_working(const struct attempt_step *s);
void attempt_conclude_down(const struct attempt_step *s);
void attempt_roll_back(const struct attempt_step *s);
void attempt_conclude_failing(const struct attempt_step *s, bool is_judged);
void attempt_after_refuse(const struct attempt_step *s);

/* ---- attempt_verify.c ---- */

/* Returns true if the judge finds a failure. The attempt has then moved on to its verdict. */
bool attempt_fails_judge(const struct attempt_step *s, enum sign_id id);
void attempt_stop_verifying(const struct attempt_step *s);
void attempt_verify(const struct attempt_step *s);
void attempt_after_verify(const struct attempt_step *s);
void attempt_after_return(const struct attempt_step *s);

/* ---- attempt_reload.c ---- */

void attempt_after_reload(const struct attempt_step *s);
void attempt_yield(const struct attempt_step *s);
void attempt_prepare_reload(const struct attempt_step *s);
void attempt_after_yield(const struct attempt_step *s);
void attempt_limit_yield(const struct attempt_step *s);
void attempt_report_long_reload(const struct attempt_step *s);

/* ---- attempt_baseline.c ---- */

/* Returns the timeout for this health test before the swap. */
uint64_t attempt_baseline_timeout_ms(const struct attempt_step *s, enum sign_id id);
void attempt_find_baseline(const struct attempt_step *s);
void attempt_after_sample(const struct attempt_step *s);
void attempt_after_baseline(const struct attempt_step *s);

/* ---- attempt_check.c ---- */

void attempt_check(const struct attempt_step *s);
void attempt_refuse_by_check(const struct attempt_step *s);
void attempt_control_check(const struct attempt_step *s);
void attempt_before_swap(const struct attempt_step *s);
void attempt_after_check(const struct attempt_step *s);
void attempt_review_check(const struct attempt_step *s);

#endif
