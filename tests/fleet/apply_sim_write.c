/* What the command decides at the write of a version: the records of tests, as
 * cli/apply/apply_proof.c makes them, and the exit code, as cli/apply/apply_follow.c finds it. */
#include "apply_sim.h"
#include "arrivals.h"
#include "proof_rules.h"

static struct version_proof make_proof(struct sim *sim, unsigned group)
{
    struct sim_command *c = &sim->command;
    struct version_proof p = {.plan = SIM_PLAN, .is_revert = sim->scene.rules.is_revert};
    _cleanup_free_ char *text = nullptr;

    sim_for_each_host (h, sim) {
        p.n_hosts += h->group == group;
    }
    proof_rules_fill(&(struct proof_facts){.roll = &c->roll,
                         .asked = sim_plan_hosts(c->plan),
                         .records = c->plan->records,
                         .n_records = sim->n_hosts,
                         .group = sim_group_names[group],
                         .services = {(char *const *)sim_service_names, sim->hosts[0].n_services}},
        &c->memory, &p);
    text = version_proof_format(&p);
    return version_proof_parse(&c->memory, bytes_str(text), SIM_VERSION);
}

static bool read_no_earlier_record(
    void *data _unused_, const char *name _unused_, struct strbuf *ret _unused_)
{
    return false;
}

static void expect_host(struct sim *sim, const struct sim_host *h, struct arrivals *all)
{
    struct sim_command *c = &sim->command;
    const bool is_touched = sim_redefined(sim, sim_group_names[h->group], nullptr).n > 0;
    struct site_host host = site_host_of(&(struct site_host_facts){.name = h->name,
                                             .record = c->plan->records[h - sim->hosts],
                                             .asked = sim_plan_find(c->plan, h),
                                             .entry = host_roll_entry(&c->roll, h->name),
                                             .is_redefined = is_touched,
                                             .is_left_alone = !is_touched,
                                             .has_plan = true},
        &c->memory);

    host.revision = is_touched ? SIM_VERSION : SIM_LIVE_VERSION;
    arrivals_expect(all, &host);
    arrivals_take_host(all, sim_record_of(sim, h));
}

static bool reaches_no_host(struct sim *sim)
{
    _cleanup_(written_change_deinit) struct written_change change = {.revision = SIM_VERSION};
    _cleanup_(arrivals_deinit) struct arrivals all = {
        .change = &change, .read_before = read_no_earlier_record};

    arrivals_begin_read(&all);
    sim_for_each_host (h, sim) {
        expect_host(sim, h, &all);
    }
    arrivals_end_read(&all);
    (void)arrivals_judge(&all, sim->now_ms, true);
    return arrivals_reach_no_host(&all);
}

void sim_write_version(struct sim *sim)
{
    sim_trace(sim, "command: writes");
    for (unsigned group = 0; group < SIM_GROUPS; group++) {
        sim->proofs[group] = make_proof(sim, group);
    }
    sim_judge_write(sim);
    sim->is_written = true;
    if (sim->command.plan->terms.needs_answers) {
        sim_judge_exit_code(sim, reaches_no_host(sim));
    }
}
