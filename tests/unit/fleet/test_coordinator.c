/* Each scenario plays an apply with hosts that answer at once, and compares its trace. In a trace,
 * "canary:a", "wave:bc" and "witness:x" are calls, "again:a" asks for a last verify, "off:a" is a
 * call-off, and "a=lost" is a result other than a pass or a finished rollback. "gate1@2" is a
 * run of the gate after wave 1, in the second 2. */
#include "unit.h"

#include "buf.h"
#include "coordinator.h"
#include "drain_rule.h"

enum { HOSTS_MAX = 8, RESULT_MS = 60 * 1000, LONGEST_DRAIN_MS = 300 * 1000 };

enum habit {
    PASSES,
    REFUSES,
    IS_MUTE, /* it runs, and never answers */
    IS_GONE, /* its sign of life has ended */
    HANGS,
    VANISHES,
    REFUSES_AT_LAST,
    MEETS_PUT,
    STOPS,
    STOPS_UNPROVEN,
    PAUSES,
    IS_UNFIT,
    REFUSES_ONCE,
    WAITS_TO_DRAIN, /* for ever */
};

struct scenario {
    struct coordinator c;
    struct apply_host hosts[HOSTS_MAX];
    enum habit habits[HOSTS_MAX];
    /* These hosts shut down or lose their power as soon as a host of this wave has answered. */
    const char *stopping, *vanishing;
    unsigned event_wave;
    const char *returning; /* before the recount */
    size_t n_newcomers;    /* the last hosts */
    struct amount paces[2];
    struct strbuf trace;
    uint64_t now_ms, alarm_ms; /* from then on the gate fails */
    struct arena memory;
};

/* Hosts from "x" on are in the group "lb", which the version leaves alone. */
static void begin(struct scenario *s, const char *names)
{
    *s = (struct scenario){
        .c = {.rules = {.result_ms = RESULT_MS, .silence_ms = RESULT_MS}, .all.hosts = s->hosts},
        .stopping = "",
        .vanishing = "",
        .returning = "",
        .now_ms = 1,
        .alarm_ms = UINT64_MAX};
    for (const char *name = names; *name != '\0'; name++) {
        const char *group = *name >= 'x' ? "lb" : "web";
        struct apply_host *h = &s->hosts[s->c.all.n++];

        h->candidate = (struct candidate){.host = text_keep(&s->memory, (char[]){*name, '\0'}),
            .order = "",
            .groups = group,
            .state = CANDIDATE_HEALTHY};
        h->paces = s->paces;
        h->zone = "";
        texts_add(&s->memory, &h->groups, group);
        if (*name < 'x') {
            texts_add(&s->memory, &h->services, "app");
            texts_add(&s->memory, &h->candidate.services, "web/app");
        }
    }
    texts_add(&s->memory, &s->c.rules.verified_groups, "lb");
}

static void on_result(void *data, const struct apply_host *h, enum turn_result result,
    const struct call_answer *answer _unused_)
{
    struct scenario *s = data;

    if (result != RESULT_PASSED && result != RESULT_BACK) {
        strbuf_printf(&s->trace, "%s=%s ", h->candidate.host, turn_result_names[result]);
    }
}

static void break_service(struct scenario *s, struct apply_host *h)
{
    h->candidate.state = CANDIDATE_FAILING;
    texts_add(&s->memory, &h->health.failing, "app");
    texts_add(&s->memory, &h->excused, "app");
}

static enum call_parting parting_of(enum habit habit)
{
    if (habit == STOPS) {
        return PARTING_UNTOUCHED;
    }
    return habit == STOPS_UNPROVEN ? PARTING_UNPROVEN : PARTING_PASSED;
}

static void say(struct scenario *s, struct apply_host *h, enum call_result result)
{
    const struct call_answer answer = {.turn = h->turn.call.turn,
        .round = h->turn.call.round,
        .result = result,
        .parting = parting_of(s->habits[h - s->hosts]),
        .revision = 1,
        .state = s->habits[h - s->hosts] == PAUSES ? SERVICE_PAUSED : SERVICE_UNHEALTHY,
        .service = "app",
        .wait = {.host = s->habits[h - s->hosts] == WAITS_TO_DRAIN ? "b" : nullptr,
            .drain_ms = LONGEST_DRAIN_MS}};

    coordinator_take_answer(&s->c, h, &answer, s->now_ms);
}

static void answer(struct scenario *s, struct apply_host *h)
{
    const struct host_call *call = &h->turn.call;
    enum habit *habit = &s->habits[h - s->hosts];

    if (*habit == IS_MUTE || *habit == IS_GONE) {
        return;
    }
    if (call->is_called_off || *habit == STOPS || *habit == STOPS_UNPROVEN) {
        say(s, h, CALL_BACK);
    } else if (*habit == REFUSES || (*habit == REFUSES_AT_LAST && call->round > 0)) {
        say(s, h, CALL_REFUSED);
    } else if (*habit == IS_UNFIT || (*habit == PAUSES && call->round > 0)) {
        say(s, h, CALL_UNFIT);
    } else if (*habit == REFUSES_ONCE) {
        *habit = PASSES;
        say(s, h, CALL_REFUSED);
    } else if (*habit == WAITS_TO_DRAIN) {
        say(s, h, CALL_CLAIMED);
    } else if (*habit == MEETS_PUT) {
        *habit = PASSES;
        say(s, h, CALL_OUTDATED);
    } else {
        say(s, h, *habit == HANGS || *habit == VANISHES ? CALL_CLAIMED : CALL_PASSED);
    }
    if (*habit == VANISHES) {
        coordinator_take_loss(&s->c, h, s->now_ms);
    }
}

static void trace_call(struct scenario *s, struct host_list list)
{
    static const char *const roles[] = {"canary", "wave", "witness"};
    const struct host_call *call = &list.hosts[0]->turn.call;
    const char *word = call->round > 0 ? "again" : roles[call->role];

    if (!apply_host_is_active(list.hosts[0])) { /* only the end of a finished call */
        return;
    }
    strbuf_printf(&s->trace, "%s:", call->is_called_off ? "off" : word);
    for (size_t i = 0; i < list.n; i++) {
        strbuf_append_str(&s->trace, list.hosts[i]->candidate.host);
    }
    strbuf_append_char(&s->trace, ' ');
}

static void lose_hosts(struct scenario *s)
{
    host_table_for_each (h, s->c.all) {
        if (h->turn.state != TURN_HOLDING || s->c.wave != s->event_wave) {
            continue;
        }
        if (strstr(s->stopping, h->candidate.host) != NULL) {
            say(s, h, CALL_BACK);
        } else if (strstr(s->vanishing, h->candidate.host) != NULL) {
            s->habits[h - s->hosts] = IS_GONE;
            coordinator_take_loss(&s->c, h, s->now_ms);
        }
    }
}

static void look_for_departures(struct scenario *s)
{
    host_table_for_each (h, s->c.all) {
        if (coordinator_misses(&s->c, h, s->now_ms) && s->habits[h - s->hosts] == IS_GONE) {
            coordinator_take_presence(h, DEPARTURE_GONE, s->now_ms);
        }
    }
}

static void recount(struct scenario *s)
{
    host_table_for_each (h, s->c.all) {
        if (strstr(s->returning, h->candidate.host) != NULL) {
            s->habits[h - s->hosts] = PASSES;
            coordinator_take_return(&s->c, h);
        }
    }
    for (; s->n_newcomers > 0; s->n_newcomers--) {
        coordinator_take_newcomer(&s->c, (struct host_table){s->hosts, s->c.all.n + 1});
    }
    coordinator_recounted(&s->c);
}

static void work(struct scenario *s, struct coordinator_action action)
{
    if (action.work == COORDINATOR_CALL) {
        trace_call(s, action.hosts);
        coordinator_called(&s->c, s->now_ms);
        for (size_t i = 0; i < action.hosts.n; i++) {
            answer(s, action.hosts.hosts[i]);
        }
        lose_hosts(s);
    } else if (action.work == COORDINATOR_RECOUNT) {
        recount(s);
    } else if (action.work == COORDINATOR_WITHDRAW) {
        coordinator_withdrawn(&s->c);
    } else if (action.work == COORDINATOR_GATE) {
        strbuf_printf(&s->trace, "gate%u@%u ", s->c.wave, (unsigned)(s->now_ms / 1000));
        coordinator_gate_ended(&s->c, s->now_ms < s->alarm_ms);
    } else if (action.work == COORDINATOR_WRITE) {
        coordinator_written(&s->c);
    }
    look_for_departures(s);
    s->now_ms += 100;
}

static void expect(struct scenario *s, const char *wanted)
{
    s->c.on_result = on_result;
    s->c.data = s;
    s->c.all.n -= s->n_newcomers;
    coordinator_init(&s->c);
    while (s->c.phase != PHASE_WRITTEN && s->c.phase != PHASE_STOPPED) {
        work(s, coordinator_next(&s->c, s->now_ms));
    }
    strbuf_append_str(&s->trace, apply_phase_names[s->c.phase]);
    assert_string_equal(strbuf_cstr(&s->trace), wanted);
    coordinator_deinit(&s->c);
    strbuf_deinit(&s->trace);
    arena_deinit(&s->memory);
}

TEST(apply, a_good_version_passes_canary_wave_and_witness)
{
    struct scenario s;

    begin(&s, "abcxy");
    expect(&s, "witness:x canary:a wave:bc again:abcx written");
}

TEST(apply, a_failed_canary_spares_the_other_hosts)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[0] = REFUSES;
    s.c.rules.max_failures.n = 3;
    expect(&s, "canary:a a=refused stopped");
}

TEST(apply, the_wait_for_a_drain_counts_only_beyond_the_longest_wait_of_the_rule)
{
    constexpr uint64_t drain_ms = 10'000;
    struct scenario s;

    begin(&s, "abc");
    s.habits[0] = WAITS_TO_DRAIN;
    s.hosts[0].drain_ms = drain_ms;
    texts_add(&s.memory, &s.hosts[0].drained, "web/app");
    expect(&s, "canary:a a=refused stopped");
    assert_true(
        s.now_ms > RESULT_MS + 4 * drain_ms + drain_rule_longest_wait_ms(3, LONGEST_DRAIN_MS));
}

TEST(apply, hosts_roll_back_at_the_pace_of_their_waves)
{
    struct scenario s;

    begin(&s, "abcdef");
    s.paces[0].n = 2;
    s.habits[4] = REFUSES;
    expect(&s, "canary:a wave:bc wave:de e=refused off:a off:bc off:d stopped");
}

TEST(apply, max_failures_counts_refusals_losses_and_timeouts)
{
    for (unsigned n = 2; n <= 3; n++) {
        struct scenario s;

        begin(&s, "abcd");
        s.habits[1] = REFUSES;
        s.habits[2] = VANISHES;
        s.habits[3] = HANGS;
        s.c.rules.max_failures.n = n;
        expect(&s,
            n == 2 ? "canary:a wave:bcd b=refused c=lost d=refused off:a stopped"
                   : "canary:a wave:bcd b=refused c=lost d=refused again:a written");
    }
}

TEST(apply, a_witness_can_stop_it_but_not_a_revert)
{
    struct scenario s;

    begin(&s, "abx");
    s.habits[2] = REFUSES_AT_LAST;
    expect(&s, "witness:x canary:a wave:b again:abx x=refused off:ab stopped");
    begin(&s, "abx");
    s.habits[1] = s.habits[2] = REFUSES;
    s.c.rules.is_revert = true;
    expect(&s, "canary:a wave:b b=refused written");
}

TEST(apply, a_broken_follower_gets_the_whole_time_for_its_setup)
{
    for (int runs_setup = 0; runs_setup <= 1; runs_setup++) {
        struct scenario s;

        begin(&s, "abc");
        s.habits[2] = HANGS;
        s.hosts[2].runs_setup = runs_setup;
        break_service(&s, &s.hosts[2]);
        expect(&s, "canary:a wave:bc c=broken again:ab written");
        assert_int_equal(s.now_ms >= RESULT_MS, runs_setup);
    }
}

TEST(apply, gone_and_broken_hosts_have_a_veto_only_if_it_is_strict)
{
    for (int is_strict = 0; is_strict <= 1; is_strict++) {
        struct scenario s;

        begin(&s, "abc");
        s.habits[0] = IS_GONE;
        s.habits[2] = REFUSES;
        break_service(&s, &s.hosts[2]);
        s.c.rules.is_strict = is_strict;
        expect(&s,
            is_strict ? "canary:a a=skipped stopped"
                      : "canary:a a=skipped canary:b wave:c c=broken again:b written");
    }
}

TEST(apply, a_host_that_failed_before_is_no_canary_and_leads_the_waves)
{
    struct scenario s;

    begin(&s, "abcd");
    s.hosts[0].has_failed_before = true;
    expect(&s, "canary:b wave:a wave:cd again:abcd written");
}

TEST(apply, a_version_that_stops_each_agent_fails)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[0] = s.habits[1] = s.habits[2] = STOPS;
    expect(&s, "canary:a a=skipped canary:b b=refused stopped");
}

TEST(apply, after_a_put_one_host_goes_alone)
{
    struct scenario s;

    begin(&s, "abcd");
    s.habits[1] = s.habits[2] = s.habits[3] = MEETS_PUT;
    expect(&s, "canary:a wave:bcd canary:b wave:cd again:abcd written");
}

TEST(apply, the_host_of_a_member_needs_a_witness_for_the_network)
{
    struct scenario s;

    begin(&s, "ax");
    s.c.rules.verified_groups.n = 0;
    s.hosts[0].is_beside_member = true;
    expect(&s, "witness:x canary:a again:ax written");
}

static void begin_with_bakes(struct scenario *s, const char *names)
{
    begin(s, names);
    s->c.rules.waves = (struct wave_rules){.sizes = {{{2, false}}, 1}, .bake_ms = 10 * 1000};
    s->c.rules.gate_interval_ms = 6000;
}

TEST(apply, the_gate_watches_each_bake_and_all_hosts_verify_at_its_end)
{
    struct scenario s;

    begin_with_bakes(&s, "abcdx");
    s.c.rules.has_gate = true;
    s.c.rules.waves_ms = 5000;
    expect(&s,
        "witness:x canary:a gate0@0 gate0@6 gate0@10 again:ax wave:b gate1@10 gate1@16 gate1@20 "
        "again:abx wave:cd gate2@20 gate2@26 gate2@30 again:abcdx written");
}

TEST(apply, a_failure_in_a_bake_spares_the_later_waves)
{
    struct scenario s;

    begin_with_bakes(&s, "abcd");
    s.c.rules.has_gate = true;
    s.alarm_ms = 15 * 1000;
    expect(&s, "canary:a gate0@0 gate0@6 gate0@10 again:a wave:b gate1@10 gate1@16 off:ab stopped");
}

TEST(apply, a_pace_divides_a_wave_without_a_bake_between)
{
    struct scenario s;

    begin_with_bakes(&s, "abcde");
    s.paces[0].n = 2;
    expect(&s, "canary:a again:a wave:b again:ab wave:cd wave:e again:abcde written");
}

TEST(apply, a_paused_canary_is_replaced_for_a_whole_bake)
{
    struct scenario s;

    begin_with_bakes(&s, "abc");
    s.c.rules.has_gate = true;
    s.c.rules.gate_interval_ms = 60 * 1000;
    s.habits[0] = PAUSES;
    expect(&s,
        "canary:a gate0@0 gate0@10 again:a a=skipped canary:b gate0@10 gate0@20 again:b wave:c "
        "gate2@21 gate2@31 again:bc written");
}

TEST(apply, half_of_a_group_may_drop_out_and_no_more)
{
    struct scenario s;

    begin(&s, "abcd");
    s.habits[2] = s.habits[3] = IS_GONE;
    expect(&s, "canary:a wave:bcd c=skipped d=skipped again:ab written");

    begin(&s, "abc");
    s.habits[1] = s.habits[2] = IS_GONE;
    expect(&s, "canary:a wave:bc b=skipped c=skipped off:a stopped");

    begin(&s, "abc");
    s.habits[1] = s.habits[2] = IS_GONE;
    s.c.rules.is_revert = true;
    expect(&s, "canary:a wave:bc b=skipped c=skipped written");
}

TEST(apply, hosts_that_were_mute_in_the_plan_count)
{
    struct scenario s;

    begin(&s, "x");
    turnout_add_asked(&s.c.turnout, "web", true);
    expect(&s, "stopped");

    begin(&s, "ab");
    for (int i = 0; i < 3; i++) {
        turnout_add_asked(&s.c.turnout, "web", i == 0);
    }
    s.habits[1] = IS_GONE;
    expect(&s, "canary:a wave:b b=skipped off:a stopped");
}

TEST(apply, a_second_canary_that_drops_out_with_the_version_stops_it)
{
    struct scenario s;

    begin_with_bakes(&s, "abcdef");
    s.stopping = "ab";
    expect(&s, "canary:a a=skipped canary:b b=skipped stopped");

    begin(&s, "abcd");
    s.habits[0] = s.habits[1] = IS_GONE;
    expect(&s, "canary:a a=skipped canary:b b=skipped canary:c wave:d again:cd written");
}

TEST(apply, only_a_whole_bake_excuses_a_stop)
{
    struct scenario s;

    begin_with_bakes(&s, "abc");
    s.stopping = "ab";
    s.event_wave = 2;
    expect(&s, "canary:a again:a wave:b again:ab wave:c a=skipped b=skipped again:c written");

    begin_with_bakes(&s, "abc");
    s.c.rules.waves.bake_ms = 0;
    s.stopping = "ab";
    s.event_wave = 2;
    expect(&s, "canary:a wave:b wave:c a=skipped b=skipped off:c stopped");
}

TEST(apply, one_power_cut_after_the_canaries_is_no_verdict)
{
    struct scenario s;

    begin_with_bakes(&s, "abcd");
    s.vanishing = "a";
    expect(&s, "canary:a a=lost stopped");

    begin_with_bakes(&s, "abcd");
    s.vanishing = "a";
    s.event_wave = 2;
    expect(&s, "canary:a again:a wave:b again:ab wave:cd a=skipped again:bcd written");

    begin_with_bakes(&s, "abcd");
    s.vanishing = "ab";
    s.event_wave = 2;
    expect(&s, "canary:a again:a wave:b again:ab wave:cd b=lost off:acd stopped");

    begin_with_bakes(&s, "abcd");
    s.vanishing = "a";
    s.event_wave = 2;
    s.c.rules.is_strict = true;
    expect(&s, "canary:a again:a wave:b again:ab wave:cd a=lost off:bcd stopped");
}

TEST(apply, a_canary_loses_its_veto_with_the_first_wave)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[0] = REFUSES_AT_LAST;
    s.c.rules.max_failures.n = 1;
    expect(&s, "canary:a wave:bc again:abc a=refused written");
}

TEST(apply, new_and_returned_hosts_make_a_last_wave_without_a_bake)
{
    struct scenario s;

    begin_with_bakes(&s, "abc");
    s.habits[1] = IS_GONE;
    s.returning = "b";
    s.n_newcomers = 1;
    expect(&s, "canary:a again:a wave:b b=skipped wave:bc again:abc written");

    begin(&s, "abc");
    s.n_newcomers = 1;
    s.habits[2] = REFUSES;
    expect(&s, "canary:a wave:b wave:c c=refused off:ab stopped");

    begin(&s, "ab");
    s.n_newcomers = 1;
    s.c.rules.has_gate = true;
    expect(&s, "canary:a gate0@0 wave:b gate1@0 again:ab written");

    begin(&s, "abc");
    s.n_newcomers = 1;
    s.habits[2] = IS_UNFIT;
    break_service(&s, &s.hosts[2]);
    s.c.rules.is_strict = true;
    expect(&s, "canary:a wave:b wave:c c=broken again:ab written");
}

TEST(apply, an_apply_rolls_back_when_its_time_is_over)
{
    struct scenario s;

    begin(&s, "abc");
    s.paces[0].n = 1;
    s.c.rules.waves_ms = 50;
    expect(&s, "canary:a wave:b off:a off:b stopped");
}

TEST(apply, a_running_host_that_never_answers_fails_it)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[2] = IS_MUTE;
    expect(&s, "canary:a wave:bc c=refused off:ab stopped");
    assert_true(s.now_ms >= RESULT_MS);
}

TEST(apply, a_host_cannot_excuse_itself)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[2] = IS_UNFIT;
    expect(&s, "canary:a wave:bc c=refused off:ab stopped");

    begin(&s, "abc");
    s.habits[2] = IS_UNFIT;
    s.c.rules.is_revert = true;
    expect(&s, "canary:a wave:bc c=broken written");
}

TEST(apply, an_excuse_covers_a_single_service)
{
    struct scenario s;

    begin(&s, "ab");
    break_service(&s, &s.hosts[1]);
    s.habits[1] = REFUSES_ONCE;
    texts_add(&s.memory, &s.hosts[1].services, "cron");
    texts_add(&s.memory, &s.hosts[1].candidate.services, "web/cron");
    expect(&s, "canary:a wave:b b=broken wave:b again:ab written");
}

TEST(apply, an_excuse_ends_with_a_pass)
{
    struct scenario s;

    begin(&s, "ab");
    break_service(&s, &s.hosts[1]);
    s.habits[1] = REFUSES_AT_LAST;
    expect(&s, "canary:a wave:b again:ab b=refused off:a stopped");
}

TEST(apply, a_host_that_was_left_down_is_the_canary)
{
    struct scenario s;

    begin(&s, "abc");
    break_service(&s, &s.hosts[2]);
    texts_add(&s.memory, &s.hosts[2].health.left_down, "app");
    s.hosts[2].has_failed_before = true;
    s.habits[2] = REFUSES;
    expect(&s, "canary:c c=refused stopped");
}

TEST(apply, a_host_may_leave_but_not_with_unproven_files)
{
    struct scenario s;

    begin(&s, "abc");
    s.habits[2] = STOPS;
    expect(&s, "canary:a wave:bc c=skipped again:ab written");

    begin(&s, "abc");
    s.habits[2] = STOPS_UNPROVEN;
    expect(&s, "canary:a wave:bc c=refused off:ab stopped");
}

TEST_MAIN(UNIT(apply, a_running_host_that_never_answers_fails_it),
    UNIT(apply, a_host_cannot_excuse_itself), UNIT(apply, an_excuse_covers_a_single_service),
    UNIT(apply, an_excuse_ends_with_a_pass), UNIT(apply, a_host_that_was_left_down_is_the_canary),
    UNIT(apply, a_host_may_leave_but_not_with_unproven_files),
    UNIT(apply, half_of_a_group_may_drop_out_and_no_more),
    UNIT(apply, hosts_that_were_mute_in_the_plan_count),
    UNIT(apply, a_second_canary_that_drops_out_with_the_version_stops_it),
    UNIT(apply, only_a_whole_bake_excuses_a_stop),
    UNIT(apply, one_power_cut_after_the_canaries_is_no_verdict),
    UNIT(apply, a_canary_loses_its_veto_with_the_first_wave),
    UNIT(apply, new_and_returned_hosts_make_a_last_wave_without_a_bake),
    UNIT(apply, an_apply_rolls_back_when_its_time_is_over),
    UNIT(apply, the_gate_watches_each_bake_and_all_hosts_verify_at_its_end),
    UNIT(apply, a_failure_in_a_bake_spares_the_later_waves),
    UNIT(apply, a_pace_divides_a_wave_without_a_bake_between),
    UNIT(apply, a_paused_canary_is_replaced_for_a_whole_bake),
    UNIT(apply, a_good_version_passes_canary_wave_and_witness),
    UNIT(apply, a_failed_canary_spares_the_other_hosts),
    UNIT(apply, hosts_roll_back_at_the_pace_of_their_waves),
    UNIT(apply, max_failures_counts_refusals_losses_and_timeouts),
    UNIT(apply, the_wait_for_a_drain_counts_only_beyond_the_longest_wait_of_the_rule),
    UNIT(apply, a_witness_can_stop_it_but_not_a_revert),
    UNIT(apply, a_broken_follower_gets_the_whole_time_for_its_setup),
    UNIT(apply, gone_and_broken_hosts_have_a_veto_only_if_it_is_strict),
    UNIT(apply, a_host_that_failed_before_is_no_canary_and_leads_the_waves),
    UNIT(apply, a_version_that_stops_each_agent_fails),
    UNIT(apply, after_a_put_one_host_goes_alone),
    UNIT(apply, the_host_of_a_member_needs_a_witness_for_the_network))
