/* The watch hands each question to the planner and to `why`, and each call to the turn. All three
 * answer under the same lease. */
#include "plan_desk.h"

#include "planner.h"
#include "turn_shell.h"

struct plan_desk {
    struct plan_watch watch;
    struct answer_lease lease;
    struct turn_shell *turn;
    struct planner *planner; /* NULL after the stop, as is `why` */
    struct why *why;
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

struct plan_desk *plan_desk_new(struct service_set *set, const struct reporter *reporter)
{
    struct plan_desk *d = xmalloc(sizeof(*d));

    *d = (struct plan_desk){.watch = {set->source, on_question, .on_news = on_news},
        .lease.client = source_client(set->source)};
    plan_watch_init(&d->watch, set->runners.command.loop);
    d->why = why_new(set, reporter, &d->lease);
    d->turn = turn_shell_new(
        &(struct turn_env){set, reporter, &d->watch, &d->lease, take_proposal, on_failure, d});
    d->planner =
        planner_new(&(struct planner_env){set, reporter, &d->watch, &d->lease, d->why, is_busy, d});
    return d;
}

void plan_desk_recover(struct plan_desk *d)
{
    if (d != NULL) {
        turn_shell_recover(d->turn);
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
    }
}

bool plan_desk_is_busy(const struct plan_desk *d)
{
    return d != NULL && turn_shell_is_busy(d->turn);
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
        turn_shell_close(d->turn);
        plan_watch_close(&d->watch);
    }
}

void plan_desk_free(struct plan_desk *d)
{
    if (d != NULL) {
        turn_shell_free(d->turn);
        plan_watch_deinit(&d->watch);
        free(d);
    }
}
