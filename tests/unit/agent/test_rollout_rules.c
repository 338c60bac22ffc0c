/* Single decisions of the rules. tests/fleet judges whole fleets. */
#include "unit.h"

#include "rollout_rules.h"

static struct inputs kept = {.version = {10, 10, 1}, .stamp = 10},
                     newest = {.version = {20, 20, 1}};
static struct rollout_view v;
static struct rollout_host h;

/* The host "a" has the accepted revision 10, and wants the deletion of a key at revision 20. */
static void begin(void)
{
    v = (struct rollout_view){.revision = 30,
        .own.is_listed = true,
        .n_listed = 7,
        .record = {.last = kept.version, .accepted = kept.version, .stamps = {{10}, 1}}};
    h = (struct rollout_host){.name = {"a"},
        .policy = {.mode = ROLLOUT_CANARY},
        .phase = ROLLOUT_ASKS,
        .kept = &kept,
        .newest = &newest,
        .wish = {.change = {.version = newest.version,
                     .stamp = 20,
                     .keys = {{1, -5, false}},
                     .n_keys = 1},
            .files_revision = 10}};
}

static struct rollout_step step(void)
{
    struct rollout_step s = rollout_decide(&v, &h);
    _cleanup_free_ char *text = rollout_record_format(&s.record, "app");

    v.own = s.keys;
    v.record = s.writes_record ? rollout_record_parse(bytes_str(text), ++v.revision) : v.record;
    return s;
}

static void tell(enum rollout_outcome outcome, enum rollout_cause cause)
{
    h.verdict =
        (struct rollout_verdict){.outcome = outcome, .change = h.wish.change, .cause = cause};
    (void)step();
    rollout_verdict_told(&h);
    h.wish.insists = false;
}

static void accept_elsewhere(void)
{
    v.record.last = v.record.accepted = newest.version;
    v.record.stamps.list[0] = h.wish.change.stamp;
}

TEST(rollout, later_hosts_and_broken_hosts_wait_for_the_first)
{
    begin();
    v.n_listed_before = 3;
    assert_int_equal(step().again_ms, 2 * ROLLOUT_PATIENCE_MS);
    h.is_broken = true;
    assert_int_equal(step().again_ms, 3 * ROLLOUT_PATIENCE_MS + ROLLOUT_UNLISTED_MS);
    v.n_listed = v.n_listed_before = 0;
    assert_int_equal(step().role, ROLE_UNJUDGED);
    assert_false(v.own.has_slot);
}

TEST(rollout, a_share_is_rounded_down_but_not_to_zero)
{
    begin();
    accept_elsewhere();
    h.policy = (struct rollout_policy){.mode = ROLLOUT_PERCENT, .width = 30};
    v.n_slots = 2;
    assert_int_equal(step().action, ROLLOUT_WAIT_SLOT);
    h.policy.width = 1;
    v.n_slots = 0;
    assert_int_equal(step().action, ROLLOUT_GO);
}

TEST(rollout, a_late_refusal_takes_the_acceptance_back)
{
    begin();
    accept_elsewhere();
    assert_int_equal(step().action, ROLLOUT_GO);
    tell(ROLLOUT_REFUSED, ROLLOUT_BY_HARM);
    assert_int_equal(v.record.accepted.revision, 10);
    h.name.text[0] = 'b';
    assert_int_equal(step().action, ROLLOUT_WAIT_HELD);
}

TEST(rollout, a_failed_reload_is_tried_once_more_after_a_minute)
{
    begin();
    assert_int_equal(step().role, ROLE_CANARY);
    tell(ROLLOUT_REFUSED, ROLLOUT_BY_RELOAD);
    assert_int_equal(step().again_ms, 60 * 1000);
    h.verdict_ms = 60 * 1000;
    assert_int_equal(step().action, ROLLOUT_RETRY);
    h.wish.insists = true;
    assert_int_equal(step().role, ROLE_REFUSER);
    tell(ROLLOUT_REFUSED, ROLLOUT_BY_RELOAD);
    h.verdict_ms = UINT32_MAX;
    assert_int_equal(step().action, ROLLOUT_WAIT_HELD);
}

TEST(rollout, the_guard_against_shrinking_stops_only_an_uncovered_change)
{
    begin();
    h.wish.is_shrunk = true;
    assert_int_equal(step().action, ROLLOUT_WAIT_CONSENT);
    accept_elsewhere();
    assert_int_equal(step().action, ROLLOUT_GO);
}

TEST(rollout, files_from_before_a_restore_do_not_block_the_host)
{
    begin();
    h.kept = NULL;
    h.wish.files_revision = 1000;
    assert_int_equal(step().action, ROLLOUT_READ);
    assert_int_equal(step().revision, 10);
}

TEST(rollout, a_record_from_the_future_counts_as_none)
{
    struct bytes text = BYTES_LITERAL("{\"state\":\"held\",\"change\":[50,50,1]}");

    assert_int_equal(rollout_record_parse(text, 49).hold.change.version.revision, 0);
    assert_int_equal(rollout_record_parse(text, 50).hold.change.version.revision, 50);
}

TEST(rollout, an_abort_covers_all_that_was_put_before_it)
{
    struct inputs later = {.version = {25, 25, 1}};

    begin();
    (void)step();
    rollout_record_obey(&v.record, ROLLOUT_ABORTED);
    h.newest = &later;
    h.wish.change.version = later.version;
    assert_int_equal(step().action, ROLLOUT_WAIT_HELD);
    v.revision = 40;
    h.wish.change.version = later.version = (struct rollout_version){40, 40, 1};
    assert_int_equal(step().role, ROLE_CANARY);
}

TEST(rollout, the_next_canary_waits_for_the_queue)
{
    begin();
    v.n_queued = 1;
    assert_int_equal(step().action, ROLLOUT_WAIT_DRAIN);
}

TEST_MAIN(UNIT(rollout, later_hosts_and_broken_hosts_wait_for_the_first),
    UNIT(rollout, a_share_is_rounded_down_but_not_to_zero),
    UNIT(rollout, a_late_refusal_takes_the_acceptance_back),
    UNIT(rollout, a_failed_reload_is_tried_once_more_after_a_minute),
    UNIT(rollout, the_guard_against_shrinking_stops_only_an_uncovered_change),
    UNIT(rollout, files_from_before_a_restore_do_not_block_the_host),
    UNIT(rollout, a_record_from_the_future_counts_as_none),
    UNIT(rollout, an_abort_covers_all_that_was_put_before_it),
    UNIT(rollout, the_next_canary_waits_for_the_queue))
