/* Each scenario changes the facts of a host, and names the work that must follow. */
#include "unit.h"

#include "buf.h"
#include "participant.h"

struct scenario {
    struct participant p;
    struct host_call call;
    struct participant_facts f;
};

static void expect(struct scenario *s, const char *wanted)
{
    static const char *const names[] = {"", "read", "borrow", "prepare", "swap", "judge", "test",
        "sweep", "answer", "commit", "roll-back", "leave", "finish"};
    _cleanup_strbuf_ struct strbuf got = {0};

    for (enum participant_work w; (w = participant_step(&s->p, &s->f)) != PARTICIPANT_WAIT;) {
        strbuf_printf(&got, "%s%s", got.len > 0 ? " " : "",
            w == PARTICIPANT_ANSWER ? call_result_names[s->p.result] : names[w]);
        s->f.changes = w == PARTICIPANT_PREPARE ? CHANGES_PREPARING : s->f.changes;
        s->f.call = w == PARTICIPANT_FINISH ? NULL : s->f.call;
    }
    assert_string_equal(strbuf_cstr(&got), wanted);
}

static void begin(struct scenario *s)
{
    *s = (struct scenario){.call.role = CALL_FOLLOWER,
        .f = {.now_ms = 1000, .call = &s->call, .is_read = true, .is_at_rest = true}};
}

/* Its restart takes half a second. */
static void hold(struct scenario *s)
{
    begin(s);
    expect(s, "read borrow prepare");
    s->f.changes = CHANGES_READY;
    expect(s, "swap");
    s->f.now_ms += 500;
    s->f.changes = CHANGES_HOLDING;
    expect(s, "judge test passed");
}

TEST(host, holds_the_version_until_it_is_written_and_read)
{
    struct scenario s;

    hold(&s);
    s.call.round = 1;
    expect(&s, "test passed");
    s.f.fate = FATE_WRITTEN;
    expect(&s, "commit");
    s.f.changes = CHANGES_NONE;
    expect(&s, "");
    s.f.has_version = true;
    expect(&s, "finish");
}

TEST(host, takes_its_pass_back_at_the_first_doubt)
{
    struct scenario s;

    hold(&s);
    s.f.now_ms += 1000;
    expect(&s, "sweep");
    s.f.health = HEALTH_FAILING;
    expect(&s, "claimed");
    s.f.health = HEALTH_FAILED;
    expect(&s, "roll-back");
    s.f.changes = CHANGES_NONE;
    expect(&s, "refused finish");
}

TEST(host, without_the_command_waits_for_the_earlier_waves)
{
    struct scenario s;

    hold(&s);
    s.call.back = (struct back_delay){.wave = 2, .ms = 300};
    s.f.fate = FATE_ABANDONED;
    expect(&s, "");
    s.f.now_ms += 799;
    expect(&s, "");
    s.f.now_ms++;
    expect(&s, "roll-back");
}

TEST(host, touches_no_file_after_an_untested_put)
{
    struct scenario s;

    begin(&s);
    s.call.tested_revision = 7;
    s.f.put_revision = 8;
    expect(&s, "read roll-back outdated finish");
}

TEST(host, tests_again_after_the_settling)
{
    struct scenario s;

    begin(&s);
    s.f.settle_ms = 5000;
    expect(&s, "read borrow prepare");
    s.f.changes = CHANGES_HOLDING;
    expect(&s, "swap judge");
    s.f.now_ms = participant_deadline_ms(&s.p, &s.f);
    assert_int_equal(s.f.now_ms, 6000);
    expect(&s, "test passed");
}

TEST(host, that_works_again_gives_its_excuse_back)
{
    struct scenario s;

    begin(&s);
    s.f.has_recovered = true;
    expect(&s, "read borrow roll-back recovered finish");
}

TEST(host, of_a_later_wave_leaves_its_files_to_the_next_agent)
{
    struct scenario s;

    hold(&s);
    s.call.back.wave = 1;
    s.f.is_stopping = true;
    expect(&s, "roll-back back");

    hold(&s);
    s.call.back.wave = 2;
    s.f.is_stopping = true;
    expect(&s, "leave back");
}

TEST_MAIN(UNIT(host, tests_again_after_the_settling),
    UNIT(host, that_works_again_gives_its_excuse_back),
    UNIT(host, of_a_later_wave_leaves_its_files_to_the_next_agent),
    UNIT(host, holds_the_version_until_it_is_written_and_read),
    UNIT(host, takes_its_pass_back_at_the_first_doubt),
    UNIT(host, without_the_command_waits_for_the_earlier_waves),
    UNIT(host, touches_no_file_after_an_untested_put))
