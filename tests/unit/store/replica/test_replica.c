/* A member alone: which of its writes survive, what a call costs, which calls are refused. */
#include <stdio.h>

#include "replica_impl.h"
#include "replica_scene.h"
#include "unit.h"

/* ---- acknowledged writes ---- */

TEST(replica, a_lone_member_serves_at_once)
{
    struct sim s;
    struct sim_call c;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_settle(&s); /* the clock stands still */
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    assert_int_equal(sim_get(&s, 0, "/a", &c), 0);
    assert_string_equal(c.value, "1");
    assert_int_equal(c.header.revision, 2);
    assert_int_equal(s.now_ms, 1000);
    sim_deinit(&s);
}

TEST(replica, a_killed_member_keeps_every_acknowledged_write)
{
    struct sim s;
    struct sim_call c;
    char key[16];

    sim_init(&s, 1);
    sim_start(&s, 0);
    for (int i = 0; i < 50; i++) {
        (void)snprintf(key, sizeof(key), "/k%d", i);
        assert_int_equal(sim_put(&s, 0, key, "v"), 0);
    }
    for (int round = 0; round < 3; round++) {
        sim_kill(&s, 0);
        sim_start(&s, 0);
        assert_int_equal(sim_get(&s, 0, "/k49", &c), 0);
        assert_string_equal(c.value, "v");
        assert_int_equal(c.header.revision, 51);
    }
    sim_deinit(&s);
}

TEST(replica, a_member_starts_from_its_snapshot_and_the_rest_of_the_log)
{
    struct sim s;
    struct sim_call c;
    char key[16];
    uint64_t hash;

    sim_init(&s, 1);
    s.snapshot_count = 100;
    s.snapshot_keep = 10;
    sim_start(&s, 0);
    for (int i = 0; i < 450; i++) {
        (void)snprintf(key, sizeof(key), "/k%d", i % 30);
        assert_int_equal(sim_put(&s, 0, key, key), 0);
    }
    assert_true(replica_snapshot_index(s.members[0].replica) >= 400);
    hash = replica_hash(s.members[0].replica);
    sim_kill(&s, 0);
    sim_start(&s, 0);
    assert_int_equal(sim_get(&s, 0, "/k7", &c), 0);
    assert_string_equal(c.value, "/k7");
    assert_int_equal(replica_hash(s.members[0].replica), hash);
    sim_deinit(&s);
}

/* ---- turns ---- */

TEST(replica, reads_cost_a_lone_member_no_disk_write)
{
    struct sim s;
    struct sim_call c;
    uint64_t ops;

    sim_init(&s, 1);
    sim_start(&s, 0);
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    sim_run(&s, 3000); /* the member has published its name */
    ops = wal_mem_ops(s.members[0].mem);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(sim_get(&s, 0, "/a", &c), 0);
    }
    assert_int_equal(wal_mem_ops(s.members[0].mem), ops);
    sim_deinit(&s);
}

TEST(replica, calls_of_one_turn_share_one_write)
{
    struct sim s;
    struct sim_call calls[100] = {0};
    char keys[100][8];
    struct store_metrics before, after;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 3000);
    store_metrics(s.members[0].replica, &before);
    for (int i = 0; i < 100; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "/%d", i);
        calls[i].call.kind = STORE_PUT;
        calls[i].call.put.key = bytes_str(keys[i]);
        sim_submit(&s, 0, &calls[i]);
    }
    sim_settle(&s);
    for (int i = 0; i < 100; i++) {
        assert_true(calls[i].done);
        assert_int_equal(calls[i].status, 0);
        assert_int_equal(calls[i].header.revision, 2 + i);
    }
    store_metrics(s.members[0].replica, &after);
    assert_int_equal(after.wal.fsyncs - before.wal.fsyncs, 1);
    sim_deinit(&s);
}

/* One write to the log commits more bytes than a turn applies. The next turns must go on with them,
 * although raft has no news for them. */
TEST(replica, a_large_commit_is_applied_in_several_turns)
{
    enum { CALLS = 64, VALUE_BYTES = 100 * 1000 };
    struct sim s;
    struct sim_call calls[CALLS] = {0};
    uint8_t *value = xcalloc(1, VALUE_BYTES);
    char keys[CALLS][8];

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 3000);
    for (int i = 0; i < CALLS; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "/%d", i);
        calls[i].call.kind = STORE_PUT;
        calls[i].call.put.key = bytes_str(keys[i]);
        calls[i].call.put.value = bytes_make(value, VALUE_BYTES);
        sim_submit(&s, 0, &calls[i]);
    }
    sim_settle(&s); /* without a tick */
    for (int i = 0; i < CALLS; i++) {
        assert_true(calls[i].done);
        assert_int_equal(calls[i].status, 0);
    }
    sim_deinit(&s);
    free(value);
}

TEST(limits, a_physical_compaction_answers_when_the_memory_is_free)
{
    struct sim_call c = {.call = {.kind = STORE_COMPACT, .compact = {.physical = true}}};
    struct sim_call again;
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_put_many(&s, 0, 5000, 10); /* more than one slice */
    c.call.compact.revision = 4990;
    again = c;
    sim_submit(&s, 0, &c);
    replica_disk(s.members[0].replica);
    (void)replica_turn(s.members[0].replica);
    replica_disk(s.members[0].replica);
    (void)replica_turn(s.members[0].replica);
    assert_false(c.done);
    sim_run(&s, 1000);
    assert_true(c.done);
    assert_int_equal(c.status, 0);
    assert_int_equal(sim_call(&s, 0, &again), DECREE_ECOMPACTED);
    sim_deinit(&s);
}

TEST(limits, a_physical_compaction_does_not_time_out_while_it_frees_memory)
{
    struct sim_call c = {
        .call = {.kind = STORE_COMPACT, .compact = {.revision = 4990, .physical = true}}};
    uint64_t begun_ms;
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_put_many(&s, 0, 5000, 2000);
    sim_submit(&s, 0, &c);
    for (begun_ms = s.now_ms; !c.done; s.now_ms += 1500) { /* a turn in each tick */
        replica_tick(s.members[0].replica);
        replica_disk(s.members[0].replica);
        (void)replica_turn(s.members[0].replica);
    }
    assert_int_equal(c.status, 0);
    assert_true(s.now_ms - begun_ms > 10000);
    sim_deinit(&s);
}

/* ---- requests ---- */

TEST(replica, requests_are_checked_before_they_are_proposed)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_PUT}};
    uint8_t *big = xcalloc(1, REQUEST_BYTES_MAX);
    uint64_t applied;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 3000);
    applied = replica_applied(s.members[0].replica);
    assert_int_equal(sim_call(&s, 0, &c), DECREE_EEMPTY_KEY);
    c.call.put = (struct put_request){
        .key = BYTES_LITERAL("k"), .value = bytes_make(big, REQUEST_BYTES_MAX)};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ETOO_LARGE);
    c.call.kind = STORE_LEASE_GRANT;
    c.call.lease_grant = (struct lease_grant_request){.ttl = INT64_C(9000000001)};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ELEASE_TTL_TOO_LARGE);
    assert_int_equal(replica_applied(s.members[0].replica), applied);
    c.call.kind = STORE_COMPACT;
    c.call.compact = (struct compact_request){.revision = 99};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_EFUTURE_REV);
    free(big);
    sim_deinit(&s);
}

TEST(replica, a_txn_that_only_reads_skips_the_log)
{
    struct sim s;
    struct txn_op op = {.kind = OP_RANGE, .range = {.key = BYTES_LITERAL("k")}};
    struct sim_call c = {.call = {.kind = STORE_TXN, .txn = {.success = &op, .n_success = 1}}};
    uint64_t applied;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 3000);
    applied = replica_applied(s.members[0].replica);
    assert_int_equal(sim_call(&s, 0, &c), 0);
    assert_true(c.succeeded);
    assert_int_equal(replica_applied(s.members[0].replica), applied);
    op = (struct txn_op){.kind = OP_PUT, .put = {.key = BYTES_LITERAL("k")}};
    assert_int_equal(sim_call(&s, 0, &c), 0);
    assert_int_equal(replica_applied(s.members[0].replica), applied + 1);
    sim_deinit(&s);
}

/* ---- the end of a call ---- */

TEST(replica, a_stopped_member_answers_all_waiting_calls)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("k")}}};

    sim_init(&s, 3); /* one of three can commit nothing */
    sim_start(&s, 0);
    sim_submit(&s, 0, &c);
    sim_run(&s, 100);
    assert_false(c.done);
    replica_stop(s.members[0].replica);
    assert_true(c.done);
    assert_int_equal(c.status, DECREE_ESTOPPED);
    sim_deinit(&s);
}

TEST(replica, a_cancelled_call_is_never_answered)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("k")}}};
    struct sim_call r;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_settle(&s);
    sim_submit(&s, 0, &c);
    (void)replica_turn(s.members[0].replica); /* proposed, not durable */
    store_cancel(s.members[0].replica, &c.call);
    sim_run(&s, 100);
    assert_false(c.done);
    assert_int_equal(sim_get(&s, 0, "k", &r), 0);
    assert_int_equal(r.count, 1); /* the write happened nevertheless */
    sim_deinit(&s);
}

TEST(replica, a_stopped_member_ignores_frames_and_refuses_calls)
{
    struct sim_call c = {.call = {.kind = STORE_STATUS}};
    struct store *replica;
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_settle(&s);
    replica = s.members[0].replica;
    replica_stop(replica);
    sim_submit(&s, 0, &c);
    replica_frame(replica, 5, BYTES_LITERAL("\x01"), NULL);
    replica_unreachable(replica, 5);
    replica_link_lost(replica, 5);
    assert_int_equal(replica_stream_frame(replica, 5, BYTES_LITERAL("\x10")), REPLICA_STREAM_CUT);
    replica_tick(replica);
    (void)replica_turn(replica);
    assert_true(c.done);
    assert_int_equal(c.status, DECREE_ESTOPPED);
    assert_false(replica_hand_over(replica));
    sim_deinit(&s);
}

TEST_MAIN(UNIT(replica, a_lone_member_serves_at_once),
    UNIT(replica, a_killed_member_keeps_every_acknowledged_write),
    UNIT(replica, a_member_starts_from_its_snapshot_and_the_rest_of_the_log),
    UNIT(replica, reads_cost_a_lone_member_no_disk_write),
    UNIT(replica, calls_of_one_turn_share_one_write),
    UNIT(replica, a_large_commit_is_applied_in_several_turns),
    UNIT(limits, a_physical_compaction_answers_when_the_memory_is_free),
    UNIT(limits, a_physical_compaction_does_not_time_out_while_it_frees_memory),
    UNIT(replica, requests_are_checked_before_they_are_proposed),
    UNIT(replica, a_txn_that_only_reads_skips_the_log),
    UNIT(replica, a_stopped_member_answers_all_waiting_calls),
    UNIT(replica, a_cancelled_call_is_never_answered),
    UNIT(replica, a_stopped_member_ignores_frames_and_refuses_calls))
