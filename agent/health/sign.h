/* The history of one sign of health, such as the runs of `verify`. Pure. Begin with {0}.
 *
 * Each run is a sample, but an unbroken outage with its retries is a single bad sample. A sign is
 * bad if an outage lasts, or if too many samples are bad. */
#ifndef DECREE_AGENT_SIGN_H
#define DECREE_AGENT_SIGN_H

#include <stdint.h>

enum { SIGN_SAMPLES = 20, SIGN_HANG_MEMORY_MS = 90 * 1000 };

struct sign_run {
    bool ok;
    bool has_hung; /* it was ended at its timeout */
    uint64_t began_ms, ended_ms;
};

struct sign_outage {
    unsigned n_runs; /* 0: the last run has passed */
    uint64_t began_ms;
    uint64_t proven_ms; /* it has lasted at least so long */
    bool has_hung;
};

struct sign {
    unsigned failed_runs[SIGN_SAMPLES]; /* of each sample; a ring */
    uint64_t n_samples;
    bool has_passed;         /* since the last reload; earlier runs are no samples */
    uint64_t hangs_until_ms; /* so long it is known to hang */
    struct sign_outage outage;
};

struct sign_tally {
    unsigned n_samples, n_bad, n_runs, n_failed_runs;
};

void sign_note_hang(struct sign *s, bool has_hung, uint64_t now_ms);
void sign_take(struct sign *s, struct sign_run run);
/* The program is reloaded, and may fail until its first success. The samples stay. */
void sign_expect_gap(struct sign *s);
/* A running outage stays. */
void sign_forget_samples(struct sign *s);

bool sign_has_lasted(const struct sign *s, uint64_t timeout_ms);
/* At least four of the last samples are bad, and more than a quarter. */
bool sign_flaps(const struct sign *s);
struct sign_tally sign_tally(const struct sign *s);

#endif
