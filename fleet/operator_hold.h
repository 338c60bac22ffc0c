/* During an incident, an operator can keep Decree away by pausing a host or freezing the site.
 * This is the record of such an order, for example "by ann since 02:10: incident 4711". An order
 * to end it is a record too, and the newest record wins. Times are milliseconds since 1970. */
#ifndef DECREE_FLEET_OPERATOR_HOLD_H
#define DECREE_FLEET_OPERATOR_HOLD_H

#include "fleet_json.h"

enum { HOLD_REASON_BYTES_MAX = 200 };

/* An order. It is all zero if there has never been one. */
struct operator_hold {
    int64_t since_ms; /* when the order was given */
    bool is_set;      /* false: the order ends an earlier order */
    int64_t until_ms; /* when the order expires; 0 if it lasts until the next order */
    const char *by, *reason;
    /* The name under which the store has authenticated `by`; NULL or "" if it is unknown. */
    const char *user;

    /* Only a pause has these members. */
    bool drains;    /* the host also stays out of its balancers */
    bool is_forced; /* the order ends such a drain without a test of the services */
    /* The agent sets this text, which may be NULL. In an order that drains, it says why visitors
     * may still reach the host. Otherwise it says why the drain was refused, or has not ended. */
    const char *trouble;
};

/* These return the order, with its texts in the arena. Invalid input gives an unset order. */
struct operator_hold operator_hold_read(struct arena *a, const json_t *json);
struct operator_hold operator_hold_parse(struct arena *a, struct bytes text);
/* These return the order as JSON and as text. The caller frees the results. */
json_t *operator_hold_json(const struct operator_hold *h);
char *operator_hold_format(const struct operator_hold *h);

/* Returns whether the order is set, and has not expired. */
bool operator_hold_is_active(const struct operator_hold *h, int64_t now_ms);
/* Returns a text such as "by ci (ann@laptop) since 2026-03-01 02:10 UTC: incident 4711", which
 * the caller frees. */
char *operator_hold_sentence(const struct operator_hold *h);

#endif
