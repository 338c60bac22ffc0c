/* All limits of the API server: how much memory, time and work a client can cost. They answer the
 * threats T8 to T15 in docs/FAULTS.md. tests/integration/api/api_hostile.py and api_budgets.py try
 * them out. HTTP/2 figures without a reason are nghttp2's defaults. */
#ifndef DECREE_STORE_API_LIMITS_H
#define DECREE_STORE_API_LIMITS_H

#include "request.h"

enum {
    /* ---- budgets (budget.h): beyond a limit the largest holder loses, not the newcomer ---- */
    CONNECTIONS_MAX = 10000, /* enough for 10,000 watchers, if the process may open so many files */
    /* Requests, replies and events which wait for their clients. From half of it on, connections
       which hold more than CONN_BYTES_LOW get nothing more. */
    WAITING_BYTES_MAX = 24 * 1024 * 1024,
    /* The single reply which may be larger. */
    LARGE_REPLY_BYTES_MAX = 512 * 1024 * 1024,
    /* After this time a read which finds no room takes it from the largest holder. */
    ROOM_WAIT_MS = 1000,
    PASSWORDS_MAX = 32,                         /* to hash: the last waits about a second */
    STREAM_BYTES_TOTAL_MAX = 512 * 1024 * 1024, /* for 100,000 watches on streams of their own */
    /* Besides its body and its watches: an exchange, and nghttp2's memory for the stream. */
    STREAM_OWN_BYTES = 1536,
    /* Requests of a connection which have lost, and whose errors the client does not read. */
    LOST_REQUESTS_MAX = 1000,

    /* ---- connections ---- */
    /* Beyond it, in replies, requests do not go to the store; in bodies, only the oldest stream may
       send more (HTTP/2 windows), so large bodies arrive one after the other; in events, watches
       get nothing more. */
    CONN_BYTES_HIGH = 4 * 1024 * 1024,
    CONN_BYTES_LOW = 64 * 1024, /* the same while clients hold half of WAITING_BYTES_MAX */
    /* For new connections and first requests in an iteration (conn_turns.h). A write needs about
       three iterations. */
    STEPS_TURN_US = 250,
    /* A read is costly if its bytes take longer than a few requests. Any number of connections may
       have such bytes at once. */
    COSTLY_READ_US = 60,
    SLICE_US = 500, /* in which the requests of a connection begin (intake.h) */
    COSTLY_READS_TURN_US = 500,
    READS_TURN_US = 1500,          /* for all reads, also the cheap ones */
    CHEAP_QUEUE_TURN_US = 750,     /* for queued connections with cheap reads */
    READ_BUFFER_BYTES = 64 * 1024, /* one buffer for all connections: the size of a read */
    READ_BUSY_BYTES = 8 * 1024,    /* the same, unless a large body is arriving */
    /* Requests that a connection may begin in a loop iteration. Each costs 10 to 20 microseconds
       until its reply, and requests of other connections wait for them. */
    REQUESTS_TURN_MAX = 200,
    /* Requests of all busy connections together in an iteration. Each gets an equal share, but not
       less than REQUESTS_TURN_MIN. Messages of other members and ticks therefore never wait long.
     */
    REQUESTS_TURN_TOTAL = 1000,
    REQUESTS_TURN_MIN = 16,
    REQUESTS_BUSY = 32, /* requests in one read; after it a connection reads only READ_BUSY_BYTES */
    PIECES_PER_REQUEST = 8, /* pieces of a body which take as long as a request */
    OPS_PER_REQUEST = 8,    /* operations of a txn which take as long */
    READ_TURN_BYTES = 256 * 1024,
    /* From accept, from the end of a TLS handshake, or from the first byte of a request, to the end
       of its headers. */
    HEADER_TIMEOUT_MS = 10 * 1000,
    /* From the headers of a unary request to its last byte, or from the first byte of a stream's
       message, of its HTTP/1.1 chunk or of an HTTP/2 frame to its last. */
    BODY_TIMEOUT_MS = 30 * 1000,
    IDLE_TIMEOUT_MS = 75 * 1000, /* HTTP/1.1 between two requests; common proxies wait as long */
    H2_IDLE_TIMEOUT_MS = 30 * 60 * 1000, /* clients of etcd keep a connection for hours */
    WRITE_STALL_MS = 60 * 1000, /* the client reads nothing of a reply, or of the connection */
    STREAM_STALL_MS = 10 * 60 * 1000, /* longer for streams: a client may work on an event */
    /* Less of a reply in WRITE_STALL_MS counts as nothing: 70 bytes in a second. */
    WRITE_STALL_BYTES = 4 * 1024,
    LINGER_MS = 1000, /* HTTP/2: how long a client may go on sending after it has the reply */
    /* How long a client may go on sending after the last response: 6 MB at 10 Mbit/s. */
    CLOSE_LINGER_MS = 5 * 1000,
    CLOSE_LINGER_BYTES = 16 * 1024 * 1024,
    STOP_QUIET_MS = 250,      /* a stop closes a connection without calls after this silence */
    STOP_HANDSHAKE_MS = 1000, /* the same for a new connection: TLS needs round trips */
    STOP_SLICE_STREAMS = 200, /* ended in an iteration */
    STOP_GRACE_MS = 5 * 1000, /* for calls under way when the process stops */
    TCP_KEEPALIVE_S = 60,     /* finds clients which have disappeared */
    /* Bytes that wait in the kernel for a client's window. Without a limit the kernel takes 4 MiB
       for each connection, which no budget counts. Bytes in flight have no limit. */
    TCP_UNSENT_BYTES = 64 * 1024,

    /* ---- TLS ---- */
    TLS_TURN_US = 300,       /* for checks of certificates in an iteration, after a reload */
    HANDSHAKES_TURN_MS = 10, /* of the worker; then other addresses go first */
    /* A record costs half a microsecond, also if it contains a single byte. In the connection's
       share of an iteration it counts as much as these bytes. */
    TLS_RECORD_WEIGHT = 512,
    READ_TLS_BYTES = 16 * 1024,      /* up to 700 records */
    TLS_HANDSHAKE_BYTES = 40 * 1024, /* OpenSSL's memory for a session during the handshake */
    TLS_SESSION_BYTES = 24 * 1024,   /* and later, with a certificate */

    /* ---- HTTP/2 ---- */
    /* The number of streams has no limit, as in etcd: client libraries open a stream for each
       watch, and wait for ever if there is none left. */
    H2_STREAM_WINDOW = 64 * 1024, /* HTTP/2's default, for each stream */
    H2_CONNECTION_WINDOW = 1024 * 1024,
    H2_OUTBOUND_ACKS_MAX = 1000,
    H2_SETTINGS_MAX = 32,
    H2_CONTINUATIONS_MAX = 8,
    /* Frames without a use for a request empty a bucket of this size, which refills slowly. The
       connection ends when the bucket is empty. */
    H2_GLITCHES_BURST = 1000,
    H2_GLITCHES_PER_S = 33,
    H2_RESET_SOON_MS = 1000,  /* the reset of an older request is free */
    H2_RESETS_PER_GLITCH = 4, /* clients may cancel 4,000 younger requests at once */
    H2_GLITCHES_DATA = 3, /* for a DATA frame of ours: two WINDOW_UPDATEs and a PING answer it */
    H2_STREAMS_FEW = 64,  /* freed in one piece */
    /* nghttp2 visits all streams of a connection at some frames, a microsecond for each at most. */
    H2_STREAMS_LOOP = 512, /* with more, a worker takes such frames */
    H2_TABLE_BYTES = 64,   /* of a stream in nghttp2's tables, which never shrink */
    H2_STREAMS_PER_GLITCH = 1000,
    H2_SWEEPS_READ_MAX = 3, /* such frames in a read, beyond H2_STREAMS_PER_GLITCH streams */
    HEADER_BYTES_MAX = 16 * 1024,
    HEADERS_MAX = 100,

    /* ---- requests ---- */
    /* Kept for reuse, about 6 KiB each: as many as a busy store answers in a turn. They are freed
     * from time to time, since idle memory should be small. */
    REQUESTS_POOLED_MAX = 1024,
    REQUESTS_POOLED_MS = 1000,
    /* As etcd's gRPC layer: the largest entry and some room for its envelope. */
    MESSAGE_BYTES_MAX = REQUEST_BYTES_MAX + 512 * 1024,
    JSON_BODY_BYTES_MAX = MESSAGE_BYTES_MAX / 3 * 4, /* base64 */
    SMALL_MESSAGE_BYTES_MAX = 64 * 1024, /* of methods which take no values, in either form */
    /* Calls in the store, which connections share equally. The log has one order: a new call waits
       for all calls before it, about 10 microseconds each. */
    CALLS_TOTAL = 1024,
    CALLS_COMPANY_MS = 1000, /* after this time without company a connection counts as alone */
    /* Bytes of a connection's calls in the store: a quarter of what the store accepts. They keep
       the disk busy only as long as other connections can wait. */
    CALL_BYTES_CONN_MAX = 16 * 1024 * 1024,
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

    /* ---- replies ---- */
    WRITE_CHUNK_BYTES = 128 * 1024, /* taken from HTTP/2 before each write */
    /* Written to one connection, and to all, in an iteration. The kernel copies a megabyte in a few
       hundred microseconds. The rest is written in the next iteration, after the other connections.
     */
    WRITE_TURN_BYTES = 256 * 1024,
    WRITE_TURN_BYTES_TOTAL = 768 * 1024,
    WRITES_TURN_US = 500, /* for all connections, whatever their bytes */
    /* Connections that get a turn however long it takes. A budget learns of a reply in its
       connection's turn, so turns must keep up with the large replies that the store makes. */
    WRITES_TURN_MIN = WRITE_TURN_BYTES_TOTAL / WRITE_TURN_BYTES,
    H2_FRAME_WEIGHT = 1024,   /* any frame takes as long as these bytes */
    WRITE_WEIGHT = 10 * 1024, /* a short write to a socket takes as long as these bytes */

    /* ---- snapshots; an open snapshot keeps memory from being freed ---- */
    SNAPSHOT_BLOB_BYTES = 32 * 1024,   /* as in etcd */
    SNAPSHOT_STALL_MS = 30 * 1000,     /* for the client to read what is on its way: 2 KiB/s */
    SNAPSHOT_LAST_MS = 60 * 60 * 1000, /* for the complete snapshot: 2 GiB at 5 Mbit/s */

    /* ---- watches ---- */
    SWEEP_TURN_US = 300,   /* for visits of many watches in an iteration */
    WATCH_KEY_BYTES = 256, /* of keys, in the budget of streams; longer keys count as waiting */
    WATCH_OUTPUT_HIGH = 256 * 1024, /* waiting on a stream: its watches get no more events */
    WATCH_OUTPUT_LOW = 64 * 1024,   /* they go on when no more than this is left */
    WATCH_FRAGMENT_BYTES = MESSAGE_BYTES_MAX, /* a response with `fragment` is split here */
    PROGRESS_INTERVAL_MS = 10 * 60 * 1000,
    PROGRESS_INTERVAL_MIN_MS = 100,
};

#endif
