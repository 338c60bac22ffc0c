/* The rules of a rollout: single cases, all combinations of small inputs, and a random fleet. */
#include "rollout_rules.h"

#include <string.h>

#include "alloc.h"
#include "unit.h"

typedef struct rollout_step rule_fn(const struct rollout_view *v, const struct rollout_host *h);

static struct rollout_version at(int64_t revision)
{
    return (struct rollout_version){revision, revision, 1};
}

/* Writes into the view until the step counts. */
static struct rollout_step follow(
    rule_fn *rule, struct rollout_view *v, const struct rollout_host *h)
{
    struct rollout_step s = rule(v, h);

    for (int n = 0; rollout_step_writes(&s, v); n++) {
        assert_true(n < 3);
        v->own = s.keys;
        v->record = s.record;
        s = rule(v, h);
    }
    return s;
}

/* ---- single cases: "a" has the files of revision 10, and the change has revision 20 ---- */

static struct rollout_view view(enum rollout_state state)
{
    return (struct rollout_view){.revision = 100,
        .record = {.state = state, .change = at(20), .base = at(10), .host = {"b"}}};
}

static struct rollout_host host(int64_t wish)
{
    return (struct rollout_host){.name = {"a"},
        .policy = {ROLLOUT_CANARY, 0},
        .applied = at(10),
        .wish = {.version = at(wish), .files_revision = 10}};
}

TEST(rollout, later_hosts_and_hosts_that_are_down_wait_for_the_first)
{
    struct rollout_view v = view(ROLLOUT_TRYING);
    struct rollout_host h = host(20);

    v.n_listed = 1999;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_GO);
    v.n_listed_before = 1;
    assert_int_equal(rollout_decide(&v, &h).patience_ms, ROLLOUT_PATIENCE_MS);
    h.is_down = true;
    assert_int_equal(rollout_decide(&v, &h).patience_ms, 11 * ROLLOUT_PATIENCE_MS);
    h.free_ms = 11 * ROLLOUT_PATIENCE_MS;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_GO);
}

TEST(rollout, a_share_is_rounded_down_but_not_to_zero)
{
    struct rollout_view v = view(ROLLOUT_ACCEPTED);
    struct rollout_host h = host(20);

    h.policy = (struct rollout_policy){ROLLOUT_PERCENT, 25};
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_GO);
    v.n_slots = 1;
    v.n_listed = 6;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_WAIT_SLOT);
    v.n_listed = 7;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_GO);
    v.n_queued = v.n_queued_before = 1;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_WAIT_QUEUE);
}

TEST(rollout, a_late_refusal_takes_the_acceptance_back)
{
    struct rollout_view v = view(ROLLOUT_ACCEPTED);
    struct rollout_host h = host(20);

    h.outcome = ROLLOUT_REFUSED;
    h.judged = at(20);
    assert_true(follow(rollout_conclude, &v, &h).keys.has_slot);
    assert_int_equal(v.record.state, ROLLOUT_HELD);
    assert_int_equal(v.record.base.revision, 10);
    v.record.state = ROLLOUT_RESUMED;
    assert_false(rollout_conclude(&v, &h).writes_record);
}

TEST(rollout, files_from_before_a_restore_do_not_block_the_host)
{
    struct rollout_view v = view(ROLLOUT_HELD);
    struct rollout_host h = host(20);

    h.applied = at(0);
    h.wish.files_revision = 5000;
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_PAST);
    assert_int_equal(rollout_decide(&v, &h).revision, 10);
}

TEST(rollout, a_record_from_the_future_counts_as_none)
{
    struct rollout_view v = view(ROLLOUT_HELD);
    _cleanup_free_ char *text = rollout_record_format(&v.record, "app");

    assert_int_equal(rollout_record_parse(bytes_str(text), 21).state, ROLLOUT_HELD);
    assert_int_equal(rollout_record_parse(bytes_str(text), 19).state, ROLLOUT_NONE);
    assert_string_equal(rollout_text_of(bytes_str("a\n\x1b\xff")).text, "a???");
}

TEST(rollout, the_victim_keeps_its_slot_until_a_proof_or_a_revert)
{
    struct rollout_view v = view(ROLLOUT_TRYING);
    struct rollout_host h = host(30);

    h.judged = at(20);
    h.outcome = ROLLOUT_DOWN;
    assert_false(rollout_conclude(&v, &h).writes_record);
    h.outcome = ROLLOUT_FELL;
    assert_int_equal(follow(rollout_conclude, &v, &h).record.state, ROLLOUT_HELD);
    assert_int_equal(follow(rollout_decide, &v, &h).action, ROLLOUT_GO);
    h.judged = at(30);
    for (h.outcome = 0; h.outcome <= ROLLOUT_DOWN; h.outcome++) {
        struct rollout_step s = rollout_conclude(&v, &h);
        bool works = h.outcome == ROLLOUT_TAKEN || h.outcome == ROLLOUT_SAME;

        assert_true(s.keys.has_slot != works && s.record.has_fallen != works);
    }
    h.judged = at(40);
    h.outcome = ROLLOUT_STILL_DOWN;
    assert_false(follow(rollout_conclude, &v, &h).keys.has_slot);
    assert_int_equal(v.record.state, ROLLOUT_WITHDRAWN);
}

TEST(rollout, an_abort_covers_all_that_was_put_before_it)
{
    struct rollout_view v = view(ROLLOUT_ABORTED);
    struct rollout_host h = host(30);

    v.record.mod_revision = 40;
    h.wish.version.revision = 50; /* the host has read the values after the abort */
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_WAIT_HELD);
    h.outcome = ROLLOUT_SAME;
    h.judged = h.wish.version;
    assert_false(rollout_conclude(&v, &h).writes_record);
    h.judged.newest = 10; /* the new keys are deleted */
    assert_int_equal(rollout_conclude(&v, &h).record.state, ROLLOUT_WITHDRAWN);
    h.wish.version = at(41);
    assert_int_equal(rollout_decide(&v, &h).action, ROLLOUT_GO);
}

TEST(rollout, the_last_host_of_a_queue_does_not_become_the_next_canary)
{
    struct rollout_view v = view(ROLLOUT_ACCEPTED);
    struct rollout_host h = host(30);

    h.policy = (struct rollout_policy){ROLLOUT_COUNT, 1};
    v.own.is_queued = true;
    v.n_listed = v.n_listed_before = 2;
    assert_int_equal(follow(rollout_decide, &v, &h).action, ROLLOUT_PAST);
    h.outcome = ROLLOUT_TAKEN;
    h.applied = h.judged = at(20);
    assert_false(follow(rollout_conclude, &v, &h).keys.has_slot);
    assert_int_equal(follow(rollout_decide, &v, &h).action, ROLLOUT_WAIT_FIRST);
}

/* ---- all combinations ---- */

/* Takes the next digit of a number with mixed bases. */
static unsigned digit(unsigned *number, unsigned base)
{
    unsigned ret = *number % base;

    *number /= base;
    return ret;
}

static void check_wish(struct rollout_view v, const struct rollout_host *h)
{
    const struct rollout_view before = v;
    enum rollout_state was = v.record.state;
    int64_t accepted =
        was == ROLLOUT_ACCEPTED || was == ROLLOUT_RESUMED ? 20 : v.record.base.revision;
    struct rollout_step s = follow(rollout_decide, &v, h);

    assert_int_not_equal(s.action, ROLLOUT_REST);
    assert_true(s.action != ROLLOUT_PAST || s.revision == MAX(accepted, h->wish.files_revision));
    if (h->wish.is_first) {
        assert_true(s.action == ROLLOUT_GO || s.action == ROLLOUT_PAST);
    } else if (s.action == ROLLOUT_GO && h->wish.version.revision != accepted) {
        assert_true(v.own.has_slot && v.record.change.revision == h->wish.version.revision);
        assert_string_equal(v.record.host.text, "a");
        assert_true(v.n_slots == 0 || strcmp(before.record.host.text, "a") == 0);
        assert_true(was != ROLLOUT_ABORTED || h->wish.version.revision > 20);
    } else if (s.action != ROLLOUT_GO && s.action != ROLLOUT_PAST) {
        assert_true(!v.own.has_slot || was == ROLLOUT_HELD); /* or two hosts wait for each other */
    }
}

static void check_outcome(struct rollout_view v, const struct rollout_host *h)
{
    const struct rollout_record before = v.record;

    (void)follow(rollout_conclude, &v, h);
    assert_true(!v.own.is_queued &&
        (!v.own.has_slot || h->outcome == ROLLOUT_REFUSED || h->outcome == ROLLOUT_FELL));
    assert_true(v.record.change.revision >= before.change.revision);
    if (v.record.state == ROLLOUT_ACCEPTED && before.state != ROLLOUT_ACCEPTED &&
        before.state != ROLLOUT_NONE) {
        assert_true(h->outcome == ROLLOUT_TAKEN && h->judged.revision == 20);
        assert_string_equal(before.host.text, "a");
    }
}

TEST(rollout, every_small_input_has_a_safe_answer)
{
    for (unsigned i = 0, n = 0; n == 0; i++) {
        struct rollout_view v;
        struct rollout_host h;

        n = i;
        v = view((enum rollout_state)digit(&n, ROLLOUT_STATE_END));
        v.record.host.text[0] = (char)('a' + digit(&n, 2));
        v.record = v.record.state != ROLLOUT_NONE ? v.record : (struct rollout_record){0};
        v.own.has_slot = digit(&n, 2);
        v.n_slots = digit(&n, 3);
        v.n_queued = digit(&n, 3);
        v.n_queued_before = v.n_queued / 2;
        v.n_listed = v.n_listed_before = digit(&n, 2);
        h = host(10 + 5 * digit(&n, 4));
        h.policy = (struct rollout_policy){(enum rollout_mode)(1 + digit(&n, 3)), 2};
        h.wish.files_revision = 10 * digit(&n, 2);
        h.applied = at(h.wish.files_revision);
        h.wish.is_first = digit(&n, 2);
        h.wish.needs_repair = h.is_repeated = digit(&n, 2);
        h.outcome = (enum rollout_outcome)digit(&n, ROLLOUT_DOWN + 1);
        h.is_down = h.outcome >= ROLLOUT_FELL;
        h.tried_past = 10 * (h.outcome % 3);
        h.judged = h.wish.version;
        check_wish(v, &h);
        check_outcome(v, &h);
    }
}

/* ---- a random fleet ---- */

enum { HOSTS = 12, STEPS = 6000, SEEDS = 60 };

struct fleet {
    uint64_t random;
    int64_t revision; /* each revision is a change */
    bool is_bad[STEPS + 3];
    int victims[STEPS + 3];
    struct rollout_record record;
    struct member {
        struct rollout_host h;
        struct rollout_keys keys;
        int64_t seen, taking; /* its mirror may lag; 0: no reload runs */
    } members[HOSTS];
};

static unsigned draw(struct fleet *f, unsigned n)
{
    f->random = f->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (unsigned)(f->random >> 33) % n;
}

static struct rollout_step ask(struct fleet *f, struct member *m, rule_fn *rule)
{
    struct rollout_view v = {.revision = f->revision, .record = f->record, .own = m->keys};
    struct rollout_step s;

    for (const struct member *o = f->members; o < f->members + HOSTS; o++) {
        v.n_slots += o != m && o->keys.has_slot;
        v.n_listed += o != m && o->keys.is_listed;
        v.n_queued += o != m && o->keys.is_queued;
        v.n_listed_before += o < m && o->keys.is_listed;
        v.n_queued_before += o < m && o->keys.is_queued;
    }
    s = follow(rule, &v, &m->h);
    f->record = v.record;
    m->keys = v.own;
    return s;
}

static void step(struct fleet *f, struct member *m)
{
    struct rollout_host *h = &m->h;
    unsigned n_taking = 0;

    m->seen = draw(f, 2) == 0 ? f->revision : m->seen;
    if (m->taking != 0) {
        h->judged = at(m->taking);
        h->outcome = f->is_bad[m->taking] ? ROLLOUT_REFUSED : ROLLOUT_TAKEN;
        h->applied = f->is_bad[m->taking] ? h->applied : h->judged;
        assert_true(!f->is_bad[m->taking] || ++f->victims[m->taking] == 1);
        m->taking = 0;
        (void)ask(f, m, rollout_conclude);
    } else if (m->seen > h->judged.revision) {
        struct rollout_step s;

        h->wish =
            (struct rollout_wish){.version = at(m->seen), .files_revision = h->applied.revision};
        s = ask(f, m, rollout_decide);
        h->free_ms = s.action == ROLLOUT_WAIT_FIRST ? h->free_ms + ROLLOUT_PATIENCE_MS / 2 : 0;
        m->taking = s.action == ROLLOUT_GO ? m->seen : s.action == ROLLOUT_PAST ? s.revision : 0;
    }
    for (size_t i = 0; i < HOSTS; i++) {
        n_taking += f->members[i].taking != 0;
    }
    assert_true(h->policy.mode != ROLLOUT_COUNT || n_taking <= h->policy.width);
}

static void run_fleet(struct fleet *f, unsigned steps_per_change)
{
    for (int i = 0; i < STEPS; i++) {
        struct member *m = &f->members[draw(f, HOSTS)];

        if (draw(f, steps_per_change) == 0) {
            f->is_bad[++f->revision] = draw(f, 4) == 0;
        }
        if (draw(f, 200) == 0) { /* the agent dies, and its lease ends */
            m->keys = (struct rollout_keys){0};
            m->taking = 0;
        }
        step(f, m);
    }
    for (size_t i = 0; i < HOSTS; i++) {
        assert_true(f->members[i].h.applied.revision > f->revision / 2);
    }
    f->revision++;
    for (size_t i = 0; i < 100 * HOSTS; i++) {
        step(f, &f->members[i % HOSTS]);
    }
    for (size_t i = 0; i < HOSTS; i++) {
        assert_int_equal(f->members[i].h.applied.revision, f->revision);
        assert_false(f->members[i].keys.has_slot || f->members[i].keys.is_queued);
    }
}

TEST(rollout, a_bad_change_reaches_one_host_and_no_host_starves)
{
    static const struct rollout_policy policies[] = {
        {ROLLOUT_CANARY, 0}, {ROLLOUT_COUNT, 1}, {ROLLOUT_COUNT, 3}, {ROLLOUT_PERCENT, 25}};

    for (unsigned seed = 0; seed < SEEDS; seed++) {
        _cleanup_free_ struct fleet *f = xcalloc(1, sizeof(*f));

        f->random = seed;
        f->revision = 1;
        for (int i = 0; i < HOSTS; i++) {
            f->members[i] = (struct member){.taking = 1,
                .h = {
                    .name = {{(char)('a' + i)}}, .policy = policies[seed % ARRAY_SIZE(policies)]}};
            step(f, &f->members[i]);
        }
        run_fleet(f, 1 + 2 * seed);
    }
}

TEST_MAIN(UNIT(rollout, later_hosts_and_hosts_that_are_down_wait_for_the_first),
    UNIT(rollout, a_share_is_rounded_down_but_not_to_zero),
    UNIT(rollout, a_late_refusal_takes_the_acceptance_back),
    UNIT(rollout, files_from_before_a_restore_do_not_block_the_host),
    UNIT(rollout, a_record_from_the_future_counts_as_none),
    UNIT(rollout, the_victim_keeps_its_slot_until_a_proof_or_a_revert),
    UNIT(rollout, an_abort_covers_all_that_was_put_before_it),
    UNIT(rollout, the_last_host_of_a_queue_does_not_become_the_next_canary),
    UNIT(rollout, every_small_input_has_a_safe_answer),
    UNIT(rollout, a_bad_change_reaches_one_host_and_no_host_starves))
