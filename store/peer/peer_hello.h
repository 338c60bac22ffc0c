/* The HTTP/1.1 upgrade at the beginning of a link:
 *
 *     GET /raft/decree HTTP/1.1            HTTP/1.1 101 Switching Protocols
 *     Host: …                              Connection: Upgrade
 *     Connection: Upgrade                  Upgrade: decree
 *     Upgrade: decree                      Decree-Version: 0.9.0
 *     Decree-Protocol: 1                   Decree-Incarnation: …
 *     Decree-Version: 0.9.0                Decree-Urls: …   (optional: URLs of this member)
 *     Decree-Cluster: 16 hex digits        (or another status, with the reason as text)
 *     Decree-From: …
 *     Decree-To: …
 *     Decree-Incarnation: …
 *     Decree-Channel: messages | snapshot
 *     Decree-Urls: …                       (optional: URLs of the dialling member)
 *     Decree-To-Incarnation: …             (optional: the incarnation of the dialled member)
 *
 * A final refusal proves its source: it repeats the cluster and both members (From is the refusing
 * member), and names the last entry in its log:
 *
 *                                          HTTP/1.1 410 Refused
 *                                          Decree-Cluster: …, Decree-From: …, Decree-To: …
 *                                          Decree-Log-Term: …, Decree-Log-Index: …
 *
 * The same port answers a machine that wants to join:
 *
 *     GET /members HTTP/1.1                HTTP/1.1 200 OK, with the table of members as its body
 */
#ifndef DECREE_STORE_PEER_PEER_HELLO_H
#define DECREE_STORE_PEER_PEER_HELLO_H

#include "buf.h"
#include "h1_body.h"

enum { PEER_PROTOCOL = 1 };
enum peer_channel { PEER_MESSAGES, PEER_SNAPSHOT, PEER_CHANNEL_END };

struct peer_hello {
    unsigned protocol;
    uint64_t cluster_id, from, to;
    uint64_t incarnation; /* of the sender's data directory */
    enum peer_channel channel;
    const char *urls;             /* comma-separated, "" = not stated */
    uint64_t to_incarnation;      /* as the sender knows it; 0 = unknown */
    uint64_t log_term, log_index; /* only in a final refusal */
};

void peer_hello_request(const struct peer_hello *h, const char *host, uint16_t port,
    const char *version, struct strbuf *out);
/* urls: comma-separated, NULL or "" = not stated. */
void peer_hello_accept(
    const char *version, uint64_t incarnation, const char *urls, struct strbuf *out);
/* `status` is an HTTP status. `text` is a line for the log of the dialling member. `proof` has the
 * fields of a final refusal, NULL: the refusal is not final. */
void peer_hello_refuse(
    int status, const char *text, const struct peer_hello *proof, struct strbuf *out);
void peer_hello_ask_members(const char *host, uint16_t port, struct strbuf *out);
void peer_hello_members(struct bytes table, struct strbuf *out);

/* Reads a request or a response from untrusted bytes, at most PEER_HELLO_BYTES_MAX. */
enum { PEER_HELLO_BYTES_MAX = 8192 };

struct peer_hello_reader {
    size_t room; /* for further bytes; may be raised before the first feed */
    bool is_request, is_get, upgrades, done;
    int status; /* of a response */
    struct strbuf raw, url, body, urls;
    size_t at; /* bytes of `raw` that are read; 0 until the head is complete */
    struct h1_body framing;
    struct peer_hello hello; /* its urls point into `urls` */
    unsigned seen;           /* a bit for each enum field */
};
void peer_hello_reader_init(struct peer_hello_reader *r, bool request);
void peer_hello_reader_deinit(struct peer_hello_reader *r);

enum { PEER_HELLO_MORE = 0, PEER_HELLO_DONE = 1 };
/* Reads b. Returns DONE at the end of the message: the first *ret_used bytes of b belong to it, and
 * frames follow. Returns DECREE_EBAD_REQUEST for invalid HTTP and for a message of more than
 * PEER_HELLO_BYTES_MAX. */
int peer_hello_feed(struct peer_hello_reader *r, struct bytes b, size_t *ret_used);

/* Returns whether a complete request asks for the table of members. */
bool peer_hello_is_question(const struct peer_hello_reader *r);
/* Checks a complete request. Returns 0, or the HTTP status and the text of the refusal. */
int peer_hello_check(const struct peer_hello_reader *r, const char **ret_text);
/* Checks a complete response. Returns 101, or another status and its text, made printable; the
 * caller frees the text. */
int peer_hello_status(struct peer_hello_reader *r, char **ret_text);
/* Does a complete refusal prove that member `from` of this cluster refuses member `to`? */
bool peer_hello_is_proven(
    const struct peer_hello_reader *r, uint64_t cluster_id, uint64_t from, uint64_t to);

#endif
