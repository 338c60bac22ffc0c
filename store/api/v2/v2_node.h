/* Nodes of the v2 API: their paths, their form in the keyspace, and their JSON.
 *
 * A file is the key with its path. Markers hold the rest, and change in the same revision:
 *
 *     _decree/v2/file/PATH      a struct v2_marker. It counts only while it has the revision of the
 *                               file, so a put of v3 outdates it. A plain set needs none.
 *     _decree/v2/dir/PATH/      a struct v2_marker. A directory also exists while it has keys.
 *     _decree/v2/due/TIME/PATH  the node ends at this time, and no lease can tell (v2_expiry.c)
 *     _decree/v2/cause          a struct v2_marker and a path: the reason for the deletes of this
 *                               revision. A plain delete of a file needs none. */
#ifndef DECREE_STORE_API_V2_NODE_H
#define DECREE_STORE_API_V2_NODE_H

#include "json_text.h"
#include "request.h"
#include "segq.h"

#define V2_FILES V2_MARKERS "file"
#define V2_DIRS V2_MARKERS "dir"
#define V2_DUE V2_MARKERS "due/"
#define V2_CAUSE V2_MARKERS "cause"

enum {
    V2_DEPTH_MAX = 40, /* a txn looks at each parent three times, within TXN_OPS_MAX */
    V2_PATH_BYTES_MAX = 4096,
    V2_DIGITS = 20, /* of numbers in keys, which then sort as numbers */
};
#define V2_PATH_RULE "a key is UTF-8, with at most 40 levels and 4096 bytes"
#define V2_TTL_MAX_S UINT64_C(9000000000) /* as for leases */

/* X(name, code, HTTP status, message) */
#define V2_ERRORS(X)                                                                               \
    X(NOT_FOUND, 100, 404, "Key not found")                                                        \
    X(COMPARE_FAILED, 101, 412, "Compare failed")                                                  \
    X(NOT_FILE, 102, 403, "Not a file")                                                            \
    X(NOT_DIR, 104, 400, "Not a directory")                                                        \
    X(EXISTS, 105, 412, "Key already exists")                                                      \
    X(ROOT_READ_ONLY, 107, 400, "Root is read only")                                               \
    X(NOT_EMPTY, 108, 403, "Directory not empty")                                                  \
    X(UNAUTHORIZED, 110, 401, "The request requires user authentication")                          \
    X(PREV_VALUE_REQUIRED, 201, 400, "PrevValue is Required in POST form")                         \
    X(TTL_NAN, 202, 400, "The given TTL in POST form is not a number")                             \
    X(INDEX_NAN, 203, 400, "The given index in POST form is not a number")                         \
    X(INVALID_FIELD, 209, 400, "Invalid field")                                                    \
    X(INVALID_FORM, 210, 400, "Invalid POST form")                                                 \
    X(REFRESH_VALUE, 211, 400, "Value provided on refresh")                                        \
    X(REFRESH_TTL, 212, 400, "A TTL must be provided on refresh")                                  \
    X(INTERNAL, 300, 500, "Raft Internal Error")                                                   \
    X(NO_SPACE, 300, 507, "Raft Internal Error") /* with 500, etcdctl reports a lost leader */     \
    X(NO_REPLY, 300, 409, "Raft Internal Error") /* after 5xx, Go's client repeats the write */    \
    X(INDEX_CLEARED, 401, 400, "The event in requested index is outdated and cleared")

enum v2_error {
    V2_OK,
#define X(name, code, status, message) V2_##name,
    V2_ERRORS(X)
#undef X
};

/* Markers contain these numbers. */
enum v2_action {
    V2_GET,
    V2_SET,
    V2_CREATE,
    V2_UPDATE,
    V2_SWAP,
    V2_DELETE,
    V2_COMPARE_DELETE,
    V2_EXPIRE,
    V2_ACTIONS
};

struct v2_marker {
    enum v2_action action;
    bool is_silent;    /* no event: a refresh, or a parent that was made on the way */
    int64_t created;   /* 0: the revision of the marker */
    uint64_t end_ms;   /* since 1970; 0: no TTL */
    struct bytes path; /* V2_CAUSE: the deleted directory; empty for a file */
};

enum v2_kind { V2_ABSENT, V2_FILE, V2_DIR };

struct v2_node {
    enum v2_kind kind;
    struct bytes path, value;  /* borrowed */
    struct buf *shared;        /* as in struct kv */
    int64_t created, modified; /* 0 for a directory without a marker */
    int64_t lease;
    uint64_t end_ms;
};

struct v2_event {
    enum v2_action action;
    struct v2_node node, prev;
};

static inline bool v2_action_deletes(enum v2_action action)
{
    return action >= V2_DELETE;
}

/* ---- paths ---- */

/* Whether a request can name this key. v2 does not show other keys. */
bool v2_is_path(struct bytes key);
/* Empty for the root and its children. */
struct bytes v2_parent(struct bytes path);
/* The child of `parent` on the way to the path, which must be longer. */
struct bytes v2_next_parent(struct bytes path, struct bytes parent);
/* The hash of a path is made name by name, so all parents of a path cost as much as the path. */
struct v2_path_hash {
    size_t len; /* of the beginning that it covers */
    uint64_t value;
};
/* h is {0}, or has been used for a parent of the path. */
uint64_t v2_hash_path(struct v2_path_hash *h, struct bytes path);
/* Whether a name behind the first `from` bytes begins with an underscore. */
bool v2_is_hidden(struct bytes path, size_t from);

/* ---- keys and markers; arenas must have no limit ---- */

struct bytes v2_key(struct arena *arena, const char *before, struct bytes path, const char *after);
struct bytes v2_due_key(struct arena *arena, uint64_t end_ms, struct bytes path);
/* All keys that begin with the space, the path and a slash. space: "", V2_FILES or V2_DIRS. */
struct range_request v2_below(struct arena *arena, const char *space, struct bytes path);

struct bytes v2_marker_encode(struct arena *arena, const struct v2_marker *m);
/* Wrong bytes give the marker of a plain set. */
struct v2_marker v2_marker_decode(struct bytes value);
/* Both kvs may be NULL. */
struct v2_node v2_file(const struct kv *key, const struct kv *marker);
struct v2_node v2_dir(struct bytes path, const struct kv *marker);
/* Adds the facts of a marker to a file, unless the marker is outdated. */
void v2_file_mark(struct v2_node *file, const struct kv *marker);

/* ---- JSON, byte for byte as Go writes it ---- */

/* A comma, unless a list or an object has just begun. */
void v2_json_comma(struct strbuf *out);
void v2_json_time(struct strbuf *out, uint64_t wall_ms);
/* A node before and after the place of its children. A value with long JSON, or its rest, goes to
 * `before` with all of `out` in front of it, and is escaped as the client reads. */
void v2_json_open(struct segq *before, struct strbuf *out, const struct v2_node *n, bool with_value,
    uint64_t now_ms);
void v2_json_close(struct strbuf *out, const struct v2_node *n);
void v2_json_event(struct segq *to, const struct v2_event *e, uint64_t now_ms);
/* Returns the HTTP status. */
int v2_json_error(struct strbuf *out, enum v2_error error, struct bytes cause, int64_t index);

#endif
