/* The marks of secret keys (docs/guides/secrets.md).
 *
 *     SECRET_MARKS    a prefix on each line. Each user may read this key. It lies below SITE_KEYS,
 *                     so only root and SITE_DEPLOY_ROLE may write it
 *
 * A mark covers the same keys below /_group/GROUP and /_host/NAME. It counts from the next write
 * on, so put it before the values.
 *
 * A record of the journal has the detail SECRET_DETAIL if its values are left out. */
#ifndef DECREE_BASE_SECRET_KEYS_H
#define DECREE_BASE_SECRET_KEYS_H

#include "buf.h"
#include "site_keys.h"

#define SECRET_MARKS SITE_KEYS "secrets"
#define SECRET_DETAIL "secret"
#define SECRET_MASK "(secret)" /* what people see in place of a value */

enum { SECRET_MARKS_BYTES_MAX = 8 * 1024 /* a member compares each written key with all marks */ };

/* marks: the value of SECRET_MARKS. */
bool secret_is_marked(struct bytes marks, struct bytes key);
/* Also true for those of Decree's own keys that may hold copies of values: sites and plans. */
bool secret_is_hidden(struct bytes marks, struct bytes key);

/* Whether the text has a private key of PEM, OpenSSH, PGP or age. No mark protects a file. */
bool secret_has_private_key(struct bytes text);

/* A key taken apart: "/_group/web/app/port" has the group "web" and the setting "/app/port". Other
 * keys are their own setting. */
struct layered_key {
    struct bytes host, group, setting;
};
struct layered_key layered_key_parse(struct bytes key);

#endif
