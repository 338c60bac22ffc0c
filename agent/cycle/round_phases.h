/* The phases of a round. Each file calls only the files above it, and cycle_events.c calls them
 * all. Besides the action, the log is their only output. */
#ifndef DECREE_AGENT_ROUND_PHASES_H
#define DECREE_AGENT_ROUND_PHASES_H

#include "cycle.h"

enum { ROUND_PATHS_MS = 2000 }; /* between two looks at the files that templates read */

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

uint64_t round_again_ms(struct round_step *s);
void round_idle(struct round_step *s);
void round_rest(struct round_step *s, const struct finding *outcome);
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
