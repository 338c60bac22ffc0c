/* The limits on calls that wait. */
#include "frame_codec.h"
#include "replica_scene.h"
#include "unit.h"

/* Reads wait, since a leader that is cut off cannot prove its leadership. */
TEST(limits, calls_beyond_the_limit_are_refused)
{
    enum { CALLS = 100000, MORE = 20 };
    struct sim_call *calls = xcalloc(CALLS + MORE, sizeof(*calls));
    struct store_call keepalive = {.kind = STORE_LEASE_KEEPALIVE, .lease_id = {.id = 7}};
    _cleanup_buf_ struct buf *call = NULL;
    size_t leader;
    struct sim s;

    leader = scene_cluster(&s, 3);
    s.members[leader].cut = true;
    for (size_t i = 0; i < CALLS + MORE; i++) {
        calls[i].call = (struct store_call){
            .kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("k"), .count_only = true}};
        sim_submit(&s, leader, &calls[i]);
        if ((i % 1000 == 0 && i < CALLS - 1000) || i >= CALLS - 1000) {
            sim_settle(&s);
        }
    }
    /* A follower's question is refused likewise, and told so. */
    call = call_encode(&keepalive, store_header(s.members[leader].replica).raft_term, 1);
    replica_frame(s.members[leader].replica, s.members[(leader + 1) % 3].id, buf_bytes(call), NULL);
    for (size_t i = 0; i < CALLS + MORE; i++) {
        assert_int_equal(calls[i].done, i >= CALLS);
        assert_int_equal(calls[i].status, i >= CALLS ? DECREE_ETOO_MANY_REQUESTS : 0);
    }
    sim_stop(&s, leader);
    for (size_t i = 0; i < CALLS; i++) {
        assert_int_equal(calls[i].status, DECREE_ESTOPPED);
    }
    free(calls);
    sim_deinit(&s);
}

/* A leader without its followers must not collect writes without end. */
TEST(limits, uncommitted_writes_have_a_limit_in_bytes)
{
    enum { CALLS = 70, VALUE = 1 << 20 };
    struct sim_call *calls = xcalloc(CALLS, sizeof(*calls));
    _cleanup_free_ uint8_t *value = xcalloc(1, VALUE);
    size_t refused = 0, leader;
    struct sim s;

    leader = scene_cluster(&s, 3);
    s.members[leader].cut = true;
    for (size_t i = 0; i < CALLS; i++) {
        calls[i].call = (struct store_call){.kind = STORE_PUT,
            .put = {.key = BYTES_LITERAL("k"), .value = bytes_make(value, VALUE)}};
        sim_submit(&s, leader, &calls[i]);
        if (i % 8 == 0) {
            sim_settle(&s);
        }
    }
    sim_settle(&s);
    for (size_t i = 0; i < CALLS; i++) {
        refused += calls[i].done && calls[i].status == DECREE_ETOO_MANY_REQUESTS;
    }
    assert_in_range(refused, CALLS - 64, CALLS - 60);
    sim_stop(&s, leader);
    for (size_t i = 0; i < CALLS; i++) {
        assert_true(calls[i].done);
    }
    free(calls);
    sim_deinit(&s);
}

/* Forwarded writes wait in the queue of the link, which holds less than these writes. */
TEST(limits, a_follower_forwards_many_writes_in_batches)
{
    enum { CALLS = 12, VALUE = 1 << 20 };
    struct sim_call calls[CALLS] = {0};
    _cleanup_free_ uint8_t *value = xcalloc(1, VALUE);
    size_t follower;
    struct sim s;

    follower = (scene_cluster(&s, 3) + 1) % 3;
    for (size_t i = 0; i < CALLS; i++) {
        calls[i].call = (struct store_call){.kind = STORE_PUT,
            .put = {.key = BYTES_LITERAL("k"), .value = bytes_make(value, VALUE)}};
        sim_submit(&s, follower, &calls[i]);
    }
    sim_run(&s, 2000);
    for (size_t i = 0; i < CALLS; i++) {
        assert_true(calls[i].done);
        assert_int_equal(calls[i].status, 0);
    }
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* A txn that compares and reads all keys, `times` times each. */
static int look_at_all(struct sim *s, size_t times, bool writes)
{
    struct txn_op ops[TXN_OPS_MAX];
    struct compare compares[TXN_OPS_MAX];
    struct sim_call c = {.call = {.kind = STORE_TXN,
                             .txn = {.compares = compares,
                                 .n_compares = times,
                                 .success = ops,
                                 .n_success = times + writes}}};

    for (size_t i = 0; i < times; i++) {
        compares[i] = (struct compare){.target = COMPARE_VERSION,
            .result = COMPARE_GREATER,
            .key = BYTES_LITERAL("/"),
            .range_end = BYTES_LITERAL("0")};
        ops[i] = (struct txn_op){.kind = OP_RANGE,
            .range = {.key = BYTES_LITERAL("/"),
                .range_end = BYTES_LITERAL("0"),
                .limit = 1,
                .sort_target = SORT_VALUE}};
    }
    ops[times] = (struct txn_op){.kind = OP_PUT, .put = {.key = BYTES_LITERAL("new")}};
    return sim_call(s, 0, &c);
}

TEST(limits, a_txn_may_look_at_each_key_a_few_times)
{
    enum { KEYS = 10000 };
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(look_at_all(&s, 5, false), 0);
    }
    assert_int_equal(look_at_all(&s, 6, false), DECREE_ETOO_MANY_OPS);
    assert_int_equal(look_at_all(&s, 6, true), DECREE_ETOO_MANY_OPS);
    /* Other writes wait for such a txn with writes, so they need time in between. */
    assert_int_equal(look_at_all(&s, 5, true), 0);
    assert_int_equal(look_at_all(&s, 5, true), DECREE_ETOO_MANY_REQUESTS);
    assert_int_equal(sim_put(&s, 0, "cheap", "v"), 0);
    sim_run(&s, 200);
    assert_int_equal(look_at_all(&s, 5, true), 0);
    sim_deinit(&s);
}

static int read_all_times(struct sim *s, size_t times, struct range_request range)
{
    struct txn_op ops[100];
    struct sim_call c = {.call = {.kind = STORE_TXN, .txn = {.success = ops, .n_success = times}}};

    range.key = BYTES_LITERAL("/");
    range.range_end = BYTES_LITERAL("0");
    for (size_t i = 0; i < times; i++) {
        ops[i] = (struct txn_op){.kind = OP_RANGE, .range = range};
    }
    return sim_call(s, 0, &c);
}

TEST(limits, large_values_count_in_the_cost_of_a_txn)
{
    enum { VALUE = 60000 };
    const struct range_request all = {0}, first = {.limit = 1};
    const struct range_request old_sorted = {.revision = 21, .sort_target = SORT_VERSION};
    _cleanup_free_ char *value = memset(xcalloc(1, VALUE + 1), 'v', VALUE);
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    for (char key[] = "/a"; key[1] <= 't'; key[1]++) {
        assert_int_equal(sim_put(&s, 0, key, value), 0);
    }
    assert_int_equal(read_all_times(&s, 3, all), 0);
    assert_int_equal(read_all_times(&s, 100, all), DECREE_ETOO_MANY_OPS);
    assert_int_equal(read_all_times(&s, 100, first), 0);
    for (char key[] = "/a"; key[1] <= 't'; key[1]++) {
        assert_int_equal(sim_put(&s, 0, key, "small"), 0);
    }
    assert_int_equal(read_all_times(&s, 100, all), 0);
    assert_int_equal(read_all_times(&s, 2, old_sorted), 0);
    assert_int_equal(read_all_times(&s, 100, old_sorted), DECREE_ETOO_MANY_OPS);
    sim_deinit(&s);
}

TEST(limits, a_write_pays_for_the_bytes_that_it_has_read)
{
    enum { VALUE = 60000, GETS = 100 };
    _cleanup_free_ char *value = memset(xcalloc(1, VALUE + 1), 'v', VALUE);
    struct txn_op ops[GETS + 1] = {[GETS] = {.kind = OP_PUT, .put = {.key = BYTES_LITERAL("new")}}};
    struct sim_call c = {
        .call = {.kind = STORE_TXN, .txn = {.success = ops, .n_success = GETS + 1}}};
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    assert_int_equal(sim_put(&s, 0, "k", value), 0);
    for (size_t i = 0; i < GETS; i++) {
        ops[i] = (struct txn_op){.kind = OP_RANGE, .range = {.key = BYTES_LITERAL("k")}};
    }
    assert_int_equal(sim_call(&s, 0, &c), 0); /* 6 MB */
    assert_int_equal(sim_call(&s, 0, &c), 0);
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ETOO_MANY_REQUESTS);
    sim_run(&s, 100);
    assert_int_equal(sim_call(&s, 0, &c), 0);
    sim_deinit(&s);
}

TEST(limits, txns_that_cost_more_than_expected_share_an_allowance)
{
    enum { VALUE = 60000, KEYS = 20 };
    const struct range_request old = {.revision = 1 + KEYS};
    _cleanup_free_ char *value = memset(xcalloc(1, VALUE + 1), 'v', VALUE);
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    for (int i = 0; i < 2 * KEYS; i++) {
        char key[] = {'/', (char)('a' + i % KEYS), '\0'};

        assert_int_equal(sim_put(&s, 0, key, i < KEYS ? value : "small"), 0);
    }
    assert_int_equal(read_all_times(&s, 30, old), 0); /* 36 MB */
    assert_int_equal(read_all_times(&s, 30, old), DECREE_ETOO_MANY_REQUESTS);
    assert_int_equal(read_all_times(&s, 100, (struct range_request){0}), 0);
    sim_run(&s, 500);
    assert_int_equal(read_all_times(&s, 30, old), 0);
    sim_run(&s, 500);
    assert_int_equal(read_all_times(&s, 100, old), DECREE_ETOO_MANY_OPS);
    sim_deinit(&s);
}

static bool ignore_part(struct store_call *call, const struct store_part *part)
{
    (void)call;
    (void)part;
    return true;
}

/* As agents read their second page: a write makes the revision of the first an old one. */
TEST(limits, a_revision_may_become_old_while_its_readers_wait)
{
    enum { KEYS = 20000, READERS = 8 };
    struct txn_op page = {.kind = OP_RANGE,
        .range = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0"), .limit = 1000}};
    struct sim_call put = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("new")}}};
    struct sim_call first, readers[READERS];
    struct sim s;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    assert_int_equal(sim_get(&s, 0, "new", &first), 0);
    page.range.revision = first.header.revision;
    sim_submit(&s, 0, &put);
    for (size_t i = 0; i < READERS; i++) {
        readers[i] = (struct sim_call){
            .call = {
                .kind = STORE_TXN, .txn = {.success = &page, .n_success = 1}, .part = ignore_part}};
        sim_submit(&s, 0, &readers[i]);
    }
    sim_run(&s, 100);
    for (size_t i = 0; i < READERS; i++) {
        assert_true(readers[i].done);
        assert_int_equal(readers[i].status, 0);
    }
    assert_int_equal(readers[READERS - 1].header.revision, page.range.revision + 1);
    sim_deinit(&s);
}

/* Puts that keep a value are small, but take as much space as that value. */
static void keep_values(bool cancels)
{
    enum { CALLS = 1000, VALUE = 100000, QUOTA = 10 * VALUE };
    _cleanup_free_ struct sim_call *calls = xcalloc(CALLS, sizeof(*calls));
    _cleanup_free_ char *value = memset(xcalloc(1, VALUE + 1), 'v', VALUE);
    struct sim_call get;
    size_t at;
    struct sim s;

    sim_init(&s, 3);
    s.quota_bytes = QUOTA;
    scene_start_all(&s);
    at = (sim_elect(&s) + 1) % 3;
    assert_int_equal(sim_put(&s, at, "k", value), 0);
    for (size_t i = 0; i < CALLS; i++) {
        calls[i].call = (struct store_call){
            .kind = STORE_PUT, .put = {.key = BYTES_LITERAL("k"), .ignore_value = true}};
        sim_submit(&s, at, &calls[i]);
        if (cancels) {
            (void)replica_turn(s.members[at].replica);
        }
        if (cancels && !calls[i].done) {
            store_cancel(s.members[at].replica, &calls[i].call);
        }
    }
    sim_settle(&s);
    assert_int_equal(sim_get(&s, at, "k", &get), 0);
    assert_in_range(get.header.revision, 9, 11);
    assert_int_equal(calls[CALLS - 1].status, DECREE_ENO_SPACE);
    assert_int_equal(sim_put(&s, at, "small", "v"), 0);
    calls[0].call = (struct store_call){.kind = STORE_PUT, .put = {.ignore_value = true}};
    assert_int_equal(sim_call(&s, at, &calls[0]), DECREE_EEMPTY_KEY);
    sim_deinit(&s);
}

TEST(limits, kept_values_count_in_the_quota)
{
    keep_values(false);
    keep_values(true);
}

/* The entries of the first group never reach the leader. */
TEST(limits, a_lost_entry_does_not_stop_puts_that_keep_values)
{
    enum { CALLS = 400 };
    _cleanup_free_ struct sim_call *calls = xcalloc(CALLS, sizeof(*calls));
    struct sim s;
    size_t at = (scene_cluster(&s, 3) + 1) % 3;

    assert_int_equal(sim_put(&s, at, "k", "v"), 0);
    for (size_t i = 0; i < CALLS; i++) {
        calls[i].call = (struct store_call){
            .kind = STORE_PUT, .put = {.key = BYTES_LITERAL("k"), .ignore_value = true}};
        sim_submit(&s, at, &calls[i]);
    }
    s.members[at].cut = true;
    sim_settle(&s);
    for (size_t i = 0; i < CALLS / 2; i++) {
        store_cancel(s.members[at].replica, &calls[i].call);
    }
    s.members[at].cut = false;
    sim_run(&s, 1500);
    for (size_t i = CALLS / 2; i < CALLS; i++) {
        assert_true(calls[i].done);
        assert_int_equal(calls[i].status, 0);
    }
    sim_deinit(&s);
}

TEST_MAIN(UNIT(limits, kept_values_count_in_the_quota),
    UNIT(limits, a_lost_entry_does_not_stop_puts_that_keep_values),
    UNIT(limits, calls_beyond_the_limit_are_refused),
    UNIT(limits, uncommitted_writes_have_a_limit_in_bytes),
    UNIT(limits, a_txn_may_look_at_each_key_a_few_times),
    UNIT(limits, large_values_count_in_the_cost_of_a_txn),
    UNIT(limits, a_write_pays_for_the_bytes_that_it_has_read),
    UNIT(limits, txns_that_cost_more_than_expected_share_an_allowance),
    UNIT(limits, a_revision_may_become_old_while_its_readers_wait),
    UNIT(limits, a_follower_forwards_many_writes_in_batches))
