/* Asks a member for the table of members. The asking machine is no member yet and has no running
 * loop, so this uses a loop of its own: connect, send the question, collect the answer until the
 * connection ends. */
#include "peer.h"

#include <errno.h>

#include "peer_conn.h"
#include "peer_hello.h"
#include "peer_internal.h"

/* room for 32 members with all URLs and names, and the removed ids */
enum { ANSWER_BYTES_MAX = 2 << 20 };

/* ---- the answer ---- */

int peer_fetch_parse(struct bytes b, struct strbuf *ret, struct err *reterr)
{
    _cleanup_(peer_hello_reader_deinit) struct peer_hello_reader r;
    size_t used;

    peer_hello_reader_init(&r, false);
    r.room = ANSWER_BYTES_MAX;
    if (peer_hello_feed(&r, b, &used) == PEER_HELLO_MORE) {
        (void)peer_hello_feed(&r, BYTES_LITERAL(""), &used); /* the end of the connection */
    }
    if (!r.done) {
        return err_set(reterr, DECREE_EBAD_REQUEST, "its answer is no HTTP, or incomplete");
    }
    if (r.status == PEER_STATUS_JOINING) {
        return err_set(reterr, DECREE_EBAD_REQUEST, "it has not joined the cluster itself yet");
    }
    if (r.status == PEER_STATUS_CERTIFICATE) {
        return err_set(reterr, DECREE_EBAD_REQUEST,
            "it knows no member with this certificate: add this member first (decree member add), "
            "at a host for which the certificate is valid");
    }
    if (r.status != 200) {
        return err_set(reterr, DECREE_EBAD_REQUEST,
            "it answered with HTTP status %u: is this the port for other members?", r.status);
    }
    strbuf_append_bytes(ret, strbuf_bytes(&r.body));
    return 0;
}

/* ---- the exchange ---- */

struct fetch {
    struct peer_conn *conn;
    struct peer_conn_count count;
    struct strbuf request, answer;
    char *why; /* owned; reason for the end of the connection */
};

static void fetch_on_open(void *data)
{
    struct fetch *f = data;

    peer_conn_write_bytes(f->conn, strbuf_bytes(&f->request));
}

static void fetch_on_bytes(void *data, struct bytes b)
{
    struct fetch *f = data;

    strbuf_append_bytes(&f->answer, b);
    if (f->answer.len > ANSWER_BYTES_MAX) {
        peer_conn_close(f->conn);
    }
}

static void fetch_on_down(void *data, const char *why)
{
    ((struct fetch *)data)->why = xstrdup(why);
}

int peer_fetch_members(struct peer_host at, const struct peer_tls *tls, unsigned timeout_ms,
    struct strbuf *ret, struct err *reterr)
{
    static const struct peer_conn_ops ops = {
        .open = fetch_on_open, .bytes = fetch_on_bytes, .down = fetch_on_down};
    struct fetch f = {0};
    uv_loop_t loop;
    int err = uv_loop_init(&loop);

    if (err < 0) {
        return err_set(reterr, err, "%s", uv_strerror(err));
    }
    peer_hello_ask_members(at.host, at.port, &f.request);
    f.conn = peer_conn_dial(&loop, at, tls, &f.count, &ops, &f);
    peer_conn_deadline(f.conn, timeout_ms, PEER_SILENT_TEXT);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    err = uv_loop_close(&loop);
    decree_assert(err == 0);
    err = f.answer.len == 0 ? err_set(reterr, -ENOTCONN, "%s", f.why)
                            : peer_fetch_parse(strbuf_bytes(&f.answer), ret, reterr);
    free(f.why);
    strbuf_deinit(&f.request);
    strbuf_deinit(&f.answer);
    return err;
}
