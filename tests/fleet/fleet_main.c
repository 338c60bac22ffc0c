/* fleet_sim SEEDS [FIRST [puts|applies|drains]]: runs so many seeds, up to the first failure. Each
 * seed makes a fleet that gets puts (fleet.h), a fleet that gets an apply (apply_sim.h), and a
 * fleet behind a balancer (drain_sim.h). The last word chooses one of them. A single seed prints
 * each event. */
#include <inttypes.h>
#include <stdio.h>

#include "apply_sim.h"
#include "drain_sim.h"
#include "fleet.h"
#include "log.h"

enum { SEEDS_FOR_ALL_EVENTS = 1000 };

static void print_totals(const struct apply_totals *t)
{
    (void)printf("puts: %" PRIu64 " steps, %" PRIu64 " changes taken, %" PRIu64
                 " tries of earlier values, %" PRIu64 " holds, %" PRIu64 " harms (%" PRIu64
                 " after a vanished canary), %" PRIu64 " unhealthy services, %" PRIu64
                 " versions\n",
        totals.steps, totals.taken, totals.pasts, totals.holds, totals.harmed,
        totals.second_victims, totals.unhealthy, totals.versions);
    (void)printf("applies: %u written (%u with failures), %u stopped by a canary, %u by a later "
                 "host, %u by a witness, %u killed; %u hosts outdated by a put, %u lost, "
                 "%u paused; %u stopped in a bake\n",
        t->written, t->partial, t->stopped_by_canary, t->stopped_by_follower, t->stopped_by_witness,
        t->killed, t->outdated, t->lost, t->paused, t->stopped_in_bake);
    (void)printf(
        "hosts: %u rollbacks with newer backends, %u drains, %u turns resumed by a new agent, "
        "%u late turns passed, %u failed; %u restarts of a fleet\n",
        t->refreshed, t->drained, t->resumed, t->late, t->failed_late, t->restarted);
    (void)printf("jobs: %u repeated, %u queued; %u hosts denied, %u left down, %u joined, %u "
                 "passed without a broken service\n",
        t->repeated, t->queued, t->denied, t->left_down, t->joined, t->set_aside);
    (void)printf("verdicts: %u failed plans, %u recoveries, %u edits in the way, %u versions that "
                 "reach no host, %u hanging hosts\n",
        t->failed_plans, t->recovered, t->unwritable, t->unreached, t->hanging);
    (void)printf("units: %u rollbacks with a stop, %u starts after a failed write\n",
        t->slow_rollbacks, t->started_after_failure);
    (void)printf("store: %" PRIu64 " late copies turned back in puts and %u in applies, %u answers "
                 "hidden by a compaction, %u reads given up\n",
        totals.fenced_copies, t->fenced_copies, t->compacted_answers, t->failed_reads);
}

static bool has_all_events(const struct apply_totals *t)
{
    const uint64_t counts[] = {totals.pasts, totals.second_victims, totals.unhealthy,
        totals.versions, t->written, t->partial, t->stopped_by_canary, t->stopped_by_follower,
        t->stopped_by_witness, t->killed, t->outdated, t->lost, t->paused, t->stopped_in_bake,
        t->refreshed, t->drained, t->resumed, t->late, t->failed_late, t->restarted,
        t->slow_rollbacks, totals.fenced_copies, t->fenced_copies, t->compacted_answers,
        t->failed_reads, t->repeated, t->queued, t->denied, t->left_down, t->joined, t->set_aside,
        t->failed_plans, t->recovered, t->unwritable, t->unreached, t->hanging};

    for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
        if (counts[i] == 0) {
            return false;
        }
    }
    return true;
}

static bool is_chosen(const char *only, const char *fleet)
{
    return only[0] == '\0' || strcmp(only, fleet) == 0;
}

int main(int argc, char **argv)
{
    uint64_t count = argc > 1 ? strtoull(argv[1], NULL, 10) : 0;
    uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    const char *only = argc > 3 ? argv[3] : "";
    uint64_t n = 0, n_failed = 0;
    struct apply_totals applies = {0};
    struct drain_totals drains = {};

    if (count == 0) {
        (void)fputs("usage: fleet_sim SEEDS [FIRST [puts|applies|drains]]; with 1 seed it prints "
                    "each event\n",
            stderr);
        return 2;
    }
    log_set_level(LOG_LEVEL_ERROR);
    for (; n < count && n_failed == 0; n++) {
        if (is_chosen(only, "puts")) {
            n_failed += !world_run(first + n, count == 1);
        }
        if (is_chosen(only, "applies")) {
            n_failed += !apply_sim_run(first + n, count == 1, &applies);
        }
        if (is_chosen(only, "drains")) {
            n_failed += !drain_sim_run(first + n, count == 1, &drains);
        }
    }
    (void)printf("%" PRIu64 " seeds, %" PRIu64 " violations\n", n, n_failed);
    print_totals(&applies);
    drain_totals_print(&drains);
    if (n_failed > 0) {
        return 1;
    }
    if (n < SEEDS_FOR_ALL_EVENTS || only[0] != '\0') {
        return 0;
    }
    return !has_all_events(&applies) || !drain_totals_are_complete(&drains);
}
