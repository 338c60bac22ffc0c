#include "saver.h"

#include <fcntl.h>

#include "file.h"
#include "log.h"

enum { HURRY_MS = 10 };

struct saver {
    uv_loop_t *loop;
    int state_fd; /* borrowed */
    const char *name;
    void (*encode)(void *data, struct strbuf *out);
    void *data;
    uv_timer_t timer;
    uv_work_t work;
    bool is_busy;        /* the worker has `bytes` and `err` */
    struct strbuf bytes; /* what is written */
    struct err err;
};

static void write_bytes(uv_work_t *work)
{
    struct saver *s = container_of(work, struct saver, work);

    (void)file_replace_at(
        s->state_fd, s->name, strbuf_bytes(&s->bytes), &file_attrs_private, &s->err);
}

static void on_written(uv_work_t *work, int status)
{
    struct saver *s = container_of(work, struct saver, work);

    decree_assert(status == 0); /* never canceled */
    s->is_busy = false;
    strbuf_deinit(&s->bytes); /* a site may have many megabytes */
    if (s->err.text != NULL) {
        log_warn("cannot save the known keys: %s", s->err.text);
        err_clear(&s->err);
    }
}

static void take_bytes(struct saver *s)
{
    s->encode(s->data, &s->bytes);
}

static void on_timer(uv_timer_t *timer)
{
    struct saver *s = timer->data;
    int rc;

    if (s->is_busy) {
        saver_hurry(s);
        return;
    }
    take_bytes(s);
    s->is_busy = true;
    rc = uv_queue_work(s->loop, &s->work, write_bytes, on_written);
    decree_assert(rc == 0);
}

struct saver *saver_new(uv_loop_t *loop, int state_fd, const char *name,
    void (*encode)(void *data, struct strbuf *out), void *data)
{
    struct saver *s = xcalloc(1, sizeof(*s));

    s->loop = loop;
    s->state_fd = state_fd;
    s->name = name;
    s->encode = encode;
    s->data = data;
    (void)uv_timer_init(loop, &s->timer);
    s->timer.data = s;
    return s;
}

void saver_wake(struct saver *s)
{
    if (!uv_is_active((uv_handle_t *)&s->timer)) {
        (void)uv_timer_start(&s->timer, on_timer, SAVER_COLLECT_MS, 0);
    }
}

void saver_hurry(struct saver *s)
{
    (void)uv_timer_start(&s->timer, on_timer, HURRY_MS, 0);
}

static void on_closed(uv_handle_t *handle)
{
    struct saver *s = handle->data;

    strbuf_deinit(&s->bytes);
    free(s);
}

struct saver *saver_free(struct saver *s)
{
    if (s != NULL) {
        (void)uv_timer_stop(&s->timer);
        while (s->is_busy) {
            (void)uv_run(s->loop, UV_RUN_ONCE);
        }
        take_bytes(s);
        write_bytes(&s->work);
        on_written(&s->work, 0);
        uv_close((uv_handle_t *)&s->timer, on_closed);
    }
    return NULL;
}

bool saver_restore(int state_fd, struct mirror *m)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_err_ struct err e = {0};
    int rc;

    if (faccessat(state_fd, SAVER_MIRROR, F_OK, 0) < 0) {
        return false; /* the first start */
    }
    rc = file_read_at(state_fd, SAVER_MIRROR, SAVER_BYTES_MAX, &saved, &e);
    if (rc == 0) {
        rc = mirror_restore(m, strbuf_bytes(&saved));
    }
    if (rc < 0) {
        log_warn("what was saved of the store cannot be used, waiting for the store itself: %s",
            e.text != NULL ? e.text : "it is damaged, or a newer version of Decree wrote it");
    }
    return rc > 0;
}
