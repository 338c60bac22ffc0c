/* What a simulated host writes about itself: its record, and its answer to a plan. Both pass
 * through the product's writers and parsers. */
#include "apply_sim.h"

const char *const sim_group_names[SIM_GROUPS] = {"first", "second", "third"};

struct texts sim_groups_of(const struct sim_host *h)
{
    return (struct texts){(char *const *)&sim_group_names[h->group], 1};
}

static bool is_failing(const struct sim_service *s)
{
    return s->was_down || s->is_killed;
}

/* ---- the record ---- */

static enum service_state state_of(const struct sim_service *s)
{
    if (is_failing(s)) {
        return SERVICE_UNHEALTHY;
    }
    switch (s->past) {
    case PAST_EDIT:
    case PAST_EDIT_IN_THE_WAY:
        return SERVICE_EDITED;
    case PAST_FAILED_WRITE:
    case PAST_FULL_DISK:
        return SERVICE_WRITE_FAILED;
    case PAST_REFUSED_PUT:
        return SERVICE_VERIFY_FAILED;
    case PAST_NONE:
    case PAST_BAD_CHECK:
    case SIM_PASTS:
        break;
    }
    return SERVICE_OK;
}

struct host_record *sim_record_of(const struct sim *sim, const struct sim_host *h)
{
    const bool has_version = sim->is_written && h->services[0].is_committed;
    const int64_t revision = has_version ? SIM_VERSION : SIM_LIVE_VERSION;
    _cleanup_free_ char *text = nullptr;
    struct host_record_writer w = {};
    struct host_record *record;

    for (unsigned i = 0; i < h->n_services; i++) {
        const struct service_line line = {.name = sim_service_names[i],
            .from = sim_group_names[h->group],
            .state = state_of(&h->services[i]),
            .reason.is_left_down = h->services[i].is_left_down,
            .revision = revision,
            .rendered_revision = revision};

        host_record_add(&w, &line, nullptr);
    }
    text = host_record_take(&w,
        &(struct host_head){.name = h->name,
            .takes_site = true,
            .groups = sim_groups_of(h),
            .site_revision = revision,
            .pause = {.is_set = h->is_paused, .since_ms = (int64_t)h->paused_ms}});
    record = host_record_parse(bytes_str(text));
    record->is_alive = sim->now_ms < h->life_ends_ms;
    return record;
}

/* ---- the answer ---- */

static struct plan_line line_of(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct sim_service *s = &h->services[service];
    struct plan_line line = {.service = sim_service_names[service],
        .result = sim->scene.skips_checks ? PLAN_NO_CHECK : PLAN_PASSED,
        .reload = "reload",
        .canary = {.group = sim_group_names[h->group],
            .branches = h->kind,
            .settle_ms = (int64_t)sim->scene.settle_ms,
            .pace = sim->scene.pace,
            .restarts = sim->scene.restarts}};

    if (!sim->scene.skips_checks && !sim_passes_check(s, true)) {
        line.result = PLAN_REFUSED;
        line.control = sim_passes_check(s, false) ? PLAN_CONTROL_PASSED : PLAN_CONTROL_FAILED;
    }
    return line;
}

struct plan_answer sim_answer_of(struct sim *sim, const struct sim_host *h)
{
    _cleanup_arena_ struct arena memory = {};
    _cleanup_free_ char *text = nullptr;
    struct plan_answer_writer w = {};

    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_service *s = &h->services[i];
        const struct plan_line line = line_of(sim, h, i);

        if (s->is_changed) {
            plan_answer_add(&w, &line, h->name);
        }
        if (is_failing(s)) {
            texts_add(&memory, &w.health.failing, line.service);
        }
        if (s->is_left_down) {
            texts_add(&memory, &w.health.left_down, line.service);
            sim->totals->left_down += s->is_killed;
        }
    }
    text = plan_answer_format(&w, SIM_PLAN);
    json_decref(w.lines);
    return plan_answer_parse(bytes_str(text));
}
