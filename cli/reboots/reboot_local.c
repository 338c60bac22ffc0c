/* The process may end at any step. Whatever it leaves undone, REBOOT_UNIT_DONE finishes: the agent
 * starts that unit for a routine without a process, and so does each boot. */
#include "reboot_local.h"

#include "clock.h"
#include "groups.h"
#include "lock.h"
#include "reboot_log.h"
#include "reboot_order_list.h"
#include "reboot_system.h"
#include "site_keys.h"
#include "table.h"

/* A short step should add no delay, and a long wait should cost the host and the store little. */
constexpr uint64_t LOOK_MIN_MS = 20;
constexpr uint64_t LOOK_MAX_MS = 2000;
constexpr uint64_t LOOKS_PER_WAIT = 10;
/* The host may have lost the store or its permission. It must not stay out for that. */
constexpr uint64_t UNSEEN_ORDER_MS = UINT64_C(3) * REBOOT_ORDER_TTL_S * 1000;
/* A waiting host has tried its locks several times by then. */
constexpr uint64_t YIELD_MS = 5 * LOOK_MAX_MS;

struct local_run {
    struct reboot_host *host;
    const char *order_key;   /* of an order from the store; else nullptr */
    char *detail;            /* owned; the state borrows it */
    char *logged;            /* owned; the last sentence in the log, or nullptr */
    struct str_list printed; /* a waiting host repeats its steps */
    uint64_t phase_began_ms, looked_ms, order_seen_ms;
};

static void local_run_deinit(struct local_run *run)
{
    free(run->detail);
    str_list_deinit(&run->printed);
    free(run->logged);
}

static int64_t now_ms(void)
{
    return (int64_t)clock_wall_ms();
}

static int read_order(const struct reboot_host *h, const char *key, struct arena *a,
    struct reboot_order *ret, struct err *reterr)
{
    _cleanup_free_ char *memory = nullptr;
    json_auto_t *reply = nullptr;
    const int r = rpc_call(h->cli->rpc, V3_READ, "/kv/range",
        v3_keys(bytes_str(key), (struct bytes){}), &reply, reterr);

    *ret = reboot_order_parse(
        a, v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory));
    return r;
}

enum order_state { ORDER_STANDS, ORDER_UNKNOWN, ORDER_GONE };

static enum order_state look_at_order(struct local_run *run, int64_t order_ms)
{
    _cleanup_arena_ struct arena memory = {};
    struct reboot_order order = {};

    if (rpc_pause(run->host->cli->rpc, 0) != 0) {
        return ORDER_GONE;
    }
    if (run->order_key == nullptr) {
        return ORDER_STANDS;
    }
    if (read_order(run->host, run->order_key, &memory, &order, nullptr) != 0) {
        return clock_boot_ms() < run->order_seen_ms + UNSEEN_ORDER_MS ? ORDER_UNKNOWN : ORDER_GONE;
    }
    run->order_seen_ms = clock_boot_ms();
    return order.since_ms == order_ms ? ORDER_STANDS : ORDER_GONE;
}

/* ---- reports ---- */

/* Returns whether the text in the slot has changed. */
static bool renew(char **slot, const struct reboot_status *status)
{
    _cleanup_free_ char *sentence = reboot_status_sentence(status);
    const bool is_new = *slot == nullptr || strcmp(*slot, sentence) != 0;

    free(*slot);
    *slot = TAKE_PTR(sentence);
    return is_new;
}

/* The log has only the reboots that have taken place. */
static bool belongs_in_log(const struct reboot_state *s)
{
    if (s->status.phase == REBOOT_DOWN || s->status.has_failed) {
        return true;
    }
    return s->status.phase == REBOOT_ENDED &&
        (s->status.result == REBOOT_DONE || s->status.result == REBOOT_OVERRULED);
}

static void report(struct local_run *run)
{
    struct reboot_host *h = run->host;
    _cleanup_free_ char *sentence = reboot_status_sentence(&h->state.status);
    _cleanup_err_ struct err e = {};

    if (!str_list_has(&run->printed, sentence)) {
        str_list_put(&run->printed, sentence);
        text_printf(h->cli->format == OUTPUT_JSON ? stderr : stdout, "%s\n", sentence);
        (void)fflush(stdout);
    }
    /* `systemctl reboot` may fail after the entry has been written. */
    const bool corrects = run->logged != nullptr && h->state.status.phase == REBOOT_ENDED;

    if ((belongs_in_log(&h->state) || corrects) && reboot_host_meet_cluster(h, &e) == 0 &&
        renew(&run->logged, &h->state.status)) {
        _cleanup_free_ char *name = lock_host_name(h->cli);

        reboot_log_write(h->cli->rpc, h->wish.groups.n > 0 ? h->wish.groups.items[0] : "", name,
            &h->state.status);
    }
}

/* ---- steps ---- */

static void run_tests(struct local_run *run)
{
    struct reboot_host *h = run->host;
    const enum reboot_test *test = reboot_routine_tests(h->state.status.phase);
    enum reboot_verdict verdict = REBOOT_PASSES;
    _cleanup_err_ struct err why = {};

    for (; *test != REBOOT_TEST_NONE; test++) {
        err_clear(&why);
        verdict = reboot_host_test(h, *test, &why);
        if (verdict != REBOOT_PASSES) {
            break;
        }
    }
    const enum reboot_phase phase = h->state.status.phase;
    const bool is_final = phase == REBOOT_DOWN || phase == REBOOT_RELEASING;

    /* A signal may have ended a program of the test. */
    if (!is_final && rpc_pause(h->cli->rpc, 0) != 0) {
        return;
    }
    if (verdict != REBOOT_PASSES && phase != REBOOT_DOWN) {
        reboot_host_free_jobs(h);
    }
    /* The state keeps the detail of a refusal while it frees the locks. */
    if (phase != REBOOT_RELEASING) {
        free(run->detail);
        run->detail = why.text != nullptr ? xstrdup(why.text) : nullptr;
    }
    reboot_routine_step(&h->state, *test, verdict, run->detail, now_ms());
    if (phase > REBOOT_QUEUED && h->state.status.phase == REBOOT_QUEUED) {
        h->yields_until_ms = clock_boot_ms() + YIELD_MS;
    }
}

static void take_step(struct local_run *run)
{
    struct reboot_state *s = &run->host->state;
    const enum order_state order =
        s->status.phase < REBOOT_DOWN ? look_at_order(run, s->status.order_ms) : ORDER_STANDS;

    if (order == ORDER_GONE) {
        reboot_routine_give_up(s, REBOOT_CANCELED, nullptr, now_ms());
    } else if (order == ORDER_STANDS) {
        run_tests(run);
    }
}

/* Returns false if this process must end, and leave the rest to another. */
static bool rest(const struct local_run *run)
{
    const struct reboot_host *h = run->host;
    const uint64_t waited_ms = clock_boot_ms() - run->phase_began_ms;
    const uint64_t interval_ms = MIN(MAX(waited_ms / LOOKS_PER_WAIT, LOOK_MIN_MS), LOOK_MAX_MS);
    const uint64_t pause_ms = interval_ms - MIN(interval_ms, clock_boot_ms() - run->looked_ms);

    return rpc_pause(h->cli->rpc, (int)pause_ms) == 0 || h->state.status.phase < REBOOT_DOWN;
}

/* Runs the routine until its end, or until a signal after the shutdown has begun. Only the process
 * of REBOOT_UNIT_DONE tests the boot. Returns 0, or -errno with a text. */
static int drive(struct local_run *run, bool tests_boot, struct err *reterr)
{
    struct reboot_host *h = run->host;

    for (int64_t step = -1;;) {
        const int rc = reboot_files_save(&h->files, &h->state, reterr);
        const enum reboot_phase phase = h->state.status.phase;

        if (rc < 0) {
            return rc;
        }
        rpc_defer_interrupts(h->cli->rpc, phase >= REBOOT_RELEASING);
        report(run);
        if (phase == REBOOT_ENDED || (phase == REBOOT_BOOTING && !tests_boot)) {
            return 0;
        }
        if (step != h->state.step) {
            step = h->state.step;
            run->phase_began_ms = clock_boot_ms();
        } else if (!rest(run)) {
            return 0;
        }
        run->looked_ms = clock_boot_ms();
        take_step(run);
    }
}

static int exit_code_of(const struct reboot_status *status)
{
    if (status->result == REBOOT_REFUSED) {
        return EXIT_HOST_REFUSED;
    }
    return status->result == REBOOT_CANCELED ? EXIT_SAID_NO : EXIT_DONE;
}

static int finish(struct local_run *run, bool tests_boot)
{
    struct reboot_host *h = run->host;
    _cleanup_err_ struct err e = {};
    const int rc = drive(run, tests_boot, &e);
    const struct reboot_status *status = &h->state.status;

    reboot_files_unlock(&h->files);
    if (rc < 0) {
        (void)cmd_fail(rc, &e);
        return EXIT_INTERNAL;
    }
    if (!tests_boot && reboot_is_under_way(status) && status->phase != REBOOT_DOWN) {
        reboot_system_start_done();
    }
    if (h->cli->format == OUTPUT_JSON) {
        json_auto_t *json = reboot_status_json(status);

        cmd_print_json(json);
    }
    return tests_boot ? EXIT_DONE : exit_code_of(status);
}

/* The lists of a parsed state cannot grow. */
static void load_state(struct reboot_host *h)
{
    h->state = reboot_files_load(&h->files, &h->memory);
    h->state.locks = texts_without(&h->memory, h->state.locks, (struct texts){});
}

/* ---- a new order ---- */

/* Returns false if the order has ended while another process was running the routine. */
static bool await_routine(struct local_run *run, int64_t order_ms)
{
    struct reboot_host *h = run->host;

    for (bool has_told = false; look_at_order(run, order_ms) != ORDER_GONE; has_told = true) {
        _cleanup_arena_ struct arena memory = {};
        const struct reboot_state seen = reboot_files_load(&h->files, &memory);

        if (seen.status.has_failed) {
            reboot_system_stop_done();
        }
        if (reboot_routine_takes_order(&seen) && reboot_files_lock(&h->files)) {
            load_state(h);
            if (reboot_routine_takes_order(&h->state)) {
                return true;
            }
            reboot_files_unlock(&h->files);
        }
        if (!has_told) {
            (void)fputs("decree: waits for the end of another reboot of this host\n", stderr);
        }
        (void)rpc_pause(h->cli->rpc, (int)LOOK_MAX_MS);
    }
    return false;
}

/* Only a member may read the groups of other hosts. */
static struct texts find_lone_groups(struct reboot_host *h)
{
    _cleanup_free_ char *name = lock_host_name(h->cli);
    json_auto_t *all = nullptr;

    if (h->cli->standing != CLI_OF_MEMBER || groups_read_hosts(h->cli->rpc, &all, nullptr) != 0) {
        return (struct texts){};
    }
    return reboot_order_lone_groups(all, name, &h->memory);
}

static int begin(struct local_run *run, const struct reboot_order *order)
{
    struct reboot_host *h = run->host;
    _cleanup_err_ struct err e = {};
    bool is_required = true;

    if (!reboot_is_under_way(&h->state.status)) {
        h->state.locks = (struct texts){};
    }
    reboot_routine_begin(&h->state, order, now_ms());
    if (order->if_required && reboot_system_is_required(h->cli->rpc, &is_required, &e) != 0) {
        reboot_routine_give_up(&h->state, REBOOT_REFUSED, text_keep(&h->memory, e.text), now_ms());
    } else if (!is_required) {
        reboot_routine_give_up(&h->state, REBOOT_NOT_REQUIRED, nullptr, now_ms());
    }
    return finish(run, false);
}

int reboot_local_run(struct reboot_host *h, struct reboot_order order)
{
    _cleanup_(local_run_deinit) struct local_run run = {.host = h};

    rpc_catch_interrupts(h->cli->rpc);
    order.lone_groups = find_lone_groups(h);
    if (!await_routine(&run, 0)) {
        return EXIT_SAID_NO;
    }
    order.since_ms = MAX(order.since_ms, h->state.status.order_ms + 1);
    return begin(&run, &order);
}

int reboot_local_obey(struct reboot_host *h, const char *group)
{
    _cleanup_free_ char *name = lock_host_name(h->cli);
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_REBOOT "%s", group, name);
    _cleanup_(local_run_deinit) struct local_run run = {.host = h, .order_key = key};
    _cleanup_err_ struct err e = {};
    struct reboot_order order = {};

    rpc_catch_interrupts(h->cli->rpc);
    rpc_outlast(h->cli->rpc, REBOOT_ORDER_TTL_S);
    const int r = read_order(h, key, &h->memory, &order, &e);

    rpc_outlast(h->cli->rpc, 0);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    run.order_seen_ms = clock_boot_ms();
    if (order.since_ms == 0 || !await_routine(&run, order.since_ms)) {
        return EXIT_DONE;
    }
    return order.since_ms > h->state.status.order_ms ? begin(&run, &order) : EXIT_DONE;
}

/* ---- after the boot ---- */

/* A host may have taken the lock with `decree lock`, and then has no state. */
static int adopt_lock(struct reboot_host *h, struct err *reterr)
{
    bool has_lock = false;
    const int r = reboot_locks_has(h->cli, REBOOT_LOCK, &has_lock, reterr);

    if (has_lock) {
        reboot_routine_begin(
            &h->state, &(struct reboot_order){.since_ms = now_ms(), .by = "decree lock"}, now_ms());
        h->state.status.phase = REBOOT_DOWN;
        h->state.failed_units = h->state.locks = (struct texts){};
        texts_add(&h->memory, &h->state.locks, REBOOT_LOCK);
    }
    return r;
}

int reboot_local_resume(struct reboot_host *h)
{
    _cleanup_(local_run_deinit) struct local_run run = {.host = h};
    _cleanup_err_ struct err e = {};

    if (!reboot_files_lock(&h->files)) {
        return EXIT_DONE;
    }
    rpc_catch_interrupts(h->cli->rpc);
    load_state(h);
    const int r = reboot_is_under_way(&h->state.status) ? 0 : adopt_lock(h, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (!reboot_is_under_way(&h->state.status)) {
        return EXIT_DONE;
    }
    reboot_routine_resume(&h->state, now_ms());
    return finish(&run, true);
}

int reboot_local_overrule(struct reboot_host *h)
{
    _cleanup_(local_run_deinit) struct local_run run = {.host = h};
    _cleanup_free_ char *author = cmd_author();
    _cleanup_free_ char *detail = xasprintf("%s has waived the tests", author);
    _cleanup_err_ struct err e = {};

    load_state(h);
    if (!reboot_awaits_pass(&h->state.status)) {
        return cmd_fail(
            err_set(&e, CMD_SAID_NO, "this host is not being tested after a reboot"), &e);
    }
    reboot_system_stop_done();
    if (!reboot_files_lock(&h->files)) {
        return cmd_fail(err_set(&e, CMD_SAID_NO, "this host is about to reboot"), &e);
    }
    rpc_catch_interrupts(h->cli->rpc);
    load_state(h);
    if (reboot_awaits_pass(&h->state.status)) {
        reboot_routine_overrule(&h->state, detail, now_ms());
    }
    return finish(&run, false);
}
