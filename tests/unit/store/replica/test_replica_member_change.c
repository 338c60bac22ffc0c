/* Removing members, changes at the same time, and lost changes. */
#include <stdio.h>
#include <string.h>

#include "replica_scene.h"
#include "snapshot_save.h"
#include "unit.h"

/* ---- removal ---- */

TEST(member, a_leader_removes_itself_answers_and_stops)
{
    struct sim s;
    size_t l, after;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[l].id), 0);
    assert_true(s.members[l].removed);
    after = sim_elect(&s);
    assert_int_not_equal(after, l);
    assert_int_equal(sim_put(&s, after, "/a", "1"), 0);
    assert_int_equal(scene_count_members(&s, after), 2);
    sim_run(&s, 2000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(member, either_of_two_members_can_be_removed)
{
    for (int leader_goes = 0; leader_goes < 2; leader_goes++) {
        struct sim s;
        struct sim_call c;
        size_t l, gone;

        sim_init(&s, 2);
        sim_start(&s, 0);
        sim_start(&s, 1);
        l = sim_elect(&s);
        assert_int_equal(sim_put(&s, l, "/a", "1"), 0);
        gone = leader_goes != 0 ? l : 1 - l;
        assert_int_equal(sim_change(&s, 1 - l, STORE_MEMBER_REMOVE, s.members[gone].id), 0);
        s.members[gone].cut = true;
        assert_int_equal(sim_elect(&s), 1 - gone);
        assert_int_equal(sim_get(&s, 1 - gone, "/a", &c), 0);
        assert_string_equal(c.value, "1");
        sim_kill(&s, 1 - gone);
        sim_start(&s, 1 - gone); /* its options still list two founders */
        assert_int_equal(sim_get(&s, 1 - gone, "/a", &c), 0);
        sim_deinit(&s);
    }
}

/* The member is removed while it is cut off. The others refuse its messages when it comes back, so
 * it causes no election. */
TEST(member, a_member_removed_while_it_was_away_disturbs_nobody)
{
    struct sim s;
    size_t l, gone;
    uint64_t term;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    gone = (l + 1) % 3;
    s.members[gone].cut = true;
    sim_run(&s, 2000);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[gone].id), 0);
    sim_run(&s, 2000);
    term = store_header(s.members[l].replica).raft_term;
    s.members[gone].cut = false;
    sim_run(&s, 10000);
    assert_int_equal(store_header(s.members[l].replica).raft_term, term);
    assert_int_equal(sim_put(&s, l, "/a", "1"), 0);
    assert_true(members_is_removed(replica_links(s.members[l].replica), s.members[gone].id));
    sim_deinit(&s);
}

/* ---- several changes ---- */

TEST(member, changes_are_made_one_after_the_other)
{
    struct sim s;
    struct sim_call calls[3] = {0};
    static const char *const urls[3][1] = {{"http://x:1"}, {"http://y:1"}, {"http://y:1"}};
    size_t l;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    for (size_t i = 0; i < 3; i++) {
        calls[i].call = (struct store_call){.kind = STORE_MEMBER_ADD,
            .member = {.peer_urls = urls[i], .n_peer_urls = 1, .learner = i == 0}};
        sim_submit(&s, i == 1 ? (l + 1) % 3 : l, &calls[i]);
    }
    sim_run(&s, 3000);
    assert_int_equal(calls[0].status, 0);
    assert_true(calls[1].done && calls[2].done);
    /* The last two calls add the same URL, so only the first to arrive succeeds. */
    assert_int_equal((calls[1].status == 0) + (calls[2].status == 0), 1);
    assert_int_equal(scene_count_members(&s, l), 5);
    sim_deinit(&s);
}

/* All frames arrive twice. */
TEST(member, a_replayed_change_is_made_once)
{
    struct sim s;
    size_t l, m;

    scene_three_at_rest(&s);
    s.replay = true;
    l = sim_elect(&s);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, (l + 1) % 3, m, true), 0);
    sim_run(&s, 1000);
    assert_int_equal(scene_count_members(&s, l), 4);
    assert_int_equal(sim_change(&s, (l + 1) % 3, STORE_MEMBER_REMOVE, s.members[m].id), 0);
    assert_int_equal(scene_count_members(&s, l), 3);
    sim_deinit(&s);
}

/* ---- undone changes ---- */

/* The leader is cut off with a change in its log. The next leader cuts the change away, and the
 * caller learns that the outcome is unknown. */
TEST(member, an_uncommitted_change_is_undone_by_the_next_leader)
{
    struct sim s;
    const char *const urls[] = {"http://h3:2380"};
    struct sim_call c = {.call = {.kind = STORE_MEMBER_ADD,
                             .member = {.peer_urls = urls, .n_peer_urls = 1, .learner = true}}};
    size_t l, after, m;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    s.members[l].cut = true;
    sim_submit(&s, l, &c);
    sim_settle(&s);
    assert_false(c.done);
    after = sim_elect(&s);
    assert_int_equal(sim_put(&s, after, "/a", "1"), 0);
    s.members[l].cut = false;
    sim_run(&s, 9000);
    assert_true(c.done);
    assert_int_not_equal(c.status, 0);
    assert_int_equal(scene_count_members(&s, l), 3);
    assert_int_equal(replica_links(s.members[l].replica)->n, 3);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_deinit(&s);
}

/* Starts three members. A snapshot of the leader is due, but had no room. Returns the leader. */
static size_t start_three_without_room(struct sim *s)
{
    struct store_metrics metrics = {0};
    char value[200001] = {0};
    size_t l;

    sim_init(s, 3);
    s->snapshot_count = 60;
    s->snapshot_keep = 5;
    scene_start_all(s);
    l = sim_elect(s);
    sim_run(s, 2000);
    memset(value, 'v', sizeof(value) - 1);
    assert_int_equal(sim_put(s, l, "/large", value), 0);
    store_metrics(s->members[l].replica, &metrics);
    wal_mem_set_capacity(s->members[l].mem, metrics.wal.bytes + 100000);
    for (int i = 0; i < 70; i++) {
        assert_int_equal(sim_put(s, l, "/a", "1"), 0);
    }
    wal_mem_set_capacity(s->members[l].mem, UINT64_MAX);
    assert_int_equal(replica_snapshot_index(s->members[l].replica), 0);
    return l;
}

static size_t count_in_force(struct sim *s, size_t i)
{
    return raft_conf(s->members[i].replica->raft)->n;
}

/* A leader that is cut off adds a learner, then writes a snapshot. The snapshot must contain the
 * committed members only: the change may be cut from the log later, and a member which starts from
 * the snapshot would then have members that never were (R8). */
TEST(member, a_snapshot_contains_no_uncommitted_change)
{
    struct sim s;
    const char *const urls[] = {"http://h3:2380"};
    struct sim_call c = {.call = {.kind = STORE_MEMBER_ADD,
                             .member = {.peer_urls = urls, .n_peer_urls = 1, .learner = true}}};
    size_t l = start_three_without_room(&s), after;

    s.members[l].cut = true;
    sim_submit(&s, l, &c);
    sim_settle(&s);
    assert_int_equal(count_in_force(&s, l), 4);
    after = sim_elect(&s);
    sim_run(&s, SNAP_RETRY_MS + 1000);
    assert_true(replica_snapshot_index(s.members[l].replica) > 60);
    assert_int_equal(count_in_force(&s, l), 4); /* the leader still has the new member */

    assert_int_equal(sim_put(&s, after, "/a", "2"), 0);
    s.members[l].cut = false;
    sim_run(&s, 5000);
    assert_int_equal(count_in_force(&s, l), 3);
    sim_kill(&s, l);
    s.members[l].cut = true;
    sim_start(&s, l);
    assert_int_equal(count_in_force(&s, l), 3);
    s.members[l].cut = false;
    assert_int_equal(sim_put(&s, l, "/a", "3"), 0);
    sim_deinit(&s);
}

/* ---- new addresses ---- */

static const char *url_in(struct sim *s, size_t at, size_t of)
{
    return members_find(replica_members(s->members[at].replica), s->members[of].id)->peer_urls[0];
}

static void start_at(struct sim *s, size_t i, const char *host)
{
    sim_kill(s, i);
    sim_move(s, i, host);
    sim_start(s, i);
}

/* The leader and one follower have moved, so neither has the other's address. The third member has
 * both, and tells the leader. */
TEST(member, two_moved_members_learn_each_others_address)
{
    struct sim s;
    size_t l, moved, stays;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    moved = (l + 1) % 3;
    stays = (l + 2) % 3;
    sim_kill(&s, moved);
    start_at(&s, l, "new-1");
    if (sim_elect(&s) != l) {
        assert_int_equal(sim_change(&s, stays, STORE_MOVE_LEADER, s.members[l].id), 0);
    }
    sim_move(&s, moved, "new-2");
    sim_start(&s, moved);
    assert_int_equal(sim_elect(&s), l);
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal(url_in(&s, i, l), "http://new-1:2380");
        assert_string_equal(url_in(&s, i, moved), "http://new-2:2380");
    }
    s.members[stays].cut = true;
    (void)sim_elect(&s);
    assert_int_equal(sim_put(&s, moved, "/a", "1"), 0);
    sim_deinit(&s);
}

/* An operator has changed the URL, and the options still name the old one. */
TEST(member, old_options_undo_no_update_of_a_url)
{
    static const char *const urls[] = {"http://other:2380"};
    struct sim s;
    struct sim_call c = {
        .call = {.kind = STORE_MEMBER_UPDATE, .member = {.peer_urls = urls, .n_peer_urls = 1}}};

    scene_three_at_rest(&s);
    c.call.member.id = s.members[0].id;
    assert_int_equal(sim_call(&s, 1, &c), 0);
    sim_kill(&s, 0);
    sim_move(&s, 0, "other");
    (void)snprintf(s.members[0].stated, sizeof(s.members[0].stated), "http://h0:2380");
    sim_start(&s, 0);
    (void)sim_elect(&s);
    sim_run(&s, 10000);
    assert_string_equal(url_in(&s, 0, 0), urls[0]);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(member, a_leader_removes_itself_answers_and_stops),
    UNIT(member, either_of_two_members_can_be_removed),
    UNIT(member, a_member_removed_while_it_was_away_disturbs_nobody),
    UNIT(member, changes_are_made_one_after_the_other),
    UNIT(member, a_replayed_change_is_made_once),
    UNIT(member, an_uncommitted_change_is_undone_by_the_next_leader),
    UNIT(member, a_snapshot_contains_no_uncommitted_change),
    UNIT(member, two_moved_members_learn_each_others_address),
    UNIT(member, old_options_undo_no_update_of_a_url))
