/* The types of ZooKeeper's protocol (zookeeper.jute). Numbers are big-endian. A packet is a length
 * and so many bytes. Readers follow codec.h: check `bad` at the end. */
#ifndef DECREE_CLIENT_ZK_WIRE_H
#define DECREE_CLIENT_ZK_WIRE_H

#include "codec.h"

enum {
    ZK_PACKET_BYTES_MAX = 1024 * 1024 - 1, /* of a request; ZooKeeper's jute.maxbuffer */
    ZK_PATH_BYTES_MAX = 4096,              /* each parent of a node keeps its own path in memory */
    ZK_PASSWORD_BYTES = 16,
};

enum zk_opcode {
    ZK_CLOSE_SESSION = -11,
    ZK_CREATE = 1,
    ZK_DELETE = 2,
    ZK_EXISTS = 3,
    ZK_GET_DATA = 4,
    ZK_SET_DATA = 5,
    ZK_GET_ACL = 6,
    ZK_SET_ACL = 7,
    ZK_GET_CHILDREN = 8,
    ZK_SYNC = 9,
    ZK_PING = 11,
    ZK_GET_CHILDREN2 = 12,
    ZK_CHECK = 13,
    ZK_MULTI = 14,
    ZK_CREATE2 = 15,
    ZK_RECONFIG = 16,
    ZK_CHECK_WATCHES = 17,
    ZK_REMOVE_WATCHES = 18,
    ZK_CREATE_CONTAINER = 19,
    ZK_CREATE_TTL = 21,
    ZK_MULTI_READ = 22,
    ZK_AUTH = 100,
    ZK_SET_WATCHES = 101,
    ZK_SASL = 102,
    ZK_GET_EPHEMERALS = 103,
    ZK_COUNT_DESCENDANTS = 104,
    ZK_SET_WATCHES2 = 105,
    ZK_ADD_WATCH = 106,
    ZK_WHO_AM_I = 107,
};

enum zk_error {
    ZK_OK = 0,
    ZK_SYSTEM_ERROR = -1,
    ZK_NOT_TRIED = -2,
    ZK_MALFORMED = -5,
    ZK_UNIMPLEMENTED = -6,
    ZK_BAD_ARGUMENTS = -8,
    ZK_NO_NODE = -101,
    ZK_NO_AUTH = -102,
    ZK_BAD_VERSION = -103,
    ZK_EPHEMERAL_PARENT = -108,
    ZK_NODE_EXISTS = -110,
    ZK_NOT_EMPTY = -111,
    ZK_INVALID_ACL = -114,
    ZK_AUTH_FAILED = -115,
    ZK_NO_WATCHER = -121,
};

struct zk_stat {
    int64_t czxid, mzxid, ctime, mtime, owner, pzxid;
    int32_t version, cversion, aversion, data_len, n_children;
};

/* An ACL is kept as on the wire, without its count: a sequence of these entries. */
struct zk_grant {
    int32_t rights;
    struct bytes scheme, id;
};

#define ZK_OPEN_ACL BYTES_LITERAL("\0\0\0\37\0\0\0\5world\0\0\0\6anyone")

int32_t zk_get_int(struct dec *d);
int64_t zk_get_long(struct dec *d);
/* A buffer or a string. Null has no `data`. */
struct bytes zk_get_bytes(struct dec *d);
struct zk_stat zk_get_stat(struct dec *d);
struct zk_grant zk_get_grant(struct dec *d);
/* Both check a vector, and return its items without the count. */
struct bytes zk_get_acl(struct dec *d);
struct bytes zk_get_strings(struct dec *d);

void zk_put_int(struct strbuf *out, int32_t v);
void zk_put_long(struct strbuf *out, int64_t v);
/* Never writes null. */
void zk_put_bytes(struct strbuf *out, struct bytes b);
void zk_put_stat(struct strbuf *out, const struct zk_stat *s);
void zk_put_grant(struct strbuf *out, struct zk_grant g);
/* Leaves room for a length, a count or an error, and returns its offset for the next two. */
size_t zk_put_gap(struct strbuf *out);
void zk_fill_gap(struct strbuf *out, size_t gap, int32_t v);
/* Fills the gap with the number of bytes behind it. */
void zk_end_packet(struct strbuf *out, size_t gap);

bool zk_path_is_valid(struct bytes path);
/* Both need a path that begins with a slash. The root is its own parent. */
struct bytes zk_path_parent(struct bytes path);
struct bytes zk_path_name(struct bytes path);

#endif
