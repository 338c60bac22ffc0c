/* The way of a client's bytes into nghttp2.
 *
 * At some frames nghttp2 visits all streams, and cannot pause. With many streams, the session is
 * therefore lent to a worker thread for the byte at which this happens (h2_scan.h):
 *
 *     in the loop --such a byte--> lent: input and responses wait
 *          ^-------- the worker is done --'
 */
#include <errno.h>

#include "h2_impl.h"

/* A call of the transport during a loan. */
struct put_off {
    void (*call)(struct exchange *ex);
    int32_t stream_id;
};

struct loan {
    uint8_t byte;
    bool was_draining;
    ssize_t result; /* of nghttp2 */
    struct put_off *calls;
    size_t n_calls;
};

bool h2_is_put_off(struct exchange *ex, void (*call)(struct exchange *ex))
{
    struct loan *l = ex->conn->h2 != NULL ? ex->conn->h2->loan : NULL;

    if (l != NULL) {
        l->calls = xgrow_list(l->calls, l->n_calls, sizeof(*l->calls));
        l->calls[l->n_calls++] = (struct put_off){call, ex->stream_id};
    }
    return ex->conn->h2 == NULL || l != NULL;
}

/* n: the result of nghttp2_session_mem_recv. */
static int check_received(struct h2 *h, ssize_t n)
{
    if (n < 0 && !h->flooded) {
        log_info("closes a connection: broken HTTP/2: %s peer=%s", nghttp2_strerror((int)n),
            h->conn->peer);
    }
    return n < 0 || h->flooded ? -EPROTO : 0;
}

static void receive_in_worker(uv_work_t *work)
{
    struct h2 *h = container_of(work, struct h2, work);

    h->loan->result = nghttp2_session_mem_recv(h->session, &h->loan->byte, 1);
}

static void take_back(struct h2 *h, const struct loan *l)
{
    if (h->opened != 0) {
        h2_begin_exchange(h, h->opened);
    } else if (h2_scan_type(&h->scan) == NGHTTP2_HEADERS) {
        (void)h2_glitch(h); /* sets h->flooded */
    }
    for (size_t i = 0; i < l->n_calls; i++) {
        l->calls[i].call(h2_exchange_of(h, l->calls[i].stream_id)); /* no stream ends in a loan */
    }
    if (h->draining && !l->was_draining) {
        h2_say_goodbye(h);
    }
    if (check_received(h, l->result) < 0) {
        conn_finish(h->conn);
    }
    conn_mark_dirty(h->conn); /* conn_flush calls h2_serve */
}

static void on_loan_over(uv_work_t *work, int status _unused_)
{
    struct h2 *h = container_of(work, struct h2, work);
    struct loan *l = TAKE_PTR(h->loan);
    struct api *api = h->api;

    h2_memory_take_back(&h->memory);
    if (h->conn != NULL) {
        take_back(h, l);
    } else {
        h2_free(h);
    }
    free(l->calls);
    free(l);
    api_handle_closed(api); /* may free the server */
}

/* The byte is the last that h->scan has seen. */
static int lend(struct h2 *h, uint8_t byte)
{
    if (h2_scan_is_at_head(&h->scan) && h2_count_frame(h, h2_scan_type(&h->scan), 0) < 0) {
        return -EPROTO; /* on_begin_frame cannot count in the worker */
    }
    h->loan = xmemdup(&(struct loan){.byte = byte, .was_draining = h->draining}, sizeof(*h->loan));
    h->opened = 0;
    h2_start_work(h, receive_in_worker, on_loan_over);
    return 0;
}

static int feed(struct h2 *h, struct bytes b)
{
    size_t len = b.len;
    int rc = 0;

    while (rc == 0 && b.len > 0 && h2_wants_input(h)) {
        bool is_costly;
        size_t n = h2_scan(&h->scan, b, h->n_streams, &is_costly);

        rc = check_received(h, nghttp2_session_mem_recv(h->session, b.data, n - is_costly));
        rc = rc == 0 && is_costly ? lend(h, b.data[n - 1]) : rc;
        b = bytes_skip(b, n);
    }
    if (rc == 0) {
        strbuf_append_bytes(&h->input, b);
    }
    /* Each new frame gets the full time: all reads of an upload may end within frames. */
    if (h2_is_in_frame(h) && h->scan.at <= len - b.len && h->conn->state == CONN_H2) {
        conn_renew_deadline(h->conn);
    }
    conn_mark_dirty(h->conn);
    return rc;
}

int h2_feed(struct h2 *h, struct bytes b)
{
    h->sweeps = 0;
    return feed(h, b);
}

bool h2_wants_input(const struct h2 *h)
{
    return h->loan == NULL && h->input.len == 0;
}

void h2_serve(struct h2 *h)
{
    struct strbuf input = h->input;

    if (h->loan != NULL || input.len == 0) {
        return;
    }
    strbuf_init(&h->input);
    if (feed(h, strbuf_bytes(&input)) < 0) {
        conn_finish(h->conn);
    } else if (h->conn->state == CONN_H2) {
        conn_update_deadline(h->conn);
    }
    strbuf_wipe(&input); /* it may have a password */
    strbuf_deinit(&input);
}
