/* Decides whether a job runs now. Pure: all times are arguments, in milliseconds since 1970.
 *
 * Slots are counted from 1970 in UTC. Each host names the slot by its own clock, since the same
 * clock has started it: cron fires at 10:00 of each host, so all hosts name the same slot, although
 * they are minutes apart. A common clock would put them on both sides of the border. The clock of
 * the members replaces only a clock that is far off.
 *
 * No lease measures a slot: each new leader would prolong it. */
#ifndef DECREE_CLI_SLOT_H
#define DECREE_CLI_SLOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    SLOT_SKEW_MS_MAX = 15 * 60 * 1000, /* of a host's clock; at most half a slot */
    SLOT_EARLY_MS_MAX = 5000,          /* of a timer; at most a twentieth of a slot */
    SLOT_FUTURE_MS = 60 * 60 * 1000,   /* no difference of sane clocks explains more */
};

struct slot {
    int64_t start_ms, end_ms;
};

/* The latest run of a job; zeroed if there is none. */
struct slot_run {
    int64_t slot_ms; /* the start of its slot */
    bool has_result; /* success or failure */
};

/* What a host adds to its clock: 0, or the median of the members if that is far off. Each of the n
 * offsets is a member's clock minus the host's clock. Sorts them. */
int64_t slot_clock_correction(int64_t *offsets_ms, size_t n, int64_t every_ms);
struct slot slot_at(int64_t time_ms, int64_t every_ms);
/* Does the slot need a run? For the holder of the job's lock, a run without a result is dead. */
bool slot_is_due(struct slot slot, struct slot_run latest);

#endif
