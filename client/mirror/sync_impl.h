/* What the parts of sync.h share. */
#ifndef DECREE_AGENT_SYNC_IMPL_H
#define DECREE_AGENT_SYNC_IMPL_H

#include "sync.h"

/* READING ──all pages──> OPENING ──created──> FOLLOWING
 *    ^                         │ end, too late   │ end, silence
 *    │                         v                 │
 *    └──────back-off──────── WAITING <───────────┘
 * An error or silence while READING leads to WAITING as well. */
enum sync_state { SYNC_READING, SYNC_OPENING, SYNC_FOLLOWING, SYNC_WAITING };

struct sync_region {
    bool to_ask;            /* by the next probe */
    bool is_asked;          /* by the probe under way ... */
    int64_t asked_received; /* ... when this was `received` */
    /* `received` when a probe saw changes unknown to the watch; 0: none */
    int64_t owed_received;
    uint64_t owed_ms;
};

struct sync {
    uv_loop_t *loop;
    struct v3_client *client;
    struct mirror *mirror;
    struct sync_handler handler;
    void *data;
    enum sync_state state;
    bool follows;
    bool has_history; /* contact was not lost since the read */
    bool was_read;    /* from the store, at least once */
    unsigned failures;
    uv_timer_t timer; /* the end of WAITING and OPENING */

    struct v3_request *page;       /* of a read */
    size_t region;                 /* the first region of that page */
    struct strbuf next_key;        /* where the page begins within a region; "" for its start */
    int64_t revision;              /* of the whole read; 0 = not known before the first page */
    int64_t fixed_revision;        /* of sync_start_at, else 0 */
    size_t page_keys, page_ranges; /* limits of the next page */
    size_t page_bytes;             /* of the last page */
    size_t ranges_max;             /* in a transaction of this store */

    struct v3_watch *watch;
    char *call_key;   /* owned; or NULL */
    bool skips_plans; /* the watch with PLAN_OPEN and this key as its last ranges was denied */

    struct sync_region *regions; /* owned */
    struct v3_request *probe;
    bool probes_again; /* news came while a probe was under way */
    size_t probe_from; /* the region at which the next probe begins */
    uv_timer_t probe_timer;

    struct v3_request *pulse;
    int64_t pulse_known; /* the newest revision when the pulse was sent */
    unsigned pulses;
    enum sync_contact contact; /* as it was last told */
    int contact_code; /* of the error that was told with it */
    uv_timer_t pulse_timer;
    int open_handles;
};

/* ---- sync.c ---- */

/* A request has failed. Tells the handler of a denial, or of a change of the contact. */
void sync_tell_error(struct sync *s, const char *error);
/* Ends the read or the watch, and tries again after the back-off. */
void sync_pause(struct sync *s, const char *why);
/* All regions were read. */
void sync_follow(struct sync *s);

/* ---- sync_read.c ---- */

/* Begins a read of all regions, whatever is under way. */
void sync_read(struct sync *s);

/* ---- sync_probe.c ---- */

/* Asks about the regions of a group, or about all regions with SIZE_MAX. */
void sync_probe(struct sync *s, size_t group);
void sync_on_probe_timer(uv_timer_t *timer);

#endif
