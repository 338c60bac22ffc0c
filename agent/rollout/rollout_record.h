/* The record of a rollout in the store (fleet_keys.h). Any host of the service may have written
 * it, so it is hostile input. */
#ifndef DECREE_AGENT_ROLLOUT_RECORD_H
#define DECREE_AGENT_ROLLOUT_RECORD_H

#include "buf.h"

enum {
    ROLLOUT_TEXT_MAX = 256,          /* a full host name fits */
    ROLLOUT_RECORD_BYTES_MAX = 4096, /* twice the longest record of an agent */
    /* So many canaries in a row may be unable to tell. Their verify may be wrong, while the change
     * kills their services. So the last of them holds the change. */
    ROLLOUT_CANARIES_MAX = 3,
};

/* Printable ASCII. */
struct rollout_text {
    char text[ROLLOUT_TEXT_MAX];
};

/* The values of a service. Hosts see the same values at different revisions, so the newest key and
 * the number of keys identify them: a put raises the first, and a deletion lowers the second. A
 * digest would let readers of the record guess secrets. */
struct rollout_version {
    int64_t revision; /* at which the store had these values; 0: no version */
    int64_t newest;   /* the highest mod_revision */
    int64_t n_keys;
};

enum rollout_state {
    ROLLOUT_NONE, /* there is no record */
    ROLLOUT_TRYING,
    ROLLOUT_ACCEPTED,
    ROLLOUT_HELD,
    ROLLOUT_RESUMED,
    ROLLOUT_ABORTED,
    ROLLOUT_WITHDRAWN,
    ROLLOUT_STATE_END
};

struct rollout_record {
    enum rollout_state state; /* of `change` */
    struct rollout_version change;
    struct rollout_version base; /* the last accepted values before `change` */
    struct rollout_text host;    /* that tries, has accepted or has refused */
    struct rollout_text reason;  /* of a refusal */
    bool has_fallen;             /* the service of this host died of a change since `base` */
    int64_t n_passed;            /* canaries before this host that gave no verdict */
    int64_t mod_revision;        /* of its key */
};

/* Cuts the text, and replaces all other bytes than printable ASCII. */
struct rollout_text rollout_text_of(struct bytes b);
bool rollout_version_same(struct rollout_version a, struct rollout_version b);
/* Gives ROLLOUT_NONE for a text that is no record, or that names revisions after mod_revision. */
struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision);
/* The caller's. */
char *rollout_record_format(const struct rollout_record *r, const char *service);

#endif
