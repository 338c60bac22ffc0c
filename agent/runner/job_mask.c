/* To build the mask, the agent must render each service with secrets. So a timer combines the
 * changes of all services into a single update, and the file is written only if it differs. */
#include "job_mask.h"

#include "state_queue.h"

/* The mask is also renewed at this interval, since no event says that an existing key has become
 * secret. */
enum { REFRESH_MS = 60 * 1000 };

static int remove_file(const struct state_dir *dir, const char *name)
{
    (void)unlinkat(dir->fd, name, 0);
    return 0;
}

/* An empty text removes the file. */
static void save(struct job_mask *m, struct bytes text)
{
    const uint64_t hash = bytes_hash(text) | 1;

    if (hash == m->saved_hash) {
        return;
    }
    m->saved_hash = hash;
    /* Remove the file first, so that a failed write cannot leave an outdated mask behind. */
    state_queue_call(m->dir, remove_file, STATE_JOB_MASK);
    if (text.len > 0) {
        state_queue_replace(m->dir, STATE_JOB_MASK, text);
    }
}

/* Builds and saves the mask. If the store has not answered, the last known prefixes of secret
 * keys are used. */
static void on_marks(struct marks_waiter *waiter)
{
    struct job_mask *m = container_of(waiter, struct job_mask, waiter);
    _cleanup_mask_ struct mask mask = {.marks = marks_known(m->marks)};
    _cleanup_strbuf_ struct strbuf packed = {0};

    m->fill(m, &mask);
    mask_pack(&mask, &packed);
    save(m, strbuf_bytes(&packed));
}

static void on_timer(uv_timer_t *timer)
{
    struct job_mask *m = container_of(timer, struct job_mask, timer);

    if (!m->is_needed(m)) {
        marks_cancel(&m->waiter);
        save(m, BYTES_LITERAL(""));
        return;
    }
    (void)uv_timer_start(timer, on_timer, REFRESH_MS, 0);
    if (m->waiter.done == NULL) {
        /* A running refresh will include this change too. */
        marks_refresh(m->marks, &m->waiter, on_marks);
    }
}

void job_mask_open(struct job_mask *m, uv_loop_t *loop)
{
    m->is_open = true;
    (void)uv_timer_init(loop, &m->timer);
}

void job_mask_wake(struct job_mask *m)
{
    if (m->is_open) {
        (void)uv_timer_start(&m->timer, on_timer, 0, 0);
    }
}

void job_mask_close(struct job_mask *m)
{
    if (m->is_open) {
        m->is_open = false;
        marks_cancel(&m->waiter);
        uv_close((uv_handle_t *)&m->timer, NULL);
    }
}
