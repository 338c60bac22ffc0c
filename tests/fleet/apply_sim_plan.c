/* The shell of a plan, as cli/apply/apply_plan.c and cli/plans/plan_ask.c are in the real command.
 * The product's rules decide whom the plan asks, how long it waits, and whether it passes. */
#include "apply_sim.h"
#include "plan_invitation.h"
#include "plan_keys.h"
#include "plan_verdict.h"

static struct plan_terms terms_of(struct sim *sim, struct sim_plan *p)
{
    static const struct tree no_writes = {};
    const struct coordinator_rules *rules = &sim->scene.rules;
    struct plan_terms terms = {.writes = &no_writes,
        .groups = {(char *const *)sim_group_names, SIM_GROUPS},
        .has_bundles = true,
        .is_rollback = rules->is_revert,
        .is_strict = rules->is_strict,
        .stores_version = true,
        .skips_checks = sim->scene.skips_checks,
        .needs_answers = !rules->is_revert && !rules->is_restart};

    for (unsigned group = 0; group < SIM_GROUPS; group++) {
        if (sim_redefined(sim, sim_group_names[group], nullptr).n > 0) {
            texts_add(&p->memory, &terms.proposed, sim_group_names[group]);
        }
    }
    return terms;
}

struct texts sim_redefined(const void *data, const char *group, struct arena *memory _unused_)
{
    const struct sim *sim = data;

    for (const struct sim_host *h = sim->hosts; h < sim->hosts + sim->n_hosts; h++) {
        if (sim_changes(h) && strcmp(group, sim_group_names[h->group]) == 0) {
            return (struct texts){(char *const *)sim_service_names, 1U + h->services[1].is_changed};
        }
    }
    return (struct texts){};
}

static void set_line(struct plan_host *asked, enum plan_result result)
{
    plan_answer_deinit(&asked->answer);
    LIST_ADD(asked->answer.lines, asked->answer.n_lines) = plan_line_of_host(result, "");
}

static void invite(struct sim_plan *p, struct sim_host *h, const struct host_record *record)
{
    static const enum plan_result results[] = {[ATTENDANCE_ANSWERS] = PLAN_NO_ANSWER,
        [ATTENDANCE_SILENT] = PLAN_SILENT,
        [ATTENDANCE_PAUSED] = PLAN_PAUSED,
        [ATTENDANCE_WITHOUT_SITE] = PLAN_NOT_CHECKED};
    struct plan_host asked = {.name = h->name, .groups = sim_groups_of(h), .record = record};

    if (invitation_of(&p->terms, &asked, false) == INVITATION_NONE) {
        return;
    }
    set_line(&asked, results[attendance_of(record)]);
    asked.is_awaited = attendance_of(record) == ATTENDANCE_ANSWERS;
    p->hosts[p->n++] = asked;
}

struct sim_plan *sim_plan_open(struct sim *sim, uint64_t queued_since_ms)
{
    struct sim_plan *p = xcalloc(1, sizeof(*p));

    p->terms = terms_of(sim, p);
    p->began_ms = queued_since_ms != 0 ? queued_since_ms : sim->now_ms;
    sim_for_each_host (h, sim) {
        p->records[h - sim->hosts] = sim_record_of(sim, h);
        invite(p, h, p->records[h - sim->hosts]);
    }
    for (size_t i = 0; i < p->terms.proposed.n && p->terms.needs_answers; i++) {
        invitation_need_group(
            sim_plan_hosts(p), p->terms.proposed.items[i], (int64_t)queued_since_ms);
    }
    p->wait = (struct plan_wait){.is_urgent = p->terms.is_rollback && !p->terms.is_strict,
        .has_progress = true,
        .silence_ms = p->terms.needs_answers ? SIM_SILENCE_MS : 0};
    plan_wait_begin(&p->wait, sim_plan_hosts(p), sim->now_ms);
    return p;
}

struct sim_plan *sim_plan_free(struct sim_plan *p)
{
    if (p == nullptr) {
        return nullptr;
    }
    plan_hosts_for_each (asked, sim_plan_hosts(p)) {
        plan_answer_deinit(&asked->answer);
    }
    for (size_t i = 0; i < SIM_HOSTS_MAX; i++) {
        (void)host_record_free(p->records[i]);
    }
    arena_deinit(&p->memory);
    free(p);
    return nullptr;
}

const struct plan_host *sim_plan_find(struct sim_plan *p, const struct sim_host *h)
{
    plan_hosts_for_each (asked, sim_plan_hosts(p)) {
        if (asked->name == h->name) {
            return asked;
        }
    }
    return nullptr;
}

/* ---- the answers ---- */

/* A host in the turn of an earlier apply keeps saying so. */
static bool says_it_is_busy(const struct sim *sim, const struct sim_host *h)
{
    const bool reaches_store = h->away_until_ms == 0 && sim->now_ms >= h->cut_until_ms;

    return reaches_store && sim->now_ms % PLAN_PROGRESS_MS == 0;
}

static void hear(struct sim *sim, struct sim_plan *p, struct plan_host *asked)
{
    const struct sim_host *h = container_of(asked->name, struct sim_host, name[0]);
    _cleanup_free_ char *text = nullptr;

    if (!sim_host_takes_part(sim, h)) {
        plan_wait_drop(&p->wait, asked, h->is_paused && h->paused_ms <= p->began_ms);
        set_line(asked, h->is_paused ? PLAN_PAUSED : PLAN_SILENT);
    } else if (h->rested_ms > p->wait.began_ms) {
        plan_wait_take(&p->wait, asked, sim_answer_of(sim, h), sim->now_ms);
    } else if (says_it_is_busy(sim, h)) {
        text = plan_answer_format_working(SIM_PLAN, true, 0);
        plan_wait_take(&p->wait, asked, plan_answer_parse(bytes_str(text)), sim->now_ms);
    }
}

bool sim_plan_has_ended(struct sim *sim, struct sim_plan *p)
{
    plan_hosts_for_each (asked, sim_plan_hosts(p)) {
        if (asked->is_awaited) {
            hear(sim, p, asked);
        }
    }
    return p->wait.n_awaited == 0 || sim->now_ms >= plan_wait_deadline_ms(&p->wait);
}

bool sim_plan_passes(struct sim *sim, struct sim_plan *p)
{
    const bool passes = plan_verdict_weigh(&p->terms, sim_plan_hosts(p)) == OBJECTION_NONE;

    sim_trace(sim, "the plan %s", passes ? "passes" : "fails");
    sim->totals->failed_plans += !passes;
    sim_judge_plan(sim, p, passes);
    return passes;
}
