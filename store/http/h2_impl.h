/* Shared by h2.c and h2_loan.c. */
#ifndef DECREE_STORE_API_H2_IMPL_H
#define DECREE_STORE_API_H2_IMPL_H

#include "api_impl.h"
#include "h2.h"
#include "h2_scan.h"

struct h2 {
    struct conn *conn;
    nghttp2_session *session; /* owned */
    bool established, draining;
    bool flooded;            /* the bucket was empty: the session ends */
    struct list throttled;   /* exchange.throttled: no window updates; the oldest first */
    struct exchange *upload; /* the stream which may send nevertheless */
    double glitches;         /* tokens in the bucket for useless frames */
    uint64_t glitches_ms;
    size_t n_streams, n_streams_peak;
    unsigned sweeps;       /* in the last read: on_sweep */
    struct list measuring; /* exchange.measuring: the length of their output is not known yet */
    bool is_over;          /* a GOAWAY with an error is in the connection's output */
    struct h2_scan scan;
    struct strbuf input; /* received, and not yet given to nghttp2 */
    struct loan *loan;   /* owned; NULL: the loop has the session */
    int32_t opened;      /* the stream that the byte of the loan has opened; 0: none */
    struct h2_memory memory;
    struct api *api; /* the connection may end during a loan, and conn is NULL then */
    uv_work_t work;  /* of a loan, or of the session's end */
};

/* NULL: the stream is refused, or has ended. */
static inline struct exchange *h2_exchange_of(struct h2 *h, int32_t stream_id)
{
    return nghttp2_session_get_stream_user_data(h->session, stream_id);
}

/* ---- h2.c ---- */

void h2_begin_exchange(struct h2 *h, int32_t stream_id);
/* Take tokens for a frame, or for a useless frame. Negative: the session ends. */
int h2_count_frame(struct h2 *h, uint8_t type, int32_t stream_id);
int h2_glitch(struct h2 *h);
/* Submits a GOAWAY without an error. */
void h2_say_goodbye(struct h2 *h);
/* Gives the session to a worker. `done` must call h2_memory_take_back and api_handle_closed. */
void h2_start_work(struct h2 *h, uv_work_cb run, uv_after_work_cb done);

/* ---- h2_loan.c ---- */

/* True if a call of the transport has nothing to do now: the session is gone, or it is lent and the
 * call is repeated after the loan. */
bool h2_is_put_off(struct exchange *ex, void (*call)(struct exchange *ex));

#endif
