/* The limits of the HTTP server: how much memory, time and work a client can cost. They answer the
 * threats T8 to T15 in tests/faults.md. tests/integration/api/api_hostile.py and
 * api_budgets.py try them out. HTTP/2 figures without a reason are nghttp2's defaults. */
#ifndef DECREE_STORE_HTTP_LIMITS_H
#define DECREE_STORE_HTTP_LIMITS_H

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
    CONN_BYTES_LOW = 64 * 1024,    /* the same while clients hold half of WAITING_BYTES_MAX */
    COSTLY_READ_US = 200,          /* after a longer slice a connection counts as busy (conn.c) */
    SLICE_US = 500,                /* in which the requests of a connection begin (intake.h) */
    READ_BUFFER_BYTES = 64 * 1024, /* one buffer for all connections: the size of a read */
    READ_BUSY_BYTES = 8 * 1024,    /* the same, unless a large body is arriving */
    /* Requests that a connection may begin in a loop iteration. Each costs 10 to 20 microseconds
       until its reply, and requests of other connections wait for them. */
    REQUESTS_TURN_MAX = 200,
    REQUESTS_BUSY = 32, /* requests in one read; after it a connection reads only READ_BUSY_BYTES */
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
    STOP_QUIET_MS = 250,       /* a stop closes a connection without calls after this silence */
    STOP_HANDSHAKE_MS = 1000,  /* the same for a new connection: TLS needs round trips */
    STOP_SLICE_STREAMS = 2000, /* ended in an iteration */
    STOP_GRACE_MS = 5 * 1000,  /* for calls under way when the process stops */
    TCP_KEEPALIVE_S = 60,      /* finds clients which have disappeared */
    /* Bytes that wait in the kernel for a client's window. Without a limit the kernel takes 4 MiB
       for each connection, which no budget counts. Bytes in flight have no limit. */
    TCP_UNSENT_BYTES = 64 * 1024,

    /* ---- TLS ---- */
    HANDSHAKES_TURN_MS = 10,         /* of the worker; then other addresses go first */
    READ_TLS_BYTES = 16 * 1024,      /* up to 700 records */
    TLS_HANDSHAKE_BYTES = 40 * 1024, /* OpenSSL's memory for a session during the handshake */
    TLS_SESSION_BYTES = 24 * 1024,   /* and later, with a certificate */

    /* ---- HTTP/2 ---- */
    /* The number of streams has no limit, as in etcd: client libraries open a stream for each
       watch, and wait for ever if there is none left. */
    H2_STREAM_WINDOW = 64 * 1024, /* HTTP/2's default, for each stream */
    /* For one large body at a time. The default would allow 5 Mbit/s at a round trip of 100 ms. */
    H2_UPLOAD_WINDOW = 256 * 1024,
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
    H2_GLITCHES_DATA = 3,  /* for a DATA frame of ours: two WINDOW_UPDATEs and a PING answer it */
    H2_STREAMS_FEW = 1000, /* freed in one piece */
    H2_TABLE_BYTES = 64,   /* of a stream in nghttp2's tables, which never shrink */
    H2_STREAMS_PER_GLITCH = 1000, /* nghttp2 visits them all for a SETTINGS or GOAWAY frame */
    H2_SWEEPS_READ_MAX = 3,       /* such frames in a read, beyond H2_STREAMS_PER_GLITCH streams */
    HEADER_BYTES_MAX = 16 * 1024,
    HEADERS_MAX = 100,

    /* ---- requests ---- */
    /* Kept for reuse, about 6 KiB each: as many as a busy store answers in a turn. They are freed
     * from time to time, since idle memory should be small. */
    REQUESTS_POOLED_MAX = 1024,
    REQUESTS_POOLED_MS = 1000,
    /* Calls in the store, which connections share equally. The log has one order: a new call waits
       for all calls before it, about 10 microseconds each. */
    CALLS_TOTAL = 1024,
    CALLS_COMPANY_MS = 1000, /* after this time without company a connection counts as alone */
    /* Bytes of a connection's calls in the store: a quarter of what the store accepts. They keep
       the disk busy only as long as other connections can wait. */
    CALL_BYTES_CONN_MAX = 16 * 1024 * 1024,

    /* ---- replies ---- */
    WRITE_CHUNK_BYTES = 128 * 1024, /* taken from HTTP/2 before each write */
    /* Written to a connection in an iteration. The rest follows after the other connections. */
    WRITE_TURN_BYTES = 256 * 1024,
    H2_FRAME_WEIGHT = 1024, /* any frame takes as long as these bytes */

    WATCH_OUTPUT_HIGH = 256 * 1024, /* waiting on a stream: its watches get no more events */
    WATCH_OUTPUT_LOW = 64 * 1024,   /* they go on when no more than this is left */
};

#endif
