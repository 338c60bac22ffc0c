/* The watch passes each question to the planner and to the module for `decree why`, and each call
 * to the turn. All three write their answers with the same lease. */
#include "plan_desk.h"

#include "planner.h"
#include "turn_shell.h"

/* After a step of any service, the turn and the planner look at all services. On a host with very
 * many, they wait a millisecond for each so many services, and so see many steps at once. */
enum { SERVICES_PER_MS = 50 };

struct plan_desk {
    const struct service_set *set;
    uv_timer_t steps_timer;
    struct plan_watch watch;
    struct answer_lease lease;
    struct turn_shell *turn;
    struct planner *planner; /* NULL after plan_desk_stop, as is `why` */
    struct why *why;
    char *host; /* owned; the copy of the host's name that late_host.standing points to, or NULL */
};

static void on_question(struct plan_watch *w)
{
    struct plan_desk *d = container_of(w, struct plan_desk, watch);

    if (d->planner != NULL) {
        planner_see(d->planner);
        why_ask(d->why, w->open.mod_revision, &w->question.why);
    }
}

static void on_news(struct plan_watch *w)
{
    turn_shell_see(container_of(w, struct plan_desk, watch)->turn);
}

static struct proposal *take_proposal(void *data, int64_t plan)
{
    const struct plan_desk *d = data;

    return d->planner != NULL ? planner_take_proposal(d->planner, plan) : NULL;
}

static void on_failure(void *data, const struct service *s, int64_t plan, struct bytes output)
{
    const struct plan_desk *d = data;

    if (d->why != NULL) {
        why_note_turn(d->why, s, plan, output);
    }
}

static bool is_busy(const void *data)
{
    return plan_desk_is_busy(data);
}

static bool has_question(void *data)
{
    const struct plan_desk *d = data;

    return d->planner != NULL && planner_is_busy(d->planner);
}

static void wake_planner(void *data)
{
    const struct plan_desk *d = data;

    if (d->planner != NULL) {
        planner_wake(d->planner);
    }
}

static void wake_turn(void *data)
{
    turn_shell_wake(((struct plan_desk *)data)->turn);
}

static void on_steps_timer(uv_timer_t *timer)
{
    wake_turn(timer->data);
    wake_planner(timer->data);
}

static void on_step(void *data)
{
    struct plan_desk *d = data;

    if (!uv_is_active((uv_handle_t *)&d->steps_timer)) {
        (void)uv_timer_start(
            &d->steps_timer, on_steps_timer, list_count(&d->set->entries) / SERVICES_PER_MS, 0);
    }
}

static const struct finding *awaits_version(void *data, const struct service_entry *e)
{
    return late_gate_of(&turn_shell_late_host(((struct plan_desk *)data)->turn)->gate, e);
}

struct plan_desk *plan_desk_new(struct service_set *set, const struct reporter *reporter)
{
    struct plan_desk *d = xmalloc(sizeof(*d));

    *d = (struct plan_desk){.set = set,
        .watch = {set->source, on_question, .on_news = on_news},
        .lease.client = source_client(set->source)};
    (void)uv_timer_init(set->runners.command.loop, &d->steps_timer);
    d->steps_timer.data = d;
    plan_watch_init(&d->watch, set->runners.command.loop);
    d->why = why_new(set, reporter, &d->lease);
    d->turn = turn_shell_new(&(struct turn_env){set, reporter, &d->watch, &d->lease, take_proposal,
        on_failure, has_question, wake_planner, d});
    d->planner = planner_new(
        &(struct planner_env){set, reporter, &d->watch, &d->lease, d->why, is_busy, wake_turn, d});
    set->listener = (struct service_set_listener){on_step, awaits_version, d};
    return d;
}

void plan_desk_recover(struct plan_desk *d, struct leftovers *leftovers)
{
    if (d != NULL) {
        turn_shell_recover(d->turn, leftovers);
    }
}

void plan_desk_set_standing(struct plan_desk *d, struct standing standing)
{
    if (d != NULL) {
        free(d->host);
        standing.name = d->host = standing.name != NULL ? xstrdup(standing.name) : NULL;
        turn_shell_late_host(d->turn)->standing = standing;
        turn_shell_wake(d->turn);
    }
}

void plan_desk_retry(struct plan_desk *d)
{
    if (d != NULL) {
        late_gate_forget_failure(&turn_shell_late_host(d->turn)->gate);
    }
}

void plan_desk_take_event(struct plan_desk *d, const struct v3_event *event)
{
    if (d != NULL) {
        plan_watch_take(&d->watch, event);
    }
}

void plan_desk_wake(struct plan_desk *d)
{
    if (plan_desk_is_busy(d)) {
        turn_shell_see(d->turn);
    } else if (d != NULL) {
        turn_shell_wake(d->turn);
    }
}

bool plan_desk_is_busy(const struct plan_desk *d)
{
    return d != NULL && turn_shell_is_busy(d->turn);
}

bool plan_desk_awaits_pass(const struct plan_desk *d)
{
    return d != NULL && turn_shell_awaits_pass(d->turn);
}

void plan_desk_stop(struct plan_desk *d)
{
    if (d != NULL) {
        d->planner = planner_free(d->planner);
        d->why = why_free(d->why);
        turn_shell_stop(d->turn);
    }
}

void plan_desk_abandon(struct plan_desk *d)
{
    if (d != NULL) {
        turn_shell_abandon(d->turn);
    }
}

void plan_desk_close(struct plan_desk *d)
{
    if (d != NULL) {
        uv_close((uv_handle_t *)&d->steps_timer, NULL);
        turn_shell_close(d->turn);
        plan_watch_close(&d->watch);
    }
}

void plan_desk_free(struct plan_desk *d)
{
    if (d != NULL) {
        turn_shell_free(d->turn);
        plan_watch_deinit(&d->watch);
        free(d->host);
        free(d);
    }
}
