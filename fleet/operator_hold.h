/* An operator's order to keep Decree away: the pause of a host, or the freeze of the site. An order
 * to end it is a record too, and the newest record wins. Times are milliseconds since 1970. The
 * texts of a reader lie in its arena. */
#ifndef DECREE_FLEET_OPERATOR_HOLD_H
#define DECREE_FLEET_OPERATOR_HOLD_H

#include "fleet_json.h"

enum { HOLD_REASON_BYTES_MAX = 200 };

/* {0}: there has never been an order. */
struct operator_hold {
    int64_t since_ms; /* of the order */
    bool is_set;      /* false: the order ends an earlier order */
    int64_t until_ms; /* 0: until the next order */
    const char *by, *reason;
};

/* Both take any input. */
struct operator_hold operator_hold_read(struct arena *a, const json_t *json);
struct operator_hold operator_hold_parse(struct arena *a, struct bytes text);
/* The results are the caller's, also below. */
json_t *operator_hold_json(const struct operator_hold *h);
char *operator_hold_format(const struct operator_hold *h);

bool operator_hold_is_active(const struct operator_hold *h, int64_t now_ms);
/* "by ann@laptop since 2026-03-01 02:10 UTC: incident 4711" */
char *operator_hold_sentence(const struct operator_hold *h);

#endif
