#include "unit.h"

#include "version_outcome.h"

enum { WRITTEN_AT = 10 };

/* The host has read the version, and has files of the revision `rendered`. */
static void add_host(struct outcome_tally *tally, enum service_state state, int64_t rendered)
{
    const struct service_line line = {
        .from = "web", .state = state, .revision = WRITTEN_AT, .rendered_revision = rendered};
    const struct host_head head = {.name = "h1", .takes_site = true, .site_revision = WRITTEN_AT};
    struct host_record_writer writer = {0};
    _cleanup_free_ char *text = NULL;
    struct host_record *record;

    host_record_add(&writer, &line, NULL);
    text = host_record_take(&writer, &head);
    record = host_record_parse(bytes_str(text));
    outcome_tally_add(tally, record, WRITTEN_AT);
    (void)host_record_free(record);
}

static enum version_outcome outcome_of(const struct outcome_tally *t, enum version_outcome noted)
{
    return outcome_settle(t, (enum version_outcome[]){noted, VERSION_ARRIVED});
}

/* With a single host. */
static enum version_outcome settle(
    enum version_outcome noted, enum service_state state, int64_t rendered)
{
    struct outcome_tally tally = {.revision = WRITTEN_AT};

    add_host(&tally, state, rendered);
    return outcome_of(&tally, noted);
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

TEST(outcome, each_host_may_change_the_outcome)
{
    struct outcome_tally tally = {.revision = WRITTEN_AT};

    add_host(&tally, SERVICE_OK, 5);
    assert_int_equal(outcome_of(&tally, VERSION_TIMEOUT), VERSION_UNUSED);
    add_host(&tally, SERVICE_OK, WRITTEN_AT);
    assert_int_equal(outcome_of(&tally, VERSION_TIMEOUT), VERSION_ARRIVED);
    add_host(&tally, SERVICE_RELOAD_FAILED, 5);
    assert_int_equal(outcome_of(&tally, VERSION_TIMEOUT), VERSION_REFUSED);
}

TEST_MAIN(UNIT(outcome, the_hosts_decide_after_a_timeout_or_a_killed_command),
    UNIT(outcome, each_host_may_change_the_outcome), UNIT(outcome, a_later_put_changes_nothing))
