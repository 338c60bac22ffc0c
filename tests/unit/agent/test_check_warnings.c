#include "unit.h"

#include "check_warnings.h"

#define OLD "10:00:01 [warn] 71#71: duplicate MIME type in a.conf:3\n"
#define OLD_AGAIN "10:00:02 [warn] 104#104: duplicate MIME type in a.conf:12\n"
#define NEW "10:00:02 [warn] 104#104: conflicting server name\n"

static void expect(const char *output, const char *before, size_t n, const char *expected)
{
    _cleanup_strbuf_ struct strbuf found = {};

    assert_int_equal(check_warnings_add_new(output, before, &found), n);
    assert_string_equal(strbuf_cstr(&found), expected);
}

TEST(check_warnings, an_old_warning_stays_old_at_another_time_and_line)
{
    expect(OLD_AGAIN "syntax is ok\n", OLD, 0, "");
    expect(NEW OLD_AGAIN, OLD, 1, NEW);
    expect("", OLD, 0, "");
}

TEST(check_warnings, a_further_copy_of_a_warning_is_new)
{
    expect(OLD OLD_AGAIN, OLD, 1, OLD_AGAIN);
}

TEST(check_warnings, only_warnings_count)
{
    expect("5 rules found\n[WARNING] no timeout\nDeprecated option", "", 2,
        "[WARNING] no timeout\nDeprecated option\n");
}

TEST_MAIN(UNIT(check_warnings, an_old_warning_stays_old_at_another_time_and_line),
    UNIT(check_warnings, a_further_copy_of_a_warning_is_new),
    UNIT(check_warnings, only_warnings_count))
