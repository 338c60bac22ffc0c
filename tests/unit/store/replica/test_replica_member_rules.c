/* Refused changes of the members, and the few calls for a learner. */
#include "replica_scene.h"
#include "unit.h"

TEST(member, a_learner_is_promoted_only_when_it_runs_and_is_in_sync)
{
    struct sim s;
    size_t m, l;
    uint64_t id;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    m = sim_grow(&s);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_PROMOTE, 42), DECREE_EMEMBER_NOT_FOUND);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_PROMOTE, s.members[0].id), DECREE_ENOT_LEARNER);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    id = s.members[m].id;
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_PROMOTE, id), DECREE_ELEARNER_NOT_READY);
    sim_start(&s, m);
    sim_run(&s, 3000);
    s.members[m].cut = true; /* it was started, but does not answer now */
    sim_run(&s, 3000);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_PROMOTE, id), DECREE_ELEARNER_NOT_READY);
    s.members[m].cut = false;
    scene_wait_promoted(&s, l, m);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_PROMOTE, id), DECREE_ENOT_LEARNER);
    sim_deinit(&s);
}

TEST(member, changes_that_etcd_refuses_get_the_same_error)
{
    static const char *const bad[] = {"ftp://h:1"}, *const elsewhere[] = {"http://a:1"};
    struct sim s;
    struct sim_call c = {
        .call = {.kind = STORE_MEMBER_ADD, .member = {.peer_urls = bad, .n_peer_urls = 1}}};
    size_t l, m, more;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    assert_int_equal(sim_call(&s, l, &c), DECREE_EBAD_PEER_URLS);
    c.call.member.n_peer_urls = 0;
    assert_int_equal(sim_call(&s, l, &c), DECREE_EBAD_PEER_URLS);
    m = sim_grow(&s);
    more = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, 1, true), DECREE_EPEER_URL_EXISTS);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    assert_int_equal(sim_add(&s, l, more, true), DECREE_ETOO_MANY_LEARNERS);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, 42), DECREE_EMEMBER_NOT_FOUND);
    c.call = (struct store_call){.kind = STORE_MEMBER_UPDATE,
        .member = {.id = s.members[m].id, .peer_urls = elsewhere, .n_peer_urls = 1}};
    assert_int_equal(sim_call(&s, (l + 1) % 3, &c), 0);
    c.call.member.id = s.members[0].id;
    assert_int_equal(sim_call(&s, (l + 1) % 3, &c), DECREE_EPEER_URL_EXISTS);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[m].id), 0);
    sim_deinit(&s);

    sim_init(&s, 1);
    sim_start(&s, 0);
    sim_run(&s, 1000);
    assert_int_equal(
        sim_change(&s, 0, STORE_MEMBER_REMOVE, s.members[0].id), DECREE_ENOT_ENOUGH_STARTED);
    sim_deinit(&s);
}

TEST(member, a_change_that_could_cost_the_majority_is_refused)
{
    struct sim s;
    size_t l, down, other, m;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    down = (l + 1) % 3;
    other = (l + 2) % 3;
    m = sim_grow(&s);
    s.members[down].cut = true;
    sim_run(&s, 2000);
    assert_int_equal(
        sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[other].id), DECREE_EUNHEALTHY);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[l].id), DECREE_EUNHEALTHY);
    /* A dead member can be replaced: add a learner, promote it, then remove the dead member. */
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    scene_wait_promoted(&s, l, m);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[down].id), 0);
    assert_int_equal(sim_put(&s, l, "/a", "1"), 0);
    sim_deinit(&s);
}

/* If the dead member counted as answering, each of these changes would cost the majority. */
TEST(member, a_member_that_has_just_died_does_not_count)
{
    struct sim s;
    struct sim_call c = {.call = {.kind = STORE_MEMBER_REMOVE}};
    size_t l = scene_three_at_rest(&s), dead = (l + 1) % 3, other = (l + 2) % 3, m = sim_grow(&s);
    const char named[] = {'m', (char)('0' + dead), ' '};

    sim_kill(&s, dead);
    c.call.member.id = s.members[other].id;
    assert_int_equal(sim_call(&s, other, &c), DECREE_EUNHEALTHY); /* passed on to the leader */
    assert_memory_equal(c.value, named, sizeof(named));

    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_run(&s, 3000);
    sim_kill(&s, m);
    assert_int_equal(
        sim_change(&s, l, STORE_MEMBER_PROMOTE, s.members[m].id), DECREE_ELEARNER_NOT_READY);
    assert_int_equal(sim_put(&s, l, "/a", "1"), 0);
    sim_deinit(&s);
}

TEST(member, a_healthy_cluster_changes_its_members_at_once)
{
    struct sim s;
    const char *const urls[] = {"http://h3:2380"};
    struct sim_call add = {
        .call = {.kind = STORE_MEMBER_ADD, .member = {.peer_urls = urls, .n_peer_urls = 1}}};
    struct sim_call remove = {.call = {.kind = STORE_MEMBER_REMOVE}};
    size_t l = scene_three_at_rest(&s);

    sim_submit(&s, l, &add);
    sim_settle(&s); /* no time passes */
    assert_true(add.done && add.status == 0);
    remove.call.member.id = add.added;
    sim_submit(&s, l, &remove);
    sim_settle(&s);
    assert_true(remove.done && remove.status == 0);
    sim_deinit(&s);
}

TEST(member, a_learner_refuses_most_calls)
{
    struct sim s;
    struct sim_call c;
    size_t l, m;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    assert_int_equal(sim_put(&s, l, "/a", "1"), 0);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_run(&s, 3000);
    assert_true(store_is_learner(s.members[m].replica));
    assert_int_equal(sim_put(&s, m, "/b", "1"), DECREE_ELEARNER);
    assert_int_equal(sim_get(&s, m, "/a", &c), DECREE_ELEARNER);
    c = (struct sim_call){
        .call = {.kind = STORE_RANGE, .range = {.key = bytes_str("/a"), .serializable = true}}};
    assert_int_equal(sim_call(&s, m, &c), 0);
    assert_string_equal(c.value, "1");
    c = (struct sim_call){.call = {.kind = STORE_STATUS}};
    assert_int_equal(sim_call(&s, m, &c), 0);
    c = (struct sim_call){.call = {.kind = STORE_MEMBER_LIST}};
    assert_int_equal(sim_call(&s, m, &c), DECREE_ELEARNER);
    /* A learner does not count: the leader alone is no majority of three. */
    s.members[(l + 1) % 3].cut = s.members[(l + 2) % 3].cut = true;
    sim_run(&s, 5000);
    assert_false(store_has_leader(s.members[m].replica));
    sim_deinit(&s);
}

TEST(move_leader, only_the_leader_hands_over_and_only_to_a_voter)
{
    struct sim s;
    size_t l, to, m;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    to = (l + 1) % 3;
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    assert_int_equal(sim_change(&s, to, STORE_MOVE_LEADER, s.members[to].id), DECREE_ENOT_LEADER);
    assert_int_equal(sim_change(&s, l, STORE_MOVE_LEADER, 42), DECREE_EBAD_TRANSFEREE);
    assert_int_equal(sim_change(&s, l, STORE_MOVE_LEADER, s.members[m].id), DECREE_EBAD_TRANSFEREE);
    assert_int_equal(sim_change(&s, l, STORE_MOVE_LEADER, s.members[l].id), 0);
    assert_int_equal(sim_change(&s, l, STORE_MOVE_LEADER, s.members[to].id), 0);
    assert_int_equal(sim_elect(&s), to);
    s.members[l].cut = true;
    sim_run(&s, 500);
    assert_int_equal(
        sim_change(&s, to, STORE_MOVE_LEADER, s.members[l].id), DECREE_ETIMEOUT_TRANSFER);
    assert_int_equal(sim_put(&s, to, "/a", "1"), 0); /* the leader stays */
    sim_deinit(&s);
}

TEST_MAIN(UNIT(member, a_learner_is_promoted_only_when_it_runs_and_is_in_sync),
    UNIT(member, changes_that_etcd_refuses_get_the_same_error),
    UNIT(member, a_change_that_could_cost_the_majority_is_refused),
    UNIT(member, a_member_that_has_just_died_does_not_count),
    UNIT(member, a_healthy_cluster_changes_its_members_at_once),
    UNIT(member, a_learner_refuses_most_calls),
    UNIT(move_leader, only_the_leader_hands_over_and_only_to_a_voter))
