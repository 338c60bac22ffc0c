/* A list has signed keys with their values, as a packed tree (tree_pack.h). The command writes
 * lists, and hosts compare the store with them (docs/guides/signing.md).
 *
 *     SITE_GROUP_LIST           in a bundle: the group's layer, and the shared keys of its services
 *     SITE_HOST_VALUES NAME SITE_HOST_LIST    a key: the values that only this host may read
 *     SITE_HOST_DIGESTS XX      in a bundle: the SHA-256 of such lists, by the names of their hosts
 *
 * Only the keys of the store begin with a slash. The two other entries are below. */
#ifndef DECREE_BASE_VALUE_LIST_H
#define DECREE_BASE_VALUE_LIST_H

#include "buf.h"
#include "digest.h"

#define VALUE_LIST_SALT "salt"         /* so the digest of a list allows no guesses */
#define VALUE_LIST_UNSIGNED "unsigned" /* of a group: a scope on each line */

/* The first byte of an entry. */
enum { VALUE_LIST_TEXT = '=', VALUE_LIST_SECRET = '#' };

struct secret_entry {
    uint8_t kind, salt[16], hash[DIGEST_BYTES];
};

/* The quick part of a secret's digest. It allows guesses, so it stays in memory. */
struct digest value_list_prehash(struct bytes key, struct bytes value);
/* The salt of a list or a secret with this name. */
struct digest value_list_salt(struct bytes site_salt, struct bytes name);
struct secret_entry value_list_secret(const struct digest *salt, struct digest prehash);
bool value_list_has_secret(struct bytes entry, struct digest prehash);

/* The XX of SITE_HOST_DIGESTS. */
unsigned value_list_bucket(struct bytes host);
/* Whether a key, in any layer, lies in a scope of VALUE_LIST_UNSIGNED. */
bool value_list_is_unsigned(struct bytes scopes, struct bytes key);
/* Whether a live key may have this name and value without a signature. */
bool value_list_is_plain(struct bytes key, struct bytes value);

#endif
