#include "unit.h"

#include "version_outcome.h"

enum { WRITTEN_AT = 10 };

/* The only host has read the version, and has files of the revision `rendered`. */
static enum version_outcome settle(
    enum version_outcome noted, enum service_state state, int64_t rendered)
{
    struct service_line line = {
        .from = "web", .state = state, .revision = WRITTEN_AT, .rendered_revision = rendered};
    const struct host_record record = {
        .head.site_revision = WRITTEN_AT, .services = &line, .n_services = 1};
    struct outcome_tally tally = {.revision = WRITTEN_AT};

    outcome_tally_add(&tally, &record, WRITTEN_AT);
    return outcome_settle(&tally, (enum version_outcome[]){noted, VERSION_ARRIVED});
}

TEST(outcome, the_hosts_decide_after_a_timeout_or_a_killed_command)
{
    assert_int_equal(settle(VERSION_TIMEOUT, SERVICE_OK, WRITTEN_AT), VERSION_ARRIVED);
    assert_int_equal(settle(VERSION_TIMEOUT, SERVICE_RELOAD_FAILED, 5), VERSION_REFUSED);
    assert_int_equal(settle(VERSION_UNKNOWN, SERVICE_HELD, 5), VERSION_REFUSED);
    assert_int_equal(settle(VERSION_UNKNOWN, SERVICE_QUEUED, 5), VERSION_UNUSED);
}

TEST(outcome, a_later_put_changes_nothing)
{
    assert_int_equal(settle(VERSION_REFUSED, SERVICE_OK, WRITTEN_AT + 1), VERSION_REFUSED);
    assert_int_equal(settle(VERSION_TIMEOUT, SERVICE_CHECK_FAILED, WRITTEN_AT), VERSION_ARRIVED);
}

TEST_MAIN(UNIT(outcome, the_hosts_decide_after_a_timeout_or_a_killed_command),
    UNIT(outcome, a_later_put_changes_nothing))
