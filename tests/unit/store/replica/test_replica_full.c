/* Members without room: the quota is reached, or a disk is full. */
#include <stdio.h>
#include <string.h>

#include "replica_scene.h"
#include "unit.h"

/* ---- the quota ---- */

TEST(full, a_full_quota_refuses_writes_until_keys_are_deleted)
{
    struct sim s;
    struct sim_call c;
    char value[2001] = {0};
    char key[16];
    int puts = 0;

    memset(value, 'x', sizeof(value) - 1);
    sim_init(&s, 1);
    s.quota_bytes = 200000;
    sim_start(&s, 0);
    for (int err = 0; err == 0; puts++) {
        (void)snprintf(key, sizeof(key), "/k%d", puts);
        err = sim_put(&s, 0, key, value);
        assert_true(err == 0 || err == DECREE_ENO_SPACE);
        assert_true(puts < 200);
    }
    assert_true(puts > 50);
    assert_int_equal(sim_get(&s, 0, "/k1", &c), 0);
    c = (struct sim_call){.call = {.kind = STORE_LEASE_GRANT, .lease_grant = {.ttl = 10}}};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ENO_SPACE);
    c = (struct sim_call){.call = {.kind = STORE_DELETE,
                              .del = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}}};
    assert_int_equal(sim_call(&s, 0, &c), 0);
    assert_int_equal(c.deleted, puts - 1);
    sim_run(&s, 1000); /* the leader compacts by itself */
    assert_int_equal(sim_put(&s, 0, "/again", value), 0);
    sim_deinit(&s);
}

TEST(full, a_txn_with_a_put_in_any_branch_is_refused)
{
    struct txn_op put = {.kind = OP_PUT, .put = {.key = BYTES_LITERAL("k")}};
    struct txn_op del = {.kind = OP_DELETE, .del = {.key = BYTES_LITERAL("/k1")}};
    struct txn_request inner_put = {.failure = &put, .n_failure = 1};
    struct txn_request inner_del = {.success = &del, .n_success = 1};
    struct txn_op nested_put[] = {del, {.kind = OP_TXN, .txn = &inner_put}};
    struct txn_op nested_del[] = {del, {.kind = OP_TXN, .txn = &inner_del}};
    struct sim_call c = {.call = {.kind = STORE_TXN}};
    struct sim s;
    char key[16];
    int n = 0;

    del.del.key = BYTES_LITERAL("/other");
    nested_put[0].del.key = nested_del[0].del.key = BYTES_LITERAL("/k2");
    sim_init(&s, 1);
    s.quota_bytes = 30000;
    sim_start(&s, 0);
    do {
        (void)snprintf(key, sizeof(key), "/k%d", ++n);
    } while (sim_put(&s, 0, key, "0123456789012345678901234567890123456789") == 0);
    c.call.txn = (struct txn_request){.success = nested_put, .n_success = 2};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ENO_SPACE);
    c.call.txn = (struct txn_request){.failure = nested_put, .n_failure = 2};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ENO_SPACE);
    c.call.txn = (struct txn_request){.success = nested_del, .n_success = 2};
    assert_int_equal(sim_call(&s, 0, &c), 0); /* deletes are allowed */
    sim_deinit(&s);
}

/* ---- the disk ---- */

TEST(full, a_full_disk_refuses_writes_and_serves_reads_until_there_is_room)
{
    struct sim s;
    struct sim_call c;
    char value[4001] = {0};
    int puts = 0;

    memset(value, 'x', sizeof(value) - 1);
    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 2000);
    wal_mem_set_capacity(s.members[0].mem, 4 << 20);
    for (int err = 0; err == 0; puts++) {
        err = sim_put(&s, 0, "/k", value);
        assert_true(err == 0 || err == DECREE_ENO_SPACE);
        assert_true(puts < 2000);
    }
    assert_true(puts > 10);
    assert_int_equal(sim_get(&s, 0, "/k", &c), 0);
    assert_int_equal(c.count, 1);
    wal_mem_set_capacity(s.members[0].mem, UINT64_MAX);
    sim_run(&s, 3000);
    assert_int_equal(sim_put(&s, 0, "/k", "small"), 0);
    sim_kill(&s, 0);
    sim_start(&s, 0);
    assert_int_equal(sim_get(&s, 0, "/k", &c), 0);
    assert_string_equal(c.value, "small");
    sim_deinit(&s);
}

TEST(full, a_leader_with_a_full_disk_hands_over)
{
    struct sim s;
    struct sim_call c;
    char value[4001] = {0};
    size_t leader, other;

    memset(value, 'x', sizeof(value) - 1);
    leader = scene_cluster(&s, 3);
    other = (leader + 1) % 3;
    wal_mem_set_capacity(s.members[leader].mem, 4 << 20);
    for (int i = 0; i < 2000; i++) {
        (void)sim_put(&s, other, "/k", value); /* some fail during the election */
    }
    assert_int_not_equal(sim_elect(&s), leader);
    assert_int_equal(sim_put(&s, other, "/k", "after"), 0);
    /* Its disk has no room for the last write, so it fails the read soon. Another member can
     * answer. */
    c = (struct sim_call){.call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/k")}}};
    sim_submit(&s, leader, &c);
    sim_run(&s, 5 * SIM_HEARTBEAT_MS);
    assert_true(c.done);
    assert_int_equal(c.status, DECREE_ETIMEOUT_APPLIED);
    c.call.range.serializable = true;
    assert_int_equal(sim_call(&s, leader, &c), 0);
    wal_mem_set_capacity(s.members[leader].mem, UINT64_MAX);
    sim_kill(&s, leader); /* a restart looks for room at once, see make_room */
    sim_start(&s, leader);
    sim_run(&s, 5000);
    assert_int_equal(sim_get(&s, leader, "/k", &c), 0);
    assert_string_equal(c.value, "after");
    sim_deinit(&s);
}

TEST(full, a_snapshot_without_room_is_tried_again_later)
{
    struct store_metrics metrics = {0};
    struct sim s;

    sim_init(&s, 1);
    s.snapshot_count = 60;
    s.snapshot_keep = 5;
    sim_start(&s, 0);
    scene_put_many(&s, 0, 50, 5000);
    store_metrics(s.members[0].replica, &metrics);
    wal_mem_set_capacity(s.members[0].mem, metrics.wal.bytes + 100000);
    scene_put_many(&s, 0, 20, 100);
    assert_int_equal(replica_snapshot_index(s.members[0].replica), 0);
    wal_mem_set_capacity(s.members[0].mem, UINT64_MAX);
    scene_put_many(&s, 0, 20, 100);
    assert_int_equal(replica_snapshot_index(s.members[0].replica), 0); /* not with every write */
    sim_run(&s, 31000);
    scene_put_many(&s, 0, 1, 100);
    assert_true(replica_snapshot_index(s.members[0].replica) > 60);
    sim_deinit(&s);
}

/* ---- the followers' disks ---- */

/* Starts three members and fills the disks of the two followers: they vote and answer heartbeats,
 * but take no entry. The leader has lease 7 with the key "/l", and cannot commit anything. Returns
 * the leader. */
static size_t start_with_full_followers(struct sim *s)
{
    struct sim_call c = {.call = {.kind = STORE_LEASE_GRANT, .lease_grant = {.id = 7, .ttl = 20}}};
    _cleanup_free_ char *value = xcalloc(1, 300001);
    size_t leader;
    int err = 0;

    leader = scene_cluster(s, 3);
    assert_int_equal(sim_call(s, leader, &c), 0);
    c = (struct sim_call){
        .call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/l"), .lease = 7}}};
    assert_int_equal(sim_call(s, leader, &c), 0);
    memset(value, 'x', 300000);
    for (size_t i = 0; i < 3; i++) {
        if (i != leader) {
            wal_mem_set_capacity(s->members[i].mem, 0);
        }
    }
    for (int i = 0; i < 40 && err == 0; i++) {
        err = sim_put(s, leader, "/filler", value);
    }
    /* The member still leads, since the followers answer. Only its writes time out. */
    assert_int_equal(err, DECREE_ETIMEOUT);
    return leader;
}

/* The log looks for room by the disk's own clock, which hardly moves here. A restart looks at
 * once. */
static void make_room(struct sim *s, size_t leader)
{
    for (size_t i = 0; i < 3; i++) {
        wal_mem_set_capacity(s->members[i].mem, UINT64_MAX);
        if (i != leader) {
            sim_kill(s, i);
            sim_start(s, i);
        }
    }
}

TEST(full, a_lease_stays_in_doubt_while_its_revoke_cannot_be_committed)
{
    struct sim_call c;
    size_t leader;
    struct sim s;

    leader = start_with_full_followers(&s);
    sim_run(&s, 25000); /* the lease expires, and the leader proposes the revoke several times */
    c = (struct sim_call){.call = {.kind = STORE_LEASE_KEEPALIVE, .lease_id = {.id = 7}}};
    assert_int_equal(sim_call(&s, leader, &c), DECREE_ETIMEOUT); /* it may still be revoked */
    make_room(&s, leader);
    sim_run(&s, 5000);
    assert_int_equal(sim_get(&s, leader, "/l", &c), 0);
    assert_int_equal(c.count, 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(full, a_former_leader_forgets_its_uncommitted_revokes)
{
    struct sim_call c;
    size_t leader, next;
    struct sim s;

    leader = start_with_full_followers(&s);
    sim_run(&s, 25000);
    s.members[leader].cut = true;
    make_room(&s, leader);
    next = sim_elect(&s);
    sim_run(&s, 5000);
    s.members[leader].cut = false;
    sim_run(&s, 5000);
    /* The new leader gives the lease its full time again. */
    assert_int_equal(sim_get(&s, next, "/l", &c), 0);
    assert_int_equal(c.count, 1);
    sim_run(&s, 30000);
    assert_int_equal(sim_get(&s, next, "/l", &c), 0);
    assert_int_equal(c.count, 0);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(full, a_full_quota_refuses_writes_until_keys_are_deleted),
    UNIT(full, a_txn_with_a_put_in_any_branch_is_refused),
    UNIT(full, a_full_disk_refuses_writes_and_serves_reads_until_there_is_room),
    UNIT(full, a_leader_with_a_full_disk_hands_over),
    UNIT(full, a_snapshot_without_room_is_tried_again_later),
    UNIT(full, a_lease_stays_in_doubt_while_its_revoke_cannot_be_committed),
    UNIT(full, a_former_leader_forgets_its_uncommitted_revokes))
