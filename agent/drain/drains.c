/* Each call ends with `step`, which does the work that the ledger asks for. An exit is named by the
 * key of its instance, or by HOST_EXIT for the file. */
#include "drains.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clock.h"
#include "farewell.h"
#include "file.h"
#include "list.h"
#include "log.h"

#define HOST_EXIT ""

enum { FILE_MODE = 0644, DIRECTORY_MODE = 0755 }; /* the web server has another user */

struct drains {
    struct announcer *announcer;
    const char *file;
    void (*on_news)(void *data);
    void *data;

    struct drain_ledger ledger;
    struct list leaving; /* owned */
    uv_timer_t timer;
    bool has_file, is_stopping;
};

struct leaving {
    struct list link;
    struct drains *drains;
    char *key; /* owned */
    struct farewell *farewell;
};

static void step(struct drains *d);

static void settle(struct drains *d, const char *name, const char *why_stays)
{
    const char *subject = name[0] != '\0' ? name : "this host";

    if (why_stays != NULL) {
        log_warn("does not drain %s: %s", subject, why_stays);
    } else {
        log_info("drains %s", subject);
    }
    drain_ledger_settle(&d->ledger, name,
        (struct drain_exit){.state = why_stays != NULL ? EXIT_STAYS : EXIT_OUT,
            .left_ms = clock_boot_ms(),
            .why_stays = (char *)why_stays});
}

/* ---- the file ---- */

void drains_remove_file(const char *file)
{
    if (file != NULL && access(file, F_OK) == 0 && unlink(file) < 0) {
        log_error("cannot remove %s, so this host stays drained: %s", file, strerror(errno));
    }
}

static int create_file(const char *file)
{
    _cleanup_free_ char *copy = xstrdup(file);
    _cleanup_close_ int fd = -1;

    (void)mkdir(dirname(copy), DIRECTORY_MODE);
    fd = open(file, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, FILE_MODE);
    return fd >= 0 ? 0 : -errno;
}

static void take_host_out(struct drains *d)
{
    const int rc = create_file(d->file);
    _cleanup_free_ char *why =
        rc < 0 ? xasprintf("cannot create %s: %s", d->file, strerror(-rc)) : NULL;

    d->has_file = rc == 0;
    if (d->has_file) {
        announcer_suspend_checks(d->announcer, true);
    }
    settle(d, HOST_EXIT, why);
}

static void bring_host_back(struct drains *d)
{
    if (d->has_file) {
        d->has_file = false;
        drains_remove_file(d->file);
        announcer_suspend_checks(d->announcer, false);
        log_info("ends the drain of this host");
    }
}

/* ---- instances ---- */

static void leaving_free(struct leaving *x)
{
    list_del(&x->link);
    (void)farewell_free(x->farewell);
    free(x->key);
    free(x);
}

static void on_farewell(void *data, const char *why_stays)
{
    struct leaving *x = data;
    struct drains *d = x->drains;

    if (why_stays != NULL) {
        announcer_release(d->announcer, x->key, ANNOUNCER_KEEPS_RESULT);
    }
    settle(d, x->key, why_stays);
    leaving_free(x);
    step(d);
    d->on_news(d->data);
}

static void take_instance_out(struct drains *d, const char *key)
{
    struct leaving *x;

    if (!announcer_withhold(d->announcer, key)) {
        drain_ledger_settle(&d->ledger, key, (struct drain_exit){.state = EXIT_IDLE});
        return;
    }
    x = xmalloc(sizeof(*x));
    *x = (struct leaving){.drains = d, .key = xstrdup(key)};
    x->farewell = farewell_new(d->announcer, key, on_farewell, x);
    list_add_tail(&d->leaving, &x->link);
}

static void bring_instance_back(struct drains *d, const char *key)
{
    list_for_each_safe (it, &d->leaving) {
        struct leaving *x = list_entry(it, struct leaving, link);

        if (strcmp(x->key, key) == 0) {
            leaving_free(x);
        }
    }
    announcer_release(d->announcer, key, ANNOUNCER_CHECKS_ANEW);
}

/* ---- steps ---- */

static void on_timer(uv_timer_t *timer)
{
    struct drains *d = timer->data;

    step(d);
    d->on_news(d->data);
}

static void step(struct drains *d)
{
    const uint64_t now_ms = clock_boot_ms();
    uint64_t deadline_ms;

    for (char *name; (name = drain_ledger_next_to_return(&d->ledger)) != NULL; free(name)) {
        if (strcmp(name, HOST_EXIT) == 0) {
            bring_host_back(d);
        } else {
            bring_instance_back(d, name);
        }
    }
    for (char *name; (name = drain_ledger_next_to_leave(&d->ledger, now_ms)) != NULL; free(name)) {
        if (strcmp(name, HOST_EXIT) == 0) {
            take_host_out(d);
        } else {
            take_instance_out(d, name);
        }
    }
    /* A running timer may be due, and its news must not get lost. */
    deadline_ms = drain_ledger_deadline_ms(&d->ledger, now_ms);
    if (deadline_ms == 0) {
        return;
    }
    uv_update_time(d->timer.loop);
    if (!uv_is_active((uv_handle_t *)&d->timer) ||
        deadline_ms - now_ms < uv_timer_get_due_in(&d->timer)) {
        (void)uv_timer_start(&d->timer, on_timer, deadline_ms - now_ms + 1, 0);
    }
}

static void claim_host(const struct drains *d, enum drain_order order, struct drain_claim *claim)
{
    if (order == DRAIN_STAYS) {
        claim->why_skipped = xstrdup(DRAIN_LAST_HOST_TEXT);
        log_info("does not drain this host: %s service=%s", claim->why_skipped, claim->service);
        return;
    }
    if (order == DRAIN_LEAVES_LATER) {
        claim->leave_at_ms = clock_boot_ms() + claim->wait_ms;
    }
    str_list_put(&claim->exits, HOST_EXIT);
    announcer_list_keys(d->announcer, NULL, &claim->exits);
}

void drains_claim(struct drains *d, const struct drain_wish *wish)
{
    struct drain_claim claim = {.is_of_turn = wish->who.is_of_turn, .wait_ms = wish->wait_ms};

    if (d == NULL || d->is_stopping || drain_ledger_find(&d->ledger, wish->who) != NULL) {
        return;
    }
    claim.service = xstrdup(wish->who.service);
    if (wish->takes_host && d->file != NULL) {
        claim_host(d, wish->order, &claim);
    } else if (wish->instance != NULL) {
        announcer_list_keys(d->announcer, wish->instance, &claim.exits);
    }
    drain_ledger_claim(&d->ledger, claim);
    step(d);
}

bool drains_wait(const struct drains *d, struct drain_claimant who)
{
    return d != NULL && !d->is_stopping && drain_ledger_waits(&d->ledger, who, clock_boot_ms());
}

uint64_t drains_left_ms(const struct drains *d)
{
    return d != NULL && !d->is_stopping ? drain_ledger_left_ms(&d->ledger, clock_boot_ms()) : 0;
}

void drains_end(struct drains *d, struct drain_claimant who)
{
    if (d != NULL && drain_ledger_find(&d->ledger, who) != NULL) {
        drain_ledger_end(&d->ledger, who);
        step(d);
    }
}

const char *drains_why_skipped(const struct drains *d, struct drain_claimant who)
{
    const struct drain_claim *claim = d != NULL ? drain_ledger_find(&d->ledger, who) : NULL;

    return claim != NULL ? drain_ledger_why_skipped(&d->ledger, claim) : NULL;
}

void drains_stop(struct drains *d)
{
    if (d != NULL) {
        d->is_stopping = true;
        (void)uv_timer_start(&d->timer, on_timer, 0, 0);
    }
}

/* ---- life ---- */

struct drains *drains_new(
    struct announcer *announcer, const char *file, void (*on_news)(void *data), void *data)
{
    struct drains *d = xmalloc(sizeof(*d));

    *d = (struct drains){.announcer = announcer, .file = file, .on_news = on_news, .data = data};
    list_init(&d->leaving);
    (void)uv_timer_init(announcer_loop(announcer), &d->timer);
    d->timer.data = d;
    return d;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct drains *drains_free(struct drains *d)
{
    if (d == NULL) {
        return NULL;
    }
    list_for_each_safe (it, &d->leaving) {
        leaving_free(list_entry(it, struct leaving, link));
    }
    if (d->has_file) {
        drains_remove_file(d->file);
    }
    drain_ledger_deinit(&d->ledger);
    uv_close((uv_handle_t *)&d->timer, on_closed);
    return NULL;
}
