/* Work that does not get through: writes on their way to the leader, more calls than may wait, slow
 * snapshot streams. */
#include <stdio.h>

#include "calls.h"
#include "frame_codec.h"
#include "replica_scene.h"
#include "replica_snapshot.h"
#include "snapshot_header.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "unit.h"

static struct sim_call a_put(void)
{
    return (struct sim_call){.call = {.kind = STORE_PUT,
                                 .put = {.key = BYTES_LITERAL("/w"), .value = BYTES_LITERAL("1")}}};
}

/* Submits n puts to the leader while the followers are cut off, so that it cannot commit them. */
static void fill_leader(
    struct sim *s, size_t leader, struct sim_call *calls, size_t n, struct bytes value)
{
    for (size_t i = 0; i < 3; i++) {
        s->members[i].cut = i != leader;
    }
    for (size_t i = 0; i < n; i++) {
        calls[i] = a_put();
        calls[i].call.put.value = value;
        sim_submit(s, leader, &calls[i]);
    }
    sim_settle(s);
    for (size_t i = 0; i < 3; i++) {
        s->members[i].cut = false;
    }
}

TEST(flow, a_full_leader_refuses_forwarded_writes_at_once)
{
    enum { VALUE_BYTES = 1 << 20, CALLS = 63 };
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;
    struct store *replica = s.members[other].replica;
    struct sim_call *calls = xcalloc(CALLS, sizeof(*calls)), c = a_put();
    uint8_t *value = xcalloc(1, VALUE_BYTES);

    c.call.put.value = bytes_make(value, VALUE_BYTES);
    fill_leader(&s, leader, calls, CALLS, bytes_make(value, VALUE_BYTES));
    /* Deliver the follower's message alone: an answer to the leader's entries would make room for
     * it. */
    sim_submit(&s, other, &c);
    while (replica_turn(replica)) {}
    while (!list_empty(&s.events)) {
        struct sim_event *e = list_entry(s.events.next, struct sim_event, link);

        list_del(&e->link);
        if (e->kind == SIM_FRAME && e->from == other && e->to == leader) {
            replica_frame(s.members[leader].replica, replica_id(replica), buf_bytes(e->body), NULL);
        }
        buf_unref(e->body);
        free(e);
    }
    sim_settle(&s);
    assert_true(c.done);
    assert_int_equal(c.status, DECREE_ETOO_MANY_REQUESTS);
    sim_run(&s, 10000);
    for (size_t i = 0; i < CALLS; i++) {
        assert_true(calls[i].done);
    }
    sim_assert_equal(&s);
    free(calls);
    free(value);
    sim_deinit(&s);
}

TEST(flow, a_write_waits_until_the_leader_can_be_reached)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;
    struct sim_call c = a_put();

    s.members[leader].cut = true;
    sim_submit(&s, other, &c);
    sim_run(&s, 50);
    assert_false(c.done);
    s.members[leader].cut = false; /* before an election */
    sim_run(&s, 200);
    assert_true(c.done);
    assert_int_equal(c.status, 0);
    sim_deinit(&s);
}

TEST(flow, a_write_lost_with_its_link_fails_within_two_election_timeouts)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;
    struct store *replica = s.members[other].replica;
    struct sim_call c = a_put();
    struct store_header before = store_header(replica);

    sim_submit(&s, other, &c);
    (void)replica_turn(replica); /* the frame is sent */
    s.members[other].cut = true;
    sim_settle(&s);
    s.members[other].cut = false;
    replica_unreachable(replica, s.members[leader].id);
    sim_run(&s, 1800);
    assert_false(c.done); /* the leader may still have the write */
    sim_run(&s, 400);
    assert_true(c.done);
    assert_int_equal(c.status, DECREE_ETIMEOUT_CONNECTION);
    assert_int_equal(store_header(replica).raft_term, before.raft_term); /* without an election */
    c = a_put();
    assert_int_equal(sim_call(&s, other, &c), 0);
    sim_deinit(&s);
}

TEST(flow, a_write_lost_with_its_leader_is_done_by_the_next_leader)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3, third = (leader + 2) % 3;
    struct store *replica = s.members[other].replica;
    struct sim_call c = a_put();

    sim_submit(&s, other, &c);
    (void)replica_turn(replica); /* the frame is sent */
    s.members[leader].cut = s.members[third].cut = true;
    sim_settle(&s);
    replica_unreachable(replica, s.members[leader].id);
    sim_run(&s, 3000);
    assert_false(c.done); /* no leader has decided about the write */
    s.members[third].cut = false;
    assert_int_not_equal(sim_elect(&s), leader);
    sim_run(&s, 1000);
    assert_true(c.done);
    assert_int_equal(c.status, 0);
    sim_deinit(&s);
}

TEST(flow, a_received_snapshot_that_is_too_slow_is_given_up)
{
    struct sim s;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;
    struct store *replica = s.members[other].replica;
    uint64_t from = s.members[leader].id;
    _cleanup_strbuf_ struct strbuf header = {0};
    struct mvcc *m = mvcc_new();
    struct mvcc_snapshot *reader;
    struct buf *begin;
    int pieces = 0;

    for (int i = 0; i < 100; i++) {
        struct put_request put = {.key = bytes_make(&i, sizeof(i)), .value = BYTES_LITERAL("v")};
        struct put_reply reply;

        assert_int_equal(mvcc_put(m, &put, &reply), 0);
    }
    snapshot_header_now(replica, auth_save, &header);
    begin = snap_begin_encode(&(struct snap_begin){.term = replica->status.term,
        .id = {.term = replica->status.term, .index = replica_applied(replica) + 1000},
        .header = strbuf_bytes(&header)});
    assert_int_equal(replica_stream_frame(replica, from, buf_bytes(begin)), REPLICA_STREAM_GO);
    assert_false(snapshot_receive_is_idle(replica));
    reader = mvcc_snapshot_open(m);
    /* A few bytes every ten seconds: there is progress, but the snapshot would take for ever. */
    while (!snapshot_receive_is_idle(replica)) {
        _cleanup_strbuf_ struct strbuf piece = {0};

        assert_true(pieces++ < 5);
        strbuf_append_char(&piece, (char)FRAME_SNAP_PIECE);
        assert_true(mvcc_snapshot_next(reader, 1, &piece));
        assert_int_equal(
            replica_stream_frame(replica, from, strbuf_bytes(&piece)), REPLICA_STREAM_GO);
        sim_run(&s, 10000);
    }
    assert_int_equal(pieces, 4); /* 30 s, and almost nothing for the few bytes */
    mvcc_snapshot_close(reader);
    mvcc_free(m);
    buf_unref(begin);
    sim_deinit(&s);
}

/* Submits CALLS calls in one turn while only PLACES more may wait. */
static void assert_only_excess_is_refused(struct sim *s, size_t leader, struct store_call call)
{
    enum { PLACES = 3, CALLS = 5 };
    struct sim_call calls[CALLS] = {0};

    for (size_t i = 0; i < CALLS; i++) {
        calls[i].call = call;
        sim_submit(s, leader, &calls[i]);
    }
    sim_settle(s);
    for (size_t i = 0; i < CALLS; i++) {
        assert_int_equal(calls[i].done, i >= PLACES);
        assert_int_equal(calls[i].status, i >= PLACES ? DECREE_ETOO_MANY_REQUESTS : 0);
    }
    for (size_t i = 0; i < PLACES; i++) {
        store_cancel(s->members[leader].replica, &calls[i].call);
    }
}

/* A leader that is cut off answers neither reads nor writes, so they wait. All but three fit. */
TEST(flow, only_the_calls_beyond_the_limit_are_refused)
{
    enum { WAITING = CALLS_MAX - 3 };
    struct store_call read = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/w")}};
    struct sim_call *waiting = xcalloc(WAITING, sizeof(*waiting));
    struct sim s;
    size_t leader = scene_three_at_rest(&s);

    s.members[leader].cut = true;
    for (size_t i = 0; i < WAITING; i++) {
        waiting[i].call = read;
        sim_submit(&s, leader, &waiting[i]);
    }
    sim_settle(&s);
    assert_only_excess_is_refused(&s, leader, a_put().call);
    assert_only_excess_is_refused(&s, leader, read);
    sim_deinit(&s);
    free(waiting);
}

/* ---- sending a snapshot, while the test plays the link ---- */

static struct {
    unsigned pieces, ends, closed;
} played;

static void played_open(void *data _unused_, uint64_t to _unused_)
{
    played.pieces = played.ends = played.closed = 0;
}

/* Takes one frame. The next has to wait for replica_stream_ready. */
static bool played_send(void *data _unused_, uint64_t to _unused_, struct buf *frame_consume)
{
    played.pieces += frame_kind(buf_bytes(frame_consume)) == FRAME_SNAP_PIECE;
    played.ends += frame_kind(buf_bytes(frame_consume)) == FRAME_SNAP_END;
    buf_unref(frame_consume);
    return false;
}

static void played_close(void *data _unused_, uint64_t to _unused_)
{
    played.closed++;
}

enum { SENT_KEYS = 70, SENT_VALUE = SNAP_PIECE_BYTES /* one piece for each key */ };

/* Makes the leader send a snapshot with so many keys to a follower. Returns the follower's id. */
static uint64_t start_sending(struct sim *s, int keys, struct store **ret_replica)
{
    size_t leader = scene_three_at_rest(s), other = (leader + 1) % 3;
    struct sim_member *m = &s->members[leader];
    uint8_t *value = xcalloc(1, SENT_VALUE);

    for (int i = 0; i < keys; i++) {
        struct sim_call c = a_put();

        c.call.put.key = bytes_make(&i, sizeof(i));
        c.call.put.value = bytes_make(value, SENT_VALUE);
        assert_int_equal(sim_call(s, leader, &c), 0);
    }
    free(value);
    m->env.stream_open = played_open;
    m->env.stream_send = played_send;
    m->env.stream_close = played_close;
    snapshot_send_start(m->replica, s->members[other].id);
    replica_stream_ready(m->replica, s->members[other].id); /* the link takes the first frame */
    *ret_replica = m->replica;
    return s->members[other].id;
}

/* Takes a piece every `every_ms`, n times or until the stream is closed. */
static void take_pieces(struct sim *s, struct store *replica, uint64_t to, uint64_t every_ms, int n)
{
    for (int i = 0; i < n && played.closed == 0; i++) {
        replica_stream_ready(replica, to);
        sim_run(s, every_ms);
    }
}

TEST(flow, a_sent_snapshot_that_is_too_slow_is_given_up)
{
    struct store *replica;
    struct sim s;
    uint64_t to = start_sending(&s, SENT_KEYS, &replica);

    take_pieces(&s, replica, to, 900, 50); /* 71 KB a second, for 45 s */
    assert_int_equal(played.closed, 0);
    assert_int_equal(played.pieces, 50);
    take_pieces(&s, replica, to, 10000, 20); /* 6.5 KB a second */
    assert_int_equal(played.closed, 1);
    assert_in_range(played.pieces, 52, 58); /* the limit is 30 s and a second for each piece */
    sim_deinit(&s);
}

TEST(flow, a_sent_snapshot_that_keeps_too_much_memory_is_given_up)
{
    struct store *replica;
    struct sim s;
    uint64_t to = start_sending(&s, SENT_KEYS, &replica);

    replica->applied_bytes += SNAP_PIN_BYTES_MAX; /* as if so much had been written meanwhile */
    take_pieces(&s, replica, to, 1000, 2);
    assert_int_equal(played.closed, 0);
    replica->applied_bytes++;
    take_pieces(&s, replica, to, 1000, 2);
    assert_int_equal(played.closed, 1);
    assert_int_equal(snapshot_send_floor(replica), UINT64_MAX - 1); /* the log may be cut */
    sim_deinit(&s);
}

TEST(flow, the_answer_to_a_complete_snapshot_has_a_time_limit)
{
    struct store *replica;
    struct sim s;
    uint64_t to = start_sending(&s, 1, &replica);

    take_pieces(&s, replica, to, 10, 3);
    assert_int_equal(played.ends, 1);
    sim_run(&s, SNAP_STALL_MS - 1000);
    replica->applied_bytes += SNAP_PIN_BYTES_MAX + 1; /* a complete snapshot keeps no memory */
    sim_run(&s, 500);
    assert_int_equal(played.closed, 0);
    sim_run(&s, 1000);
    assert_int_equal(played.closed, 1);
    sim_deinit(&s);
}

/* While the disk is busy with the snapshot, the replica must not ask for turns, or the loop would
 * spin. */
TEST(flow, a_snapshot_waiting_for_the_disk_needs_no_turns)
{
    enum { VALUE_BYTES = 1 << 20, PUTS = 10, TURNS_MAX = 1000 };
    uint8_t *value = xcalloc(1, VALUE_BYTES);
    struct store *replica;
    struct sim s;
    int turns = 0;

    sim_init(&s, 1);
    s.snapshot_count = 1000;
    sim_start(&s, 0);
    replica = s.members[0].replica;
    for (int i = 0; i < PUTS; i++) {
        char key[8];
        struct sim_call c = {.call = {.kind = STORE_PUT}};

        (void)snprintf(key, sizeof(key), "/%d", i);
        c.call.put.key = bytes_str(key);
        c.call.put.value = bytes_make(value, VALUE_BYTES);
        assert_int_equal(sim_call(&s, 0, &c), 0);
    }
    replica->o.snapshot_count = 1; /* a snapshot is due, larger than the writer's queue */
    while (replica_turn(replica)) {
        assert_true(++turns < TURNS_MAX);
    }
    assert_int_equal(replica_snapshot_index(replica), 0); /* the queue is full */
    assert_false(replica_turn(replica));                  /* nor after a turn for another reason */
    assert_false(replica_is_dirty(replica));
    replica->o.snapshot_count = 1000;
    sim_settle(&s); /* the disk works, and the snapshot goes on */
    assert_true(replica_snapshot_index(replica) >= PUTS);
    free(value);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(flow, a_full_leader_refuses_forwarded_writes_at_once),
    UNIT(flow, a_write_waits_until_the_leader_can_be_reached),
    UNIT(flow, a_write_lost_with_its_link_fails_within_two_election_timeouts),
    UNIT(flow, a_write_lost_with_its_leader_is_done_by_the_next_leader),
    UNIT(flow, a_received_snapshot_that_is_too_slow_is_given_up),
    UNIT(flow, only_the_calls_beyond_the_limit_are_refused),
    UNIT(flow, a_sent_snapshot_that_is_too_slow_is_given_up),
    UNIT(flow, a_sent_snapshot_that_keeps_too_much_memory_is_given_up),
    UNIT(flow, the_answer_to_a_complete_snapshot_has_a_time_limit),
    UNIT(flow, a_snapshot_waiting_for_the_disk_needs_no_turns))
