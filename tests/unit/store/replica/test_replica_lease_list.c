/* Long lists of leases, and of the keys of a lease: they come in parts and show a single state. */
#include "unit.h"

#include <stdio.h>

#include "replica_scene.h"

enum { ITEMS = 6000 }; /* more than the keys of a lease that come in one piece */

struct list_call {
    struct store_call call;
    struct store *replica;
    size_t n, parts, cancel_at;
    bool done;
    int status;
    int64_t ttl, granted;
};

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct list_call *l = call->data;

    assert_false(l->done);
    for (size_t i = 0; i < part->n; i++, l->n++) {
        char key[24];

        (void)snprintf(key, sizeof(key), "/%06zu", 2 * l->n);
        assert_true(call->kind == STORE_LEASE_LIST ? part->ids[i] == (int64_t)(ITEMS - l->n)
                                                   : bytes_eq(part->kvs[i].key, bytes_str(key)));
    }
    if (++l->parts == l->cancel_at) {
        store_cancel(l->replica, call);
        return false;
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct list_call *l = call->data;

    l->done = true;
    l->status = status;
    if (status == 0 && call->kind == STORE_LEASE_TTL) {
        l->ttl = reply->lease.ttl;
        l->granted = reply->lease.granted;
    }
}

static void submit(struct sim *s, size_t at, enum store_kind kind, struct list_call *l)
{
    l->call.kind = kind;
    l->call.lease_ttl = (struct lease_ttl_request){.id = ITEMS, .keys = true};
    l->call.cb = on_reply;
    l->call.part = on_part;
    l->call.data = l;
    l->replica = s->members[at].replica;
    store_submit(l->replica, &l->call);
}

/* The lease ITEMS ends first, and has every second key. */
static size_t setup(struct sim *s, size_t members)
{
    _cleanup_free_ struct sim_call *calls = xcalloc(3 * ITEMS, sizeof(*calls));
    static char keys[2 * ITEMS][16];
    size_t leader = scene_cluster(s, members);

    for (int i = 0; i < ITEMS; i++) {
        calls[i].call = (struct store_call){
            .kind = STORE_LEASE_GRANT, .lease_grant = {.id = i + 1, .ttl = 99 + ITEMS - i}};
    }
    for (int i = 0; i < 2 * ITEMS; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "/%06d", i);
        calls[ITEMS + i].call = (struct store_call){
            .kind = STORE_PUT, .put = {.key = bytes_str(keys[i]), .lease = ITEMS - i % 2}};
    }
    for (size_t i = 0; i < 3 * ITEMS; i++) {
        sim_submit(s, leader, &calls[i]);
    }
    sim_run(s, 10000);
    assert_true(calls[3 * ITEMS - 1].done);
    return leader;
}

/* sim_round gives no turn to a member that has only slices left. */
static bool turn_all(struct sim *s)
{
    bool more = false;

    for (size_t i = 0; i < s->n; i++) {
        more = replica_turn(s->members[i].replica) || more;
    }
    return sim_round(s) || more;
}

static void run_into(struct sim *s, const struct list_call *l)
{
    while (l->parts == 0) {
        assert_true(turn_all(s));
    }
    assert_false(l->done);
}

TEST(lease_list, leader_and_follower_list_the_state_before_a_revoke)
{
    for (size_t i = 0; i < 4; i++) {
        enum store_kind kind = i < 2 ? STORE_LEASE_LIST : STORE_LEASE_TTL;
        struct sim_call revoke = {.call = {.kind = STORE_LEASE_REVOKE, .lease_id = {.id = ITEMS}}};
        struct list_call l = {0};
        struct sim s;
        size_t leader = setup(&s, 3);

        submit(&s, (leader + i % 2) % 3, kind, &l);
        run_into(&s, &l);
        assert_int_equal(sim_call(&s, leader, &revoke), 0);
        while (turn_all(&s)) {}
        assert_true(l.done && l.status == 0 && l.n == ITEMS && l.parts > 2);
        assert_true(kind == STORE_LEASE_LIST || (l.granted == 100 && l.ttl >= 85 && l.ttl <= 95));
        sim_deinit(&s);
    }
}

TEST(lease_list, owners_take_turns)
{
    struct list_call greedy[3] = {0}, other = {.call.owner = &other};
    struct sim s;
    size_t leader = setup(&s, 1);

    for (size_t i = 0; i < ARRAY_SIZE(greedy); i++) {
        submit(&s, leader, STORE_LEASE_LIST, &greedy[i]);
    }
    submit(&s, leader, STORE_LEASE_LIST, &other);
    run_into(&s, &other);
    assert_true(greedy[0].done && greedy[1].parts == 0);
    while (turn_all(&s)) {}
    assert_int_equal(greedy[2].n, ITEMS);
    sim_deinit(&s);
}

TEST(lease_list, a_list_can_be_cancelled_in_each_part_and_ends_at_a_stop)
{
    for (size_t i = 0; i < 2; i++) {
        enum store_kind kind = i == 0 ? STORE_LEASE_LIST : STORE_LEASE_TTL;
        struct list_call whole = {0}, stopped = {0};
        struct sim s;
        size_t leader = setup(&s, 1);

        submit(&s, leader, kind, &whole);
        while (turn_all(&s)) {}
        assert_int_equal(whole.n, ITEMS);
        for (size_t at = 1; at <= whole.parts; at++) {
            struct list_call l = {.cancel_at = at};

            submit(&s, leader, kind, &l);
            while (turn_all(&s)) {}
            assert_true(!l.done && l.parts == at);
        }
        submit(&s, leader, kind, &stopped);
        run_into(&s, &stopped);
        sim_stop(&s, leader);
        assert_int_equal(stopped.status, DECREE_ESTOPPED);
        sim_deinit(&s);
    }
}

TEST(lease_list, a_backup_gives_nothing_while_it_sorts_leases)
{
    _cleanup_strbuf_ struct strbuf file = {0};
    struct store_snapshot *x;
    struct sim s;
    size_t leader = setup(&s, 1);

    assert_int_equal(store_snapshot_open(s.members[leader].replica, NULL, NULL, &x), 0);
    assert_true(store_snapshot_next(x, 32768, &file));
    assert_int_equal(file.len, 0);
    while (store_snapshot_next(x, 32768, &file)) {
        assert_int_equal(file.len % 32768, 0);
    }
    assert_true(file.len > 17 * ITEMS);
    store_snapshot_close(x);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(lease_list, a_backup_gives_nothing_while_it_sorts_leases),
    UNIT(lease_list, leader_and_follower_list_the_state_before_a_revoke),
    UNIT(lease_list, owners_take_turns),
    UNIT(lease_list, a_list_can_be_cancelled_in_each_part_and_ends_at_a_stop))
