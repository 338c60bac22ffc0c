/* Short stories of a host h1 in the group web. The rules read no signatures, so a key is a name
 * here. tests/signing has the same rules with real signatures and random stories. */
#include "unit.h"

#include "pin.h"

#define TEXTS(...)                                                                                 \
    ((struct texts){(char *const *)(const char *const[]){__VA_ARGS__},                             \
        ARRAY_SIZE(((const char *const[]){__VA_ARGS__}))})
#define SIGNERS(...) ((struct pairs){TEXTS(__VA_ARGS__), TEXTS(__VA_ARGS__)})
#define ONLY(statement) ((struct statements){&(statement), 1})

enum { HOUR_MS = 3600 * 1000 };

static char *const web[] = {(char[]){"web"}};
static const struct pairs bundles = {{web, 1}, {web, 1}};

static struct statement apply_by(const char *key, int64_t serial, struct pairs signers)
{
    return (struct statement){"production", serial, STATEMENT_FOR_APPLY, "site", bundles, signers,
        .key = key, .digest = key};
}

static struct pin_verdict judge(struct pin p, struct pin_offer offer)
{
    offer.host = "h1";
    offer.bundles = bundles;
    return pin_judge(p, &offer);
}

static struct pin pinned_at(struct statement first)
{
    const struct pin_verdict v = judge((struct pin){0}, (struct pin_offer){.written = ONLY(first)});

    assert_int_equal(v.result, PIN_PASSED);
    return v.pin;
}

TEST(pin, a_proposal_pins_nobody)
{
    struct statement first = apply_by("ann", 1, SIGNERS("ann"));
    const struct pin_verdict v =
        judge((struct pin){0}, (struct pin_offer){.proposed = ONLY(first), .plan_time_ms = 1});

    assert_int_equal(v.result, PIN_UNPINNED);
    assert_int_equal(v.pin.state, PIN_NONE);
}

TEST(pin, a_new_host_takes_the_signers_of_a_revert_from_the_history)
{
    struct statement history[] = {
        apply_by("ann", 1, SIGNERS("ann", "bob")), apply_by("eve", 2, SIGNERS("eve"))};
    struct statement revert = apply_by("bob", 3, (struct pairs){0});
    struct pin_verdict v;

    revert.from = TEXTS("ann");
    v = judge(
        (struct pin){0}, (struct pin_offer){.history = {history, 2}, .written = ONLY(revert)});
    assert_int_equal(v.pin.serial, 3);
    assert_true(pairs_have_same_keys(v.pin.signers, history[0].signers));
}

TEST(pin, only_statements_after_its_token_change_the_signers)
{
    struct pin p = pinned_at(apply_by("ann", 1, SIGNERS("ann")));
    struct statement with_bob = apply_by("ann", 5, SIGNERS("ann", "bob"));
    const struct pin_offer offer = {.history = ONLY(with_bob), .written = ONLY(with_bob)};

    p.token_serial = 5;
    assert_int_equal(judge(p, offer).result, PIN_PASSED);
    assert_int_equal(judge(p, offer).pin.signers.keys.n, 1);
    p.token_serial = 4;
    assert_int_equal(judge(p, offer).pin.signers.keys.n, 2);
}

TEST(pin, a_serial_belongs_to_a_single_statement)
{
    const struct pin p = pinned_at(apply_by("ann", 5, SIGNERS("ann", "bob")));
    struct statement same = apply_by("ann", 5, p.signers), rival = apply_by("bob", 5, p.signers);

    assert_int_equal(judge(p, (struct pin_offer){.written = ONLY(same)}).result, PIN_PASSED);
    assert_int_equal(judge(p, (struct pin_offer){.written = ONLY(rival)}).result, PIN_OLDER);
}

TEST(pin, a_fast_clock_fails_a_plan_unless_the_pin_is_ahead_too)
{
    const struct pin p = pinned_at(apply_by("ann", 1, SIGNERS("ann")));
    struct statement ahead = apply_by("ann", HOUR_MS + 2, p.signers),
                     next = apply_by("ann", HOUR_MS + 3, p.signers);
    const struct pin_verdict written = judge(p, (struct pin_offer){.written = ONLY(ahead)});

    assert_int_equal(
        judge(p, (struct pin_offer){.proposed = ONLY(ahead), .plan_time_ms = 1}).result, PIN_AHEAD);
    assert_int_equal(
        judge(p, (struct pin_offer){.proposed = ONLY(ahead), .plan_time_ms = 2}).result,
        PIN_PASSED);
    assert_int_equal(written.result, PIN_PASSED);
    assert_int_equal(
        judge(written.pin, (struct pin_offer){.proposed = ONLY(next), .plan_time_ms = 1}).result,
        PIN_PASSED);
}

TEST_MAIN(UNIT(pin, a_proposal_pins_nobody),
    UNIT(pin, a_new_host_takes_the_signers_of_a_revert_from_the_history),
    UNIT(pin, only_statements_after_its_token_change_the_signers),
    UNIT(pin, a_serial_belongs_to_a_single_statement),
    UNIT(pin, a_fast_clock_fails_a_plan_unless_the_pin_is_ahead_too))
