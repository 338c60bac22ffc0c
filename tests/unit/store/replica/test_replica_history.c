/* History is bounded: a store in normal use never fills up by itself. */
#include <stdio.h>
#include <string.h>

#include "replica_impl.h"
#include "replica_scene.h"
#include "unit.h"

static const struct mvcc *keys_of(struct sim *s, size_t i)
{
    return s->members[i].replica->mvcc;
}

static char *filled(char value[], size_t size)
{
    memset(value, 'x', size - 1);
    value[size - 1] = '\0';
    return value;
}

static bool is_alarmed(struct sim *s, size_t i)
{
    return store_alarm_is_active(s->members[i].replica, STORE_ALARM_NOSPACE);
}

TEST(history, rewriting_a_key_never_fills_the_quota)
{
    struct sim s;
    char value[3001];
    size_t leader;

    sim_init(&s, 3);
    s.quota_bytes = 300000;
    scene_start_all(&s);
    leader = sim_elect(&s);
    for (size_t i = 0; i < 500; i++) {
        assert_int_equal(sim_put(&s, (leader + i) % 3, "/k", filled(value, sizeof(value))), 0);
        assert_true(mvcc_bytes(keys_of(&s, leader)) < s.quota_bytes / 2);
        if (i == 250) {
            sim_kill(&s, leader);
            sim_start(&s, leader);
            leader = sim_elect(&s);
        }
    }
    /* The newest revisions stay, for watchers that are a little behind. */
    assert_true(mvcc_compacted(keys_of(&s, leader)) < mvcc_revision(keys_of(&s, leader)));
    sim_run(&s, 1000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(history, takes_a_steady_share_while_keys_are_rewritten)
{
    struct sim s;
    char value[301];

    sim_init(&s, 1);
    s.quota_bytes = 2000000;
    sim_start(&s, 0);
    (void)sim_elect(&s);
    for (size_t i = 0; i < 1000; i++) {
        const struct mvcc *m = keys_of(&s, 0);
        uint64_t live, share;

        assert_int_equal(sim_put(&s, 0, "/k", filled(value, sizeof(value))), 0);
        sim_settle(&s);
        live = mvcc_live_bytes(m);
        share = retention_bytes_max(s.quota_bytes, live);
        assert_true(mvcc_bytes(m) - live <= share);
        assert_true(i < 500 || mvcc_bytes(m) - live > share * 3 / 4);
    }
    sim_deinit(&s);
}

TEST(history, stays_in_its_share_while_each_turn_applies_many_puts)
{
    enum { PUTS = 40 };
    static struct sim_call puts[1500][PUTS];
    struct sim s;

    sim_init(&s, 1);
    s.quota_bytes = 32000000;
    sim_start(&s, 0);
    (void)sim_elect(&s);
    for (size_t turn = 0; turn < ARRAY_SIZE(puts); turn++) {
        for (struct sim_call *c = puts[turn]; c < puts[turn] + PUTS; c++) {
            c->call = (struct store_call){.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("k")}};
            sim_submit(&s, 0, c);
        }
        replica_disk(s.members[0].replica);
        (void)replica_turn(s.members[0].replica);
        assert_true(mvcc_bytes(keys_of(&s, 0)) < s.quota_bytes / RETENTION_SHARE * 17 / 16);
    }
    assert_true(mvcc_compacted(keys_of(&s, 0)) > 30000);
    sim_deinit(&s);
}

static void on_backup_ended(void *data, int status)
{
    *(int *)data = status;
}

TEST(history, a_slow_backup_ends_before_the_quota_is_full)
{
    struct store_snapshot *backup;
    struct sim s;
    char value[3001];
    int status = 0;

    sim_init(&s, 1);
    s.quota_bytes = 60000;
    sim_start(&s, 0);
    (void)sim_elect(&s);
    assert_int_equal(
        store_snapshot_open(s.members[0].replica, on_backup_ended, &status, &backup), 0);
    for (size_t i = 0; i < 100; i++) {
        assert_int_equal(sim_put(&s, 0, "/k", filled(value, sizeof(value))), 0);
        assert_true(mvcc_bytes(keys_of(&s, 0)) < 40000 && (status == 0 || i > 7));
    }
    assert_int_equal(status, DECREE_ENO_SPACE);
    store_snapshot_close(backup);
    sim_deinit(&s);
}

TEST(history, is_given_up_by_age_also_under_a_new_leader)
{
    struct sim s;
    size_t leader;
    int64_t old;

    sim_init(&s, 3);
    s.retention.ms = 10000;
    scene_start_all(&s);
    leader = sim_elect(&s);
    assert_int_equal(sim_put(&s, leader, "/k", "1"), 0);
    old = mvcc_revision(keys_of(&s, leader));
    sim_run(&s, 5000);
    assert_int_equal(sim_put(&s, leader, "/k", "2"), 0);
    assert_int_equal(sim_put(&s, leader, "/k", "3"), 0);
    sim_kill(&s, leader);
    sim_run(&s, 4000);
    assert_int_equal(mvcc_compacted(keys_of(&s, sim_elect(&s))), 0);
    sim_run(&s, 12000);
    assert_true(mvcc_compacted(keys_of(&s, sim_elect(&s))) >= old);
    sim_run(&s, 12000);
    leader = sim_elect(&s);
    assert_int_equal(mvcc_compacted(keys_of(&s, leader)), old + 2);
    assert_int_equal(mvcc_bytes(keys_of(&s, leader)), mvcc_live_bytes(keys_of(&s, leader)));
    sim_deinit(&s);
}

/* A single member, whose history ends at revision 3 because of a rollout. */
static void hold_rollout(struct sim *s)
{
    sim_init(s, 1);
    s->retention.ms = 1000;
    s->quota_bytes = 300000;
    sim_start(s, 0);
    (void)sim_elect(s);
    assert_int_equal(sim_put(s, 0, "_decree/rollouts/a", "{\"keep\":3,"), 0);
    assert_int_equal(sim_put(s, 0, "_decree/rollouts/b", "{\"keep\":0,"), 0);
    assert_int_equal(sim_put(s, 0, "_decree/rollouts/c", "{\"keep\":99999999999999999999999"), 0);
    sim_run(s, 30000);
    assert_int_equal(mvcc_compacted(keys_of(s, 0)), 3);
}

TEST(history, a_rollout_keeps_its_revision_for_a_day)
{
    struct sim s;

    hold_rollout(&s);
    for (int minutes = 5; minutes <= 24 * 60; minutes += 5) {
        s.now_ms += 5 * 60 * 1000 - 500;
        sim_run(&s, 500);
        assert_true(minutes > 22 * 60 || mvcc_compacted(keys_of(&s, 0)) == 3);
    }
    assert_int_equal(mvcc_compacted(keys_of(&s, 0)), 4);
    sim_deinit(&s);
}

TEST(history, a_rollout_with_hosts_keeps_its_revision_for_longer)
{
    struct sim s;

    hold_rollout(&s);
    assert_int_equal(sim_put(&s, 0, "_decree/turns/a/hosts/~ web1", "web1"), 0);
    for (int minutes = 5; minutes <= 3 * 24 * 60; minutes += 5) {
        s.now_ms += 5 * 60 * 1000 - 500;
        sim_run(&s, 500);
    }
    assert_int_equal(mvcc_compacted(keys_of(&s, 0)), 3);
    sim_deinit(&s);
}

TEST(history, a_rollout_keeps_nothing_beyond_the_share)
{
    struct sim s;
    char value[3001];

    hold_rollout(&s);
    for (size_t i = 0; i < 20; i++) {
        assert_int_equal(sim_put(&s, 0, "/k", filled(value, sizeof(value))), 0);
    }
    assert_true(mvcc_compacted(keys_of(&s, 0)) > 3);
    sim_deinit(&s);
}

TEST(history, a_member_with_a_smaller_quota_keeps_it)
{
    struct sim s;
    struct sim_call c;
    char value[3001], key[16];
    size_t leader;
    int err = 0;

    sim_init(&s, 3);
    sim_start(&s, 0);
    sim_start(&s, 1);
    leader = sim_elect(&s);
    s.quota_bytes = 60000;
    sim_start(&s, 2);
    sim_run(&s, 1000);
    /* History does not stop the cluster for long: its leader compacts for the member. */
    for (int i = 0; i < 100; i++) {
        while (sim_put(&s, leader, "/k", filled(value, sizeof(value))) == DECREE_ENO_SPACE) {
            sim_run(&s, 500);
        }
    }
    sim_run(&s, 2000);
    assert_false(is_alarmed(&s, leader));
    /* Live keys do. */
    for (int i = 0; i < 100 && err == 0; i++) {
        (void)snprintf(key, sizeof(key), "/k%d", i);
        err = sim_put(&s, leader, key, value);
        sim_run(&s, 100);
    }
    assert_int_equal(err, DECREE_ENO_SPACE);
    assert_true(is_alarmed(&s, leader));
    assert_true(mvcc_bytes(keys_of(&s, 2)) < s.quota_bytes + 4 * sizeof(value));
    c = (struct sim_call){.call = {.kind = STORE_DELETE,
                              .del = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}}};
    assert_int_equal(sim_call(&s, leader, &c), 0);
    sim_run(&s, 3000);
    assert_false(is_alarmed(&s, leader));
    sim_deinit(&s);
}

TEST(history, leases_fill_the_quota_too)
{
    struct sim s;
    struct sim_call c;
    int n = 0;

    sim_init(&s, 1);
    s.quota_bytes = 60000;
    sim_start(&s, 0);
    do {
        c = (struct sim_call){.call = {.kind = STORE_LEASE_GRANT, .lease_grant = {.ttl = 1000000}}};
        n++;
    } while (sim_call(&s, 0, &c) == 0);
    assert_int_equal(c.status, DECREE_ENO_SPACE);
    assert_in_range(n, 300, 1000);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(history, stays_in_its_share_while_each_turn_applies_many_puts),
    UNIT(history, rewriting_a_key_never_fills_the_quota),
    UNIT(history, takes_a_steady_share_while_keys_are_rewritten),
    UNIT(history, a_slow_backup_ends_before_the_quota_is_full),
    UNIT(history, is_given_up_by_age_also_under_a_new_leader),
    UNIT(history, a_rollout_keeps_its_revision_for_a_day),
    UNIT(history, a_rollout_with_hosts_keeps_its_revision_for_longer),
    UNIT(history, a_rollout_keeps_nothing_beyond_the_share),
    UNIT(history, a_member_with_a_smaller_quota_keeps_it), UNIT(history, leases_fill_the_quota_too))
