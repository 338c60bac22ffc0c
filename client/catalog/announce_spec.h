/* What to announce, as people write it: in flags of `decree announce`, or in a service file. */
#ifndef DECREE_CLIENT_ANNOUNCE_SPEC_H
#define DECREE_CLIENT_ANNOUNCE_SPEC_H

#include "err.h"

enum announce_field {
    ANNOUNCE_SERVICE,
    ANNOUNCE_PORT,
    ANNOUNCE_ADDRESS,
    ANNOUNCE_TAGS,  /* with commas */
    ANNOUNCE_CHECK, /* a URL of health_probe.h; or "tcp" or "/PATH" for the instance's own port */
    ANNOUNCE_INTERVAL,
    ANNOUNCE_FIELD_END,
};

/* Begin with {0}. Only the service and the port are needed. */
struct announce_spec {
    char *texts[ANNOUNCE_FIELD_END]; /* owned; NULL: not given */
    uint16_t port;
    uint64_t interval_ms;
    uint64_t drain_ms; /* see drains.h; two specs may be equal in spite of it */
};

/* Returns 0, or an error with a text that does not name the field. */
int announce_spec_set(
    struct announce_spec *s, enum announce_field field, const char *text, struct err *reterr);
/* For a service file: returns whether it announces nothing, or has all that is needed. Its default
 * check is tcp, since a living agent says nothing about the program. */
bool announce_spec_complete(struct announce_spec *s);
bool announce_spec_equal(const struct announce_spec *a, const struct announce_spec *b);
struct announce_spec announce_spec_copy(const struct announce_spec *s);
void announce_spec_deinit(struct announce_spec *s);

/* The URL for the text of a check, the caller's. */
char *announce_check_url(const char *check, const char *address, uint16_t port);
/* Appends the record of the instance. check may be NULL. *ret_key is the caller's. */
struct catalog_check;
struct strbuf;
int announce_spec_encode(const struct announce_spec *s, const char *node, const char *address,
    const struct catalog_check *check, char **ret_key, struct strbuf *out, struct err *reterr);

#endif
