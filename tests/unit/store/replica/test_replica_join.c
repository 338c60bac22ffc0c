/* Joining a cluster, and the messages for a member that may not. */
#include <stdio.h>
#include <string.h>

#include "replica_scene.h"
#include "unit.h"

static void expect_refusal(struct sim *s, size_t m, const char *name, const char *text)
{
    _cleanup_err_ struct err err = {0};

    assert_true(sim_try_start(s, m, name, NULL, &err) < 0);
    if (strstr(err.text, text) == NULL) {
        fail_msg("\"%s\" is not in: %s", text, err.text);
    }
}

TEST(join, a_member_that_was_not_added_learns_the_command)
{
    struct sim s;
    size_t m;

    scene_three_at_rest(&s);
    m = sim_grow(&s);
    expect_refusal(&s, m, "m3", "decree member add m3 --peer-urls http://h3:2380");
    sim_deinit(&s);
}

TEST(join, a_member_with_an_empty_disk_learns_how_to_be_replaced)
{
    struct sim s;
    size_t m;

    scene_three_at_rest(&s);
    m = scene_grow(&s, sim_elect(&s));
    sim_run(&s, 2000);
    sim_stop(&s, m);
    sim_wipe(&s, m);
    expect_refusal(&s, m, "m3", "decree member replace m3");
    sim_deinit(&s);
}

TEST(join, a_learner_with_an_empty_disk_learns_how_to_be_added_again)
{
    struct sim s;
    size_t m, l;

    l = scene_cluster(&s, 3);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_run(&s, 2000);
    sim_stop(&s, m);
    sim_wipe(&s, m);
    expect_refusal(&s, m, "m3", "decree member add m3 --learner --peer-urls http://h3:2380");
    sim_deinit(&s);
}

TEST(join, a_new_member_killed_before_its_first_entry_joins_again)
{
    struct sim s;
    size_t m, l;

    scene_three_at_rest(&s);
    l = sim_elect(&s);
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_kill(&s, m); /* its directory has an identity, and no entry */
    sim_start(&s, m);
    sim_run(&s, 2000);
    sim_assert_equal(&s);
    sim_stop(&s, m);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[m].id), 0);
    sim_wipe(&s, m);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_kill(&s, m);
    assert_int_equal(sim_change(&s, l, STORE_MEMBER_REMOVE, s.members[m].id), 0);
    expect_refusal(&s, m, "m3", "remove the directory and add the member again");
    sim_deinit(&s);
}

/* An addition in the leader's log. It cannot be committed: the other members have answered that
 * they live, and die before they write the entry. */
static struct sim_call lost;
static const char *const lost_urls[] = {"http://h3:2380"};

static size_t start_losing_an_addition(struct sim *s, size_t *ret_m)
{
    size_t l;

    l = scene_cluster(s, 3);
    sim_run(s, 1000);
    *ret_m = sim_grow(s);
    lost = (struct sim_call){
        .call = {.kind = STORE_MEMBER_ADD, .member = {.peer_urls = lost_urls, .n_peer_urls = 1}}};
    sim_submit(s, l, &lost);
    while (replica_links(s->members[l].replica)->n == 3) {
        assert_true(sim_round(s));
    }
    sim_kill(s, (l + 1) % 3);
    sim_kill(s, (l + 2) % 3);
    sim_settle(s);
    assert_false(lost.done);
    return l;
}

/* The other two elect a leader, and the addition is cut from the log. */
static void lose_the_addition(struct sim *s, size_t l)
{
    s->members[l].cut = true;
    sim_start(s, (l + 1) % 3);
    sim_start(s, (l + 2) % 3);
    (void)sim_elect(s);
}

TEST(join, a_member_starts_only_when_its_addition_is_committed)
{
    struct sim s;
    size_t m, l = start_losing_an_addition(&s, &m);

    expect_refusal(&s, m, "m3", "know no member at http://h3:2380");
    lose_the_addition(&s, l);
    expect_refusal(&s, m, "m3", "decree member add m3 --peer-urls http://h3:2380");
    assert_int_equal(sim_add(&s, (l + 1) % 3, m, true), 0);
    sim_start(&s, m);
    s.members[l].cut = false;
    sim_run(&s, 6000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(join, without_a_leader_no_member_is_called_unknown)
{
    struct sim s;
    size_t m, l;

    l = scene_cluster(&s, 3);
    s.members[(l + 1) % 3].cut = true;
    m = sim_grow(&s);
    assert_int_equal(sim_add(&s, l, m, true), 0);
    sim_start(&s, m);
    sim_kill(&s, m); /* it has no entry yet */
    s.members[(l + 1) % 3].cut = false;
    s.members[l].cut = s.members[(l + 2) % 3].cut = true;
    expect_refusal(&s, m, "m3", "do not list this one");
    s.members[l].cut = s.members[(l + 2) % 3].cut = false;
    sim_start(&s, m);
    sim_run(&s, 2000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

static bool votes(struct sim *s, size_t at, size_t m)
{
    return members_has_vote(
        members_find(replica_members(s->members[at].replica), s->members[m].id));
}

TEST(join, added_voters_get_their_votes_when_they_run)
{
    struct sim s;

    (void)scene_cluster(&s, 1);
    for (size_t m = 1; m <= 4; m++) {
        assert_int_equal(sim_add(&s, 0, sim_grow(&s), m == 4), 0);
    }
    assert_int_equal(sim_put(&s, 0, "/a", "1"), 0);
    assert_int_equal(sim_change(&s, 0, STORE_MEMBER_PROMOTE, s.members[1].id), DECREE_ENOT_LEARNER);
    for (size_t m = 2; m <= 4; m++) {
        sim_start(&s, m);
        assert_int_equal(store_is_learner(s.members[m].replica), m == 4);
    }
    sim_run(&s, 300);
    assert_true(votes(&s, 0, 2) && votes(&s, 0, 3));
    assert_false(votes(&s, 0, 1) || votes(&s, 0, 4));
    sim_deinit(&s);
}

TEST(join, the_next_leader_promotes_an_added_voter)
{
    struct sim s;
    size_t l = scene_three_at_rest(&s), m = sim_grow(&s);

    assert_int_equal(sim_add(&s, l, m, false), 0);
    sim_kill(&s, l);
    sim_run(&s, 5000);
    sim_start(&s, m);
    assert_int_equal(sim_put(&s, m, "/a", "1"), 0);
    sim_run(&s, 300);
    assert_true(votes(&s, m, m));
    sim_deinit(&s);
}

TEST(join, an_agreed_answer_wins_then_the_newer_one)
{
    struct store_member one = {.id = 1, .name = ""};
    struct members_answer none = {0},
                          old = {.standing = MEMBERS_APPLIED,
                              .term = 2,
                              .index = 9,
                              .members = {.list = &one, .n = 1}},
                          newer = old, agreed = old;

    newer.term = 3;
    newer.index = 4;
    agreed.standing = MEMBERS_AGREED;
    assert_true(members_answer_is_better(&old, &none));
    assert_true(members_answer_is_better(&newer, &old));
    assert_false(members_answer_is_better(&old, &newer));
    assert_true(members_answer_is_better(&agreed, &newer));
    assert_false(members_answer_is_better(&newer, &agreed));
}

/* Otherwise a member with an empty disk could come back under its old name and vote before the
 * others notice. */
TEST(join, incarnations_are_known_before_an_entry_is_applied)
{
    struct sim s;
    const struct members *table, *links;

    (void)scene_cluster(&s, 3);
    sim_run(&s, 3000);
    sim_kill(&s, 0);
    s.members[0].cut = true;
    sim_start(&s, 0);
    table = replica_members(s.members[0].replica);
    links = replica_links(s.members[0].replica);
    assert_int_equal(replica_applied(s.members[0].replica), 0);
    assert_int_equal(members_find(table, s.members[1].id)->incarnation, 0);
    assert_int_equal(members_find(links, s.members[1].id)->incarnation, 1001);
    assert_int_equal(members_find(links, s.members[2].id)->incarnation, 1002);
    s.members[0].cut = false;
    sim_run(&s, 3000);
    table = replica_members(s.members[0].replica);
    assert_int_equal(members_find(table, s.members[1].id)->incarnation, 1001);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

/* An incarnation proves that a process is a member. */
TEST(join, the_answer_to_strangers_holds_no_incarnation)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct members_answer a;
    struct sim s;

    scene_three_at_rest(&s);
    assert_int_equal(
        members_find(replica_members(s.members[0].replica), s.members[1].id)->incarnation, 1001);
    assert_true(replica_join_answer(s.members[0].replica, false, &text));
    assert_int_equal(members_answer_decode(strbuf_bytes(&text), &a), 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(a.members.list[i].incarnation, 1); /* was started */
    }
    members_deinit(&a.members);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(join, a_member_that_was_not_added_learns_the_command),
    UNIT(join, a_member_with_an_empty_disk_learns_how_to_be_replaced),
    UNIT(join, a_learner_with_an_empty_disk_learns_how_to_be_added_again),
    UNIT(join, a_new_member_killed_before_its_first_entry_joins_again),
    UNIT(join, a_member_starts_only_when_its_addition_is_committed),
    UNIT(join, without_a_leader_no_member_is_called_unknown),
    UNIT(join, added_voters_get_their_votes_when_they_run),
    UNIT(join, the_next_leader_promotes_an_added_voter),
    UNIT(join, an_agreed_answer_wins_then_the_newer_one),
    UNIT(join, incarnations_are_known_before_an_entry_is_applied),
    UNIT(join, the_answer_to_strangers_holds_no_incarnation))
