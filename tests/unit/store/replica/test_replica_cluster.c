/* Three members: each serves every call, and the loss of one costs no acknowledged write. */
#include <stdio.h>

#include "entry_codec.h"
#include "frame_codec.h"
#include "replica_scene.h"
#include "unit.h"

/* ---- all members run ---- */

TEST(cluster, every_member_serves_reads_and_writes)
{
    struct sim s;
    struct sim_call c;

    (void)scene_cluster(&s, 3);
    for (size_t i = 0; i < 3; i++) {
        char key[32];

        (void)snprintf(key, sizeof(key), "/%zu", i);
        assert_int_equal(sim_put(&s, i, key, key), 0);
        for (size_t k = 0; k < 3; k++) {
            assert_int_equal(sim_get(&s, k, key, &c), 0);
            assert_string_equal(c.value, key); /* every member returns the acknowledged write */
        }
    }
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* Health checks fail until then. */
TEST(cluster, a_new_cluster_is_ready_before_an_election_timeout)
{
    struct sim s;

    sim_init(&s, 3);
    scene_start_all(&s);
    sim_run(&s, SIM_ELECTION_TICKS * SIM_HEARTBEAT_MS / 2);
    for (size_t i = 0; i < 3; i++) {
        assert_true(store_has_leader(s.members[i].replica));
        assert_true(store_urls_are_known(s.members[i].replica));
    }
    sim_deinit(&s);
}

TEST(cluster, replayed_frames_write_nothing_twice)
{
    struct sim s;
    struct sim_call c;
    size_t follower;

    sim_init(&s, 3);
    s.replay = true;
    scene_start_all(&s);
    follower = (sim_elect(&s) + 1) % 3;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(sim_put(&s, follower, "/a", "1"), 0);
    }
    assert_int_equal(sim_get(&s, follower, "/a", &c), 0);
    assert_int_equal(c.header.revision, 21);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(cluster, members_publish_their_names_and_urls)
{
    struct sim s;
    struct sim_call c = {
        .call = {.kind = STORE_MEMBER_LIST, .member_list = {.linearizable = true}}};

    (void)scene_cluster(&s, 3);
    sim_run(&s, 3000);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(sim_call(&s, i, &c), 0);
        assert_int_equal(c.n_members, 3);
        assert_int_equal(c.name[0], 'm');
        assert_int_equal(strlen(c.value), strlen("http://c0:2379"));
        assert_int_equal(c.value[8], c.name[1]); /* name and URL belong to the same member */
    }
    sim_deinit(&s);
}

/* ---- the leader is lost ---- */

TEST(cluster, a_write_sent_to_a_lost_leader_is_done_by_the_next_one)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_PUT,
                             .put = {.key = BYTES_LITERAL("/w"), .value = BYTES_LITERAL("1")}}};
    struct sim_call r;
    size_t leader, follower;

    leader = scene_cluster(&s, 3);
    follower = (leader + 1) % 3;
    sim_run(&s, 3000);
    s.members[leader].cut = true; /* forwarded writes are lost */
    sim_submit(&s, follower, &c);
    sim_run(&s, 50);
    assert_false(c.done);
    sim_run(&s, 5000);
    assert_true(c.done);
    assert_int_equal(c.status, 0);
    assert_int_equal(sim_get(&s, follower, "/w", &r), 0);
    assert_string_equal(r.value, "1");
    s.members[leader].cut = false;
    sim_run(&s, 3000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(cluster, calls_to_a_minority_time_out)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/w")}}};
    struct sim_call r = {.call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/w")}}};
    size_t leader;

    leader = scene_cluster(&s, 3);
    s.members[leader].cut = true;
    sim_submit(&s, leader, &c);
    sim_submit(&s, leader, &r);
    sim_run(&s, 6900);
    assert_false(c.done); /* the limit is 5 s and two election timeouts */
    sim_run(&s, 300);
    assert_true(c.done && r.done);
    assert_true(c.status == DECREE_ETIMEOUT || c.status == DECREE_ETIMEOUT_CONNECTION);
    assert_int_equal(err_grpc_status(r.status), 14);
    r.call.range.serializable = true;
    assert_int_equal(sim_call(&s, leader, &r), 0); /* serializable reads are still served */
    sim_deinit(&s);
}

TEST(cluster, a_killed_leader_loses_no_acknowledged_write)
{
    struct sim s;
    struct sim_call c;
    char key[16];

    sim_init(&s, 3);
    scene_start_all(&s);
    for (int round = 0; round < 6; round++) {
        size_t leader = sim_elect(&s);
        size_t other = (leader + 1) % 3;

        (void)snprintf(key, sizeof(key), "/a%d", round);
        assert_int_equal(sim_put(&s, leader, key, "before"), 0);
        sim_kill(&s, leader);
        (void)snprintf(key, sizeof(key), "/b%d", round);
        assert_int_equal(sim_put(&s, other, key, "after"), 0);
        sim_start(&s, leader);
        sim_run(&s, 500);
    }
    for (int round = 0; round < 6; round++) {
        (void)snprintf(key, sizeof(key), "/a%d", round);
        assert_int_equal(sim_get(&s, 0, key, &c), 0);
        assert_string_equal(c.value, "before");
        (void)snprintf(key, sizeof(key), "/b%d", round);
        assert_int_equal(sim_get(&s, 1, key, &c), 0);
        assert_string_equal(c.value, "after");
    }
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(cluster, a_stopping_leader_hands_over_without_an_election_timeout)
{
    struct sim s;
    struct sim_call c;
    size_t leader;
    uint64_t now;

    leader = scene_cluster(&s, 3);
    sim_run(&s, 1000);
    now = s.now_ms;
    assert_false(replica_hand_over(s.members[(leader + 1) % 3].replica)); /* only a leader can */
    assert_true(replica_hand_over(s.members[leader].replica));
    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0); /* forwarded to the new leader */
    assert_false(replica_leads_now(s.members[leader].replica));
    assert_true(s.now_ms - now < SIM_HEARTBEAT_MS * SIM_ELECTION_TICKS / 2);
    assert_int_equal(sim_get(&s, (leader + 1) % 3, "/a", &c), 0);
    assert_string_equal(c.value, "1");
    sim_deinit(&s);
}

TEST(cluster, the_time_without_a_leader_is_counted)
{
    size_t leader, other;
    struct sim s;

    sim_init(&s, 3);
    sim_start(&s, 0);
    sim_run(&s, 3000);
    assert_in_range(store_leaderless_ms(s.members[0].replica), 2900, 3100);
    sim_start(&s, 1);
    sim_start(&s, 2);
    leader = sim_elect(&s);
    other = (leader + 1) % 3;
    assert_int_equal(store_leaderless_ms(s.members[leader].replica), 0);
    s.members[other].cut = true;
    sim_run(&s, 10000);
    assert_true(store_leaderless_ms(s.members[other].replica) > 5000);
    sim_deinit(&s);
}

TEST(cluster, members_killed_at_the_same_time_lose_nothing)
{
    struct sim s;
    struct sim_call c;

    sim_init(&s, 3);
    scene_start_all(&s);
    assert_int_equal(sim_put(&s, sim_elect(&s), "/a", "1"), 0);
    for (size_t i = 0; i < 3; i++) {
        sim_kill(&s, i);
    }
    scene_start_all(&s);
    (void)sim_elect(&s);
    assert_int_equal(sim_get(&s, 2, "/a", &c), 0);
    assert_string_equal(c.value, "1");
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* ---- malformed frames ---- */

TEST(cluster, frames_of_garbage_change_nothing)
{
    struct sim s;
    struct sim_call c;
    uint64_t x = 88172645463325252;
    size_t leader;

    leader = scene_cluster(&s, 3);
    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    for (int i = 0; i < 20000; i++) {
        uint8_t body[96];
        size_t len;

        for (size_t k = 0; k < sizeof(body); k++) {
            x ^= x << 13;
            x ^= x >> 7;
            x ^= x << 17;
            body[k] = (uint8_t)(k == 0 ? 2 + x % 20 : x >> 11);
        }
        len = x % sizeof(body);
        replica_frame(
            s.members[leader].replica, s.members[(leader + 1) % 3].id, bytes_make(body, len), NULL);
        (void)replica_stream_frame(
            s.members[leader].replica, s.members[(leader + 1) % 3].id, bytes_make(body, len));
    }
    replica_stream_cut(s.members[leader].replica, s.members[(leader + 1) % 3].id);
    sim_run(&s, 1000);
    assert_int_equal(sim_get(&s, leader, "/a", &c), 0);
    assert_string_equal(c.value, "1");
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* Peer 1, as the leader of a later term, sends member 0 an entry with these bytes. */
static void append_bytes(struct sim *s, enum raft_entry_type type, struct bytes bytes)
{
    struct raft_entry_id prev = replica_position(s->members[0].replica);
    _cleanup_buf_ struct buf *payload = buf_copy(bytes);
    struct raft_entry entry = {
        .id = {prev.term + 9, prev.index + 1}, .type = type, .payload = payload};
    struct raft_msg m = {.type = RAFT_MSG_APPEND,
        .from = s->members[1].id,
        .to = s->members[0].id,
        .term = prev.term + 9,
        .prev = prev,
        .commit = prev.index + 1,
        .entries = &entry,
        .n_entries = 1};
    struct frame_parts parts = {0};

    msg_encode(&m, &parts);
    assert_int_equal(parts.n, 1);
    replica_frame(s->members[0].replica, m.from, buf_bytes(parts.list[0]), NULL);
    frame_parts_deinit(&parts);
}

/* The sender is newer than this member, or broken. An unreadable entry in the log would stop this
 * member at each start. */
TEST(cluster, entries_that_cannot_be_read_are_refused)
{
    static const uint8_t unknown[17] = {99}, half[3] = {ENTRY_PUT};
    struct raft_conf conf = {.n = 0};
    _cleanup_strbuf_ struct strbuf nobody = {0};
    struct sim s;

    (void)scene_cluster(&s, 3);
    sim_run(&s, 3000);
    raft_conf_encode(&conf, BYTES_LITERAL("not a table of members"), &nobody);
    append_bytes(&s, RAFT_ENTRY_NORMAL, bytes_make(unknown, sizeof(unknown)));
    append_bytes(&s, RAFT_ENTRY_NORMAL, bytes_make(half, sizeof(half)));
    append_bytes(&s, RAFT_ENTRY_CONF, strbuf_bytes(&nobody));
    sim_kill(&s, 0);
    sim_start(&s, 0);
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(cluster, every_member_serves_reads_and_writes),
    UNIT(cluster, a_new_cluster_is_ready_before_an_election_timeout),
    UNIT(cluster, replayed_frames_write_nothing_twice),
    UNIT(cluster, members_publish_their_names_and_urls),
    UNIT(cluster, a_write_sent_to_a_lost_leader_is_done_by_the_next_one),
    UNIT(cluster, calls_to_a_minority_time_out),
    UNIT(cluster, a_killed_leader_loses_no_acknowledged_write),
    UNIT(cluster, a_stopping_leader_hands_over_without_an_election_timeout),
    UNIT(cluster, the_time_without_a_leader_is_counted),
    UNIT(cluster, members_killed_at_the_same_time_lose_nothing),
    UNIT(cluster, frames_of_garbage_change_nothing),
    UNIT(cluster, entries_that_cannot_be_read_are_refused))
