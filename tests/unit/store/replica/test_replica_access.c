/* Users and rights as part of the replicated state: entries, restarts, snapshots and backups. */
#include <stdio.h>

#include "access.h"
#include "codec.h"
#include "consistency_check.h"
#include "crc32c.h"
#include "replica_scene.h"
#include "snapshot_header.h"
#include "snapshot_send.h"
#include "unit.h"

static int change(struct sim *s, size_t i, struct auth_change x)
{
    struct sim_call c = {.call = {.kind = STORE_AUTH, .auth = x}};

    return sim_call(s, i, &c);
}

static void add_user(struct sim *s, size_t i, const char *name)
{
    assert_int_equal(
        change(s, i, (struct auth_change){.action = AUTH_USER_ADD, .name = name, .hash = "h"}), 0);
}

static const struct auth *users_of(struct sim *s, size_t i)
{
    return s->members[i].replica->auth;
}

static uint64_t hash_of(struct sim *s, size_t i)
{
    return auth_hash(users_of(s, i));
}

static void header_of(struct sim *s, size_t i, struct strbuf *out)
{
    snapshot_header_now(s->members[i].replica, auth_save, out);
}

TEST(access, a_user_reaches_all_members_and_survives_restarts_and_snapshots)
{
    struct sim s;
    size_t behind, leader = scene_leave_behind(&s, 200, 10, &behind);
    uint64_t hash;

    add_user(&s, leader, "early");
    scene_put_many(&s, leader, 200, 10);
    sim_start(&s, behind); /* gets a snapshot */
    sim_run(&s, 3000);
    add_user(&s, behind, "late");
    sim_run(&s, 1000);
    hash = hash_of(&s, leader);
    assert_int_not_equal(hash, 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(hash_of(&s, i), hash);
        sim_kill(&s, i);
    }
    scene_start_all(&s);
    leader = sim_elect(&s);
    assert_int_equal(sim_put(&s, leader, "/a", "1"), 0);
    sim_run(&s, 500);
    for (size_t i = 0; i < 3; i++) {
        assert_non_null(auth_find_user(users_of(&s, i), "early"));
        assert_int_equal(hash_of(&s, i), hash);
    }
    sim_deinit(&s);
}

/* Users that fill many slices. */
static void add_large_users(struct sim *s, size_t i)
{
    static char name[AUTH_NAME_BYTES_MAX + 1];

    memset(name, 'b', sizeof(name) - 1);
    for (int k = 0; k < 100; k++) {
        name[1] = (char)('0' + k / 10);
        name[2] = (char)('0' + k % 10);
        add_user(s, i, name);
    }
}

/* Members of the release before compute it in this way. */
TEST(access, the_hash_of_users_is_that_of_older_releases)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    struct sim s;
    size_t leader = scene_cluster(&s, 1);
    uint32_t low;

    add_large_users(&s, leader);
    auth_save(users_of(&s, leader), &saved);
    low = crc32c(0, saved.data, saved.len);
    assert_int_equal(hash_of(&s, leader), (uint64_t)crc32c(low, saved.data, saved.len) << 32 | low);
    sim_deinit(&s);
}

/* Adds and deletes the first user, many times without a pause. */
static void change_without_pause(struct sim *s, size_t i, uint64_t ms)
{
    for (uint64_t end = s->now_ms + ms, n = 0; s->now_ms < end || n % 2 != 0; n++) {
        struct sim_call c = {.call = {.kind = STORE_AUTH,
                                 .auth = {.action = n % 2 == 0 ? AUTH_USER_ADD : AUTH_USER_DELETE,
                                     .name = "a",
                                     .hash = "h"}}};

        s->now_ms += SIM_HEARTBEAT_MS;
        for (size_t k = 0; k < s->n; k++) {
            replica_tick(s->members[k].replica);
        }
        sim_submit(s, i, &c);
        while (!c.done) {
            assert_true(sim_round(s));
        }
        assert_int_equal(c.status, 0);
    }
    sim_settle(s);
}

TEST(access, changes_of_users_do_not_disturb_snapshots_and_comparisons)
{
    struct sim s;
    size_t behind, leader = scene_leave_behind(&s, 200, 10, &behind);
    struct store_metrics m;

    add_large_users(&s, leader);
    scene_put_many(&s, leader, 200, 10);
    sim_start(&s, behind); /* gets a snapshot */
    change_without_pause(&s, leader, CONSISTENCY_CHECK_MS + 5000);
    store_metrics(s.members[leader].replica, &m);
    assert_int_not_equal(m.hash_checks, 0);
    assert_int_equal(m.hash_differences, 0);
    sim_assert_equal(&s);
    for (size_t i = 0; i < 3; i++) {
        sim_kill(&s, i);
    }
    scene_start_all(&s); /* from their own snapshots */
    assert_int_equal(sim_put(&s, sim_elect(&s), "/a", "1"), 0);
    sim_run(&s, 500);
    sim_assert_equal(&s);
    assert_null(auth_find_user(users_of(&s, behind), "a"));
    sim_deinit(&s);
}

TEST(access, an_impossible_change_is_refused_with_the_reason_and_changes_nothing)
{
    struct sim s;
    size_t leader = scene_cluster(&s, 3);
    uint64_t hash;

    add_user(&s, leader, "u");
    hash = hash_of(&s, leader);
    assert_int_equal(change(&s, leader, (struct auth_change){.action = AUTH_USER_ADD, .name = "u"}),
        DECREE_EUSER_EXISTS);
    assert_int_equal(
        change(&s, leader,
            (struct auth_change){.action = AUTH_USER_GRANT, .name = "u", .role = "missing"}),
        DECREE_EROLE_NOT_FOUND);
    assert_int_equal(hash_of(&s, leader), hash);
    sim_deinit(&s);
}

TEST(access, a_backup_has_the_users_but_not_the_secret_of_tokens)
{
    struct sim s;
    struct snap_header h;
    _cleanup_strbuf_ struct strbuf header = {0}, backup = {0};

    sim_init(&s, 1);
    sim_start(&s, 0);
    add_user(&s, 0, "u");
    assert_int_equal(
        change(&s, 0,
            (struct auth_change){.action = AUTH_SET_SECRET, .secret = BYTES_LITERAL("secret!")}),
        0);
    header_of(&s, 0, &header);
    snapshot_header_now(s.members[0].replica, auth_save_backup, &backup);
    assert_non_null(memmem(header.data, header.len, "secret!", 7));
    assert_null(memmem(backup.data, backup.len, "secret!", 7));
    assert_int_equal(snapshot_header_read(strbuf_bytes(&backup), &h, NULL), 0);
    assert_non_null(auth_find_user(h.auth, "u"));
    assert_int_equal(auth_secret(h.auth).len, 0);
    snapshot_header_deinit(&h);
    sim_deinit(&s);
}

/* Members of the release before read it. */
TEST(access, without_users_a_snapshot_keeps_its_old_format)
{
    struct sim s;
    _cleanup_strbuf_ struct strbuf header = {0}, later = {0};

    sim_init(&s, 1);
    sim_start(&s, 0);
    assert_int_equal(hash_of(&s, 0), 0);
    header_of(&s, 0, &header);
    assert_int_equal(header.data[0], 2);
    add_user(&s, 0, "u");
    header_of(&s, 0, &later);
    assert_int_equal(later.data[0], 3);
    sim_deinit(&s);
}

/* ---- rights ---- */

/* Switches authentication on, with root, and the user u who may read and write "/u…". */
static void secure(struct sim *s, size_t leader)
{
    static const struct auth_change changes[] = {
        {.action = AUTH_USER_ADD, .name = "root", .hash = "h"},
        {.action = AUTH_USER_GRANT, .name = "root", .role = "root"},
        {.action = AUTH_USER_ADD, .name = "u", .hash = "h"},
        {.action = AUTH_ROLE_ADD, .role = "r"},
        {.action = AUTH_USER_GRANT, .name = "u", .role = "r"},
        {.action = AUTH_ROLE_GRANT,
            .role = "r",
            .rights = AUTH_READ | AUTH_WRITE,
            .key = BYTES_LITERAL("/u"),
            .range_end = BYTES_LITERAL("/v")},
        {.action = AUTH_ENABLE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
        assert_int_equal(change(s, leader, changes[i]), 0);
    }
    sim_run(s, 200);
}

static size_t secured(struct sim *s)
{
    size_t leader = scene_three_at_rest(s);

    secure(s, leader);
    return leader;
}

static int call_as(struct sim *s, size_t i, const char *user, struct sim_call *c)
{
    c->call.by = (struct requester){.user = user, .auth_revision = auth_revision(users_of(s, i))};
    return sim_call(s, i, c);
}

static int put_as(struct sim *s, size_t i, const char *user, const char *key)
{
    struct sim_call c = {.call = {.kind = STORE_PUT, .put = {.key = bytes_str(key)}}};

    return call_as(s, i, user, &c);
}

static int get_as(struct sim *s, size_t i, const char *user, const char *key, bool serializable)
{
    struct sim_call c = {.call = {.kind = STORE_RANGE,
                             .range = {.key = bytes_str(key), .serializable = serializable}}};

    return call_as(s, i, user, &c);
}

TEST(access, a_user_reads_and_writes_only_what_its_roles_allow_at_each_member)
{
    struct sim s;
    (void)secured(&s);

    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(put_as(&s, i, "u", "/u1"), 0);
        assert_int_equal(put_as(&s, i, "u", "/x"), DECREE_EPERMISSION_DENIED);
        assert_int_equal(put_as(&s, i, "root", "/x"), 0);
        assert_int_equal(put_as(&s, i, "nobody", "/u1"), DECREE_EPERMISSION_DENIED);
        assert_int_equal(put_as(&s, i, NULL, "/u1"), DECREE_EUSER_EMPTY);
        for (int serializable = 0; serializable < 2; serializable++) {
            assert_int_equal(get_as(&s, i, "u", "/u1", serializable), 0);
            assert_int_equal(get_as(&s, i, "u", "/x", serializable), DECREE_EPERMISSION_DENIED);
            assert_int_equal(get_as(&s, i, NULL, "/u1", serializable), DECREE_EUSER_EMPTY);
        }
    }
    sim_run(&s, 500);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(access, an_entry_of_an_older_revision_is_refused_on_all_members)
{
    struct sim s;
    size_t leader = secured(&s);
    struct sim_call old = {.call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/u1")}}};
    struct sim_call revoke = {.call = {.kind = STORE_AUTH,
                                  .auth = {.action = AUTH_USER_REVOKE, .name = "u", .role = "r"}}};

    old.call.by.user = "u";
    revoke.call.by.user = "root";
    old.call.by.auth_revision = revoke.call.by.auth_revision = auth_revision(users_of(&s, leader));
    sim_submit(&s, leader, &revoke); /* both are on their way */
    sim_submit(&s, leader, &old);
    sim_run(&s, 500);
    assert_true(revoke.done && old.done);
    assert_int_equal(revoke.status, 0);
    assert_int_equal(old.status, DECREE_EAUTH_OLD_REVISION);
    assert_int_equal(put_as(&s, leader, "u", "/u1"), DECREE_EPERMISSION_DENIED);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* Each kind of call, without a login and by a user without rights, at the leader and a follower. */
static void try_all_kinds(struct sim *s, size_t leader)
{
    static const bool is_open_to_users[STORE_KIND_END] = {
        [STORE_LEASE_GRANT] = true,
        [STORE_LEASE_KEEPALIVE] = true,
        [STORE_LEASE_TTL] = true, /* without keys */
        [STORE_LEASE_LIST] = true,
        [STORE_MEMBER_LIST] = true,
        [STORE_STATUS] = true,
        [STORE_ALARM] = true, /* GET */
        [STORE_AUTH_STATUS] = true,
    };
    struct txn_op op = {.kind = OP_DELETE, .del = {.key = BYTES_LITERAL("/x")}};
    const char *url = "http://h:1";

    for (enum store_kind kind = 0; kind < STORE_KIND_END; kind++) {
        for (size_t i = 0; i < 2; i++) {
            struct sim_call c = {.call = {.kind = kind}};
            size_t at = (leader + i) % 3;

            switch (kind) {
            case STORE_RANGE:
            case STORE_PUT:
            case STORE_DELETE:
                c.call.range.key = BYTES_LITERAL("/x"); /* the first member of all three */
                break;
            case STORE_TXN:
                c.call.txn = (struct txn_request){.success = &op, .n_success = 1};
                break;
            case STORE_LEASE_REVOKE:
                continue; /* the next test */
            case STORE_AUTH_VISIT:
                continue; /* it delivers nothing */
            case STORE_MEMBER_ADD:
                c.call.member.peer_urls = &url;
                c.call.member.n_peer_urls = 1;
                break;
            case STORE_AUTH:
                c.call.auth = (struct auth_change){.action = AUTH_DISABLE};
                break;
            case STORE_USER_GET:
                c.call.auth.name = "root";
                break;
            case STORE_ROLE_GET:
                c.call.auth.role = "root";
                break;
            default:
                break;
            }
            assert_int_equal(
                call_as(s, at, NULL, &c), kind == STORE_AUTH_STATUS ? 0 : DECREE_EUSER_EMPTY);
            if (is_open_to_users[kind]) {
                assert_int_not_equal(call_as(s, at, "u", &c), DECREE_EPERMISSION_DENIED);
            } else {
                int err = call_as(s, at, "u", &c);

                assert_true(err == DECREE_EPERMISSION_DENIED || err == DECREE_ENO_SPACE ||
                    err == DECREE_ECORRUPT_CLUSTER);
            }
        }
    }
}

TEST(access, no_call_of_any_kind_gets_past_the_check)
{
    struct sim s;
    size_t leader = secured(&s);

    try_all_kinds(&s, leader);
    sim_deinit(&s);
}

/* An alarm must not replace the check, nor may a snapshot from the leader or a restart. */
TEST(access, nor_does_it_under_an_alarm_and_after_a_restart)
{
    static const enum store_alarm_type types[] = {STORE_ALARM_NOSPACE, STORE_ALARM_CORRUPT};
    struct sim s;
    size_t leader = secured(&s);

    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        struct sim_call c = {.call = {.kind = STORE_ALARM,
                                 .alarm = {.action = STORE_ALARM_ACTIVATE,
                                     .alarm = {.member = 7, .type = types[i]}}}};

        assert_int_equal(call_as(&s, leader, "root", &c), 0);
        try_all_kinds(&s, leader);
    }
    for (size_t i = 0; i < 3; i++) {
        sim_kill(&s, i);
    }
    scene_start_all(&s);
    leader = sim_elect(&s);
    sim_run(&s, 500);
    try_all_kinds(&s, leader);
    sim_deinit(&s);
}

TEST(access, nor_does_it_at_a_learner)
{
    struct sim s;
    size_t leader = secured(&s), m = sim_grow(&s);
    struct sim_call off = {.call = {.kind = STORE_AUTH, .auth = {.action = AUTH_DISABLE}}};

    assert_int_equal(call_as(&s, leader, "root", &off), 0);
    assert_int_equal(sim_add(&s, leader, m, true), 0);
    assert_int_equal(change(&s, leader, (struct auth_change){.action = AUTH_ENABLE}), 0);
    sim_start(&s, m);
    sim_run(&s, 3000);
    assert_int_equal(get_as(&s, m, "u", "/u1", true), 0);
    assert_int_equal(get_as(&s, m, "u", "/x", true), DECREE_EPERMISSION_DENIED);
    assert_int_equal(get_as(&s, m, NULL, "/x", true), DECREE_EUSER_EMPTY);
    assert_true(put_as(&s, m, "u", "/x") < 0);
    sim_deinit(&s);
}

TEST(access, nor_does_it_after_a_snapshot_from_the_leader)
{
    struct sim s;
    size_t behind, leader = scene_leave_behind(&s, 200, 10, &behind);

    secure(&s, leader);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(put_as(&s, leader, "root", "/x"), 0);
    }
    sim_start(&s, behind);
    sim_run(&s, 3000);
    try_all_kinds(&s, behind);
    sim_deinit(&s);
}

TEST(access, a_read_at_a_late_member_sees_the_revoked_right)
{
    struct sim s;
    size_t leader = secured(&s), late = (leader + 1) % 3;
    struct sim_call revoke = {.call = {.kind = STORE_AUTH,
                                  .auth = {.action = AUTH_USER_REVOKE, .name = "u", .role = "r"}}};

    sim_kill(&s, late);
    assert_int_equal(call_as(&s, leader, "root", &revoke), 0);
    sim_start(&s, late);
    assert_true(auth_revision(users_of(&s, late)) < auth_revision(users_of(&s, leader)));
    assert_int_equal(get_as(&s, late, "u", "/u1", false), DECREE_EAUTH_OLD_REVISION);
    assert_int_equal(get_as(&s, late, "u", "/u1", true), DECREE_EPERMISSION_DENIED);
    sim_deinit(&s);
}

TEST(access, a_lease_with_a_foreign_key_is_out_of_reach_at_each_member)
{
    struct sim s;
    size_t leader = secured(&s);
    struct sim_call c = {.call = {.kind = STORE_LEASE_GRANT, .lease_grant = {.id = 7, .ttl = 60}}};

    assert_int_equal(call_as(&s, leader, "u", &c), 0);
    c = (struct sim_call){
        .call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/x"), .lease = 7}}};
    assert_int_equal(call_as(&s, leader, "root", &c), 0);
    for (size_t i = 0; i < 3; i++) {
        c = (struct sim_call){
            .call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/u1"), .lease = 7}}};
        assert_int_equal(call_as(&s, i, "u", &c), DECREE_EPERMISSION_DENIED);
        c = (struct sim_call){.call = {.kind = STORE_LEASE_REVOKE, .lease_id = {.id = 7}}};
        assert_int_equal(call_as(&s, i, "u", &c), DECREE_EPERMISSION_DENIED);
        c = (struct sim_call){
            .call = {.kind = STORE_LEASE_TTL, .lease_ttl = {.id = 7, .keys = true}}};
        assert_int_equal(call_as(&s, i, "u", &c), DECREE_EPERMISSION_DENIED);
        c.call.lease_ttl.keys = false;
        assert_int_equal(call_as(&s, i, "u", &c), 0);
    }
    sim_deinit(&s);
}

TEST(access, leases_expire_without_a_login)
{
    struct sim s;
    size_t leader = secured(&s);
    struct sim_call c = {.call = {.kind = STORE_LEASE_GRANT, .lease_grant = {.id = 7, .ttl = 2}}};

    assert_int_equal(call_as(&s, leader, "root", &c), 0);
    c = (struct sim_call){
        .call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/x"), .lease = 7}}};
    assert_int_equal(call_as(&s, leader, "root", &c), 0);
    sim_run(&s, 10000);
    assert_int_equal(mvcc_lease_count(s.members[leader].replica->mvcc), 0);
    assert_int_equal(mvcc_keys(s.members[leader].replica->mvcc), 0);
    sim_deinit(&s);
}

/* ---- long checks ---- */

enum { LEASE = 7 };
static const uint8_t long_key[100000] = "/u";

/* A call of the user u. */
static struct sim_call of_user(struct sim *s, struct store_call call)
{
    call.by = (struct requester){.user = "u", .auth_revision = auth_revision(users_of(s, 0))};
    return (struct sim_call){.call = call};
}

/* A lone member, on which u has a lease with a long key. */
static void start_with_long_key(struct sim *s)
{
    struct sim_call c;

    secure(s, scene_cluster(s, 1));
    c = of_user(s, (struct store_call){STORE_LEASE_GRANT, .lease_grant = {.id = LEASE, .ttl = 60}});
    assert_int_equal(sim_call(s, 0, &c), 0);
    c = of_user(s,
        (struct store_call){
            STORE_PUT, .put = {.key = bytes_make(long_key, sizeof(long_key)), .lease = LEASE}});
    assert_int_equal(sim_call(s, 0, &c), 0);
}

/* Submits n copies of the call, and one other call when they are under way. Returns the number of
 * copies that are answered before the other call. All must succeed. */
static size_t overtakers(struct sim *s, struct store_call many, size_t n, struct store_call one)
{
    _cleanup_free_ struct sim_call *calls = xcalloc(n + 1, sizeof(*calls));
    size_t before = 0;

    for (size_t i = 0; i <= n; i++) {
        while (i == n && !calls[2].done) {
            assert_true(sim_round(s));
        }
        calls[i] = of_user(s, i < n ? many : one);
        sim_submit(s, 0, &calls[i]);
    }
    while (!calls[n].done) {
        assert_true(sim_round(s));
    }
    for (size_t i = 0; i < n; i++) {
        before += calls[i].done;
    }
    sim_settle(s);
    for (size_t i = 0; i <= n; i++) {
        assert_true(calls[i].done && calls[i].status == 0);
    }
    return before;
}

static const struct store_call keepalive = {STORE_LEASE_KEEPALIVE, .lease_id = {.id = LEASE}};

TEST(access, keepalives_with_long_checks_leave_time_for_reads)
{
    struct store_call get = {STORE_RANGE, .range = {.key = BYTES_LITERAL("/u")}};
    struct sim s;

    start_with_long_key(&s);
    assert_in_range(overtakers(&s, keepalive, 200, get), 0, 20);
    sim_deinit(&s);
}

TEST(access, large_txns_with_long_checks_leave_time_for_keepalives)
{
    struct txn_op gets[60], nested[20];
    struct txn_request inner = {.success = gets, .n_success = ARRAY_SIZE(gets)};
    struct store_call txn = {
        STORE_TXN, .txn = {.success = nested, .n_success = ARRAY_SIZE(nested)}};
    struct sim_call more;
    struct sim s;

    for (size_t i = 0; i < ARRAY_SIZE(gets); i++) {
        gets[i] = (struct txn_op){OP_RANGE, .range = {.key = bytes_make(long_key, 2000)}};
    }
    for (size_t i = 0; i < ARRAY_SIZE(nested); i++) {
        nested[i] = (struct txn_op){OP_TXN, .txn = &inner};
    }
    start_with_long_key(&s);
    /* A key in another span makes the check of the keepalive longer than a slice. */
    for (int i = 0; i < 2; i++) {
        _cleanup_free_ uint8_t *key = xmemdup(long_key, sizeof(long_key));
        struct sim_call grant = of_user(&s,
            (struct store_call){STORE_AUTH,
                .auth = {.action = AUTH_ROLE_GRANT,
                    .role = "r",
                    .rights = AUTH_WRITE,
                    .key = bytes_make(key, sizeof(long_key))}});

        key[0] = (uint8_t)('x' + i);
        grant.call.by.user = "root";
        assert_int_equal(sim_call(&s, 0, &grant), 0);
        more = of_user(&s,
            (struct store_call){STORE_PUT, .put = {.key = grant.call.auth.key, .lease = LEASE}});
        assert_int_equal(sim_call(&s, 0, &more), 0);
    }
    assert_in_range(overtakers(&s, txn, 30, keepalive), 0, 8);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(access, keepalives_with_long_checks_leave_time_for_reads),
    UNIT(access, large_txns_with_long_checks_leave_time_for_keepalives),
    UNIT(access, a_user_reaches_all_members_and_survives_restarts_and_snapshots),
    UNIT(access, the_hash_of_users_is_that_of_older_releases),
    UNIT(access, changes_of_users_do_not_disturb_snapshots_and_comparisons),
    UNIT(access, an_impossible_change_is_refused_with_the_reason_and_changes_nothing),
    UNIT(access, a_backup_has_the_users_but_not_the_secret_of_tokens),
    UNIT(access, without_users_a_snapshot_keeps_its_old_format),
    UNIT(access, a_user_reads_and_writes_only_what_its_roles_allow_at_each_member),
    UNIT(access, an_entry_of_an_older_revision_is_refused_on_all_members),
    UNIT(access, no_call_of_any_kind_gets_past_the_check),
    UNIT(access, nor_does_it_under_an_alarm_and_after_a_restart),
    UNIT(access, nor_does_it_at_a_learner),
    UNIT(access, nor_does_it_after_a_snapshot_from_the_leader),
    UNIT(access, a_read_at_a_late_member_sees_the_revoked_right),
    UNIT(access, a_lease_with_a_foreign_key_is_out_of_reach_at_each_member),
    UNIT(access, leases_expire_without_a_login))
