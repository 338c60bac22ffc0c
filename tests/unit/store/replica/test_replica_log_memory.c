/* The log in memory has a limit, also while no snapshot is written. */
#include "replica_impl.h"
#include "replica_scene.h"
#include "unit.h"

static uint64_t kept(const struct sim *s, size_t i)
{
    struct raft_status now = replica_raft_now(s->members[i].replica);

    return now.applied + 1 - now.first_index;
}

TEST(log_memory, a_member_without_others_keeps_few_entries)
{
    struct sim s;

    sim_init(&s, 1);
    s.snapshot_keep = 20;
    sim_start(&s, 0);
    scene_put_many(&s, sim_elect(&s), 100, 10);
    sim_run(&s, 1000);
    assert_int_equal(kept(&s, 0), 20);
    assert_int_equal(replica_snapshot_index(s.members[0].replica), 0);
    sim_stop(&s, 0);
    sim_start(&s, 0); /* all entries are still on disk */
    scene_put_many(&s, sim_elect(&s), 1, 10);
    assert_int_equal(mvcc_revision(s.members[0].replica->mvcc), 1 + 100 + 1);
    sim_deinit(&s);
}

TEST(log_memory, large_entries_count_by_bytes)
{
    struct sim s;
    size_t leader = scene_cluster(&s, 1);

    scene_put_many(&s, leader, 45, 1 << 20);
    sim_run(&s, 1000);
    assert_in_range(kept(&s, leader), 30, 40); /* 31, and some compactions */
    assert_int_equal(replica_snapshot_index(s.members[leader].replica), 0);
    sim_deinit(&s);
}

TEST(log_memory, a_large_store_takes_fewer_snapshots)
{
    struct sim s;
    uint64_t first;

    sim_init(&s, 1);
    s.snapshot_count = 10;
    s.snapshot_by_size = true;
    sim_start(&s, 0);
    scene_put_many(&s, sim_elect(&s), 50, 1 << 20);
    sim_run(&s, 1000);
    assert_int_equal(replica_snapshot_index(s.members[0].replica), 0);
    scene_put_many(&s, 0, 15, 1 << 20); /* the log is beyond 64 MiB */
    sim_run(&s, 1000);
    first = replica_snapshot_index(s.members[0].replica);
    assert_int_not_equal(first, 0);
    scene_put_many(&s, 0, 50, 10);
    sim_run(&s, 1000);
    assert_int_equal(replica_snapshot_index(s.members[0].replica), first);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(log_memory, a_member_without_others_keeps_few_entries),
    UNIT(log_memory, large_entries_count_by_bytes),
    UNIT(log_memory, a_large_store_takes_fewer_snapshots))
