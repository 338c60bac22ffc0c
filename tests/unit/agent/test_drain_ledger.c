/* Each test plays the shell: it claims, lets the exits leave, and asks who must wait. */
#include "unit.h"

#include "drain_ledger.h"

static struct drain_claimant turn(const char *service)
{
    return (struct drain_claimant){service, .is_of_turn = true};
}

static void claim(
    struct drain_ledger *l, struct drain_claimant who, const char *exits, uint64_t wait_ms)
{
    drain_ledger_claim(l,
        (struct drain_claim){
            xstrdup(who.service), who.is_of_turn, str_list_split(exits), .wait_ms = wait_ms});
}

/* A name of NULL: no exit has any work. */
static void expect(char *name_consume, const char *wanted)
{
    assert_string_equal(name_consume != NULL ? name_consume : "-", wanted != NULL ? wanted : "-");
    free(name_consume);
}

static void leaves(struct drain_ledger *l, const char *name, uint64_t now_ms)
{
    expect(drain_ledger_next_to_leave(l), name);
    drain_ledger_settle(l, name, (struct drain_exit){.state = EXIT_OUT, .left_ms = now_ms});
}

TEST(drain_ledger, each_service_waits_for_its_whole_time_from_the_farewell)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {0};

    claim(&l, turn("nginx"), "shop", 3000);
    expect(drain_ledger_next_to_leave(&l), "shop");
    claim(&l, turn("app"), "shop", 5000);
    expect(drain_ledger_next_to_leave(&l), NULL);
    assert_true(drain_ledger_waits(&l, turn("app"), 9000)); /* the store has not answered yet */

    drain_ledger_settle(&l, "shop", (struct drain_exit){.state = EXIT_OUT, .left_ms = 10000});
    assert_int_equal(drain_ledger_deadline_ms(&l, 10000), 13000);
    assert_true(drain_ledger_waits(&l, turn("nginx"), 12999));
    assert_false(drain_ledger_waits(&l, turn("nginx"), 13000));
    assert_true(drain_ledger_waits(&l, turn(NULL), 13000));
    assert_int_equal(drain_ledger_deadline_ms(&l, 13000), 15000);
    assert_false(drain_ledger_waits(&l, turn(NULL), 15000));
    assert_int_equal(drain_ledger_deadline_ms(&l, 15000), 0);
}

TEST(drain_ledger, an_instance_returns_with_its_last_claim)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {0};
    const struct drain_claimant put = {"cache", .is_of_turn = false};

    claim(&l, turn("nginx"), "shop", 3000);
    claim(&l, turn("app"), "shop", 3000);
    leaves(&l, "shop", 100);
    claim(&l, put, "shop", 3000);
    assert_false(drain_ledger_waits(&l, put, 4000)); /* it has been out for long enough */

    drain_ledger_end(&l, turn(NULL));
    expect(drain_ledger_next_to_return(&l), NULL);
    drain_ledger_end(&l, put);
    expect(drain_ledger_next_to_return(&l), "shop");
    expect(drain_ledger_next_to_return(&l), NULL);
}

TEST(drain_ledger, a_rollback_after_the_pass_drains_anew)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {0};

    claim(&l, turn("app"), "shop", 3000);
    leaves(&l, "shop", 100);
    drain_ledger_end(&l, turn(NULL));
    expect(drain_ledger_next_to_return(&l), "shop");

    claim(&l, turn("app"), "shop", 3000);
    leaves(&l, "shop", 8000);
    assert_true(drain_ledger_waits(&l, turn("app"), 10999));
}

TEST(drain_ledger, a_whole_host_waits_for_its_slowest_exit)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {0};

    claim(&l, turn("app"), "api shop", 3000);
    leaves(&l, "api", 100);
    leaves(&l, "shop", 400);
    assert_int_equal(drain_ledger_deadline_ms(&l, 400), 3400);
}

TEST(drain_ledger, nobody_waits_for_an_instance_that_stays_or_gets_no_requests)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {0};

    claim(&l, turn("app"), "last", 3000);
    claim(&l, turn("api"), "failing", 3000);
    expect(drain_ledger_next_to_leave(&l), "last");
    expect(drain_ledger_next_to_leave(&l), "failing");
    drain_ledger_settle(&l, "last", (struct drain_exit){.state = EXIT_STAYS, .why_stays = "alone"});
    drain_ledger_settle(&l, "failing", (struct drain_exit){.state = EXIT_IDLE});

    assert_false(drain_ledger_waits(&l, turn(NULL), 100));
    assert_string_equal(drain_ledger_why_skipped(&l, drain_ledger_find(&l, turn("app"))), "alone");
    assert_null(drain_ledger_why_skipped(&l, drain_ledger_find(&l, turn("api"))));
}

TEST(drain_ledger, the_claims_of_the_whole_host_add_up)
{
    _cleanup_(drain_ledger_deinit) struct drain_ledger l = {};
    const char *service = nullptr;

    claim(&l, turn("api"), "shop", 9000);
    assert_false(drain_ledger_host_claim(&l, &service).exists);
    drain_ledger_claim(
        &l, (struct drain_claim){xstrdup("nginx"), .host = {.exists = true, .wait_ms = 5000}});
    drain_ledger_claim(&l,
        (struct drain_claim){
            xstrdup("app"), .host = {.exists = true, .may_restart = true, .wait_ms = 3000}});
    const struct host_claim all = drain_ledger_host_claim(&l, &service);

    assert_true(all.exists && all.may_restart && !all.is_forced);
    assert_int_equal(all.wait_ms, 5000);
    assert_string_equal(service, "nginx");
    assert_false(drain_ledger_takes_host(&l, turn(nullptr)));
}

TEST_MAIN(UNIT(drain_ledger, each_service_waits_for_its_whole_time_from_the_farewell),
    UNIT(drain_ledger, an_instance_returns_with_its_last_claim),
    UNIT(drain_ledger, a_rollback_after_the_pass_drains_anew),
    UNIT(drain_ledger, a_whole_host_waits_for_its_slowest_exit),
    UNIT(drain_ledger, nobody_waits_for_an_instance_that_stays_or_gets_no_requests),
    UNIT(drain_ledger, the_claims_of_the_whole_host_add_up))
