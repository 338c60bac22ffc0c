#include "unit.h"

#include "unit_rules.h"

#define INSTALL "[Install]\nWantedBy=multi-user.target\n"
#define ONE "[Service]\nNice=1\n"
#define TWO "[Service]\nNice=2\n"
#define OWNED "# Decree manages this unit.\n"

static const struct {
    const char *name, *before, *after;
    struct unit_facts facts;
    enum unit_run run;
    enum unit_links links;
} rows[] = {
    {"new", "", ONE INSTALL OWNED, {0}, RUN_START, LINKS_ENABLE},
    {"new without [Install]", "", ONE OWNED, {0}, RUN_JUDGE, LINKS_KEEP},
    {"for the shutdown", "", ONE "[Install]\nWantedBy=halt.target\n" OWNED, {0}, RUN_JUDGE,
        LINKS_ENABLE},
    {"changed", ONE OWNED, TWO OWNED, {.should_run = true}, RUN_RESTART, LINKS_KEEP},
    {"changed and stopped", ONE OWNED, TWO OWNED, {0}, RUN_JUDGE, LINKS_KEEP},
    {"a changed target", ONE OWNED, TWO OWNED, {"app.target", .should_run = true}, RUN_START,
        LINKS_KEEP},
    {"other links", ONE INSTALL OWNED, ONE INSTALL "Alias=b.service\n" OWNED, {.is_enabled = true},
        RUN_START, LINKS_RENEW},
    {"loses [Install]", ONE INSTALL OWNED, ONE OWNED, {.should_run = true}, RUN_STOP,
        LINKS_DISABLE},
    {"removed", ONE OWNED, "", {.loses_only_file = true}, RUN_STOP, LINKS_DISABLE},
    {"masked", "", ONE INSTALL OWNED, {.is_masked = true}, RUN_MASKED, LINKS_KEEP},
    {"not owned", ONE INSTALL, TWO INSTALL, {.should_run = true}, RUN_NAME, LINKS_KEEP},
    {"adopted", ONE INSTALL, ONE INSTALL OWNED, {.should_run = true}, RUN_NOTHING, LINKS_KEEP},
    {"adopted and stopped", ONE INSTALL, ONE INSTALL OWNED, {0}, RUN_JUDGE, LINKS_KEEP},
    {"a changed job", ONE INSTALL OWNED, TWO INSTALL OWNED,
        {.will_have_timer = true, .has_timer = true, .is_job = true, .should_run = true}, RUN_NAME,
        LINKS_KEEP},
    {"a removed job", ONE OWNED, "", {.loses_only_file = true, .is_job = true}, RUN_NOTHING,
        LINKS_DISABLE},
    {"the daemon of a timer", ONE OWNED, TWO OWNED,
        {.will_have_timer = true, .has_timer = true, .should_run = true}, RUN_RESTART, LINKS_KEEP},
};

/* A whole turn: the file of a [unit] changes or not, and the service has a command for the unit. */
static const struct {
    const char *name, *before, *after;
    struct unit_facts facts;
    enum unit_verb verb;
    bool has_defaults;
    enum unit_run run;
    enum unit_links links;
    enum unit_need need;
} turns[] = {
    {"only [Install], running", "", INSTALL OWNED, {.should_run = true}, UNIT_RELOADS, false,
        RUN_START, LINKS_ENABLE, NEEDS_COMMAND},
    {"only [Install], running, restart", "", INSTALL OWNED, {.should_run = true}, UNIT_RESTARTS,
        false, RUN_START, LINKS_ENABLE, NEEDS_COMMAND},
    {"only [Install], stopped", "", INSTALL OWNED, {0}, UNIT_RELOADS_OR_RESTARTS, false, RUN_START,
        LINKS_ENABLE, NEEDS_NOTHING},
    {"only [Install] goes", INSTALL OWNED, "", {.should_run = true}, UNIT_RELOADS, false,
        RUN_NOTHING, LINKS_KEEP, NEEDS_COMMAND},
    {"generated", "", INSTALL OWNED, {.is_generated = true}, UNIT_RESTARTS, false, RUN_START,
        LINKS_KEEP, NEEDS_NOTHING},
    {"new", "", ONE INSTALL OWNED, {0}, UNIT_RESTARTS, false, RUN_START, LINKS_ENABLE,
        NEEDS_NOTHING},
    {"changed, reload", ONE OWNED, TWO OWNED, {.should_run = true}, UNIT_RELOADS, false,
        RUN_RESTART, LINKS_KEEP, NEEDS_NOTHING},
    {"changed, restart", ONE OWNED, TWO OWNED, {.should_run = true}, UNIT_RESTARTS, false,
        RUN_RESTART, LINKS_KEEP, NEEDS_NOTHING},
    {"changed, signal", ONE OWNED, TWO OWNED, {.should_run = true}, UNIT_USES, false, RUN_RESTART,
        LINKS_KEEP, NEEDS_COMMAND},
    {"changed and left stopped", ONE OWNED, TWO OWNED, {0}, UNIT_RESTARTS, false, RUN_JUDGE,
        LINKS_KEEP, NEEDS_COMMAND},
    {"started by a setup, reload", "", INSTALL OWNED, {.should_run = true}, UNIT_RELOADS, true,
        RUN_START, LINKS_ENABLE, NEEDS_RESTART},
    {"started by a setup, restart", "", INSTALL OWNED, {.should_run = true}, UNIT_RESTARTS, true,
        RUN_START, LINKS_ENABLE, NEEDS_COMMAND},
    {"started by a setup, with a drop-in", "", ONE OWNED, {.should_run = true}, UNIT_RELOADS, true,
        RUN_RESTART, LINKS_KEEP, NEEDS_NOTHING},
};

static struct unit_task task_of(struct unit_facts f, const char *before, const char *after)
{
    struct unit_task t;

    f.file_unit = f.unit = f.unit != NULL ? f.unit : "app.service";
    f.before = unit_file_parse(bytes_str(before));
    f.after = unit_file_parse(bytes_str(after));
    t = unit_rules_task(&f);
    unit_file_deinit(&f.before);
    unit_file_deinit(&f.after);
    return t;
}

TEST(unit_rules, each_kind_of_change_has_its_task)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        const struct unit_task t = task_of(rows[i].facts, rows[i].before, rows[i].after);

        if (t.run != rows[i].run || t.links != rows[i].links) {
            fail_msg("%s: run %d, links %d", rows[i].name, t.run, t.links);
        }
    }
}

TEST(unit_rules, a_turn_does_only_what_is_needed)
{
    for (size_t i = 0; i < ARRAY_SIZE(turns); i++) {
        struct unit_task t = task_of(turns[i].facts, turns[i].before, turns[i].after);
        enum unit_need need;

        t.active_since_us = turns[i].facts.should_run;
        need = unit_rules_need(t, turns[i].verb, turns[i].has_defaults);
        if (t.run != turns[i].run || t.links != turns[i].links || need != turns[i].need) {
            fail_msg("%s: run %d, links %d, need %d", turns[i].name, t.run, t.links, need);
        }
    }
}

static void run_task(struct unit_facts *f, struct unit_task t)
{
    f->undo = unit_rules_undo(f, t);
    if (t.run >= RUN_START) {
        f->should_run = unit_task_starts(&t);
    }
    if (t.links != LINKS_KEEP) {
        f->is_enabled = t.links != LINKS_DISABLE;
    }
}

static void expect_way_back(const char *before, const char *after, bool runs, bool is_enabled)
{
    struct unit_facts f = {.should_run = runs, .is_enabled = is_enabled};

    run_task(&f, task_of(f, before, after));
    run_task(&f, task_of(f, after, before));
    if (f.should_run != runs || f.is_enabled != is_enabled) {
        fail_msg("runs %d, enabled %d:\n%s->\n%s", runs, is_enabled, before, after);
    }
}

TEST(unit_rules, a_rollback_restores_each_state)
{
    static const char *const files[] = {
        ONE OWNED, TWO OWNED, ONE INSTALL OWNED, TWO INSTALL OWNED, ONE, ONE INSTALL};
    enum { N_OWNED = 4 };

    for (size_t before = 0; before < ARRAY_SIZE(files); before++) {
        const bool has_install = strstr(files[before], INSTALL) != NULL;

        for (size_t after = 0; after < N_OWNED; after++) {
            expect_way_back(files[before], files[after], false, false);
            expect_way_back(files[before], files[after], true, false);
            expect_way_back(files[before], files[after], false, has_install);
            expect_way_back(files[before], files[after], true, has_install);
        }
    }
}

TEST(unit_rules, another_file_restarts_only_running_daemons)
{
    struct unit_facts f = {"app.service", .should_run = true, .has_timer = true};

    assert_int_equal(unit_rules_refresh(&f), RUN_RESTART);
    f.is_oneshot = true;
    assert_int_equal(unit_rules_refresh(&f), RUN_JUDGE);
    f.is_job = true;
    assert_int_equal(unit_rules_refresh(&f), RUN_NOTHING);
}

TEST_MAIN(UNIT(unit_rules, each_kind_of_change_has_its_task),
    UNIT(unit_rules, a_turn_does_only_what_is_needed),
    UNIT(unit_rules, a_rollback_restores_each_state),
    UNIT(unit_rules, another_file_restarts_only_running_daemons))
