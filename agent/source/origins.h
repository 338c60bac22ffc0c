/* Judges for each feed whether its values come from the store of its files (witness.h). All
 * functions but the first accept NULL. */
#ifndef DECREE_AGENT_ORIGINS_H
#define DECREE_AGENT_ORIGINS_H

#include "feed.h"

struct origins;

struct origins_env {
    uv_loop_t *loop;
    struct v3_client *client;
    const struct state_dir *dir;
    struct feeds *feeds;
    void (*on_news)(void *data); /* a feed may be dirty, or can be judged now */
    void *data;
};

/* Needs the feeds, and the saved keys in the mirror. */
struct origins *origins_new(const struct origins_env *env);
/* Saves the witnesses, blocking. The loop must run once more. Returns NULL. */
struct origins *origins_free(struct origins *o);

/* Before the mirror is replaced: note takes the witnesses from it, and reset ends all verdicts. */
void origins_note(struct origins *o);
void origins_reset(struct origins *o);
/* Judges the feeds without a verdict. May make them dirty. */
void origins_judge(struct origins *o);
/* The service is no longer configured. */
void origins_drop(struct origins *o, struct feed *f);

#endif
