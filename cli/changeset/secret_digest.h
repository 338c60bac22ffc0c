/* A version holds no secret, but an apply must know whether --secrets has changed since the last
 * version, also after a put and after the history is gone. So the record has a salted digest.
 *
 * For example, Ann supplies the same password as last week, and somebody has renewed it by a put
 * since. The digest matches, so the apply keeps the renewal. */
#ifndef DECREE_CLI_SECRET_DIGEST_H
#define DECREE_CLI_SECRET_DIGEST_H

#include "digest.h"

struct secret_digest {
    char text[25]; /* in hex digits: the salt, and then the hash */
};

/* Returns the digest of a value. It reuses the salt of `earlier`, an earlier digest of the same
 * key, so equal values keep equal digests. If `earlier` is empty, it takes new_salt. */
struct secret_digest secret_digest_make(
    struct bytes value, struct bytes earlier, struct digest new_salt);
/* Returns whether the digest belongs to this value. An empty digest matches nothing. */
bool secret_digest_matches(struct bytes digest, struct bytes value);

#endif
