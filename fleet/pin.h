/* Whoever controls the store could give the hosts any site. A pin is a host's own list of its
 * trusted signers, and these rules decide whether the host takes the bundles on offer
 * (docs/guides/signing.md). For example, a host pinned to Ann's key refuses a site from Bob with
 * PIN_OTHER_SIGNER, until a statement from Ann adds Bob. It refuses an earlier site from Ann
 * with PIN_OLDER. A host without a pin takes any site, and pins itself at the first signed
 * version. A pin borrows its texts. */
#ifndef DECREE_FLEET_PIN_H
#define DECREE_FLEET_PIN_H

#include "statement.h"

/* A host's trusted signers, and its last accepted statement. {0} is a host without a pin. */
struct pin {
    enum { PIN_NONE, PIN_SET, PIN_CORRUPT } state;
    const char *cluster;
    const char *host; /* the name of the host; "" for the pin in a token */
    struct texts groups;
    struct pairs signers;
    /* The time of the token with which the host has joined, or 0. Only a statement with a higher
     * serial changes the signers. */
    int64_t token_serial;
    int64_t serial;        /* the serial of the host's newest accepted statement */
    const char *statement; /* the digest of this statement; may be "" */
};

/* Appends the text of the pin, or nothing unless its state is PIN_SET. */
void pin_format(const struct pin *p, struct strbuf *out);
/* Returns the pin in the text. Its state is PIN_CORRUPT unless pin_format has written these
 * bytes. */
struct pin pin_parse(struct arena *a, struct bytes text);

/* Returns a pin with the signers of this statement, and without host and groups. Its state is
 * PIN_NONE if the statement names no signers. */
struct pin pin_of_statement(const struct statement *s);
/* Returns the pin after each change of signers in the history that a trusted signer has signed. */
struct pin pin_follow(struct pin p, const struct statements *history);
/* Like pin_of_statement, but the statement of a rollback names no signers, so it gets them from the
 * history before it. Nothing proves that the store shows the true history, so the caller trusts the
 * store for these signers. */
struct pin pin_offered(const struct statement *s, const struct statements *history);

/* Returns whether the store has only added groups. The host then goes on with the pinned groups. */
bool pin_lacks_groups(struct texts pinned, struct texts stored);

/* What the store shows a host. */
struct pin_offer {
    const char *host;
    /* The groups of the host in their order, each with the digest of its bundle, or with "" for an
     * empty bundle. */
    struct pairs bundles;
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
    /* These refusals need `decree pin` on the host, unless the store is at fault. */
    PIN_OTHER_CLUSTER,
    PIN_OTHER_HOST,
    PIN_UNREADABLE,
    PIN_RESULTS
};
/* The names of the results in the record of a host. The first name is empty. */
extern const char *const pin_result_names[PIN_RESULTS];

static inline bool pin_refuses(enum pin_result result)
{
    return result > PIN_PASSED;
}

/* Returns a static text with the cause and the remedy of a refusal. */
const char *pin_refusal_text(enum pin_result result);

struct pin_verdict {
    enum pin_result result;
    bool is_for_plan; /* the host may check the bundles, but not install them */
    int64_t serial;   /* in a plan, the serial of the judged statement */
    /* The new pin, which the caller saves before it uses the bundles, and after a refusal too. */
    struct pin pin;
};

/* Returns whether the host may take the offer, and its pin afterwards. A plan never changes the
 * pin.
 *
 * A statement is PIN_OLDER if its serial is below the pin's, or if a different statement with the
 * same serial was accepted. A proposal is PIN_AHEAD if its serial is more than SERIAL_AHEAD_MS_MAX
 * ahead of the host's clock, unless the pin is so far ahead too. A written statement is never
 * compared with the clock. */
struct pin_verdict pin_judge(struct pin p, const struct pin_offer *offer);

#endif
