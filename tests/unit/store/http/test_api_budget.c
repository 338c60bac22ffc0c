/* Budgets: what connections hold, and which of them loses. */
#include "unit.h"

#include <arpa/inet.h>
#include <string.h>

#include "budget.h"
#include "splitmix.h"

enum { CONNS = 12, OWNERS = 4, LIMIT = 1000 };

static const size_t limits[BUDGETS] = {CONNS, LIMIT, LIMIT, 3};

static struct budget_owner owner(int number)
{
    return (struct budget_owner){.address = {(unsigned char)number}};
}

/* A connection as the test sees it. */
struct conn {
    int owner;
    unsigned id;
    bool joined;
    size_t held[BUDGETS];
};

static void join(struct budgets *b, struct conn *c, int of)
{
    struct budget_owner o = owner(of);

    *c = (struct conn){.owner = of, .joined = true, .id = budget_join(b, &o, c)};
}

static void hold(struct budgets *b, struct conn *c, enum budget kind, size_t to)
{
    budget_resize(b, c->id, kind, c->held[kind], to);
    c->held[kind] = to;
}

static void leave(struct budgets *b, struct conn *c)
{
    for (enum budget kind = BUDGET_CONNECTIONS + 1; kind < BUDGETS; kind++) {
        hold(b, c, kind, 0);
    }
    budget_leave(b, c->id);
    c->joined = false;
}

/* ---- the loser ---- */

TEST(budget, nobody_loses_while_there_is_room)
{
    struct budgets *b = budgets_new(limits);
    struct conn c;

    join(b, &c, 1);
    hold(b, &c, BUDGET_WAITING, LIMIT); /* a connection may take all */
    assert_null(budget_loser(b, BUDGET_WAITING, 0));
    assert_ptr_equal(budget_loser(b, BUDGET_WAITING, 1), &c); /* but not what others wait for */
    hold(b, &c, BUDGET_WAITING, LIMIT + 1);
    assert_ptr_equal(budget_loser(b, BUDGET_WAITING, 0), &c);
    leave(b, &c);
    assert_null(budgets_free(b));
}

TEST(budget, the_largest_owner_loses_before_the_largest_connection)
{
    struct budgets *b = budgets_new(limits);
    struct conn alone, many[3];

    join(b, &alone, 1);
    hold(b, &alone, BUDGET_WAITING, 400);
    for (size_t i = 0; i < ARRAY_SIZE(many); i++) {
        join(b, &many[i], 2);
        hold(b, &many[i], BUDGET_WAITING, 200 + i);
    }
    assert_ptr_equal(budget_loser(b, BUDGET_WAITING, 0), &many[2]);
    hold(b, &many[2], BUDGET_WAITING, 0);
    assert_null(budget_loser(b, BUDGET_WAITING, 0));
    leave(b, &alone);
    for (size_t i = 0; i < ARRAY_SIZE(many); i++) {
        leave(b, &many[i]);
    }
    budgets_free(b);
}

TEST(budget, a_newcomer_is_served_unless_its_own_owner_holds_most)
{
    struct budgets *b = budgets_new(limits);
    struct conn old[CONNS], newcomer;

    for (int i = 0; i < CONNS; i++) {
        join(b, &old[i], 1);
    }
    join(b, &newcomer, 2);
    assert_int_equal(((struct conn *)budget_loser(b, BUDGET_CONNECTIONS, 0))->owner, 1);
    leave(b, &newcomer);
    join(b, &newcomer, 1);
    assert_ptr_equal(budget_loser(b, BUDGET_CONNECTIONS, 0), &newcomer);
    leave(b, &newcomer);
    for (int i = 0; i < CONNS; i++) {
        leave(b, &old[i]);
    }
    budgets_free(b);
}

TEST(budget, equal_owners_take_turns)
{
    struct budgets *b = budgets_new(limits);
    struct conn c[CONNS + 1];
    unsigned lost[CONNS + 1] = {0};

    for (int i = 0; i <= CONNS; i++) {
        join(b, &c[i], i);
    }
    for (int i = 0; i <= CONNS; i++) {
        lost[(struct conn *)budget_loser(b, BUDGET_CONNECTIONS, 0) - c]++;
    }
    for (int i = 0; i <= CONNS; i++) {
        assert_int_equal(lost[i], 1);
        leave(b, &c[i]);
    }
    budgets_free(b);
}

TEST(budget, the_host_has_a_reserve)
{
    struct budget_owner host = {.is_host = true};
    struct budgets *b = budgets_new(limits);
    struct conn agent = {0}, other;

    agent.id = budget_join(b, &host, &agent);
    join(b, &other, 0); /* the same address, but not on a unix socket */
    hold(b, &other, BUDGET_STREAMS, LIMIT / 5);
    hold(b, &agent, BUDGET_STREAMS, LIMIT);
    assert_ptr_equal(budget_loser(b, BUDGET_STREAMS, 0), &other);
    hold(b, &agent, BUDGET_STREAMS, LIMIT / 5 * BUDGET_HOST_WEIGHT + 1);
    assert_ptr_equal(budget_loser(b, BUDGET_STREAMS, 0), &agent);
    leave(b, &agent);
    leave(b, &other);
    budgets_free(b);
}

/* ---- against a simple model ---- */

static size_t held_by(const struct conn *all, int of, enum budget kind)
{
    size_t sum = 0;

    for (int i = 0; i < CONNS; i++) {
        sum += all[i].joined && (of < 0 || all[i].owner == of) ? all[i].held[kind] : 0;
    }
    return sum;
}

static void check(struct budgets *b, const struct conn *all, enum budget kind)
{
    const struct conn *loser = budget_loser(b, kind, 0);
    size_t total = held_by(all, -1, kind);

    assert_int_equal(budget_total(b, kind), total);
    assert_int_equal(loser != NULL, total > limits[kind]);
    for (int i = 0; i < CONNS; i++) {
        assert_true(!all[i].joined || budget_held(b, all[i].id, kind) == all[i].held[kind]);
        if (loser != NULL && all[i].joined) {
            assert_true(held_by(all, loser->owner, kind) >= held_by(all, all[i].owner, kind));
            assert_true(all[i].owner != loser->owner || loser->held[kind] >= all[i].held[kind]);
        }
    }
}

TEST(budget, the_loser_always_holds_most)
{
    struct budgets *b = budgets_new(limits);
    struct conn all[CONNS] = {0};
    uint64_t seed = 1;

    for (int step = 0; step < 20000; step++) {
        struct conn *c = &all[splitmix_next(&seed) % CONNS];
        enum budget kind = BUDGET_WAITING + splitmix_next(&seed) % (BUDGETS - 1);

        if (!c->joined) {
            join(b, c, (int)(splitmix_next(&seed) % OWNERS));
        } else if (splitmix_next(&seed) % 8 == 0) {
            leave(b, c);
        } else {
            hold(b, c, kind, splitmix_next(&seed) % (limits[kind] / 2 + 1));
        }
        check(b, all, kind);
    }
    for (int i = 0; i < CONNS; i++) {
        if (all[i].joined) {
            leave(b, &all[i]);
        }
    }
    budgets_free(b);
}

/* ---- owners ---- */

static struct budget_owner owner_at(const char *text)
{
    struct sockaddr_storage address = {0};
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = 7};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = 7};

    if (inet_pton(AF_INET, text, &v4.sin_addr) == 1) {
        memcpy(&address, &v4, sizeof(v4));
    } else {
        assert_int_equal(inet_pton(AF_INET6, text, &v6.sin6_addr), 1);
        memcpy(&address, &v6, sizeof(v6));
    }
    return budget_owner_of(&address);
}

static bool same(const char *a, const char *b)
{
    struct budget_owner x = owner_at(a), y = owner_at(b);

    return memcmp(&x, &y, sizeof(x)) == 0;
}

TEST(owner, an_ipv4_address_or_an_ipv6_network)
{
    assert_true(same("10.0.0.1", "10.0.0.1"));
    assert_true(same("10.0.0.1", "::ffff:10.0.0.1")); /* a socket for both families */
    assert_false(same("10.0.0.1", "10.0.0.2"));
    assert_false(same("::ffff:10.0.0.1", "::ffff:10.0.0.2"));
    assert_true(same("2001:db8:0:1::1", "2001:db8:0:1:ffff::2"));
    assert_false(same("2001:db8:0:1::1", "2001:db8:0:2::1"));
}

TEST_MAIN(UNIT(budget, nobody_loses_while_there_is_room),
    UNIT(budget, the_largest_owner_loses_before_the_largest_connection),
    UNIT(budget, a_newcomer_is_served_unless_its_own_owner_holds_most),
    UNIT(budget, equal_owners_take_turns), UNIT(budget, the_host_has_a_reserve),
    UNIT(budget, the_loser_always_holds_most), UNIT(owner, an_ipv4_address_or_an_ipv6_network))
