/* Only the agent writes STATE_PAUSE. A command on this host writes STATE_PAUSE_ORDER, and knows
 * from its removal that the order is in effect. */
#include "host_pause.h"

#include "clock.h"
#include "file.h"
#include "log.h"

enum {
    RECORD_BYTES_MAX = 16 * 1024,
    REST_MS = 50,   /* between two questions whether the host is at rest */
    LOOK_MS = 1000, /* at the wall clock, which may jump; and at the file without inotify */
};

static void step(uv_timer_t *timer);

static void step_after(struct host_pause *p, uint64_t ms)
{
    if (p->is_started) {
        (void)uv_timer_start(&p->timer, step, ms, 0);
    }
}

/* ---- orders ---- */

/* 0 stands for no end. */
static int64_t later_end_ms(int64_t a_ms, int64_t b_ms)
{
    return a_ms == 0 || b_ms == 0 ? 0 : MAX(a_ms, b_ms);
}

/* Returns whether the order is newer. */
static bool adopt(struct host_pause *p, struct bytes text)
{
    _cleanup_arena_ struct arena memory = {0};

    if (operator_hold_parse(&memory, text).since_ms <= p->order.since_ms) {
        return false;
    }
    const bool was_drained = p->order.is_set && p->order.drains;
    const int64_t drained_until_ms = p->order.until_ms;

    p->was_paused = p->order.is_set;
    arena_deinit(&p->memory);
    p->order = operator_hold_parse(&p->memory, text);
    p->order.is_set = operator_hold_is_active(&p->order, (int64_t)clock_wall_ms());
    /* A colleague's further pause must not let visitors in during the maintenance. */
    if (p->order.is_set && !p->order.drains && was_drained) {
        p->order.drains = true;
        p->order.until_ms = later_end_ms(p->order.until_ms, drained_until_ms);
    }
    p->is_pausing = p->order.is_set || p->is_started;
    return true;
}

static bool adopt_file(struct host_pause *p, const char *name)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    return file_read_at(p->dir->fd, name, RECORD_BYTES_MAX, &text, NULL) == 0 &&
        adopt(p, strbuf_bytes(&text));
}

static void log_order(const struct host_pause *p)
{
    _cleanup_free_ char *sentence = operator_hold_sentence(&p->order);

    if (p->order.is_set) {
        log_warn("changes no file and reloads nothing: this host is paused %s", sentence);
    } else {
        log_info("this host is no longer paused");
    }
}

static void keep_order(const struct host_pause *p)
{
    _cleanup_free_ char *text = operator_hold_format(&p->order);
    _cleanup_err_ struct err e = {0};

    log_order(p);
    if (file_replace_at(p->dir->fd, STATE_PAUSE, bytes_str(text), &file_attrs_private, &e) < 0) {
        log_error("the next start of the agent will not know of this: %s", e.text);
    }
}

void host_pause_offer(struct host_pause *p, const struct operator_hold *order)
{
    _cleanup_free_ char *text = operator_hold_format(order);

    if (p->dir != NULL && adopt(p, bytes_str(text))) {
        keep_order(p);
        p->on_change(p);
        step_after(p, 0);
    }
}

/* ---- steps ---- */

/* Returns whether the order is in effect, or refused. */
static bool settle(struct host_pause *p)
{
    const char *trouble = NULL;

    if (p->order.is_set && !p->is_at_rest(p)) {
        return false;
    }
    if (p->order.is_set && !p->order.drains) {
        return true;
    }
    const enum pause_drain drain = p->judge_drain(p, &trouble);

    if (drain == PAUSE_DRAIN_PENDING) {
        return false;
    }
    if (trouble == NULL || (drain == PAUSE_DRAIN_REFUSED && !p->order.drains)) {
        return true;
    }
    if (drain == PAUSE_DRAIN_REFUSED) {
        log_warn("does not drain this host: %s", trouble);
        p->order.drains = false;
        p->order.is_set = p->was_paused;
    }
    p->order.trouble = text_keep(&p->memory, trouble);
    keep_order(p);
    return true;
}

static void step(uv_timer_t *timer)
{
    struct host_pause *p = timer->data;

    if (adopt_file(p, STATE_PAUSE_ORDER)) {
        keep_order(p);
        p->on_change(p);
        step_after(p, 0); /* a newer order may have come meanwhile, and must not be removed */
        return;
    }
    if (p->order.is_set && !operator_hold_is_active(&p->order, (int64_t)clock_wall_ms())) {
        p->order.is_set = p->is_pausing = false;
        keep_order(p);
        p->on_change(p);
    }
    if (p->is_pausing && !settle(p)) {
        step_after(p, REST_MS);
        return;
    }
    if (p->is_pausing) {
        p->is_pausing = false;
        p->on_change(p);
    }
    (void)unlinkat(p->dir->fd, STATE_PAUSE_ORDER, 0);
    if (!p->is_watching || (p->order.is_set && p->order.until_ms != 0)) {
        step_after(p, LOOK_MS);
    }
}

static void on_file(
    uv_fs_event_t *watch, const char *name, int events _unused_, int status _unused_)
{
    if (name == NULL || strcmp(name, STATE_PAUSE_ORDER) == 0) {
        step_after(watch->data, 0);
    }
}

/* ---- life ---- */

void host_pause_load(struct host_pause *p)
{
    (void)adopt_file(p, STATE_PAUSE);
    p->was_paused = p->order.is_set;
    if (adopt_file(p, STATE_PAUSE_ORDER)) {
        keep_order(p);
    } else if (p->order.is_set) {
        log_order(p);
    }
}

void host_pause_start(struct host_pause *p, uv_loop_t *loop)
{
    (void)uv_timer_init(loop, &p->timer);
    (void)uv_fs_event_init(loop, &p->watch);
    p->timer.data = p->watch.data = p;
    p->is_watching = uv_fs_event_start(&p->watch, on_file, p->dir->path, 0) == 0;
    p->is_started = true;
    step_after(p, 0);
}

void host_pause_stop(struct host_pause *p)
{
    if (p->is_started) {
        p->is_started = false;
        uv_close((uv_handle_t *)&p->timer, NULL);
        uv_close((uv_handle_t *)&p->watch, NULL);
    }
}

void host_pause_deinit(struct host_pause *p)
{
    arena_deinit(&p->memory);
}
