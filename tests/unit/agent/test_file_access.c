#include "unit.h"

#include <stdcountof.h>

#include "file_access.h"

constexpr mode_t NO_MODE = (mode_t)-1;
constexpr mode_t NO_FILE = 0;
constexpr uid_t APP = 33;

enum secret { NO_SECRET, OLD_SECRET, FIRST_SECRET, FIRST_KEY, NEWER_SECRET };

/* All files belong to root, unless a row names an owner. */
struct scenario {
    const char *name;
    enum secret secret;
    mode_t present, named, restored, expected;
    uid_t named_owner, expected_owner;
    bool is_exempt;
};

static const struct scenario scenarios[] = {
    {"a new file without a secret", NO_SECRET, NO_FILE, NO_MODE, NO_MODE, .expected = 0644},
    {"a package's file without a secret", NO_SECRET, 0644, NO_MODE, NO_MODE, .expected = 0644},
    {"a new file", FIRST_SECRET, NO_FILE, NO_MODE, NO_MODE, .expected = 0600},
    {"a package's file", FIRST_SECRET, 0644, NO_MODE, NO_MODE, .expected = 0640},
    {"a package's script", FIRST_SECRET, 0755, NO_MODE, NO_MODE, .expected = 0750},
    {"a package's private file", FIRST_SECRET, 0600, NO_MODE, NO_MODE, .expected = 0600},
    {"a public mode in the section", FIRST_SECRET, 0600, 0644, NO_MODE, .expected = 0644},
    {"a private key in a new file", FIRST_KEY, NO_FILE, NO_MODE, NO_MODE, .expected = 0640},
    {"a private key in a package's file", FIRST_KEY, 0644, NO_MODE, NO_MODE, .expected = 0640},
    {"a renewal in an exposed file", OLD_SECRET, 0644, NO_MODE, NO_MODE, .expected = 0644},
    {"confd's file", FIRST_SECRET, 0644, NO_MODE, NO_MODE, 0644, .is_exempt = true},
    {"confd's new file", FIRST_SECRET, NO_FILE, NO_MODE, NO_MODE, 0600, .is_exempt = true},
    {"a rollback to a public secret", OLD_SECRET, 0600, NO_MODE, 0644, .expected = 0644},
    {"a rollback that brings a secret back", FIRST_SECRET, 0644, NO_MODE, 0644, .expected = 0640},
    {"a rollback of a mode", NEWER_SECRET, 0600, NO_MODE, 0644, .expected = 0600},
    {"a rollback to a public mode", NEWER_SECRET, 0600, 0644, NO_MODE, .expected = 0600},
    {"a rollback to a group's mode", NEWER_SECRET, 0600, 0640, NO_MODE, .expected = 0600},
    {"a rollback to an owner", NEWER_SECRET, 0600, 0600, NO_MODE, 0600, .named_owner = APP},
    {"a rollback that mends a leak", NEWER_SECRET, 0644, 0600, NO_MODE, 0600, APP, APP, false},
    {"a rollback of a removal", NEWER_SECRET, NO_FILE, NO_MODE, 0644, .expected = 0640},
    {"an old release's rollback", NEWER_SECRET, 0600, NO_MODE, 0644, 0600, .is_exempt = true},
};

static struct access_facts facts_of(const struct scenario *s)
{
    const bool exists = s->present != NO_FILE;

    return (struct access_facts){.asked = {s->named != NO_MODE ? s->named : s->restored,
                                     s->named_owner != 0 ? s->named_owner : (uid_t)-1, (gid_t)-1},
        .names_mode = s->named != NO_MODE,
        .now = {exists, exists, exists, .st.st_mode = S_IFREG | s->present},
        .reads_secret = s->secret != NO_SECRET && s->secret != FIRST_KEY,
        .has_secret = s->secret != NO_SECRET,
        .is_first_secret = s->secret == FIRST_SECRET || s->secret == FIRST_KEY,
        .is_exempt = s->is_exempt,
        .has_newer_secret = s->secret == NEWER_SECRET};
}

TEST(file_access, each_scenario_gives_its_owner_and_mode)
{
    for (const struct scenario *s = scenarios; s < scenarios + countof(scenarios); s++) {
        const struct access_facts f = facts_of(s);
        const struct file_access chosen = file_access_choose(&f);
        const struct file_attrs got = place_wanted_attrs(&f.now, &chosen.attrs);
        const uid_t owner = got.uid != (uid_t)-1 ? got.uid : 0;

        if (got.mode != s->expected || owner != s->expected_owner) {
            fail_msg("%s: the mode is %04o, and the owner %u", s->name, got.mode, owner);
        }
    }
}

TEST(file_access, the_look_before_the_swap_changes_nothing_further)
{
    for (const struct scenario *s = scenarios; s < scenarios + countof(scenarios); s++) {
        struct access_facts f = facts_of(s);
        struct file_attrs again;

        f.asked = file_access_choose(&f).attrs;
        again = file_access_choose(&f).attrs;
        assert_memory_equal(&again, &f.asked, sizeof(again));
    }
}

TEST(file_access, held_attributes_outlast_the_rollback_and_a_chmod)
{
    const struct scenario later = {"", OLD_SECRET, 0666, 0644, NO_MODE, .expected = 0600};
    struct access_facts f = facts_of(&later);

    f.held = &(struct file_attrs){0600, APP, APP};
    assert_int_equal(file_access_choose(&f).attrs.mode, later.expected);
    assert_int_equal(file_access_choose(&f).attrs.uid, APP);
}

TEST_MAIN(UNIT(file_access, each_scenario_gives_its_owner_and_mode),
    UNIT(file_access, the_look_before_the_swap_changes_nothing_further),
    UNIT(file_access, held_attributes_outlast_the_rollback_and_a_chmod))
