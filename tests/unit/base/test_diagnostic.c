#include "unit.h"

#include <errno.h>

#include "diagnostic.h"

TEST(diagnostic, only_a_semicolon_of_the_format_begins_the_remedy)
{
    _cleanup_diagnostic_ struct diagnostic with =
        diagnostic_make(AT_LINE("a: b", 3), "%.*s is wrong; write %s; or %d", 4, "x; yz", "z", 5);
    _cleanup_diagnostic_ struct diagnostic without = diagnostic_make(NOWHERE, "%s", "x; y");
    _cleanup_free_ char *text = diagnostic_text(&with);

    assert_string_equal(with.at.file, "a: b");
    assert_string_equal(with.cause, "x; y is wrong");
    assert_string_equal(with.remedy, "write z; or 5");
    assert_string_equal(text, "a: b:3: x; y is wrong; write z; or 5");
    assert_string_equal(without.cause, "x; y");
    assert_null(without.remedy);
}

TEST(diagnostic, an_error_keeps_the_place_that_is_nearest_to_the_mistake)
{
    _cleanup_err_ struct err e = {}, copy = {};

    (void)err_set(&e, -EINVAL, "it is empty; fill it");
    err_prefix(&e, "include");
    err_locate(&e, (struct source_place){"part", 2, 7});
    err_locate(&e, AT_LINE("main", 9));
    err_locate(&e, AT_FILE("app.conf"));
    err_prefix(&e, "on web1");
    assert_int_equal(err_copy(&copy, &e), -EINVAL);
    assert_string_equal(
        copy.text, "on web1: app.conf: main:9: part:2:7: include: it is empty; fill it");
    assert_string_equal(copy.parts->at.file, "part");
    assert_int_equal(copy.parts->at.line, 2);

    _cleanup_free_ char *rest = diagnostic_text_without_place(copy.parts);

    assert_string_equal(rest, "on web1: include: it is empty; fill it");
}

TEST(diagnostic, a_repetition_has_the_same_line_kind_and_subject)
{
    const struct diagnostic first = {
        AT_LINE("t", 1), DIAGNOSTIC_MISSING_FIELD, "/a/0 has no x", .subject = "x"};
    struct diagnostic other = first;

    other.cause = "/a/1 has no x";
    assert_true(diagnostic_repeats(&first, &other));
    other.subject = "y";
    assert_false(diagnostic_repeats(&first, &other));
    other = first;
    other.kind = DIAGNOSTIC_REPLACED_ZERO;
    assert_false(diagnostic_repeats(&first, &other));
    other = first;
    other.at.line = 2;
    assert_false(diagnostic_repeats(&first, &other));
    assert_false(
        diagnostic_repeats(&(struct diagnostic){.cause = "a"}, &(struct diagnostic){.cause = "b"}));
}

TEST_MAIN(UNIT(diagnostic, only_a_semicolon_of_the_format_begins_the_remedy),
    UNIT(diagnostic, an_error_keeps_the_place_that_is_nearest_to_the_mistake),
    UNIT(diagnostic, a_repetition_has_the_same_line_kind_and_subject))
