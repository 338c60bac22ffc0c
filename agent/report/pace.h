/* How often a host may write its record. Pure: the caller has the clock. Begin with {0}. */
#ifndef DECREE_AGENT_PACE_H
#define DECREE_AGENT_PACE_H

#include "bytes.h"

enum {
    /* Each allowance below grows by one in this time. If keys change all the time, a thousand hosts
     * thus cause 200 writes in a second. */
    PACE_PAUSE_MS = 5000,
    PACE_WRITES_FREE = 5,
    PACE_KEY_CHANGES_FREE = 10, /* a key with more changes in a row is busy */
    PACE_REVISIONS_FREE = 40,   /* bounds the writes for keys with ever new names */
    PACE_KEYS = 64,             /* further busy keys use up the allowance of revisions */
};

/* Each *_ms is the time at which an allowance is full again. */
struct pace {
    uint64_t writes_ms, revisions_ms;
    int64_t rare_revision;
    struct {
        uint64_t hash, changes_ms;
    } keys[PACE_KEYS];
};

void pace_note_write(struct pace *p, uint64_t now_ms);
/* When an ordinary write may follow: at most PACE_PAUSE_MS after the last write. */
uint64_t pace_next_write_ms(const struct pace *p);
/* Returns whether this change is rare. Somebody may wait for it, so its outcome is urgent. */
bool pace_note_change(struct pace *p, int64_t revision, struct bytes key, uint64_t now_ms);

#endif
