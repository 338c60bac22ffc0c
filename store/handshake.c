#include "handshake.h"

struct handshake_step *handshake_step_new(struct tls_session *session, struct bytes received)
{
    struct handshake_step *step = xmalloc(sizeof(*step));

    *step = (struct handshake_step){.session_ = session};
    strbuf_append_bytes(&step->received_, received);
    return step;
}

static void shake_in_thread(uv_work_t *work)
{
    struct handshake_step *step = container_of(work, struct handshake_step, work_);

    step->status =
        tls_session_feed(step->session_, strbuf_bytes(&step->received_), &step->plain, &step->err);
    tls_leave_thread();
}

static void on_shaken(uv_work_t *work, int status _unused_)
{
    struct handshake_step *step = container_of(work, struct handshake_step, work_);

    step->done_(step, step->data_);
}

void handshake_step_start(struct handshake_step *step, uv_loop_t *loop,
    void (*done)(struct handshake_step *step, void *data), void *data)
{
    step->done_ = done;
    step->data_ = data;
    (void)uv_queue_work(loop, &step->work_, shake_in_thread, on_shaken);
}

struct handshake_step *handshake_step_free(struct handshake_step *step)
{
    if (step != NULL) {
        strbuf_wipe(&step->plain); /* a request with a password may follow the handshake */
        strbuf_deinit(&step->plain);
        strbuf_deinit(&step->received_);
        err_clear(&step->err);
        free(step);
    }
    return NULL;
}
