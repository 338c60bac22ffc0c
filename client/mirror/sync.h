/* Keeps a mirror equal to the store: reads all regions at one revision, then watches them from the
 * next revision on.
 *
 * What may go wrong, and what happens:
 *
 * - The watch ends, or is not open within SYNC_OPENING_MS: all regions are read again after a
 *   back-off. The next answer may come from another store, where the known revisions mean nothing.
 *
 * - The watch falls behind a compaction, or the store went back in time: the same, at once.
 *
 * - A page is too large for the store or for the link: it is halved. Only silence limits a read.
 *
 * - Nothing is heard. Silence proves nothing, so a probe asks: every SYNC_PROBE_MS whether the
 *   store answers linearizably at all, and every SYNC_DEEP_PROBES-th time whether a region has
 *   changes that the watch kept back; then the watch is opened again. A dead store is known after
 *   SYNC_PROBE_MS + V3_TIMEOUT_MS for each endpoint, a dead watch of a living store after
 *   SYNC_SILENCE_MAX_MS.
 *
 * - A right is missing: the handler is told, and the request is repeated after a back-off.
 *
 * - Events wait for another region: the same deep probe, at once. It confirms the regions that
 *   have no changes up to the revision of its answer. */
#ifndef DECREE_AGENT_SYNC_H
#define DECREE_AGENT_SYNC_H

#include "mirror.h"
#include "v3.h"

enum {
    /* In one request. etcd takes up to 128 ranges. */
    SYNC_RANGES = 100,
    SYNC_PAGE_KEYS = 1000,             /* of a single range; several ranges get a tenth each */
    SYNC_PAGE_BYTES = 4 * 1024 * 1024, /* after a larger page, the next is halved */
    SYNC_OPENING_MS = 15 * 1000,
    SYNC_BACKOFF_MIN_MS = 100,
    SYNC_BACKOFF_MAX_MS = 3000, /* a restarted member is followed again within this time */
    SYNC_PROBE_MS = 5000,
    SYNC_DEEP_PROBES = 12, /* a deep probe costs the store a look at every key of the region */
    SYNC_GRACE_MS = 2000,  /* an event may still be on its way when the probe overtakes it */
    SYNC_SILENCE_MAX_MS = SYNC_PROBE_MS * SYNC_DEEP_PROBES + SYNC_GRACE_MS + V3_TIMEOUT_MS,
};

struct sync;

enum sync_contact {
    SYNC_UNKNOWN,
    SYNC_ONLINE,
    SYNC_SILENT,
    SYNC_REFUSED, /* the store answers, but does not accept this host's certificate or login */
};

struct sync_handler {
    /* The mirror may have news: it has told which keys changed. */
    void (*on_settled)(void *data);
    /* All regions were read: at the start, or after a lost contact. The mirror still has its
     * previous keys. The commit and on_settled follow. */
    void (*on_loaded)(void *data);
    /* Whether the store answers; why not. Told on changes only. */
    void (*on_contact)(void *data, enum sync_contact contact, const char *error);
    /* Some region may not be read. Do not free the sync in this call. */
    void (*on_denied)(void *data);
    /* PLAN_OPEN or the key of sync_watch_calls has changed. event NULL: events may have been
     * missed. Both keys share the watch, since each connection costs the member memory. May be
     * NULL. */
    void (*on_plan)(void *data, const struct v3_event *event);
    /* Tells the lease of each key that arrives, or 0: the mirror has no leases. May be NULL. */
    void (*on_lease)(void *data, struct bytes key, int64_t lease);
};

/* client and mirror must outlive it; the mirror has been built. */
struct sync *sync_new(uv_loop_t *loop, struct v3_client *client, struct mirror *mirror,
    const struct sync_handler *handler, void *data);
/* Before the start: on_plan also gets the events of this key, which is copied. NULL: none. */
void sync_watch_calls(struct sync *s, const char *key);
/* follows: watches the store after the first read. */
void sync_start(struct sync *s, bool follows);
/* Instead of sync_start: only reads, at this revision. on_contact tells if it is compacted. */
void sync_start_at(struct sync *s, int64_t revision);
/* Stops without further callbacks; the memory goes when the loop has closed its timers. NULL is
 * accepted; returns NULL. */
struct sync *sync_free(struct sync *s);
/* All regions were read from the store at least once, and the store answers. */
bool sync_current(const struct sync *s);
/* The watch is open, so the mirror is from the store that answers now. */
bool sync_is_following(const struct sync *s);
/* A read is under way, and the store has either not failed yet, or has sent a part of it. */
bool sync_is_reading(const struct sync *s);

/* SYNC_SILENT or SYNC_REFUSED, for the code of a failure other than a denial. */
enum sync_contact sync_contact_of(int code);

#endif
