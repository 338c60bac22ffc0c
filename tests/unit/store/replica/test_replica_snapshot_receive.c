/* Receiving a snapshot: one real member, and the test sends the frames of its two peers. Until the
 * last frame has come, an error changes nothing, and the sender learns the reason. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "frame_codec.h"
#include "replica_impl.h"
#include "replica_sim.h"
#include "replica_snapshot.h"
#include "unit.h"
#include "wal.h"

enum { KEYS = 20, VALUE = 100, INDEX = 50, TERM = 3 };

/* The newest answer of the member to a peer, and the number of its answers. */
struct answer {
    size_t n;
    bool ok;
    char text[200];
};

static struct answer answer_to(struct sim *s, size_t peer)
{
    struct answer a = {0};

    list_for_each (it, &s->events) {
        struct sim_event *e = list_entry(it, struct sim_event, link);
        struct snap_status status;

        if (e->kind == SIM_REPLY && e->to == peer) {
            assert_int_equal(snap_status_decode(buf_bytes(e->body), &status), 0);
            a.n++;
            a.ok = status.ok;
            (void)snprintf(a.text, sizeof(a.text), "%.*s", (int)status.text.len,
                (const char *)status.text.data);
        }
    }
    return a;
}

static void start(struct sim *s)
{
    sim_init(s, 3);
    sim_start(s, 0);
    sim_settle(s);
}

static struct store *replica(const struct sim *s)
{
    return s->members[0].replica;
}

static int send_begin(
    struct sim *s, size_t peer, uint64_t term, struct raft_entry_id id, uint64_t cluster_id)
{
    _cleanup_strbuf_ struct strbuf header = {0};
    _cleanup_buf_ struct buf *frame = NULL;
    struct snap_begin begin = {.term = term, .id = id};

    replica_snapshot_header(replica(s), cluster_id, &header);
    begin.header = strbuf_bytes(&header);
    frame = snap_begin_encode(&begin);
    return replica_stream_frame(replica(s), s->members[peer].id, buf_bytes(frame));
}

static int send_good_begin(struct sim *s, size_t peer)
{
    return send_begin(
        s, peer, TERM, (struct raft_entry_id){TERM, INDEX}, replica_cluster_id(replica(s)));
}

static size_t value_bytes = VALUE; /* size of the values in the snapshot */

/* Sends n bytes of the keyspace from an offset. */
static int send_piece(struct sim *s, size_t peer, size_t from, size_t n)
{
    _cleanup_strbuf_ struct strbuf body = {0}, frame = {0};

    replica_snapshot_body(KEYS, value_bytes, &body);
    strbuf_append_char(&frame, (char)FRAME_SNAP_PIECE);
    strbuf_append(&frame, body.data + MIN(from, body.len), MIN(n, body.len - MIN(from, body.len)));
    return replica_stream_frame(replica(s), s->members[peer].id, strbuf_bytes(&frame));
}

static int send_end(struct sim *s, size_t peer, uint64_t pieces)
{
    _cleanup_buf_ struct buf *frame = snap_end_encode(pieces);

    return replica_stream_frame(replica(s), s->members[peer].id, buf_bytes(frame));
}

/* Runs the member's turns. Its answers stay in the queue of the simulation. */
static void run(struct sim *s)
{
    for (int i = 0; i < 50; i++) {
        replica_disk(replica(s));
        (void)replica_turn(replica(s));
    }
}

static int64_t keys(struct sim *s)
{
    return (int64_t)mvcc_keys(s->members[0].replica->mvcc);
}

static void assert_refused(struct sim *s, size_t peer, const char *why)
{
    struct answer a = answer_to(s, peer);

    assert_int_equal(a.n, 1);
    assert_false(a.ok);
    if (strstr(a.text, why) == NULL) {
        fail_msg("told \"%s\"", a.text);
    }
    assert_int_equal(replica_applied(replica(s)) < INDEX, 1);
    assert_int_equal(keys(s), 0);
}

TEST(receive, a_received_snapshot_survives_a_restart)
{
    struct sim s;

    start(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_GO);
    assert_int_equal(send_piece(&s, 1, 0, 1000), REPLICA_STREAM_GO);
    assert_int_equal(send_piece(&s, 1, 1000, SIZE_MAX), REPLICA_STREAM_GO);
    assert_int_equal(answer_to(&s, 1).n, 0); /* the snapshot is not durable yet */
    assert_int_equal(send_end(&s, 1, 2), REPLICA_STREAM_GO);
    run(&s);
    assert_int_equal(answer_to(&s, 1).n, 1);
    assert_true(answer_to(&s, 1).ok);
    assert_int_equal(replica_applied(replica(&s)), INDEX);
    assert_int_equal(replica_snapshot_index(replica(&s)), INDEX);
    assert_int_equal(keys(&s), KEYS);
    sim_kill(&s, 0);
    sim_start(&s, 0);
    assert_int_equal(keys(&s), KEYS);
    assert_int_equal(replica_applied(replica(&s)), INDEX);
    sim_deinit(&s);
}

TEST(receive, a_snapshot_that_is_not_newer_is_confirmed_at_once)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    (void)send_end(&s, 1, 1);
    run(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_GO);
    assert_int_equal(answer_to(&s, 1).n, 2);
    assert_true(answer_to(&s, 1).ok);
    /* The rest of the stream is ignored. */
    assert_int_equal(send_piece(&s, 1, 0, 100), REPLICA_STREAM_GO);
    assert_int_equal(answer_to(&s, 1).n, 2);
    assert_int_equal(keys(&s), KEYS);
    sim_deinit(&s);
}

TEST(receive, a_snapshot_of_another_cluster_is_refused)
{
    struct sim s;

    start(&s);
    assert_int_equal(
        send_begin(&s, 1, TERM, (struct raft_entry_id){TERM, INDEX}, 0xbad), REPLICA_STREAM_GO);
    assert_refused(&s, 1, "it is of cluster 0000000000000bad");
    sim_deinit(&s);
}

TEST(receive, a_header_that_cannot_be_read_is_refused)
{
    static const char *const headers[] = {"\x09later", "\x02noise", "\x01noise"};
    static const char *const why[] = {
        "version 9", "header cannot be read", "header cannot be read"};

    for (size_t i = 0; i < ARRAY_SIZE(headers); i++) {
        struct snap_begin begin = {
            .term = TERM, .id = {TERM, INDEX}, .header = bytes_str(headers[i])};
        _cleanup_buf_ struct buf *frame = snap_begin_encode(&begin);
        struct sim s;

        start(&s);
        assert_int_equal(replica_stream_frame(replica(&s), s.members[1].id, buf_bytes(frame)),
            REPLICA_STREAM_GO);
        assert_refused(&s, 1, why[i]);
        sim_deinit(&s);
    }
}

TEST(receive, a_snapshot_from_a_replaced_leader_is_refused)
{
    struct raft_msg m = {.type = RAFT_MSG_HEARTBEAT, .term = 9};
    struct frame_parts parts = {0};
    struct sim s;

    start(&s);
    m.from = s.members[2].id;
    m.to = s.members[0].id;
    msg_encode(&m, &parts);
    replica_frame(replica(&s), s.members[2].id, buf_bytes(parts.list[0]), NULL);
    frame_parts_deinit(&parts);
    run(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_GO);
    assert_refused(&s, 1, "its leader has been replaced");
    sim_deinit(&s);
}

TEST(receive, an_impossible_first_frame_cuts_the_stream)
{
    static const struct {
        uint64_t term;
        struct raft_entry_id id;
    } bad[] = {{TERM, {TERM, 0}}, {TERM, {0, INDEX}}, {TERM, {TERM + 1, INDEX}}};
    struct sim s;

    start(&s);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_int_equal(send_begin(&s, 1, bad[i].term, bad[i].id, replica_cluster_id(replica(&s))),
            REPLICA_STREAM_CUT);
    }
    assert_int_equal(replica_stream_frame(replica(&s), s.members[1].id, BYTES_LITERAL("\x10")),
        REPLICA_STREAM_CUT);                                     /* a first frame without content */
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_GO); /* a good one is still taken */
    sim_deinit(&s);
}

TEST(receive, a_second_snapshot_is_refused)
{
    struct sim s;

    start(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_GO);
    assert_int_equal(send_good_begin(&s, 2), REPLICA_STREAM_GO);
    assert_refused(&s, 2, "another snapshot is on its way");
    assert_int_equal(send_piece(&s, 2, 0, 100), REPLICA_STREAM_GO); /* ignored */
    /* A second beginning on the same stream breaks the protocol. */
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_CUT);
    sim_deinit(&s);
}

TEST(receive, a_snapshot_with_wrong_frames_is_refused)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    assert_int_equal(send_piece(&s, 1, 5, 500), REPLICA_STREAM_GO); /* without its first bytes */
    assert_refused(&s, 1, "");
    sim_deinit(&s);

    start(&s);
    (void)send_good_begin(&s, 1);
    assert_int_equal(send_piece(&s, 1, 0, 0), REPLICA_STREAM_GO);
    assert_refused(&s, 1, "an empty piece");
    sim_deinit(&s);

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    assert_int_equal(send_end(&s, 1, 2), REPLICA_STREAM_GO);
    assert_refused(&s, 1, "pieces are missing");
    sim_deinit(&s);

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, 500);
    assert_int_equal(send_end(&s, 1, 1), REPLICA_STREAM_GO); /* the rest is missing */
    assert_refused(&s, 1, "");
    sim_deinit(&s);

    start(&s);
    (void)send_good_begin(&s, 1);
    assert_int_equal(replica_stream_frame(replica(&s), s.members[1].id, BYTES_LITERAL("\x55")),
        REPLICA_STREAM_CUT);
    assert_refused(&s, 1, "does not belong into a snapshot");
    sim_deinit(&s);
}

TEST(receive, a_cut_or_silent_stream_is_forgotten)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, 500);
    replica_stream_cut(replica(&s), s.members[2].id); /* another member's stream */
    replica_stream_cut(replica(&s), s.members[1].id);
    assert_int_equal(answer_to(&s, 1).n, 0); /* the stream is gone */
    assert_int_equal(keys(&s), 0);
    assert_int_equal(send_good_begin(&s, 2), REPLICA_STREAM_GO);
    (void)send_piece(&s, 2, 0, 500);
    s.now_ms += 31000;
    replica_tick(replica(&s));
    assert_refused(&s, 2, "no progress");
    sim_deinit(&s);
}

static void send_all(struct sim *s)
{
    (void)send_good_begin(s, 1);
    (void)send_piece(s, 1, 0, SIZE_MAX);
    (void)send_end(s, 1, 1);
    replica_disk(replica(s));
}

/* Each disk operation of receiving a snapshot fails once. */
TEST(receive, a_failed_write_costs_only_the_snapshot)
{
    uint64_t before, operations;
    struct sim s;

    start(&s);
    before = wal_mem_ops(s.members[0].mem);
    send_all(&s);
    operations = wal_mem_ops(s.members[0].mem) - before;
    assert_true(answer_to(&s, 1).ok && operations > 3);
    sim_deinit(&s);
    for (uint64_t nth = 1; nth <= operations; nth++) {
        start(&s);
        wal_mem_fail_at(s.members[0].mem, nth, -ENOSPC);
        send_all(&s);
        assert_int_equal(answer_to(&s, 1).n, 1);
        assert_false(answer_to(&s, 1).ok);
        assert_true(answer_to(&s, 1).text[0] != '\0');
        assert_int_equal(keys(&s), 0);
        sim_kill(&s, 0);
        sim_start(&s, 0);
        /* If only the sync of the directory failed, the complete snapshot may be there. */
        assert_true(keys(&s) == 0 || keys(&s) == KEYS);
        sim_deinit(&s);
    }
}

TEST(receive, a_member_can_stop_while_it_finishes_a_snapshot)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    (void)send_end(&s, 1, 1);
    sim_stop(&s, 0);
    sim_start(&s, 0);
    assert_true(keys(&s) == 0 || keys(&s) == KEYS); /* complete, or not there */
    sim_deinit(&s);
}

/* ---- other events while a snapshot comes ---- */

/* Peer 1, as leader, sends n committed entries which follow the entry `prev`. */
static void append_after(
    struct sim *s, uint64_t prev_term, uint64_t prev_index, uint64_t term, size_t n)
{
    uint64_t first = prev_index + 1;
    struct raft_entry entries[32];
    struct raft_msg m = {.type = RAFT_MSG_APPEND,
        .from = s->members[1].id,
        .to = s->members[0].id,
        .term = term,
        .prev = {prev_term, prev_index},
        .commit = first + n - 1,
        .entries = entries,
        .n_entries = n};
    _cleanup_strbuf_ struct strbuf body = {0};
    struct frame_parts parts = {0};

    assert_true(n <= ARRAY_SIZE(entries));
    for (size_t i = 0; i < n; i++) {
        entries[i] = (struct raft_entry){.id = {term, first + i}, .payload = buf_new(0)};
    }
    msg_encode(&m, &parts);
    for (size_t i = 0; i < parts.n; i++) {
        strbuf_append_bytes(&body, buf_bytes(parts.list[i]));
    }
    replica_frame(replica(s), m.from, strbuf_bytes(&body), NULL);
    frame_parts_deinit(&parts);
    for (size_t i = 0; i < n; i++) {
        buf_unref(entries[i].payload);
    }
}

static void append(struct sim *s, uint64_t term, uint64_t first, size_t n)
{
    append_after(s, first > 2 ? term : 1, first - 1, term, n);
}

/* The member has written a snapshot of its own, which is not durable yet. */
static void start_while_own_is_finished(struct sim *s)
{
    sim_init(s, 3);
    s->snapshot_count = 10;
    sim_start(s, 0);
    sim_settle(s);
    append(s, 2, 2, 20);
    (void)replica_turn(replica(s)); /* writes the entries to the log */
    replica_disk(replica(s));
    (void)replica_turn(replica(s)); /* applies them, and writes the snapshot */
    assert_int_equal(replica_applied(replica(s)), 21);
    assert_int_equal(replica_snapshot_index(replica(s)), 0);
}

TEST(receive, a_snapshot_waits_until_the_members_own_one_is_finished)
{
    struct sim s;

    start_while_own_is_finished(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_PAUSE);
    s.paused[1][0] = true;
    run(&s);
    assert_false(s.paused[1][0]); /* the stream may go on */
    assert_int_equal(replica_snapshot_index(replica(&s)), 21);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    (void)send_end(&s, 1, 1);
    run(&s);
    assert_true(answer_to(&s, 1).ok);
    assert_int_equal(replica_snapshot_index(replica(&s)), INDEX);
    assert_int_equal(keys(&s), KEYS);
    sim_deinit(&s);
}

TEST(receive, a_waiting_snapshot_may_be_cut)
{
    struct sim s;

    start_while_own_is_finished(&s);
    assert_int_equal(send_good_begin(&s, 1), REPLICA_STREAM_PAUSE);
    replica_stream_cut(replica(&s), s.members[1].id);
    run(&s);
    assert_int_equal(replica_snapshot_index(replica(&s)), 21);
    assert_int_equal(answer_to(&s, 1).n, 0);
    assert_int_equal(send_good_begin(&s, 2), REPLICA_STREAM_GO);
    sim_deinit(&s);
}

TEST(receive, a_member_can_stop_while_it_finishes_its_own_snapshot)
{
    struct sim s;

    start_while_own_is_finished(&s);
    sim_stop(&s, 0);
    sim_start(&s, 0);
    append(&s, 2, 22, 1);
    run(&s);
    assert_int_equal(replica_applied(replica(&s)), 22);
    sim_deinit(&s);
}

static void send_in_pieces(struct sim *s)
{
    const size_t piece = 256 << 10;
    _cleanup_strbuf_ struct strbuf body = {0};
    uint64_t pieces = 0;

    replica_snapshot_body(KEYS, value_bytes, &body);
    for (; pieces * piece < body.len; pieces++) {
        assert_int_equal(send_piece(s, 1, pieces * piece, piece), REPLICA_STREAM_GO);
        replica_disk(replica(s));
    }
    (void)send_end(s, 1, pieces);
    run(s);
}

/* The received snapshot is newer, so the member gives up its own. */
TEST(receive, a_snapshot_ends_the_members_own_unfinished_one)
{
    struct sim s;

    value_bytes = 250 << 10;
    start(&s);
    (void)send_good_begin(&s, 1);
    send_in_pieces(&s);
    assert_int_equal(replica_applied(replica(&s)), INDEX);
    sim_kill(&s, 0);
    s.snapshot_count = 10;
    sim_start(&s, 0);
    append_after(&s, TERM, INDEX, TERM, 15);
    replica_disk(replica(&s));
    (void)replica_turn(replica(&s));
    replica_disk(replica(&s));
    (void)replica_turn(replica(&s)); /* begins a snapshot, with four pieces a turn */
    assert_int_equal(replica_applied(replica(&s)), INDEX + 15);
    assert_int_equal(replica_snapshot_index(replica(&s)), INDEX);
    assert_int_equal(send_begin(&s, 1, TERM, (struct raft_entry_id){TERM, INDEX + 100},
                         replica_cluster_id(replica(&s))),
        REPLICA_STREAM_GO);
    send_in_pieces(&s);
    assert_int_equal(replica_snapshot_index(replica(&s)), INDEX + 100);
    value_bytes = VALUE;
    sim_deinit(&s);
}

TEST(receive, a_slow_disk_pauses_the_stream)
{
    _cleanup_strbuf_ struct strbuf body = {0};
    size_t piece = 200 << 10, sent = 0;
    int answer = REPLICA_STREAM_GO;
    uint64_t pieces = 0;
    struct sim s;

    value_bytes = 250 << 10;
    replica_snapshot_body(KEYS, value_bytes, &body);
    start(&s);
    (void)send_good_begin(&s, 1);
    for (; sent < body.len; sent += piece, pieces++) {
        answer = send_piece(&s, 1, sent, piece);
        if (answer == REPLICA_STREAM_PAUSE) {
            assert_true(sent + piece >= SNAP_WINDOW_BYTES);
            s.paused[1][0] = true;
            /* The time limit is for the sender. Here this member is slow. */
            s.now_ms += 60000;
            replica_tick(replica(&s));
            assert_int_equal(answer_to(&s, 1).n, 0);
            run(&s);
            assert_false(s.paused[1][0]);
        }
    }
    (void)send_end(&s, 1, pieces);
    run(&s);
    assert_true(answer_to(&s, 1).ok);
    assert_int_equal(keys(&s), KEYS);
    value_bytes = VALUE;
    sim_deinit(&s);
}

/* The entries reach further than the snapshot before it is durable. */
TEST(receive, a_snapshot_is_dropped_when_the_log_has_caught_up)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    append(&s, 2, 2, 30);
    append(&s, 2, 32, 30);
    (void)replica_turn(replica(&s));
    (void)send_end(&s, 1, 1);
    run(&s);
    assert_int_equal(answer_to(&s, 1).n, 1);
    assert_true(answer_to(&s, 1).ok);
    assert_int_equal(replica_applied(replica(&s)), 61);
    assert_int_equal(keys(&s), 0); /* the entries were empty */
    sim_deinit(&s);
}

TEST(receive, a_snapshot_is_installed_although_its_link_was_lost_at_the_end)
{
    struct sim s;

    start(&s);
    (void)send_good_begin(&s, 1);
    (void)send_piece(&s, 1, 0, SIZE_MAX);
    (void)send_end(&s, 1, 1);
    replica_stream_cut(replica(&s), s.members[1].id);
    run(&s);
    assert_int_equal(answer_to(&s, 1).n, 0);
    assert_int_equal(keys(&s), KEYS);
    sim_deinit(&s);
}

enum { MANY_KEYS = 5000 };

/* The member needs several turns to sort the history of this snapshot. */
static void start_while_sorting(struct sim *s)
{
    _cleanup_strbuf_ struct strbuf frame = {0};

    start(s);
    (void)send_good_begin(s, 1);
    strbuf_append_char(&frame, (char)FRAME_SNAP_PIECE);
    replica_snapshot_body(MANY_KEYS, 1, &frame);
    (void)replica_stream_frame(replica(s), s->members[1].id, strbuf_bytes(&frame));
    (void)send_end(s, 1, 1);
    replica_disk(replica(s));
    assert_int_equal(keys(s), 0);
}

TEST(receive, a_cut_during_the_sort_does_not_stop_the_installation)
{
    struct sim s;

    start_while_sorting(&s);
    replica_stream_cut(replica(&s), s.members[1].id);
    run(&s);
    assert_int_equal(answer_to(&s, 1).n, 0);
    assert_int_equal(keys(&s), MANY_KEYS);
    sim_deinit(&s);
}

TEST(receive, a_member_can_stop_during_the_sort)
{
    struct sim s;

    start_while_sorting(&s);
    sim_stop(&s, 0);
    sim_start(&s, 0);
    assert_int_equal(keys(&s), 0); /* a snapshot must not be durable before its last check */
    sim_deinit(&s);
}

TEST_MAIN(UNIT(receive, a_cut_during_the_sort_does_not_stop_the_installation),
    UNIT(receive, a_member_can_stop_during_the_sort),
    UNIT(receive, a_snapshot_waits_until_the_members_own_one_is_finished),
    UNIT(receive, a_waiting_snapshot_may_be_cut),
    UNIT(receive, a_member_can_stop_while_it_finishes_its_own_snapshot),
    UNIT(receive, a_snapshot_ends_the_members_own_unfinished_one),
    UNIT(receive, a_slow_disk_pauses_the_stream),
    UNIT(receive, a_snapshot_is_dropped_when_the_log_has_caught_up),
    UNIT(receive, a_snapshot_is_installed_although_its_link_was_lost_at_the_end),
    UNIT(receive, a_received_snapshot_survives_a_restart),
    UNIT(receive, a_snapshot_that_is_not_newer_is_confirmed_at_once),
    UNIT(receive, a_snapshot_of_another_cluster_is_refused),
    UNIT(receive, a_header_that_cannot_be_read_is_refused),
    UNIT(receive, a_snapshot_from_a_replaced_leader_is_refused),
    UNIT(receive, an_impossible_first_frame_cuts_the_stream),
    UNIT(receive, a_second_snapshot_is_refused),
    UNIT(receive, a_snapshot_with_wrong_frames_is_refused),
    UNIT(receive, a_cut_or_silent_stream_is_forgotten),
    UNIT(receive, a_failed_write_costs_only_the_snapshot),
    UNIT(receive, a_member_can_stop_while_it_finishes_a_snapshot))
