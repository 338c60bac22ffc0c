/* The requests that need no call of the store: reads, watches and logins. */
#ifndef DECREE_ZK_READ_H
#define DECREE_ZK_READ_H

#include "zk_request.h"
#include "zk_watch.h"

enum { ZK_MULTI_READ_BYTES_MAX = 8 * 1024 * 1024 }; /* a short request can ask for gigabytes */

/* The sender of requests. */
struct zk_caller {
    const struct zk_tree *tree;
    struct zk_watches *watches;
    struct zk_watcher watcher;
    struct strbuf logins; /* zk_acl.h */
    int64_t session;
    char address[46]; /* IPv4 or IPv6 */
};

/* Appends the reply, and before it the events that setWatches finds. Returns the reply's error. */
enum zk_error zk_read(struct zk_caller *by, const struct zk_request *r, struct strbuf *out);

/* The fields of a reply go between these calls. An error removes them. */
size_t zk_reply_begin(struct strbuf *out, int32_t xid, const struct zk_tree *t);
void zk_reply_end(struct strbuf *out, size_t begin, enum zk_error error);

#endif
