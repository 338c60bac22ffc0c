/* A small mirror of its own, for keys that the agent's mirror lacks or must not have. */
#ifndef DECREE_AGENT_KEY_VIEW_H
#define DECREE_AGENT_KEY_VIEW_H

#include "source.h"

/* Begin with the first three members, add the keys, and start it. */
struct key_view {
    const struct source *source;
    void (*on_news)(void *data); /* it must not stop the view */
    void *data;

    /* Found. */
    struct mirror *mirror; /* NULL until keys are added */
    bool is_loaded;
    bool has_failed; /* the host may not read the keys, or the read of a revision has failed */

    struct sync *sync;
    bool is_past;
};

/* Returns their number for key_view_revision. The scopes are borrowed until the start. */
size_t key_view_add(struct key_view *v, size_t n, char *const *scopes);
/* Reads the keys at this revision; 0: follows them. */
void key_view_start(struct key_view *v, int64_t revision);
int64_t key_view_revision(const struct key_view *v, size_t number);
/* No callback follows. The view can get other keys then. */
void key_view_stop(struct key_view *v);

#endif
