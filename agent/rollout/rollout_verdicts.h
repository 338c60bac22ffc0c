/* The changes of a record, for rollout_rules.c. Each works on the record of the step. */
#ifndef DECREE_AGENT_ROLLOUT_VERDICTS_H
#define DECREE_AGENT_ROLLOUT_VERDICTS_H

#include "rollout_rules.h"

/* How many refused keys and templates have changed since the refusal. */
enum correction { CORRECTION_NONE, CORRECTION_SOME, CORRECTION_ALL };

/* The host becomes the canary of its wish. */
void verdicts_claim(struct rollout_step *s, const struct rollout_host *h);
/* Enters h->verdict. */
void verdicts_tell(struct rollout_step *s, const struct rollout_host *h);
/* Ends the trial of this host without a verdict. */
void verdicts_pass(struct rollout_step *s, const struct rollout_host *h);
/* Ends a trial whose host has vanished, and a hold whose cause is gone. Returns the state of a hold
 * that stays. It may ask for ROLLOUT_READ instead. */
enum correction verdicts_review(
    struct rollout_step *s, const struct rollout_view *v, const struct rollout_host *h);

/* Returns the values of the revision, or NULL after it has asked for ROLLOUT_READ. */
const struct rollout_past *verdicts_past(struct rollout_step *s, const struct rollout_host *h,
    enum rollout_past_id id, int64_t revision);
/* How many keys of `c` are keys of `other` too? */
size_t verdicts_common_keys(const struct rollout_change *c, const struct rollout_change *other);

#endif
