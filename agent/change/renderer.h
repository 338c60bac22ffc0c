/* Does WORK_RENDER for a cycle, and keeps the files and the reads of the last render. */
#ifndef DECREE_AGENT_RENDERER_H
#define DECREE_AGENT_RENDERER_H

#include "cycle_io.h"
#include "feed.h"
#include "marks.h"
#include "service_render.h"

struct render_request {
    struct service *s;
    struct service *kept_service; /* has the kept templates; or NULL */
    struct feed_values values;    /* unused with inputs other than `newest` */
    const struct inputs *wanted, *newest, *kept;
    bool is_local;
    bool is_shown; /* a preview: files with errors stay in the list */
};

struct renderer {
    /* Given. */
    struct feed *feed;
    struct marks *marks; /* may be NULL */
    void (*on_event)(struct renderer *r, const struct cycle_event *e);
    bool forgives; /* the next render has the refused instances again; it resets this */
    bool awaits_setup, is_previewed; /* as in struct render_source */
    bool may_restore_modes; /* the host may be taking a stored rollback, or have missed one */

    /* Found. */
    struct rendered files;
    struct readset reads;
    struct finding leftover; /* see struct cycle_facts */
    struct lookups *lookups;
    struct recall recall;

    /* Private. */
    struct rollout_change change;
    struct inputs *next;
    const struct service *s; /* of the last render, with its inputs or NULL */
    struct inputs *inputs;
    struct finding failure;
    struct marks_waiter marks_waiter;
    uint64_t marks_hash;    /* at the render */
    uint64_t marked_digest; /* values_digest of the files for which it has last read the marks */
    unsigned n_passes;      /* since the last render with all its keys */
    uint64_t narrow_at_ms;
};

/* After the given members. */
void renderer_init(struct renderer *r, uv_loop_t *loop);
/* No event follows. The loop must run once more. */
void renderer_stop(struct renderer *r);
void renderer_deinit(struct renderer *r);

/* Returns true with the event that ends the work, valid until the next call. Else on_event follows,
 * or FEED_REPLANNED. */
bool renderer_start(struct renderer *r, const struct render_request *q, struct cycle_event *ret);
/* Renders s from the newest values, and leaves no trace. Returns whether it has worked. */
bool renderer_newest(struct renderer *r, const struct service *s, struct rendered *ret);
/* Likewise, from the service and the values of `files`. */
bool renderer_again(struct renderer *r, struct rendered *ret);
/* What `wanted` would change. Leaves *ret alone if it cannot be rendered. */
void renderer_describe(struct renderer *r, const struct service *s, const struct inputs *kept,
    const struct inputs *wanted, struct rollout_change *ret);
/* The checks may have left out further files of a set. output_path may be NULL. */
void renderer_note_left_out(struct renderer *r, const char *output_path);
void renderer_release(struct renderer *r);

/* The service has no values. A denied scope that a render has computed also hides the key that has
 * led there, so the service drops such scopes from time to time. Returns true if it has done so,
 * and FEED_REPLANNED follows. Else *ret_again_ms says when to ask again; 0: never. */
bool renderer_narrow(
    struct renderer *r, struct service *s, uint64_t now_ms, uint64_t *ret_again_ms);

#endif
