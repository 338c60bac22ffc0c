/* The record of a rollout in the store (fleet_keys.h). Any host of the service may have written
 * it, so it is hostile input. */
#ifndef DECREE_AGENT_ROLLOUT_RECORD_H
#define DECREE_AGENT_ROLLOUT_RECORD_H

#include "rollout_change.h"

enum { ROLLOUT_RECORD_BYTES_MAX = 32 * 1024 }; /* twice the longest record of an agent */

/* A host with a change. There is none while change.version.revision is 0. */
struct rollout_turn {
    struct rollout_text host;
    struct rollout_change change;
};

/* Digests. The oldest gives way, which costs a further canary at worst. */
struct rollout_proofs {
    int64_t list[ROLLOUT_KEYS_MAX];
    size_t n;
};

/* Why a change is held. This decides whether its canary tries it again unasked. */
enum rollout_cause {
    ROLLOUT_BY_HARM,   /* never */
    ROLLOUT_BY_DEATH,  /* never: the service stays down with its previous files */
    ROLLOUT_BY_RELOAD, /* once: the service works with its previous files */
    ROLLOUT_BY_CHECK,  /* again and again: nothing was touched */
    ROLLOUT_CAUSE_END
};

/* The last word of `decree rollout`. */
enum rollout_order { ROLLOUT_NO_ORDER, ROLLOUT_RESUMED, ROLLOUT_RETRIED, ROLLOUT_ABORTED };

struct rollout_record {
    struct rollout_version last;     /* the newest version that a host has begun with */
    struct rollout_version accepted; /* the newest version that a canary has proven ... */
    struct rollout_proofs stamps;    /* ... with the stamps of its canaries */
    struct rollout_proofs keys;      /* the changed keys of all recent canaries */
    struct rollout_version base;     /* with which the last canary worked before its turn */

    struct rollout_turn trial; /* the canary at work */
    struct rollout_turn lost;  /* a canary that has vanished before its verdict */
    struct rollout_turn hold;  /* the refusal; after an abort, the aborted change */
    enum rollout_cause cause;
    int64_t n_refusals; /* of the same keys */
    struct rollout_text reason;

    enum rollout_order order;
    struct rollout_text host; /* that has written last */
    int64_t mod_revision;     /* of its key */
};

static inline bool rollout_turn_exists(const struct rollout_turn *t)
{
    return t->change.version.revision != 0;
}

static inline bool rollout_record_is_open(const struct rollout_record *r)
{
    return rollout_turn_exists(&r->trial) || rollout_turn_exists(&r->hold);
}

bool rollout_proofs_have(const struct rollout_proofs *p, int64_t digest);
void rollout_proofs_add(struct rollout_proofs *p, int64_t digest);

/* The effect of an order. `decree rollout` writes only the order, and the parser calls this. */
void rollout_record_obey(struct rollout_record *r, enum rollout_order order);
/* Gives {0} for a text that is no record, or that names revisions after mod_revision. */
struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision);
/* The caller's. */
char *rollout_record_format(const struct rollout_record *r, const char *service);

#endif
