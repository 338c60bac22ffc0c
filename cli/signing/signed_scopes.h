/* The value of SIGNED_SCOPES. With it, a command can judge a write without loading the site. */
#ifndef DECREE_CLI_SIGNED_SCOPES_H
#define DECREE_CLI_SIGNED_SCOPES_H

#include "signing_keys.h"
#include "site.h"

/* The texts lie in an arena. */
struct signed_scopes {
    struct texts read, live; /* of all services */
    struct texts mixed;      /* live in a service, and ordinary in another */
    const char *free;        /* as VALUE_LIST_UNSIGNED */
};

enum key_rule { KEY_IS_FREE, KEY_IS_LIVE, KEY_IS_SIGNED };

struct signed_scopes signed_scopes_of(struct arena *a, const struct site *s);
/* Takes any bytes. */
struct signed_scopes signed_scopes_parse(struct arena *a, struct bytes text);
/* Adds the put of SIGNED_SCOPES for a version to a txn's list; or its deletion. */
void signed_scopes_write(const struct site *s, bool is_signed, json_t *operations);
/* Whether a further service may read a live key as a signed key. A NUL must follow the key. */
bool signed_scopes_is_mixed(const struct signed_scopes *scopes, struct bytes key);
/* A NUL must follow the key. */
enum key_rule signed_scopes_rule(const struct signed_scopes *scopes, struct bytes key);

#endif
