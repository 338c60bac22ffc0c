/* The agent's unit may not reboot the host, so systemd runs the routine in a unit of its own. */
#include "reboot_link.h"

#include <fcntl.h>
#include <inttypes.h>

#include "clock.h"
#include "file.h"
#include "hook.h"
#include "log.h"
#include "state_queue.h"

constexpr uint64_t LOOK_MS = 1000;
constexpr uint64_t REVIVE_MS = 15 * 1000; /* between two starts of a routine that keeps dying */
constexpr uint64_t START_TIMEOUT_MS = 30 * 1000;

static void on_started(void *, const struct hook_result *result)
{
    _cleanup_strbuf_ struct strbuf why = {};

    if (!hook_ok(result)) {
        hook_describe(result, &why);
        log_error("cannot start the routine of a reboot: %s %s: %.*s", result->program,
            strbuf_cstr(&why), (int)result->output.len, (const char *)result->output.data);
    }
}

static void run(const struct reboot_link *l, const char *const *argv)
{
    (void)hook_start(l->timer.loop,
        &(struct hook_spec){.argv = argv, .timeout_ms = START_TIMEOUT_MS}, on_started, nullptr);
}

void reboot_link_offer(struct reboot_link *l, const char *group, int64_t since_ms)
{
    if (since_ms <= MAX(l->started_ms, l->state.status.order_ms)) {
        return;
    }
    _cleanup_free_ char *unit = xasprintf("--unit=decree-reboot-%" PRId64, since_ms);
    _cleanup_free_ char *order = xasprintf("--order=%s", group);

    l->started_ms = since_ms;
    log_info("has an order to reboot this host");
    run(l,
        (const char *const[]){"systemd-run", "--quiet", "--collect", unit,
            "--description=Reboot by the order of an operator", "decree", "reboot", order,
            nullptr});
}

static bool has_process(const struct reboot_link *l)
{
    _cleanup_close_ int fd =
        openat(l->dir->fd, STATE_REBOOT_LOCK, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    return fd >= 0 && fcntl(fd, F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
}

/* A killed routine would keep its locks, and perhaps its host out. In REBOOT_DOWN the shutdown has
 * killed it, and a start of the unit would count as the end of the boot. */
static void revive(struct reboot_link *l)
{
    const struct reboot_status *status = &l->state.status;

    if (!reboot_is_under_way(status) || status->phase == REBOOT_DOWN || has_process(l)) {
        l->revive_ms = clock_boot_ms() + LOOK_MS;
        return;
    }
    if (clock_boot_ms() >= l->revive_ms) {
        l->revive_ms = clock_boot_ms() + REVIVE_MS;
        run(l,
            (const char *const[]){"systemctl", "start", "--no-block", REBOOT_UNIT_DONE, nullptr});
    }
}

/* Returns whether the state has changed. */
static bool load(struct reboot_link *l)
{
    _cleanup_strbuf_ struct strbuf text = {};

    (void)file_read_at(l->dir->fd, STATE_REBOOT, REBOOT_RECORD_BYTES_MAX, &text, nullptr);
    const bool is_new = !bytes_eq(strbuf_bytes(&text), strbuf_bytes(&l->text));

    if (is_new) {
        strbuf_clear(&l->text);
        strbuf_append_bytes(&l->text, strbuf_bytes(&text));
        arena_deinit(&l->memory);
        l->state = reboot_state_parse(&l->memory, strbuf_bytes(&text));
    }
    return is_new;
}

static void look(uv_timer_t *timer)
{
    struct reboot_link *l = timer->data;

    if (load(l)) {
        l->on_news(l);
    }
    revive(l);
    if (!l->is_watching || reboot_is_under_way(&l->state.status)) {
        (void)uv_timer_start(timer, look, LOOK_MS, 0);
    }
}

static void on_file(uv_fs_event_t *watch, const char *name, int, int)
{
    struct reboot_link *l = watch->data;

    if (name == nullptr || strcmp(name, STATE_REBOOT) == 0) {
        (void)uv_timer_start(&l->timer, look, 0, 0);
    }
}

void reboot_link_answer(struct reboot_link *l, struct reboot_answer answer)
{
    answer.step = l->state.step;
    _cleanup_free_ char *text = reboot_answer_format(&answer);

    if (l->answer == nullptr || strcmp(l->answer, text) != 0) {
        state_queue_replace(l->dir, STATE_REBOOT_ANSWER, bytes_str(text));
        free(l->answer);
        l->answer = TAKE_PTR(text);
    }
}

void reboot_link_start(struct reboot_link *l, uv_loop_t *loop)
{
    (void)uv_timer_init(loop, &l->timer);
    (void)uv_fs_event_init(loop, &l->watch);
    l->timer.data = l->watch.data = l;
    l->is_watching = uv_fs_event_start(&l->watch, on_file, l->dir->path, 0) == 0;
    l->revive_ms = clock_boot_ms() + LOOK_MS;
    (void)load(l);
    (void)uv_timer_start(&l->timer, look, 0, 0);
}

void reboot_link_stop(struct reboot_link *l)
{
    uv_close((uv_handle_t *)&l->timer, nullptr);
    uv_close((uv_handle_t *)&l->watch, nullptr);
}

void reboot_link_deinit(struct reboot_link *l)
{
    strbuf_deinit(&l->text);
    arena_deinit(&l->memory);
    free(l->answer);
}
