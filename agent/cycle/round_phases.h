/* Declares the internal functions of a cycle (cycle.h). A round goes from the read of the values
 * to an outcome, with one file for each phase. To avoid circular calls, each file calls only the
 * files above it, and cycle_events.c calls them all.
 *
 * Example: round_after_read calls round_render, which asks for WORK_RENDER. The functions put
 * their work and notices into s->action; their only other output is the log. */
#ifndef DECREE_AGENT_ROUND_PHASES_H
#define DECREE_AGENT_ROUND_PHASES_H

#include "cycle.h"

enum { ROUND_PATHS_MS = 2000 }; /* how often to poll the local files that templates read */

struct round_step {
    struct cycle *c;
    const struct cycle_facts *facts;
    const struct cycle_event *event;
    struct cycle_action action;
};

/* ---- round_begin.c ---- */

void round_move(struct round_step *s, enum cycle_state to, enum cycle_work work);
void round_set_timer(struct round_step *s, uint64_t ms);
void round_show(struct round_step *s, enum service_state state, const struct reason *reason);
void round_call_monitor(
    struct round_step *s, void (*call)(struct monitor *m, const struct monitor_facts *f));
void round_release(struct round_step *s);
void round_stop(struct round_step *s);
void round_begin(struct round_step *s);
void round_begin_again(struct round_step *s);
void round_wait_quiet(struct round_step *s);

/* ---- round_end.c ---- */

/* Returns the time until the next round if no event comes, or 0 for never. */
uint64_t round_again_ms(struct round_step *s);
void round_idle(struct round_step *s);
/* Ends the round with an outcome that stays until something changes. */
void round_rest(struct round_step *s, const struct finding *outcome);
/* Ends the round with a failure, and schedules a retry. */
void round_fail(struct round_step *s, const struct finding *outcome, const char *summary);
void round_succeed(struct round_step *s);

/* ---- round_render.c ---- */

void round_render(struct round_step *s);
void round_after_read(struct round_step *s);
void round_stage(struct round_step *s, bool needs_turn);
void round_after_render(struct round_step *s);

/* ---- round_turn.c ---- */

void round_after_comparison(struct round_step *s);
void round_stage_in_turn(struct round_step *s);
void round_on_go(struct round_step *s);
void round_on_past(struct round_step *s);
void round_on_wait(struct round_step *s);

/* ---- round_attempt.c ---- */

void round_start_attempt(struct round_step *s);
void round_step_working(struct round_step *s, enum cycle_event_kind kind);

#endif
