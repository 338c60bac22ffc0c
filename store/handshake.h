/* A step of a TLS handshake, in libuv's thread pool. OpenSSL cannot pause, and a stranger decides
 * how long a step takes: a millisecond for a signature, tens of them for a chain of certificates.
 *
 * The ports for clients run one step at a time, and so do the ports for members. So strangers keep
 * at most two threads busy. Addresses take turns. */
#ifndef DECREE_STORE_HANDSHAKE_H
#define DECREE_STORE_HANDSHAKE_H

#include <uv.h>

#include "tls.h"

struct handshake_step {
    /* The results of tls_session_feed. */
    int status;
    struct strbuf plain;
    struct err err;

    struct tls_session *session_;
    struct strbuf received_;
    void (*done_)(struct handshake_step *step, void *data);
    void *data_;
    uv_work_t work_;
};

/* Copies the bytes. The step borrows the session: nobody may use or free it before `done`. */
struct handshake_step *handshake_step_new(struct tls_session *session, struct bytes received);
/* Feeds the bytes to the session in another thread. Then calls `done`. */
void handshake_step_start(struct handshake_step *step, uv_loop_t *loop,
    void (*done)(struct handshake_step *step, void *data), void *data);
/* Before its start, or from `done` on. NULL is accepted; returns NULL. */
struct handshake_step *handshake_step_free(struct handshake_step *step);

#endif
