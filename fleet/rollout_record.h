/* After a put, the hosts of a cohort must agree on who tests it first, and on the result. They
 * share this record in the store (fleet_keys.h). For example, web1 enters itself as `trial`. If
 * its check fails, the change moves to `hold`, and the other hosts keep their files. Any host of
 * the service may have written the record, so it is hostile input. */
#ifndef DECREE_FLEET_ROLLOUT_RECORD_H
#define DECREE_FLEET_ROLLOUT_RECORD_H

#include "fleet_json.h"
#include "service_state.h"

/* The state of the keys of a cohort, without live keys. Hosts see the same state at different
 * revisions, so the newest key and the number of keys identify it: a put raises `newest`, and a
 * deletion lowers n_keys. */
struct rollout_version {
    int64_t revision; /* a revision at which the store had these values; 0: no version */
    int64_t newest;   /* the highest mod_revision */
    int64_t n_keys;
};

enum {
    ROLLOUT_TEXT_MAX = 256, /* has room for a full host name */
    /* A record lists at most so many keys of a change. It must stay small, since each waiting host
     * reads it. */
    ROLLOUT_KEYS_MAX = 64,
};

/* A text of printable ASCII with a fixed size. */
struct rollout_text {
    char text[ROLLOUT_TEXT_MAX];
};

struct rollout_key {
    int64_t id;           /* the result of rollout_key_id */
    int64_t mod_revision; /* for a deleted key, this is minus its last mod_revision */
    /* Another value of the key would give this host the same files, so its success does not test
     * the value. */
    bool is_blind;
};

/* The shared keys that a host would change. It has no values, and no digests of values. */
struct rollout_change {
    struct rollout_version version;
    int64_t definition; /* a digest of the templates and of the shared scopes */
    /* A digest of names and revisions of all shared keys that the render has used, changed or not.
     * Hosts with equal stamps make the same use of the same values. */
    int64_t stamp;
    /* If the change has a key that only some hosts of the rollout follow, this is a digest of the
     * scopes with such keys (agent/rollout/inputs.h). Otherwise it is 0. */
    int64_t extras;
    struct rollout_key keys[ROLLOUT_KEYS_MAX];
    size_t n_keys;
    bool has_more; /* the change has more keys than `keys` has room for */
    /* The templates or the scopes are new, or the values of the files are unknown. */
    bool has_new_templates;
    bool is_personal; /* the render has used inputs that may differ between hosts */
    /* It is unknown which keys affect the files of this host, so its success tests none of them. */
    bool is_vague;
    struct rollout_text names; /* the names of the first keys, for people */
};

enum { ROLLOUT_RECORD_BYTES_MAX = 32 * 1024 }; /* twice the longest record of an agent */

/* A host with a change. There is none while change.version.revision is 0. */
struct rollout_turn {
    struct rollout_text host;
    struct rollout_change change;
};

/* A list of digests that canaries have tested. When it is full, the oldest is dropped, which
 * costs a further canary at worst. */
struct rollout_proofs {
    int64_t list[ROLLOUT_KEYS_MAX];
    size_t n;
};

/* Why a change is held. This decides whether its canary tries it again unasked. */
enum rollout_cause {
    ROLLOUT_BY_HARM,   /* the canary never retries */
    ROLLOUT_BY_DEATH,  /* it never retries; the service stays down with its previous files */
    ROLLOUT_BY_RELOAD, /* it retries once; the service works with its previous files */
    ROLLOUT_BY_CHECK,  /* it retries again and again, since no file was touched */
    ROLLOUT_CAUSE_END
};

/* An operator's last order from `decree rollout`. */
enum rollout_order { ROLLOUT_NO_ORDER, ROLLOUT_RESUMED, ROLLOUT_RETRIED, ROLLOUT_ABORTED };

/* Sums a record up for people. */
enum rollout_state {
    ROLLOUT_IS_WITHDRAWN,
    ROLLOUT_IS_TRYING,
    ROLLOUT_IS_ACCEPTED,
    ROLLOUT_IS_HELD,
    ROLLOUT_IS_RESUMED,
    ROLLOUT_IS_ABORTED,
    ROLLOUT_STATES
};
extern const char *const rollout_state_names[ROLLOUT_STATES];

struct rollout_record {
    struct rollout_version last;     /* the newest version that a host has begun with */
    struct rollout_version accepted; /* the newest version proven by a canary */
    /* A change with one of these stamps needs no canary. They come from the canaries of `accepted`,
     * and from the values that a refusing host has kept. */
    struct rollout_proofs stamps;
    struct rollout_proofs keys;  /* the changed keys of all recent canaries */
    struct rollout_version base; /* the version with which the last canary worked before its turn */

    struct rollout_turn trial; /* the canary at work */
    struct rollout_turn lost;  /* this canary has vanished before its verdict */
    /* The refused change and its canary; after an abort, the aborted change. */
    struct rollout_turn hold;
    enum rollout_cause cause;
    int64_t n_refusals;         /* how often canaries have refused the same keys */
    struct rollout_text reason; /* see rollout_reason_make */

    enum rollout_order order;
    struct rollout_text host; /* the last writer */
    int64_t mod_revision;     /* the mod_revision of the record's key */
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

/* A record exactly as it is stored. An operator's order shows in `state` and is_retried, and is not
 * yet carried out in `record`. */
struct rollout_entry {
    struct rollout_record record; /* `order` is ROLLOUT_NO_ORDER */
    struct rollout_text service;
    enum rollout_state state;
    bool is_retried;
};

/* Returns the entry in a stored text. It is {0} if the text is no record, or if its last version
 * is newer than mod_revision. */
struct rollout_entry rollout_entry_parse(struct bytes text, int64_t mod_revision);
/* Returns the entry as new JSON, as it is stored and as -o json prints it. */
json_t *rollout_entry_json(const struct rollout_entry *e);
/* Notes an order of `decree rollout` in the state of the entry. The agents carry it out when
 * they read the record. */
void rollout_entry_order(struct rollout_entry *e, enum rollout_order order);

/* Changes the record as the order demands. */
void rollout_record_obey(struct rollout_record *r, enum rollout_order order);
/* Returns the record in a stored text, with any order in it carried out. Agents read it this
 * way. */
struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision);
/* Returns the text to store, which the caller frees. */
char *rollout_record_format(const struct rollout_record *r, const char *service);

/* The reason of a refusal has the form "STATE: sentence". rollout_reason_split returns the state,
 * or SERVICE_UNKNOWN for any other form. *ret_sentence points into `reason`. */
struct rollout_text rollout_reason_make(enum service_state state, const char *sentence);
enum service_state rollout_reason_split(const char *reason, const char **ret_sentence);

/* Returns the bytes as a text, cut to fit, with "?" for each byte outside printable ASCII. */
struct rollout_text rollout_text_of(struct bytes b);
bool rollout_version_same(struct rollout_version a, struct rollout_version b);
bool rollout_version_is_older(struct rollout_version a, struct rollout_version b);

#endif
