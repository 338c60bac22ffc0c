/* A letter stands for a well peer: S serves, - does not, e serves and has asked earlier, and l
 * serves and has asked later. */
#include "unit.h"

#include "drain_rule.h"

constexpr int64_t TICKET = 50;
constexpr uint64_t DRAIN_MS = 10'000;
constexpr uint64_t GRACE_MS = 60'000;
constexpr size_t PEERS_MAX = 8;

static enum drain_answer answer_for(const char *letters, bool works)
{
    static char name[] = "nginx";
    static char *const names[] = {name};
    struct drain_peer peers[PEERS_MAX] = {};
    const struct drain_question q = {{names, 1}, !works, TICKET, peers, strlen(letters)};

    for (size_t i = 0; i < q.n_peers; i++) {
        const int64_t ticket = letters[i] == 'e' ? TICKET - 1 : TICKET + 1;

        peers[i] =
            (struct drain_peer){"peer", q.pools, letters[i] != '-', letters[i] == 'S' ? 0 : ticket};
    }
    return drain_rule_judge(&q).answer;
}

TEST(drain_rule, half_of_the_well_hosts_go_on_serving)
{
    assert_int_equal(answer_for("", true), DRAIN_MUST_STAY);
    assert_int_equal(answer_for("S", true), DRAIN_MAY_LEAVE);
    assert_int_equal(answer_for("-", true), DRAIN_MUST_WAIT);
    assert_int_equal(answer_for("S-", true), DRAIN_MAY_LEAVE);
    assert_int_equal(answer_for("S--", true), DRAIN_MUST_WAIT);
    assert_int_equal(answer_for("SS--", true), DRAIN_MAY_LEAVE);
}

TEST(drain_rule, only_an_earlier_ticket_counts_as_gone)
{
    assert_int_equal(answer_for("e", true), DRAIN_MUST_WAIT);
    assert_int_equal(answer_for("l", true), DRAIN_MAY_LEAVE);
}

TEST(drain_rule, a_failing_host_does_not_wait_but_stays_as_the_last)
{
    assert_int_equal(answer_for("--", false), DRAIN_MAY_LEAVE);
    assert_int_equal(answer_for("", false), DRAIN_MUST_STAY);
}

static struct drain_standing stand(
    struct drain_history *h, uint64_t now_ms, bool works, bool is_out)
{
    return drain_rule_stand(
        h, (struct drain_condition){now_ms, DRAIN_MS, .works = works, .is_out = is_out});
}

TEST(
    drain_rule, a_host_is_well_for_a_minute_beyond_its_drain_and_serves_two_drains_after_its_return)
{
    constexpr uint64_t end_ms = 1 + DRAIN_MS + GRACE_MS;
    struct drain_history h = {};

    assert_true(stand(&h, 1, true, false).serves);
    assert_int_equal(stand(&h, 1, true, true).ends_ms, end_ms);
    assert_true(stand(&h, end_ms - 1, false, true).is_well);
    assert_false(stand(&h, end_ms, true, true).is_well);
    assert_true(stand(&h, end_ms, true, false).is_well);
    assert_false(stand(&h, end_ms + 2 * DRAIN_MS - 1, true, false).serves);
    assert_true(stand(&h, end_ms + 2 * DRAIN_MS, true, false).serves);
}

TEST_MAIN(UNIT(drain_rule, half_of_the_well_hosts_go_on_serving),
    UNIT(drain_rule, only_an_earlier_ticket_counts_as_gone),
    UNIT(drain_rule, a_failing_host_does_not_wait_but_stays_as_the_last),
    UNIT(drain_rule,
        a_host_is_well_for_a_minute_beyond_its_drain_and_serves_two_drains_after_its_return))
