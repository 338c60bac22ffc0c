/* TLS for every socket of Decree: clients, members, metrics. A single factory makes all contexts,
 * so no socket has rules of its own.
 *
 * A session works on memory. Its owner moves the bytes between socket and session, so a handshake
 * never waits for the network. Sessions are never resumed: each connection proves its certificate,
 * and is checked against the present list of revoked certificates. */
#ifndef DECREE_BASE_TLS_H
#define DECREE_BASE_TLS_H

#include "buf.h"
#include "digest.h"
#include "err.h"

struct tls_context;
struct tls_session;

enum { TLS_FIRST_BYTE = 22 /* of a TLS client, and never of an HTTP client */ };

enum tls_version { TLS_1_2, TLS_1_3 };

struct tls_options {
    /* PEM files. The chain of the own certificate, and its key; a client may have neither. */
    const char *cert_file, *key_file;
    /* The CAs that sign the certificates of the other side; may hold several. NULL: a server asks
     * for no certificate, a client trusts the CAs of the host. */
    const char *ca_file;
    /* Revoked certificates of all CAs in ca_file; NULL: none. A CA without a list has revoked
     * nothing. An expired list refuses every certificate of its CA. */
    const char *crl_file;
    /* The other side's own certificate may have expired: the caller checks its key. */
    bool ignores_expiry;
    /* For servers: host names with commas between them. A client's certificate must be valid for
     * one of them. NULL: each certificate of these CAs will do. */
    const char *client_names;
    const char *ciphers; /* OpenSSL's names for TLS 1.2, separated by colons; NULL: its defaults */
    enum tls_version version_min;
    /* A server also accepts clients without a certificate. A client without ca_file accepts any
     * server: the connection is encrypted, and proves nothing. */
    bool is_proof_optional;
};

/* Reads all files. Returns 0, or a negative code with a text that names the file. The strings are
 * copied. */
int tls_context_new_server(
    const struct tls_options *o, struct tls_context **ret, struct err *reterr);
int tls_context_new_client(
    const struct tls_options *o, struct tls_context **ret, struct err *reterr);
/* NULL is accepted; returns NULL. Sessions keep what they need. */
struct tls_context *tls_context_free(struct tls_context *c);

/* Reads the files again if one of them has changed, all together. That takes milliseconds, so a
 * worker thread may do it while sessions begin. A broken file is an error with a text, once for
 * each change. */
int tls_context_read_changes(struct tls_context *c, struct err *reterr);
/* Afterwards: new sessions use what was read; ask tls_session_recheck about the others. Returns
 * false if there is nothing new. */
bool tls_context_switch(struct tls_context *c);

/* Seconds until the context's own certificate expires. UINT64_MAX without a certificate. */
uint64_t tls_context_expires_s(const struct tls_context *c);

/* A client's session checks that the certificate of the server is valid for `name`, a host name or
 * an IP address; "" leaves the check to the caller. name is NULL for a server's session. */
struct tls_session *tls_session_new(const struct tls_context *c, const char *name);
/* NULL is accepted; returns NULL. */
struct tls_session *tls_session_free(struct tls_session *s);

/* Takes bytes from the socket, and appends the plain bytes in them to ret_plain. Returns 0, -EPIPE
 * when the other side has ended the session, or -EPROTO with a text; the session is over then, and
 * tls_session_take still has an alert for the other side. */
int tls_session_feed(
    struct tls_session *s, struct bytes received, struct strbuf *ret_plain, struct err *reterr);
/* The other side has ended the session, since it does not know the CA of this side. */
bool tls_session_is_distrusted(const struct tls_session *s);
/* Frees OpenSSL's memory for this thread. For a worker, after each job. */
void tls_leave_thread(void);
/* Encrypts plain bytes. Only when the session is ready. */
void tls_session_write(struct tls_session *s, struct bytes plain);
/* A write has failed, or the other side has gone too far: close the connection. */
bool tls_session_is_broken(const struct tls_session *s);
/* Appends the bytes for the socket. Ask after each feed and write; a client also at the beginning.
 */
void tls_session_take(struct tls_session *s, struct strbuf *out);
/* Tells the other side that no more bytes follow. */
void tls_session_end(struct tls_session *s);

/* The handshake is complete. */
bool tls_session_is_ready(const struct tls_session *s);
/* The common name of the other side's verified certificate. The caller's; NULL: no certificate. */
char *tls_session_peer_name(const struct tls_session *s);
/* Whether the other side's verified certificate is valid for this host name. */
bool tls_session_peer_is(const struct tls_session *s, const char *host);
/* The digests of two keys: in the other side's verified certificate, and of the CA at the end of
 * its chain. Only if there is a certificate. */
struct digest tls_session_peer_key(const struct tls_session *s);
struct digest tls_session_ca_key(const struct tls_session *s);
/* An estimate of the memory for the CAs that the other side has sent with its certificate. */
size_t tls_session_chain_bytes(const struct tls_session *s);
/* Seconds until the other side's certificate expires. UINT64_MAX without a certificate. */
uint64_t tls_session_expires_s(const struct tls_session *s);
/* Whether the other side's certificate is still valid: not expired, not revoked in the present
 * files of the context. True without a certificate. */
bool tls_session_recheck(const struct tls_session *s, const struct tls_context *c);

#endif
