/* Alarms, and the comparison of the members' data by hash. */
#include <stdio.h>

#include "consistency_check.h"
#include "frame_codec.h"
#include "replica_scene.h"
#include "unit.h"

static int alarm_call(struct sim *s, size_t i, enum store_alarm_action action, uint64_t member,
    enum store_alarm_type type, struct sim_call *c)
{
    *c = (struct sim_call){
        .call = {.kind = STORE_ALARM,
            .alarm = {.action = action, .alarm = {.member = member, .type = type}}}};
    return sim_call(s, i, c);
}

static size_t alarms(struct sim *s, size_t i, struct sim_call *c)
{
    assert_int_equal(alarm_call(s, i, STORE_ALARM_GET, 0, STORE_ALARM_NONE, c), 0);
    return c->n_alarms;
}

/* Changes a value in memory, as a flipped bit would. */
static void flip(struct sim *s, size_t i, const char *key)
{
    _cleanup_arena_ struct arena arena = {0};
    struct range_request r = {.key = bytes_str(key)};
    struct range_reply reply;
    uint8_t *value;

    assert_int_equal(mvcc_range(s->members[i].replica->mvcc, &r, &arena, &reply), 0);
    assert_int_equal(reply.n_kvs, 1);
    memcpy(&value, &reply.kvs[0].value.data, sizeof(value));
    value[0] ^= 0x40;
}

static uint64_t checks(struct sim *s)
{
    struct store_metrics m;
    uint64_t sum = 0;

    for (size_t i = 0; i < s->n; i++) {
        if (s->members[i].replica != NULL) {
            store_metrics(s->members[i].replica, &m);
            sum += m.hash_checks;
        }
    }
    return sum;
}

/* Writes through member i until its database is full. */
static void fill(struct sim *s, size_t i)
{
    char value[3001] = {0}, key[16];
    int err = 0;

    memset(value, 'x', sizeof(value) - 1);
    for (int k = 0; k < 40 && err == 0; k++) {
        (void)snprintf(key, sizeof(key), "/k%d", k);
        err = sim_put(s, i, key, value);
    }
    assert_int_equal(err, DECREE_ENO_SPACE);
    sim_run(s, 1000);
}

/* Deletes all keys through member i. */
static void delete_all(struct sim *s, size_t i)
{
    struct sim_call c = {.call = {.kind = STORE_DELETE,
                             .del = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}}};

    assert_int_equal(sim_call(s, i, &c), 0);
}

/* ---- alarms ---- */

TEST(alarm, an_alarm_reaches_all_members_and_survives_restarts_and_snapshots)
{
    struct sim s;
    struct sim_call c;
    size_t leader;
    char key[16];

    sim_init(&s, 3);
    s.snapshot_count = 20;
    s.snapshot_keep = 5;
    scene_start_all(&s);
    leader = sim_elect(&s);
    sim_kill(&s, (leader + 1) % 3);
    assert_int_equal(alarm_call(&s, leader, STORE_ALARM_ACTIVATE, 7, STORE_ALARM_CORRUPT, &c), 0);
    assert_int_equal(c.n_alarms, 1);
    assert_int_equal(sim_put(&s, leader, "/a", "1"), DECREE_ECORRUPT_CLUSTER);
    assert_int_equal(sim_get(&s, leader, "/a", &c), 0);
    assert_int_equal(alarm_call(&s, leader, STORE_ALARM_DEACTIVATE, 7, STORE_ALARM_CORRUPT, &c), 0);
    assert_int_equal(c.n_alarms, 1);
    assert_int_equal(alarm_call(&s, leader, STORE_ALARM_DEACTIVATE, 7, STORE_ALARM_CORRUPT, &c), 0);
    assert_int_equal(c.n_alarms, 0);
    assert_int_equal(alarm_call(&s, leader, STORE_ALARM_ACTIVATE, 7, STORE_ALARM_NOSPACE, &c), 0);
    for (int i = 0; i < 60; i++) { /* allowed under NOSPACE */
        (void)snprintf(key, sizeof(key), "/k%d", i);
        c = (struct sim_call){.call = {.kind = STORE_DELETE, .del = {.key = bytes_str(key)}}};
        assert_int_equal(sim_call(&s, leader, &c), 0);
    }
    assert_true(replica_snapshot_index(s.members[leader].replica) > 20);
    sim_start(&s, (leader + 1) % 3);
    sim_run(&s, 3000);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(alarms(&s, i, &c), 1);
        assert_int_equal(c.alarm.member, 7);
        assert_int_equal(sim_put(&s, i, "/a", "1"), DECREE_ENO_SPACE);
    }
    for (size_t i = 0; i < 3; i++) {
        sim_kill(&s, i);
    }
    scene_start_all(&s);
    (void)sim_elect(&s);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(alarms(&s, i, &c), 1);
        assert_true(store_alarm_is_active(s.members[i].replica, STORE_ALARM_NOSPACE));
    }
    sim_deinit(&s);
}

TEST(alarm, a_full_member_raises_nospace_and_clears_it_after_a_delete)
{
    struct sim s;
    struct sim_call c;
    size_t follower;

    sim_init(&s, 3);
    s.quota_bytes = 60000;
    scene_start_all(&s);
    follower = (sim_elect(&s) + 1) % 3;
    fill(&s, follower);
    assert_int_equal(alarms(&s, 0, &c), 1);
    assert_int_equal(c.alarm.member, s.members[follower].id);
    assert_int_equal(c.alarm.type, STORE_ALARM_NOSPACE);
    for (size_t i = 0; i < 3; i++) { /* as etcd: all members refuse */
        assert_int_equal(sim_put(&s, i, "/small", "1"), DECREE_ENO_SPACE);
    }
    sim_kill(&s, follower); /* a restart forgets the refused write, not the alarm */
    sim_start(&s, follower);
    (void)sim_elect(&s);
    delete_all(&s, follower);
    sim_run(&s, 3000); /* the leader compacts by itself */
    assert_int_equal(alarms(&s, 0, &c), 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(sim_put(&s, i, "/small", "1"), 0);
    }
    sim_deinit(&s);
}

TEST(alarm, a_dead_member_does_not_keep_nospace)
{
    struct sim s;
    struct sim_call c;
    size_t full, leader;

    sim_init(&s, 3);
    s.quota_bytes = 60000;
    scene_start_all(&s);
    full = (sim_elect(&s) + 1) % 3;
    fill(&s, full);
    sim_kill(&s, full);
    leader = sim_elect(&s);
    assert_int_equal(alarms(&s, leader, &c), 1);
    delete_all(&s, leader);
    sim_run(&s, 6000);
    assert_int_equal(alarms(&s, leader, &c), 0);
    assert_int_equal(sim_put(&s, leader, "/small", "1"), 0);
    sim_deinit(&s);
}

TEST(alarm, clients_can_raise_a_limited_number_of_alarms)
{
    struct sim s;
    struct sim_call c;
    int err = 0;

    sim_init(&s, 1);
    sim_start(&s, 0);
    for (uint64_t id = 1; id <= ALARMS_MAX; id++) {
        assert_int_equal(
            alarm_call(&s, 0, STORE_ALARM_ACTIVATE, id * 3, STORE_ALARM_NOSPACE, &c), 0);
    }
    err = alarm_call(&s, 0, STORE_ALARM_ACTIVATE, 1, STORE_ALARM_NOSPACE, &c);
    assert_int_equal(err, DECREE_ETOO_MANY_REQUESTS);
    assert_int_equal(alarms(&s, 0, &c), ALARMS_MAX);
    err = alarm_call(&s, 0, STORE_ALARM_ACTIVATE, 1, STORE_ALARM_NONE, &c);
    assert_int_equal(err, DECREE_EBAD_REQUEST);
    sim_deinit(&s);
}

TEST(alarm, a_corrupt_alarm_cancels_the_writes_behind_it_in_the_log)
{
    struct sim s;
    struct sim_call raise = {.call = {.kind = STORE_ALARM,
                                 .alarm = {.action = STORE_ALARM_ACTIVATE,
                                     .alarm = {.member = 7, .type = STORE_ALARM_CORRUPT}}}};
    struct sim_call put = {.call = {.kind = STORE_PUT,
                               .put = {.key = BYTES_LITERAL("/a"), .value = BYTES_LITERAL("1")}}};
    struct sim_call c;

    sim_init(&s, 1);
    sim_start(&s, 0);
    (void)sim_elect(&s);
    sim_submit(&s, 0, &raise); /* both are proposed before either is applied */
    sim_submit(&s, 0, &put);
    sim_run(&s, 100);
    assert_true(raise.done && put.done);
    assert_int_equal(raise.status, 0);
    assert_int_equal(put.status, DECREE_ECORRUPT_CLUSTER);
    assert_int_equal(sim_get(&s, 0, "/a", &c), 0);
    assert_int_equal(c.count, 0);
    assert_int_equal(alarm_call(&s, 0, STORE_ALARM_DEACTIVATE, 7, STORE_ALARM_CORRUPT, &c), 0);
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    sim_deinit(&s);
}

TEST(alarm, malformed_alarms_are_refused)
{
    static const struct alarms two = {
        .list = {{.member = 3, .type = STORE_ALARM_NOSPACE, .own = true},
            {.member = 9, .type = STORE_ALARM_CORRUPT}},
        .n = 2};
    _cleanup_strbuf_ struct strbuf good = {0};
    struct alarms back, nospace = {0};

    alarms_encode(&two, &good);
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), 0);
    assert_int_equal(back.n, 2);
    assert_true(back.list[0].own && !back.list[1].own);
    nospace.n = alarms_select(&back, STORE_ALARM_NOSPACE, nospace.list);
    assert_int_equal(nospace.n, 1);
    assert_int_equal(nospace.list[0].member, 3);
    for (size_t n = 0; n < good.len; n++) {
        assert_int_equal(alarms_decode(bytes_make(good.data, n), &back), DECREE_EBAD_REQUEST);
    }
    good.data[9] = STORE_ALARM_NONE; /* the type, after the count and the member's id */
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), DECREE_EBAD_REQUEST);
    good.data[9] = STORE_ALARM_TYPE_END;
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), DECREE_EBAD_REQUEST);
    good.data[9] = STORE_ALARM_NOSPACE;
    good.data[10] = 2;
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), DECREE_EBAD_REQUEST);
    good.data[10] = 1;
    good.data[0] = ALARMS_MAX + 1;
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), DECREE_EBAD_REQUEST);
    good.data[0] = 2;
    memcpy(good.data + 11, good.data + 1, 10); /* the same alarm twice */
    assert_int_equal(alarms_decode(strbuf_bytes(&good), &back), DECREE_EBAD_REQUEST);
}

/* ---- comparison ---- */

TEST(check, equal_members_raise_no_alarm_under_load_restarts_and_snapshots)
{
    struct sim s;
    struct sim_call c;
    char key[16];

    sim_init(&s, 3);
    s.snapshot_count = 50;
    s.snapshot_keep = 5;
    scene_start_all(&s);
    (void)sim_elect(&s);
    for (int i = 0; i < 600; i++) {
        size_t leader = sim_elect(&s);

        (void)snprintf(key, sizeof(key), "/k%d", i % 40);
        assert_int_equal(sim_put(&s, leader, key, key), 0);
        sim_run(&s, 1000);
        if (i % 100 == 30) {
            sim_kill(&s, (leader + 1) % 3);
        } else if (i % 100 == 95) {
            for (size_t k = 0; k < 3; k++) {
                if (s.members[k].replica == NULL) {
                    sim_start(&s, k);
                }
            }
        }
    }
    assert_true(checks(&s) >= 3);
    assert_int_equal(alarms(&s, sim_elect(&s), &c), 0);
    sim_deinit(&s);
}

TEST(check, a_flipped_value_raises_the_alarm_and_names_the_member)
{
    struct sim s;
    struct sim_call c;
    size_t leader = scene_cluster(&s, 3), bad = (leader + 1) % 3;
    struct sim_call status = {.call = {.kind = STORE_STATUS}};

    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    assert_int_equal(sim_put(&s, leader, "/b", "2"), 0);
    sim_run(&s, 1000);
    flip(&s, bad, "/a");
    sim_run(&s, 2 * CONSISTENCY_CHECK_MS);
    assert_int_equal(alarms(&s, leader, &c), 1);
    assert_int_equal(c.alarm.type, STORE_ALARM_CORRUPT);
    assert_int_equal(c.alarm.member, s.members[bad].id);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(sim_put(&s, i, "/a", "3"), DECREE_ECORRUPT_CLUSTER);
        status = (struct sim_call){.call = {.kind = STORE_STATUS}};
        assert_int_equal(sim_call(&s, i, &status), 0);
        assert_int_equal(status.n_alarms, 1);
    }
    assert_int_equal(sim_get(&s, leader, "/a", &c), 0);
    assert_string_equal(c.value, "1");
    /* When an operator has cleared the alarm, the two equal members suffice for all calls. */
    assert_int_equal(
        alarm_call(&s, leader, STORE_ALARM_DEACTIVATE, s.members[bad].id, STORE_ALARM_CORRUPT, &c),
        0);
    assert_int_equal(sim_put(&s, leader, "/a", "3"), 0);
    sim_deinit(&s);
}

TEST(check, a_corrupt_leader_hands_over)
{
    struct sim s;
    struct sim_call c;
    size_t leader = scene_cluster(&s, 3);

    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    sim_run(&s, 1000);
    flip(&s, leader, "/a");
    sim_run(&s, 2 * CONSISTENCY_CHECK_MS);
    assert_int_not_equal(sim_elect(&s), leader);
    assert_int_equal(alarms(&s, sim_elect(&s), &c), 1);
    assert_int_equal(c.alarm.member, s.members[leader].id);
    /* If it is elected again, it hands over again. */
    sim_kill(&s, (leader + 1) % 3);
    sim_run(&s, 5000);
    assert_int_equal(sim_elect(&s), (leader + 2) % 3);
    sim_deinit(&s);
}

TEST(check, without_a_majority_the_alarm_names_member_0)
{
    struct sim s;
    struct sim_call c;
    size_t leader = scene_cluster(&s, 2);

    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    sim_run(&s, 1000);
    flip(&s, 1 - leader, "/a");
    sim_run(&s, 2 * CONSISTENCY_CHECK_MS);
    assert_int_equal(alarms(&s, leader, &c), 1);
    assert_int_equal(c.alarm.member, 0);
    assert_int_equal(sim_put(&s, leader, "/a", "2"), DECREE_ECORRUPT_CLUSTER);
    assert_int_equal(sim_elect(&s), leader); /* an operator needs a leader */
    sim_deinit(&s);
}

TEST(check, hash_kv_is_equal_on_all_members)
{
    struct sim s;
    struct sim_call c;
    size_t leader = scene_cluster(&s, 3);
    uint32_t hash = 0;
    char key[16];

    for (int i = 0; i < 100; i++) {
        (void)snprintf(key, sizeof(key), "/k%d", i % 30);
        assert_int_equal(sim_put(&s, leader, key, key), 0);
    }
    c = (struct sim_call){.call = {.kind = STORE_COMPACT, .compact = {.revision = 60}}};
    assert_int_equal(sim_call(&s, leader, &c), 0);
    sim_kill(&s, (leader + 1) % 3);
    sim_start(&s, (leader + 1) % 3);
    sim_run(&s, 2000);
    assert_int_equal(sim_put(&s, leader, "/more", "1"), 0);
    for (size_t i = 0; i < 3; i++) {
        c = (struct sim_call){.call = {.kind = STORE_HASH_KV, .hash_kv = {.revision = 90}}};
        assert_int_equal(sim_call(&s, i, &c), 0);
        assert_int_equal(c.hash.hash_revision, 90);
        assert_int_equal(c.hash.compact_revision, 60);
        assert_true(i == 0 || c.hash.hash == hash);
        hash = c.hash.hash;
    }
    c = (struct sim_call){.call = {.kind = STORE_HASH_KV, .hash_kv = {.revision = 59}}};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ECOMPACTED);
    c = (struct sim_call){.call = {.kind = STORE_HASH_KV, .hash_kv = {.revision = 900}}};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_EFUTURE_REV);
    sim_deinit(&s);
}

TEST(check, a_cancelled_hash_does_not_stop_the_next_one)
{
    struct sim s;
    struct sim_call a = {.call = {.kind = STORE_HASH}}, b = {.call = {.kind = STORE_HASH_KV}};
    char value[4001] = {0}, key[16];

    memset(value, 'v', sizeof(value) - 1);
    sim_init(&s, 1);
    sim_start(&s, 0);
    for (int i = 0; i < 400; i++) { /* more data than one slice hashes */
        (void)snprintf(key, sizeof(key), "/k%d", i);
        assert_int_equal(sim_put(&s, 0, key, value), 0);
    }
    sim_submit(&s, 0, &a);
    sim_submit(&s, 0, &b);
    assert_true(replica_turn(s.members[0].replica));
    assert_false(a.done);
    store_cancel(s.members[0].replica, &a.call);
    sim_run(&s, 100);
    assert_false(a.done);
    assert_true(b.done);
    assert_int_equal(b.status, 0);
    assert_int_equal(b.hash.compact_revision, -1); /* as etcd before the first compaction */
    sim_deinit(&s);
}

TEST(check, frames_come_back_as_they_were_and_no_part_of_one_is_taken)
{
    const struct raft_entry_id at = {.term = 300, .index = UINT64_MAX};
    const uint64_t hash = 0x1122334455667788;
    _cleanup_buf_ struct buf *frame = place_encode(FRAME_HASH_ANSWER, at, hash);
    struct raft_entry_id back;
    uint64_t hash_back;

    assert_int_equal(place_decode(buf_bytes(frame), FRAME_HASH_ANSWER, &back, &hash_back), 0);
    assert_memory_equal(&back, &at, sizeof(at));
    assert_int_equal(hash_back, hash);
    assert_true(place_decode(buf_bytes(frame), FRAME_HASH_ASK, &back, &hash_back) < 0);
    for (size_t n = 0; n < frame->len; n++) {
        assert_true(
            place_decode(bytes_make(frame->data, n), FRAME_HASH_ANSWER, &back, &hash_back) < 0);
    }
}

TEST(check, a_leader_may_stand_still_before_the_first_answer)
{
    struct sim s;
    size_t leader = scene_cluster(&s, 3);
    uint64_t before = checks(&s);

    for (int i = 0; i < 2; i++) { /* the first tick asks, the second gives up */
        s.now_ms += CONSISTENCY_CHECK_MS;
        replica_tick(s.members[leader].replica);
    }
    assert_int_equal(checks(&s), before);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(check, a_leader_may_stand_still_before_the_first_answer),
    UNIT(check, frames_come_back_as_they_were_and_no_part_of_one_is_taken),
    UNIT(alarm, an_alarm_reaches_all_members_and_survives_restarts_and_snapshots),
    UNIT(alarm, a_full_member_raises_nospace_and_clears_it_after_a_delete),
    UNIT(alarm, a_dead_member_does_not_keep_nospace),
    UNIT(alarm, clients_can_raise_a_limited_number_of_alarms),
    UNIT(alarm, a_corrupt_alarm_cancels_the_writes_behind_it_in_the_log),
    UNIT(alarm, malformed_alarms_are_refused),
    UNIT(check, equal_members_raise_no_alarm_under_load_restarts_and_snapshots),
    UNIT(check, a_flipped_value_raises_the_alarm_and_names_the_member),
    UNIT(check, a_corrupt_leader_hands_over),
    UNIT(check, without_a_majority_the_alarm_names_member_0),
    UNIT(check, hash_kv_is_equal_on_all_members),
    UNIT(check, a_cancelled_hash_does_not_stop_the_next_one))
