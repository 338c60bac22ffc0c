/* Knows the two keys through which commands speak to this host: PLAN_OPEN, and the host's call
 * (plan_keys.h). Their values come with the events of the agent's watch, so a plan that does not
 * concern this host costs no request. */
#ifndef DECREE_AGENT_PLAN_WATCH_H
#define DECREE_AGENT_PLAN_WATCH_H

#include "plan_question.h"
#include "source.h"

struct watched_key {
    struct strbuf value;
    int64_t mod_revision; /* 0: the key is absent */
    int64_t lease;
    int64_t known_revision; /* the key was so at this revision */
};

struct plan_watch {
    /* Given. */
    struct source *source;
    void (*on_question)(struct plan_watch *w); /* PLAN_OPEN has a new value, or none */
    void (*on_news)(struct plan_watch *w);     /* after each event and each look */

    /* Found. */
    struct watched_key open, call;
    struct plan_question question; /* its number is 0 while no plan is open */

    /* Private. */
    struct arena memory; /* of the question */
    struct v3_request *look;
    uv_timer_t timer;
};

/* After the given members. */
void plan_watch_init(struct plan_watch *w, uv_loop_t *loop);
/* Takes the event of either key. NULL: reads both keys. */
void plan_watch_take(struct plan_watch *w, const struct v3_event *event);
/* No callback follows. The loop must run before plan_watch_deinit. */
void plan_watch_close(struct plan_watch *w);
void plan_watch_deinit(struct plan_watch *w);

#endif
