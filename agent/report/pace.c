/* Token buckets. Each key has its own, so that a busy key does not delay the report of another. */
#include "pace.h"

#include "buf.h"

/* Returns whether the bucket had a token. A failed try takes the part of a token that has grown, so
 * a key stays busy until it pauses. */
static bool take(uint64_t *full_ms, unsigned size, uint64_t now_ms)
{
    uint64_t empty_ms = now_ms + (uint64_t)size * PACE_PAUSE_MS;
    uint64_t wanted_ms = MAX(*full_ms, now_ms) + PACE_PAUSE_MS;

    *full_ms = MIN(wanted_ms, empty_ms);
    return wanted_ms <= empty_ms;
}

void pace_note_write(struct pace *p, uint64_t now_ms)
{
    (void)take(&p->writes_ms, PACE_WRITES_FREE, now_ms);
}

uint64_t pace_next_write_ms(const struct pace *p)
{
    const uint64_t credit_ms = (uint64_t)(PACE_WRITES_FREE - 1) * PACE_PAUSE_MS;

    return p->writes_ms > credit_ms ? p->writes_ms - credit_ms : 0;
}

/* An unknown key takes the place of the calmest key. */
static uint64_t *bucket_of(struct pace *p, struct bytes key)
{
    uint64_t hash = bytes_hash(key);
    size_t calmest = 0;

    for (size_t i = 0; i < PACE_KEYS; i++) {
        if (p->keys[i].hash == hash) {
            return &p->keys[i].changes_ms;
        }
        calmest = p->keys[i].changes_ms < p->keys[calmest].changes_ms ? i : calmest;
    }
    p->keys[calmest].hash = hash;
    p->keys[calmest].changes_ms = 0;
    return &p->keys[calmest].changes_ms;
}

bool pace_note_change(struct pace *p, int64_t revision, struct bytes key, uint64_t now_ms)
{
    if (take(bucket_of(p, key), PACE_KEY_CHANGES_FREE, now_ms) && revision != p->rare_revision &&
        take(&p->revisions_ms, PACE_REVISIONS_FREE, now_ms)) {
        p->rare_revision = revision;
    }
    return revision == p->rare_revision;
}
