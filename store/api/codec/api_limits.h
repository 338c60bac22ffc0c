/* The limits of messages, snapshots and watches. http_limits.h has the limits of connections. */
#ifndef DECREE_STORE_API_CODEC_API_LIMITS_H
#define DECREE_STORE_API_CODEC_API_LIMITS_H

#include "http_limits.h"
#include "request.h"

enum {
    /* ---- requests ---- */
    /* As etcd's gRPC layer: the largest entry and some room for its envelope. */
    MESSAGE_BYTES_MAX = REQUEST_BYTES_MAX + 512 * 1024,
    JSON_BODY_BYTES_MAX = MESSAGE_BYTES_MAX / 3 * 4, /* base64 */
    SMALL_MESSAGE_BYTES_MAX = 64 * 1024, /* of methods which take no values, in either form */
    /* Pages which a connection has asked for and not read. They need no login. */
    PAGES_CONN_MAX = 32,
    PROTO_DEPTH_MAX = 16,     /* nested messages; protobuf-c recurses without a limit */
    PROTO_FIELDS_MAX = 16384, /* far above a txn with 3 x 128 operations and all their fields */
    JSON_DEPTH_MAX = 64,
    /* Elements and fields. jansson needs one or two milliseconds for so many. The largest txn has
       5,000. */
    JSON_VALUES_MAX = 6000,
    /* Beyond any of these a request is decoded beside the loop (decoder.h). Each takes about a
       third of a millisecond. Only a method that takes values may have so many fields. */
    LOOP_PROTO_FIELDS = 1000,
    LOOP_PROTO_BYTES = 512 * 1024,
    LOOP_JSON_VALUES = 1000,
    LOOP_JSON_BYTES = 32 * 1024,
    LOOP_FORM_BYTES = 128 * 1024,
    /* A txn that needs more than 8 times its size and these bytes counts as a waiting reply. */
    DECODE_BYTES_FREE = 128 * 1024,
    DECODE_BYTES_EXTRA = 4 * 1024 * 1024, /* memory for decoding, besides the message */
    DECODE_BYTES_PER_OP = 2048,           /* more for a raised --max-txn-ops: three lists */

    /* The same for a version with the most values: 100,000 puts and deletes. */
    VERSION_DECODE_BYTES_MAX = 128 * 1024 * 1024,

    /* ---- snapshots; an open snapshot keeps memory from being freed ---- */
    SNAPSHOT_BLOB_BYTES = 32 * 1024,   /* as in etcd */
    SNAPSHOT_STALL_MS = 30 * 1000,     /* for the client to read what is on its way: 2 KiB/s */
    SNAPSHOT_LAST_MS = 60 * 60 * 1000, /* for the complete snapshot: 2 GiB at 5 Mbit/s */

    /* ---- watches ---- */
    WATCH_KEY_BYTES = 256, /* of keys, in the budget of streams; longer keys count as waiting */
    WATCH_FRAGMENT_BYTES = MESSAGE_BYTES_MAX, /* a response with `fragment` is split here */
    PROGRESS_INTERVAL_MS = 10 * 60 * 1000,
    PROGRESS_INTERVAL_MIN_MS = 100,
};

#endif
