/* The leader sends a snapshot to a member that is too far behind for the log. */
#include "replica_scene.h"
#include "unit.h"

TEST(snapshot, a_member_far_behind_gets_a_snapshot_while_writes_go_on)
{
    struct sim s;
    struct sim_call c;
    size_t leader, behind;
    uint64_t before;

    leader = scene_leave_behind(&s, 400, 3000, &behind);
    before = replica_snapshot_index(s.members[leader].replica);
    sim_start(&s, behind);
    for (int i = 0; i < 30; i++) {
        assert_int_equal(sim_put(&s, leader, "/on", "going"), 0);
        sim_run(&s, 50);
    }
    assert_true(replica_snapshot_index(s.members[behind].replica) >= before);
    assert_int_equal(sim_get(&s, behind, "/k17", &c), 0);
    assert_int_equal(c.count, 1);
    sim_assert_equal(&s);
    /* The received snapshot is durable. */
    sim_kill(&s, behind);
    sim_start(&s, behind);
    sim_run(&s, 1000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(snapshot, a_cut_snapshot_stream_begins_again)
{
    static const uint64_t at[] = {1, 200, 70000, 300000, 900000};

    for (size_t k = 0; k < ARRAY_SIZE(at); k++) {
        struct sim s;
        size_t behind;

        (void)scene_leave_behind(&s, 400, 3000, &behind);
        s.stream_cut_after = at[k];
        sim_start(&s, behind);
        sim_run(&s, 5000);
        assert_int_equal(s.stream_cut_after, 0); /* the stream was cut */
        sim_assert_equal(&s);
        sim_deinit(&s);
    }
}

TEST(snapshot, a_member_killed_while_it_installs_a_snapshot_recovers)
{
    for (uint64_t nth = 1; nth < 60; nth += 3) {
        struct sim s;
        size_t behind;
        struct sim_member *m;

        (void)scene_leave_behind(&s, 150, 3000, &behind);
        m = &s.members[behind];
        sim_start(&s, behind);
        wal_mem_die_at(m->mem, nth, 30);
        for (int i = 0; i < 300 && !wal_mem_is_dead(m->mem); i++) {
            sim_run(&s, 10);
        }
        sim_stop(&s, behind);
        if (wal_mem_is_dead(m->mem)) {
            m->mem = wal_mem_reborn(m->mem);
        }
        wal_mem_die_at(m->mem, 0, 0); /* in case there were fewer operations */
        sim_start(&s, behind);
        sim_run(&s, 3000);
        sim_assert_equal(&s);
        sim_deinit(&s);
    }
}

/* A stream keeps log entries and old revisions in the leader's memory. A follower that reads
 * nothing must not keep them for ever. */
TEST(snapshot, a_stalled_snapshot_stream_is_given_up_and_begun_again)
{
    size_t leader, behind;
    struct sim s;

    leader = scene_leave_behind(&s, 200, 20000, &behind);
    sim_start(&s, behind);
    s.paused[leader][behind] = true;
    sim_run(&s, 2000);
    scene_put_many(&s, leader, 100, 100); /* the leader keeps them for the stream */
    s.paused[leader][behind] = true;
    sim_run(&s, 32000);
    s.paused[leader][behind] = false;
    sim_run(&s, 5000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(snapshot, a_malformed_answer_ends_the_stream)
{
    size_t leader, behind;
    struct sim s;

    leader = scene_leave_behind(&s, 200, 20000, &behind);
    sim_start(&s, behind);
    s.paused[leader][behind] = true;
    sim_run(&s, 500);
    replica_stream_reply(s.members[leader].replica, s.members[behind].id, BYTES_LITERAL("?"));
    replica_stream_reply(s.members[leader].replica, 12345, BYTES_LITERAL("?")); /* unknown */
    replica_stream_ready(s.members[leader].replica, 12345);
    s.paused[leader][behind] = false;
    sim_run(&s, 5000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(snapshot, a_member_far_behind_gets_a_snapshot_while_writes_go_on),
    UNIT(snapshot, a_cut_snapshot_stream_begins_again),
    UNIT(snapshot, a_member_killed_while_it_installs_a_snapshot_recovers),
    UNIT(snapshot, a_stalled_snapshot_stream_is_given_up_and_begun_again),
    UNIT(snapshot, a_malformed_answer_ends_the_stream))
