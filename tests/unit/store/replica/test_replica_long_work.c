/* Entries and txns with many keys take many turns. Meanwhile raft goes on, and calls that need the
 * keyspace wait. */
#include "unit.h"

#include <stdio.h>

#include "alloc.h"
#include "frame_codec.h"
#include "replica_scene.h"
#include "replica_snapshot.h"

enum { KEYS = 15000, PART_KEYS = 1000, TURN_KEYS = 300 };

struct big {
    struct store_call call;
    struct txn_op ops[2];
    struct store *replica;
    unsigned parts, cancel_at; /* number of a part; 0: never */
    size_t n;
    bool done, others_first; /* `other` was answered before */
    int status;
    int64_t deleted, count;
    const struct sim_call *other;
};

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct big *b = call->data;

    assert_false(b->done);
    assert_in_range(part->n, 1, PART_KEYS);
    assert_in_range(part->about, KEYS, KEYS + 1);
    for (size_t i = 0; i < part->n; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "/%06zu", b->n++);
        assert_true(bytes_eq(part->kvs[i].key, bytes_str(key)));
        assert_true(bytes_eq(part->kvs[i].value, BYTES_LITERAL("old")));
    }
    if (++b->parts == b->cancel_at) {
        store_cancel(b->replica, call);
        return false;
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct big *b = call->data;

    b->done = true;
    b->status = status;
    b->others_first = b->other != NULL && b->other->done;
    if (status == 0 && call->kind == STORE_DELETE) {
        assert_true(reply->del.in_parts);
        b->deleted = reply->del.deleted;
    } else if (status == 0 && call->kind == STORE_TXN) {
        assert_true(reply->txn.ops[0].range.in_parts);
        b->count = reply->txn.ops[0].range.count;
    }
}

static void submit(struct sim *s, size_t at, struct big *b)
{
    b->call.cb = on_reply;
    b->call.part = on_part;
    b->call.data = b;
    b->replica = s->members[at].replica;
    store_submit(b->replica, &b->call);
}

static void delete_all(struct sim *s, size_t at, struct big *b)
{
    b->call.kind = STORE_DELETE;
    b->call.del = (struct delete_request){
        .key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0"), .prev_kv = true};
    submit(s, at, b);
}

static void read_all(struct sim *s, size_t at, struct big *b, bool puts)
{
    b->ops[0] = (struct txn_op){
        .kind = OP_RANGE, .range = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}};
    b->ops[1] = (struct txn_op){
        .kind = OP_PUT, .put = {.key = BYTES_LITERAL("/new"), .value = BYTES_LITERAL("v")}};
    b->call.kind = STORE_TXN;
    b->call.txn = (struct txn_request){.success = b->ops, .n_success = puts ? 2 : 1};
    submit(s, at, b);
}

/* Runs until the call has got its first part. */
static void run_into(struct sim *s, struct big *b)
{
    while (b->parts == 0) {
        assert_true(sim_round(s));
    }
    assert_false(b->done);
}

static size_t count_frames(const struct sim *s, size_t from)
{
    size_t n = 0;

    list_for_each (it, &s->events) {
        n += list_entry(it, struct sim_event, link)->from == from;
    }
    return n;
}

static void start(struct sim *s, size_t n, size_t *ret_leader)
{
    *ret_leader = scene_cluster(s, n);
    scene_fill(s, *ret_leader, KEYS);
    sim_settle(s);
}

static struct sim_call get_one(void)
{
    return (struct sim_call){
        .call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/000001")}}};
}

TEST(long_work, heartbeats_are_sent_while_many_keys_are_deleted)
{
    enum { TICK_TURNS = 6 }; /* no follower answers, so it has to end within an election timeout */
    struct sim_call get = get_one(),
                    put = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/x")}}};
    struct big b = {.other = &get};
    struct sim s;
    size_t leader, ticks = 0;

    start(&s, 3, &leader);
    delete_all(&s, leader, &b);
    run_into(&s, &b);
    get.call.range.serializable = true; /* only the delete keeps it waiting */
    sim_submit(&s, leader, &get);
    sim_submit(&s, leader, &put);
    while (!b.done) {
        size_t before = count_frames(&s, leader);

        replica_tick(b.replica);
        for (int i = 0; i < TICK_TURNS; i++) {
            (void)replica_turn(b.replica);
        }
        assert_true(count_frames(&s, leader) > before);
        ticks++;
    }
    assert_in_range(ticks, KEYS / TURN_KEYS / TICK_TURNS - 2, KEYS / TURN_KEYS / TICK_TURNS + 2);
    assert_int_equal(b.status, 0);
    assert_int_equal(b.deleted, KEYS);
    assert_int_equal(b.n, KEYS);
    assert_false(b.others_first);
    sim_settle(&s);
    assert_int_equal(get.status, 0);
    assert_int_equal(get.count, 0);
    assert_true(put.done);
    assert_int_equal(put.status, 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* Only the follower with the client collects the deleted keys. */
TEST(long_work, a_read_is_answered_between_two_large_entries)
{
    struct sim_call get = get_one();
    struct big first = {0}, second = {.other = &get};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    read_all(&s, leader, &first, true);
    first.ops[1].put.key = BYTES_LITERAL("outside of the range");
    delete_all(&s, leader, &second);
    run_into(&s, &first);
    get.call.range.serializable = true;
    sim_submit(&s, leader, &get);
    sim_settle(&s);
    assert_true(first.done && second.done && second.others_first);
    sim_deinit(&s);
}

TEST(long_work, a_follower_returns_the_deleted_keys_to_its_client)
{
    struct big b = {0};
    struct sim s;
    size_t leader;

    start(&s, 3, &leader);
    delete_all(&s, (leader + 1) % 3, &b);
    sim_settle(&s);
    assert_true(b.done);
    assert_int_equal(b.status, 0);
    assert_int_equal(b.n, KEYS);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(long_work, a_large_txn_does_not_see_later_writes)
{
    struct sim_call put = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/000002")}}};
    struct big b = {.other = &put};
    struct sim s;
    size_t leader;

    start(&s, 3, &leader);
    read_all(&s, leader, &b, true);
    run_into(&s, &b);
    sim_submit(&s, leader, &put);
    sim_settle(&s);
    assert_int_equal(b.status, 0);
    assert_int_equal(b.n, KEYS);
    assert_int_equal(b.count, KEYS);
    assert_false(b.others_first);
    assert_int_equal(put.status, 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(long_work, small_reads_go_before_large_txns)
{
    struct big b[3] = {0};
    struct sim_call get = get_one();
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    for (size_t i = 0; i < ARRAY_SIZE(b); i++) {
        read_all(&s, leader, &b[i], false);
    }
    sim_submit(&s, leader, &get);
    while (!get.done) {
        assert_true(sim_round(&s));
    }
    for (size_t i = 0; i < ARRAY_SIZE(b); i++) {
        assert_false(b[i].done);
    }
    sim_settle(&s);
    for (size_t i = 0; i < ARRAY_SIZE(b); i++) {
        assert_int_equal(b[i].n, KEYS);
    }
    sim_deinit(&s);
}

TEST(long_work, a_read_that_came_during_a_large_txn_needs_no_other_call_to_wake_it)
{
    struct sim_call get = get_one();
    struct big b = {0};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    read_all(&s, leader, &b, false);
    run_into(&s, &b);
    get.call.range.serializable = false;
    sim_submit(&s, leader, &get);
    sim_settle(&s);
    assert_true(b.done && get.done);
    sim_deinit(&s);
}

TEST(long_work, a_write_is_applied_between_two_large_txns)
{
    struct sim_call put = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("x")}}};
    struct big b[2] = {0};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    read_all(&s, leader, &b[0], false);
    read_all(&s, leader, &b[1], false);
    run_into(&s, &b[0]);
    sim_submit(&s, leader, &put);
    run_into(&s, &b[1]);
    assert_true(put.done);
    sim_settle(&s);
    assert_int_equal(b[1].n, KEYS);
    sim_deinit(&s);
}

TEST(long_work, owners_of_large_txns_take_turns)
{
    struct big greedy[4] = {0}, other = {.call.owner = &other};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    for (size_t i = 0; i < ARRAY_SIZE(greedy); i++) {
        greedy[i].call.owner = greedy;
        read_all(&s, leader, &greedy[i], false);
    }
    read_all(&s, leader, &other, false);
    run_into(&s, &other);
    assert_int_equal(greedy[1].parts, 0);
    store_cancel(other.replica, &greedy[2].call);
    sim_settle(&s);
    assert_int_equal(greedy[3].n, KEYS);
    sim_deinit(&s);
}

TEST(long_work, a_turn_answers_one_slice_and_their_owners_take_turns)
{
    struct sim_call slices[4], get = get_one();
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    get.call.range.serializable = true;
    for (size_t i = 0; i < ARRAY_SIZE(slices); i++) {
        slices[i] = get;
        slices[i].call.is_slice = true;
        slices[i].call.owner = i < 3 ? slices : NULL;
        sim_submit(&s, leader, &slices[i]);
    }
    sim_submit(&s, leader, &get);
    while (!slices[3].done) {
        assert_true(sim_round(&s));
    }
    assert_true(get.done && slices[0].done);
    assert_false(slices[1].done);
    sim_settle(&s);
    assert_true(slices[2].done);
    sim_deinit(&s);
}

TEST(long_work, a_cancelled_delete_still_deletes_all_keys)
{
    struct big b = {.cancel_at = 2};
    struct sim_call get = get_one();
    struct sim s;
    size_t leader;

    start(&s, 3, &leader);
    delete_all(&s, leader, &b);
    sim_settle(&s);
    assert_false(b.done);
    assert_int_equal(b.parts, 2);
    assert_int_equal(sim_call(&s, leader, &get), 0);
    assert_int_equal(get.count, 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(long_work, no_entry_is_applied_during_a_txn_that_reads)
{
    struct sim_call del = {
        .call = {.kind = STORE_DELETE,
            .del = {.key = BYTES_LITERAL("/014"), .range_end = BYTES_LITERAL("0")}}};
    struct big b = {.other = &del};
    struct sim s;
    size_t leader;

    start(&s, 3, &leader);
    read_all(&s, leader, &b, false);
    run_into(&s, &b);
    sim_submit(&s, leader, &del);
    sim_settle(&s);
    assert_int_equal(b.status, 0);
    assert_int_equal(b.n, KEYS); /* includes the deleted keys */
    assert_false(b.others_first);
    assert_int_equal(del.status, 0);
    assert_int_equal(del.deleted, 1000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(long_work, a_cancelled_txn_does_not_block_later_writes)
{
    struct sim_call put = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/000002")}}};
    struct big in_part = {.cancel_at = 3}, between = {0};
    struct sim s;
    size_t leader;

    start(&s, 3, &leader);
    read_all(&s, leader, &in_part, false);
    sim_settle(&s);
    assert_false(in_part.done);
    assert_int_equal(in_part.parts, 3);
    read_all(&s, leader, &between, false);
    run_into(&s, &between);
    store_cancel(between.replica, &between.call);
    assert_int_equal(sim_call(&s, leader, &put), 0);
    assert_false(between.done);
    sim_deinit(&s);
}

TEST(long_work, the_time_limit_begins_anew_with_each_turn)
{
    struct big b = {0};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    read_all(&s, leader, &b, false);
    run_into(&s, &b);
    while (!b.done) { /* takes longer than the limit for a call */
        s.now_ms += 3000;
        replica_tick(b.replica);
        (void)replica_turn(b.replica);
    }
    assert_int_equal(b.status, 0);
    assert_int_equal(b.n, KEYS);
    sim_deinit(&s);
}

static void stop_amidst(bool write)
{
    struct big b = {0};
    struct sim s;
    size_t leader;

    start(&s, 1, &leader);
    if (write) {
        delete_all(&s, leader, &b);
    } else {
        read_all(&s, leader, &b, false);
    }
    run_into(&s, &b);
    sim_stop(&s, leader);
    assert_true(b.done);
    assert_int_equal(b.status, DECREE_ESTOPPED);
    sim_start(&s, leader);
    assert_int_equal(sim_elect(&s), leader);
    if (write) { /* the delete was committed */
        struct sim_call get = get_one();

        assert_int_equal(sim_call(&s, leader, &get), 0);
        assert_int_equal(get.count, 0);
    }
    sim_deinit(&s);
}

TEST(long_work, a_stopping_member_answers_its_long_work_and_finishes_after_a_restart)
{
    stop_amidst(true);
    stop_amidst(false);
}

/* A received snapshot replaces the keyspace during the work. */
static void replace_amidst(bool write)
{
    enum { TERM = 3, INDEX = 100000, SNAP_KEYS = 7 };
    _cleanup_strbuf_ struct strbuf header = {0}, piece = {0};
    _cleanup_buf_ struct buf *begin = NULL, *end = snap_end_encode(1);
    struct big b = {0};
    struct sim_call get = get_one();
    struct store *replica;
    struct sim s;
    size_t leader, at;

    start(&s, 3, &leader);
    at = (leader + 1) % 3;
    replica = s.members[at].replica;
    replica_snapshot_header(replica, replica_cluster_id(replica), &header);
    begin = snap_begin_encode(&(struct snap_begin){.term = store_header(replica).raft_term + TERM,
        .id = {.term = store_header(replica).raft_term + TERM, .index = INDEX},
        .header = strbuf_bytes(&header)});
    strbuf_append_char(&piece, (char)FRAME_SNAP_PIECE);
    replica_snapshot_body(SNAP_KEYS, 1, &piece);
    if (write) {
        delete_all(&s, at, &b);
    } else {
        read_all(&s, at, &b, false);
    }
    run_into(&s, &b);
    assert_int_equal(
        replica_stream_frame(replica, s.members[leader].id, buf_bytes(begin)), REPLICA_STREAM_GO);
    assert_int_equal(replica_stream_frame(replica, s.members[leader].id, strbuf_bytes(&piece)),
        REPLICA_STREAM_GO);
    (void)replica_stream_frame(replica, s.members[leader].id, buf_bytes(end));
    while (replica_applied(replica) != INDEX || !b.done) {
        replica_disk(replica);
        (void)replica_turn(replica);
    }
    assert_int_equal(b.status, DECREE_ELEADER_CHANGED);
    get.call.range.serializable = true;
    assert_int_equal(sim_call(&s, at, &get), 0);
    assert_int_equal(get.count, 0);
    sim_deinit(&s);
}

TEST(long_work, a_received_snapshot_ends_long_work)
{
    replace_amidst(true);
    replace_amidst(false);
}

enum { PILE = 6000 };

static size_t count_answers(const struct sim_call *calls, int status)
{
    size_t n = 0;

    for (size_t i = 0; i < PILE; i++) {
        n += calls[i].done;
        assert_true(!calls[i].done || calls[i].status == status);
    }
    return n;
}

/* Calls pile up at a member without a leader. Their answers come in slices, and no slice waits for
 * a tick. */
static void pile_up(struct store_call call, int status)
{
    _cleanup_free_ struct sim_call *calls = xcalloc(PILE, sizeof(*calls));
    struct sim s;
    size_t at = (scene_three_at_rest(&s) + 1) % 3, done = 0;

    s.members[at].cut = true;
    sim_run(&s, 3000);
    for (size_t i = 0; i < PILE; i++) {
        calls[i].call = call;
        sim_submit(&s, at, &calls[i]);
    }
    s.members[at].cut = status == DECREE_ETIMEOUT;
    while (done == 0) {
        s.now_ms += SIM_HEARTBEAT_MS;
        for (size_t i = 0; i < s.n; i++) {
            replica_tick(s.members[i].replica);
        }
        while (sim_round(&s)) {
            size_t before = done;

            done = count_answers(calls, status);
            assert_in_range(done - before, 0, PILE / 2);
        }
    }
    assert_int_equal(done, PILE);
    sim_deinit(&s);
}

TEST(long_work, a_pile_of_calls_is_answered_in_slices)
{
    struct store_call put = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("k")}};

    pile_up(put, 0);
    pile_up(put, DECREE_ETIMEOUT);
    pile_up((struct store_call){.kind = STORE_PUT}, DECREE_EEMPTY_KEY);
    pile_up((struct store_call){.kind = STORE_AUTH_STATUS}, 0);
    pile_up((struct store_call){.kind = STORE_ROLE_LIST}, 0);
    pile_up((struct store_call){.kind = STORE_LEASE_KEEPALIVE, .lease_id = {.id = 7}}, 0);
}

TEST_MAIN(UNIT(long_work, a_pile_of_calls_is_answered_in_slices),
    UNIT(long_work, a_read_that_came_during_a_large_txn_needs_no_other_call_to_wake_it),
    UNIT(long_work, heartbeats_are_sent_while_many_keys_are_deleted),
    UNIT(long_work, a_read_is_answered_between_two_large_entries),
    UNIT(long_work, a_follower_returns_the_deleted_keys_to_its_client),
    UNIT(long_work, a_large_txn_does_not_see_later_writes),
    UNIT(long_work, small_reads_go_before_large_txns),
    UNIT(long_work, a_write_is_applied_between_two_large_txns),
    UNIT(long_work, owners_of_large_txns_take_turns),
    UNIT(long_work, a_turn_answers_one_slice_and_their_owners_take_turns),
    UNIT(long_work, a_cancelled_delete_still_deletes_all_keys),
    UNIT(long_work, no_entry_is_applied_during_a_txn_that_reads),
    UNIT(long_work, a_cancelled_txn_does_not_block_later_writes),
    UNIT(long_work, the_time_limit_begins_anew_with_each_turn),
    UNIT(long_work, a_stopping_member_answers_its_long_work_and_finishes_after_a_restart),
    UNIT(long_work, a_received_snapshot_ends_long_work))
