/* ZooKeeper's ACLs with the schemes `world` and `digest`. Each ACL here has passed zk_get_acl. The
 * logins of a connection have the same form: an entry without rights for each digest. */
#ifndef DECREE_ZK_ACL_H
#define DECREE_ZK_ACL_H

#include "zk_wire.h"

enum {
    /* Each request compares each entry of an ACL with each login. */
    ZK_ACL_BYTES_MAX = 8192,
    ZK_LOGINS_BYTES_MAX = 2048,
};

enum { ZK_MAY_READ = 1, ZK_MAY_WRITE = 2, ZK_MAY_CREATE = 4, ZK_MAY_DELETE = 8, ZK_MAY_ADMIN = 16 };

/* Adds the digest of "user:password". Returns ZK_OK or ZK_AUTH_FAILED. */
enum zk_error zk_acl_log_in(struct strbuf *logins, struct bytes scheme, struct bytes secret);
/* Whether the ACL gives any of the rights. */
bool zk_acl_allows(struct bytes acl, struct bytes logins, int32_t rights);
/* Makes the ACL to store: `auth` becomes the logins, and repetitions go. False: invalid. */
bool zk_acl_resolve(struct bytes acl, struct bytes logins, struct strbuf *ret);
/* Writes the vector for getACL. Only an admin sees the digests. */
void zk_acl_put(struct strbuf *out, struct bytes acl, struct bytes logins);

#endif
