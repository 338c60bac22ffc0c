/* Relays cost the voters neither time nor unbounded memory, and are compared without the CA's key.
 */
#include <stdio.h>

#include "consistency_check.h"
#include "replica_impl.h"
#include "replica_scene.h"
#include "snapshot_send.h"
#include "trust.h"
#include "unit.h"

static int ask_for_relay(struct sim *s, size_t at, size_t m)
{
    _cleanup_free_ char *url = xasprintf("http://h%zu:2380", m);
    const char *urls[] = {url};
    struct sim_call c = {.call = {.kind = STORE_MEMBER_ADD,
                             .member = {.peer_urls = urls, .n_peer_urls = 1, .relay = true}}};
    int rc = sim_call(s, at, &c);

    s->members[m].id = c.added;
    return rc;
}

static size_t add_relay(struct sim *s, size_t at)
{
    size_t m = sim_grow(s);

    assert_int_equal(ask_for_relay(s, at, m), 0);
    sim_start(s, m);
    sim_run(s, 2000);
    return m;
}

TEST(relays, a_silent_relay_delays_nothing_and_pins_no_log)
{
    struct sim s;
    size_t leader, relay, voter;
    struct raft_status now;
    struct sim_call got = {0};
    uint64_t before_ms;

    sim_init(&s, 1);
    s.snapshot_count = s.snapshot_keep = 20;
    sim_start(&s, 0);
    leader = sim_elect(&s);
    relay = add_relay(&s, leader);
    voter = scene_grow(&s, relay);
    assert_int_equal(
        sim_change(&s, leader, STORE_MEMBER_PROMOTE, s.members[relay].id), DECREE_ENOT_LEARNER);
    s.members[relay].cut = true;
    before_ms = s.now_ms;
    scene_put_many(&s, leader, 500, 10);
    assert_int_equal(sim_change(&s, leader, STORE_MEMBER_REMOVE, s.members[voter].id), 0);
    assert_int_equal(s.now_ms, before_ms);
    now = replica_raft_now(s.members[leader].replica);
    assert_in_range(now.applied - now.first_index, 0, 50);
    s.members[relay].cut = false;
    sim_run(&s, 5000);
    assert_int_equal(sim_put(&s, relay, "/a", "1"), 0);
    assert_int_equal(sim_get(&s, relay, "/a", &got), 0);
    assert_string_equal(got.value, "1");
    sim_deinit(&s);
}

TEST(relays, a_relay_with_a_full_disk_gets_few_snapshots)
{
    struct sim s;
    size_t leader, relay;
    struct sim_call got = {0};

    sim_init(&s, 1);
    s.snapshot_count = s.snapshot_keep = 20;
    sim_start(&s, 0);
    leader = sim_elect(&s);
    relay = add_relay(&s, leader);
    s.members[relay].cut = true;
    scene_put_many(&s, leader, 200, 1000);
    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    wal_mem_set_capacity(s.members[relay].mem, 0);
    s.members[relay].cut = false;
    s.n_streams = 0;
    sim_run(&s, 180000);
    assert_in_range(s.n_streams, 2, 12);
    wal_mem_set_capacity(s.members[relay].mem, UINT64_MAX);
    sim_run(&s, 40000);
    assert_int_equal(sim_get(&s, relay, "/a", &got), 0);
    assert_string_equal(got.value, "1");
    sim_deinit(&s);
}

TEST(relays, the_comparison_ignores_the_key_and_relays_outvote_no_voter)
{
    _cleanup_strbuf_ struct strbuf ca = {0};
    struct sim s;
    size_t leader = scene_cluster(&s, 1);
    struct store *voter = s.members[leader].replica;
    struct sim_call set = {.call = {.kind = STORE_AUTH, .auth.action = AUTH_CA_SET}};
    struct store_metrics m;

    (void)add_relay(&s, leader);
    (void)add_relay(&s, leader);
    trust_ca_encode(&(struct trust_ca){1, "key", "roots", ""}, &ca);
    set.call.auth.secret = strbuf_bytes(&ca);
    assert_int_equal(sim_call(&s, leader, &set), 0);
    sim_run(&s, CONSISTENCY_CHECK_MS + 1000);
    store_metrics(voter, &m);
    assert_int_not_equal(m.hash_checks, 0);
    assert_int_equal(m.hash_differences, 0);
    assert_string_equal(trust_ca(voter->auth).key, "key");
    for (size_t i = 1; i <= 2; i++) {
        struct auth *a = s.members[i].replica->auth;

        assert_string_equal(trust_ca(a).key, "***");
        assert_int_equal(
            auth_apply(a, &(struct auth_change){.action = AUTH_ROLE_ADD, .role = "stray"}), 0);
    }
    sim_run(&s, CONSISTENCY_CHECK_MS + 1000);
    assert_false(replica_is_suspect(voter, voter->id));
    assert_true(replica_is_suspect(voter, s.members[1].id));
    assert_true(replica_is_suspect(voter, s.members[2].id));
    set = (struct sim_call){
        .call = {.kind = STORE_PUT, .put.key = BYTES_LITERAL("/a"), .by = {.user = AUTH_ROOT}}};
    set.call.by.auth_revision = auth_revision(voter->auth);
    assert_int_equal(sim_call(&s, leader, &set), 0);
    assert_false(store_alarm_is_active(voter, STORE_ALARM_CORRUPT));
    assert_true(store_alarm_is_active(s.members[1].replica, STORE_ALARM_CORRUPT));
    assert_int_equal(sim_put(&s, 1, "/a", "2"), DECREE_ELEARNER);
    sim_deinit(&s);
}

/* The voter 0 has begun a snapshot for the relay 1, which reads nothing. Calls sim_init. */
static void stall_snapshot(struct sim *s, int n_long_roles)
{
    char role[AUTH_NAME_BYTES_MAX];

    sim_init(s, 1);
    s->snapshot_count = s->snapshot_keep = 20;
    s->quota_bytes = 8 << 20;
    sim_start(s, 0);
    sim_stop(s, add_relay(s, sim_elect(s)));
    for (int i = 0; i < n_long_roles; i++) {
        struct sim_call add = {
            .call = {.kind = STORE_AUTH, .auth = {.action = AUTH_ROLE_ADD, .role = role}}};

        (void)snprintf(role, sizeof(role), "%08000d", i);
        assert_int_equal(sim_call(s, 0, &add), 0);
    }
    scene_put_many(s, 0, 100, 50000);
    sim_start(s, 1);
    s->paused[0][1] = true;
    for (int i = 0; i < 300 && !s->full[0][1]; i++) {
        sim_run(s, 10);
        s->paused[0][1] = true;
    }
    assert_true(s->full[0][1]);
}

TEST(relays, a_slow_snapshot_does_not_fill_the_quota_of_the_leader)
{
    struct sim s;

    stall_snapshot(&s, 0);
    for (int i = 0; i < 40; i++) {
        scene_put_many(&s, 0, 5, 50000);
        sim_run(&s, SIM_HEARTBEAT_MS);
    }
    sim_deinit(&s);
}

TEST(relays, many_users_get_time_on_a_slow_line)
{
    struct sim s;
    uint64_t index;

    stall_snapshot(&s, 300);
    index = snapshot_send_floor(s.members[0].replica);
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    sim_run(&s, 40000);
    assert_int_equal(snapshot_send_floor(s.members[0].replica), index);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(relays, a_relay_with_a_full_disk_gets_few_snapshots),
    UNIT(relays, a_slow_snapshot_does_not_fill_the_quota_of_the_leader),
    UNIT(relays, many_users_get_time_on_a_slow_line),
    UNIT(relays, a_silent_relay_delays_nothing_and_pins_no_log),
    UNIT(relays, the_comparison_ignores_the_key_and_relays_outvote_no_voter))
