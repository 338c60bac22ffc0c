/* Many deadlines on one timer. Each request sets and drops a deadline, which hardly ever expires,
 * so both are cheap: a few pointers change. The timer fires for the earliest
 * deadline set so far and then looks for the next, so it may fire for nothing. A deadline is late
 * by at most DEADLINE_SLACK_MS, unless thousands are due: they take turns with the loop. */
#ifndef DECREE_STORE_HTTP_DEADLINE_H
#define DECREE_STORE_HTTP_DEADLINE_H

#include <uv.h>

#include "list.h"

enum { DEADLINE_SLACK_MS = 20, DEADLINE_LEVELS = 24 };

/* Embedded by its owner. */
struct deadline {
    struct list link;
    uint64_t at_ms;                      /* uv_now */
    void (*expired)(struct deadline *d); /* the deadline is dropped already and may be set again */
};

struct deadline_level {
    struct list all;
    uint64_t first_ms; /* no deadline of the level is earlier */
};

struct deadlines {
    uv_timer_t timer;
    struct deadline_level levels[DEADLINE_LEVELS];
    struct list due;  /* the deadlines of levels whose time has come */
    uint64_t next_ms; /* when the timer fires; UINT64_MAX: it is stopped */
};

void deadlines_init(struct deadlines *ds, uv_loop_t *loop);
/* All deadlines must be dropped, and none may be set again. */
void deadlines_close(struct deadlines *ds, uv_close_cb cb);

void deadline_init(struct deadline *d, void (*expired)(struct deadline *d));
void deadline_set(struct deadlines *ds, struct deadline *d, uint64_t in_ms);
void deadline_drop(struct deadline *d);

#endif
