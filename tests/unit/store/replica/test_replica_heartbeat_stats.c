/* The figures of heartbeat_stats.c. */
#include "unit.h"

#include "replica_scene.h"

static struct store_metrics metrics(struct sim *s, size_t i)
{
    struct store_metrics m = {0};

    store_metrics(s->members[i].replica, &m);
    return m;
}

/* Counts the gaps between heartbeats longer than `us`. */
static uint64_t gaps_beyond(struct sim *s, size_t i, uint64_t us)
{
    struct store_histogram t = metrics(s, i).heartbeat_gaps;
    uint64_t n = t.n;

    for (size_t k = 0; k < STORE_HISTOGRAM_BUCKETS && t.bounds_us[k] <= us; k++) {
        n -= t.bucket[k];
    }
    return n;
}

TEST(heartbeats, an_idle_follower_receives_one_heartbeat_in_each_interval)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;
    struct store_histogram before = metrics(&s, other).heartbeat_gaps, after;

    sim_run(&s, 2000);
    after = metrics(&s, other).heartbeat_gaps;
    assert_int_equal(after.n - before.n, 2000 / SIM_HEARTBEAT_MS);
    assert_int_equal(after.sum_us - before.sum_us, 2000 * 1000);
    assert_int_equal(gaps_beyond(&s, other, 110000), 0);
    assert_int_equal(metrics(&s, leader).heartbeat_gaps.n, 0);
    sim_deinit(&s);
}

TEST(heartbeats, every_late_heartbeat_is_counted)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;

    s.now_ms += SIM_HEARTBEAT_MS; /* a gap of two intervals is still in time */
    sim_run(&s, SIM_HEARTBEAT_MS);
    assert_int_equal(metrics(&s, leader).heartbeats_late, 0);
    assert_int_equal(gaps_beyond(&s, other, 150000), 1);
    s.now_ms += 2 * SIM_HEARTBEAT_MS;
    sim_run(&s, SIM_HEARTBEAT_MS);
    assert_int_equal(metrics(&s, leader).heartbeats_late, 2); /* one to each of the two followers */
    assert_int_equal(metrics(&s, other).heartbeats_late, 0);
    assert_int_equal(gaps_beyond(&s, other, 250000), 1);
    assert_int_equal(gaps_beyond(&s, other, 300000), 0);
    sim_deinit(&s);
}

TEST(heartbeats, the_silence_before_an_election_is_counted)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), next;

    sim_kill(&s, leader);
    next = sim_elect(&s);
    assert_int_equal(gaps_beyond(&s, next, 750000), 1);
    /* The gap ends with the election. The member's own leadership adds nothing to it. */
    sim_run(&s, 3000);
    assert_int_equal(gaps_beyond(&s, next, 750000), 1);
    assert_int_equal(metrics(&s, next).heartbeats_late, 0);
    sim_deinit(&s);
}

TEST(heartbeats, a_leader_without_followers_sends_no_late_heartbeat)
{
    struct sim s;
    size_t leader = scene_cluster(&s, 2), m;

    sim_run(&s, 2000);
    assert_int_equal(sim_change(&s, leader, STORE_MEMBER_REMOVE, s.members[1 - leader].id), 0);
    sim_run(&s, 20000);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, leader, m, true), 0);
    sim_start(&s, m);
    sim_run(&s, 3000);
    assert_true(metrics(&s, m).heartbeat_gaps.n > 0);
    assert_int_equal(metrics(&s, leader).heartbeats_late, 0);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(heartbeats, an_idle_follower_receives_one_heartbeat_in_each_interval),
    UNIT(heartbeats, every_late_heartbeat_is_counted),
    UNIT(heartbeats, the_silence_before_an_election_is_counted),
    UNIT(heartbeats, a_leader_without_followers_sends_no_late_heartbeat))
