/* A turn may need keys that the agent's mirror lacks, or needs them at an older revision. A view
 * is a small separate mirror for such keys.
 *
 * Example: a proposed template reads /web/backends, which no stored service follows. The turn
 * adds this scope to a view, starts the view, and gets on_news for each change. */
#ifndef DECREE_AGENT_KEY_VIEW_H
#define DECREE_AGENT_KEY_VIEW_H

#include "source.h"

/* Set the first three members and zero the rest. Then add the keys, and start the view. */
struct key_view {
    const struct source *source;
    void (*on_news)(void *data); /* it must not stop the view */
    void *data;

    /* The view sets these members, and the caller reads them. */
    struct mirror *mirror; /* NULL until keys are added */
    bool is_loaded;
    bool has_failed; /* the host may not read the keys, or the read of a revision has failed */

    struct sync *sync;
    bool is_past;
};

/* Adds scopes to the view, and returns their number for key_view_revision. The scopes are
 * borrowed until the start. */
size_t key_view_add(struct key_view *v, size_t n, char *const *scopes);
/* Reads the keys at this revision. With 0, it reads the newest keys and follows their changes. */
void key_view_start(struct key_view *v, int64_t revision);
/* Returns the revision up to which the view knows the scopes with this number. */
int64_t key_view_revision(const struct key_view *v, size_t number);
/* Stops and empties the view. No callback follows, and the view can be used again. */
void key_view_stop(struct key_view *v);

#endif
