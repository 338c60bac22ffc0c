/* A znode in the store. With the prefix "/zk/", the znode "/a" has up to four keys:
 *
 *     /zk/a                    its data. The key's lease is its ephemeralOwner
 *     _decree/zk/node/zk/a     struct zk_node_marker; from create and setACL
 *     _decree/zk/time/zk/a     long mtime, bool "the data is null"; from setData
 *     _decree/zk/count/zk/a    int: children ever created; from each create and delete of a child
 *
 * The last three are markers, in the types of zk_wire.h. Clients of v3 change the data alone, so a
 * marker may be missing, or be left from an earlier key. A new format takes a new prefix. */
#ifndef DECREE_CLIENT_ZK_MARKER_H
#define DECREE_CLIENT_ZK_MARKER_H

#include "v3.h"
#include "zk_keys.h"
#include "zk_wire.h"

/* Not "/": the port has no login, and hosts render their files from the other keys. */
#define ZK_DEFAULT_PREFIX "/zk/"

/* A path at which a gateway keeps losing races. The other gateways pause their writes there. */
#define ZK_YIELD ZK_MARKERS "yield"

enum zk_key_kind { ZK_KEY_DATA, ZK_KEY_NODE, ZK_KEY_TIME, ZK_KEY_COUNT, ZK_KEY_KINDS };

enum { ZK_THIS_REVISION = -1 }; /* stands for the revision of a write that is not committed yet */

struct zk_node_marker {
    int64_t key_created; /* the marker counts only for the key with this create revision */
    int64_t czxid, ctime;
    int32_t version_offset; /* the znode's version minus the key's version */
    int32_t aversion;
    bool is_container;
    bool is_counted; /* in the count of its parent */
    bool began_null;
    struct bytes acl;
};

void zk_node_marker_write(const struct zk_node_marker *m, struct strbuf *out);
/* revision: of the marker's last put. The ACL points into `value`. False: malformed. */
bool zk_node_marker_read(struct bytes value, int64_t revision, struct zk_node_marker *ret);

/* Returns 0 for "/" and for a path with a slash behind it, else -EINVAL with a text. */
int zk_prefix_check(const char *prefix, struct err *reterr);
/* The result lies in `memory`, and replaces its contents. */
struct bytes zk_key(
    const char *prefix, enum zk_key_kind kind, struct bytes path, struct strbuf *memory);
/* The reverse. False if the key belongs to no valid path below the prefix. */
bool zk_key_parse(
    const char *prefix, struct bytes key, enum zk_key_kind *ret_kind, struct bytes *ret_path);
/* A compare for a txn: the key was last put at this revision; 0: it is absent. */
json_t *zk_key_unchanged(struct bytes key, int64_t revision);

#endif
