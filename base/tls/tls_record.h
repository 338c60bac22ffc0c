/* The records of an established TLS 1.3 session on a server (RFC 8446, section 5). No I/O.
 *
 * OpenSSL keeps 19 KB for each session, and cannot put an idle session aside. A member has two
 * sessions for each host of its fleet. After the handshake they need only their keys, as with TLS
 * in the kernel. Handshake, certificates, ciphers and key derivation remain OpenSSL's work.
 *
 * All sessions share their cipher contexts, so only a single thread may use this module. */
#ifndef DECREE_BASE_TLS_RECORD_H
#define DECREE_BASE_TLS_RECORD_H

#include "buf.h"
#include "err.h"

enum {
    TLS_SECRET_MAX = 48,               /* SHA-384 */
    TLS_RECORDS_PER_KEY_MAX = 1 << 24, /* for AES-GCM (section 5.5) */
    TLS_KEY_UPDATES_MAX = 16,          /* in a call of tls_records_feed: each derives three keys */
};

/* A direction of a session. */
struct tls_keys {
    uint8_t secret[TLS_SECRET_MAX], key[32], iv[12];
    uint64_t sequence; /* of the next record */
    bool is_closed;
};

struct tls_records {
    struct tls_suite *suite; /* static; NULL: not started */
    struct tls_keys in, out;
    struct strbuf partial; /* owned; the beginning of a received record */
    size_t n_received;     /* records */
    uint8_t update_bytes;  /* of a KeyUpdate that spans records */
    uint8_t n_updates;     /* in the present call of tls_records_feed */
    bool owes_update;      /* the client has asked for new keys */
};

/* r is zero but for in.secret and out.secret: the first application traffic secrets, which have not
 * protected any record. suite: its number at IANA. Returns false if the suite is not supported. */
bool tls_records_start(struct tls_records *r, unsigned suite);
/* Wipes the keys. Also for records that were not started. */
void tls_records_deinit(struct tls_records *r);

/* Appends the authentic plain bytes in `received` to ret_plain. Returns 0, -EPIPE when the client
 * has ended the session, or -EPROTO with a text; an alert is appended to `wire` then. */
int tls_records_feed(struct tls_records *r, struct bytes received, struct strbuf *ret_plain,
    struct strbuf *wire, struct err *reterr);
/* Appends records to `wire`. No effect after an error or after tls_records_end. */
void tls_records_write(struct tls_records *r, struct bytes plain, struct strbuf *wire);
/* Appends close_notify. */
void tls_records_end(struct tls_records *r, struct strbuf *wire);

#endif
