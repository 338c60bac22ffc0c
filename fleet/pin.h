/* A pin names the signers of a host's site. These are the rules by which the host takes or refuses
 * the bundles of a store that may lie about everything (docs/guides/signing.md). A pin borrows
 * its texts. */
#ifndef DECREE_FLEET_PIN_H
#define DECREE_FLEET_PIN_H

#include "statement.h"

/* {0} is a host without a pin. */
struct pin {
    enum { PIN_NONE, PIN_SET, PIN_CORRUPT } state;
    const char *cluster;
    const char *host; /* "" in a token */
    struct texts groups;
    struct pairs signers;
    int64_t token_serial;  /* the time of its token, or 0; earlier statements change no signer */
    int64_t serial;        /* of the newest statement that the host has taken ... */
    const char *statement; /* ... and its digest; may be "" */
};

/* Appends nothing unless it is PIN_SET. */
void pin_format(const struct pin *p, struct strbuf *out);
/* Takes any bytes. Gives PIN_SET or PIN_CORRUPT. */
struct pin pin_parse(struct arena *a, struct bytes text);

/* A pin with the signers of this statement, and without host and groups. PIN_NONE for a statement
 * without signers. */
struct pin pin_of_statement(const struct statement *s);
/* Takes the changes of signers that the history proves. */
struct pin pin_follow(struct pin p, const struct statements *history);
/* The same as pin_of_statement, but a revert has the signers of the history before it. Nothing
 * proves them. */
struct pin pin_offered(const struct statement *s, const struct statements *history);

/* Whether the store has only added groups. The host then goes on with the pinned groups. */
bool pin_lacks_groups(struct texts pinned, struct texts stored);

/* What the store shows a host. */
struct pin_offer {
    const char *host;
    struct pairs bundles; /* each of its groups in their order, with a digest; "": it is empty */
    struct statements history, written, proposed;
    int64_t plan_time_ms; /* the host's clock in a plan; 0: the offer is no plan */
};

enum pin_result {
    PIN_UNPINNED, /* the host takes anything */
    PIN_PASSED,
    /* A new signature can end these refusals. */
    PIN_UNSIGNED,
    PIN_OTHER_SIGNER,
    PIN_OLDER,
    PIN_AHEAD,
    /* These need `decree pin`, unless the store is at fault. */
    PIN_OTHER_CLUSTER,
    PIN_OTHER_HOST,
    PIN_UNREADABLE,
    PIN_RESULTS
};
/* For the record of a host. The first name is empty. */
extern const char *const pin_result_names[PIN_RESULTS];

static inline bool pin_refuses(enum pin_result result)
{
    return result > PIN_PASSED;
}

/* Cause and remedy of a refusal. */
const char *pin_refusal_text(enum pin_result result);

struct pin_verdict {
    enum pin_result result;
    bool is_for_plan; /* the host may check the bundles, but not install them */
    int64_t serial;   /* in a plan: of its statement */
    struct pin pin;   /* to save before any use of the bundles; also after a refusal */
};

struct pin_verdict pin_judge(struct pin p, const struct pin_offer *offer);

#endif
