#include "unit.h"

#include "argv.h"
#include "ct_commands.h"
#include "ct_services.h"

#define _cleanup_settings_ _cleanup_(ct_settings_deinit)
#define FILE_A "template { contents = \"x\", destination = \"/x/a\", "

static void read_text(struct ct_settings *s, const char *text)
{
    _cleanup_err_ struct err e = {0};

    if (ct_read_text(s, "f", bytes_str(text), &e) < 0) {
        fail_msg("%s", e.text);
    }
}

TEST(ct_settings, old_spellings_count_and_later_values_win)
{
    _cleanup_settings_ struct ct_settings s = {0};
    char **argv;

    read_text(&s, "consul = \"a:1\" retry = \"10s\" ssl { verify = \"false\" } wait = \"1s:9s\"");
    assert_string_equal(ct_text(&s.top, CT_ADDRESS, ""), "a:1");
    assert_int_equal(ct_number(&s.top, CT_SSL_VERIFY, 1), 0);
    assert_int_equal(ct_number(&s.top, CT_WAIT_MAX, 0), 9000);
    assert_int_equal(argv_split("ct --consul=b:2 -dedup -retry 5s -vault-ssl -wait 2s -template "
                                "'c:d:curl a:1' -reload-signal ''",
                         &argv, NULL),
        0);
    assert_int_equal(ct_read_flags(&s, argv, NULL), 0);
    argv_free(argv);
    assert_string_equal(ct_text(&s.top, CT_ADDRESS, ""), "b:2");
    assert_null(s.top.values[CT_WAIT_MAX]);
    assert_int_equal(ct_number(&s.top, CT_RELOAD_SIGNAL, SIGHUP), 0);
    assert_string_equal(ct_text(s.templates, CT_DESTINATION, ""), "d");
    assert_string_equal(ct_text(s.templates, CT_COMMAND, ""), "curl a:1");
}

TEST(ct_settings, a_mode_is_octal_or_the_decimal_number_of_json)
{
    _cleanup_settings_ struct ct_settings s = {0};

    read_text(&s, "template = [{perms = 0440}, {perms = \"440\"}, {perms = 440}, {perms = 288}]");
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(ct_number(&s.templates[i], CT_PERMS, 0), 0440);
    }
}

TEST(ct_settings, templates_with_the_same_command_are_one_service)
{
    _cleanup_settings_ struct ct_settings s = {0};
    _cleanup_(services_config_deinit) struct services_config c = {0};

    read_text(&s,
        "wait { min = \"1s\" }" FILE_A "command = \"a b\", rollout = \"25%\" }"
        "template { contents = \"x\", destination = \"/y/a\", wait = \"2s\" }"
        "template { contents = \"x\", destination = \"/x/c\", exec { command = [\"a b\"] } }");
    assert_int_equal(ct_make_services(&s, &c, NULL), 0);
    assert_int_equal(c.n, 2);
    assert_int_equal(c.services[0]->n_files, 2);
    assert_int_equal(c.services[0]->rollout.width, 25);
    assert_int_equal(c.services[0]->delays.quiet_max_ms, 4000);
    assert_int_equal(c.services[1]->delays.quiet_max_ms, 8000);
    assert_string_not_equal(c.services[0]->name, c.services[1]->name);
}

TEST(ct_settings, a_mistake_has_place_and_cause)
{
    static const char *const rows[][2] = {
        {"\ntemplat {}", "did you mean template?"},
        {"consul {\nadress = \"a\" }", "did you mean consul.address?"},
        {"\nsource = \"a\"", "outside a template block"},
        {"\nexec = \"a\"", "is a block"},
        {"\npid_file = [\"a\"]", "expected a value"},
        {"\nkill_signal = \"SIGHOP\"", "not a signal"},
        {"\ntemplate { destination = \"/a\" }", "either source or contents"},
        {"\ntemplate { contents = \"a\" }", "the path of a file"},
        {FILE_A "\nperms = 0999 }", "octal"},
        {FILE_A "\nwait = \"5s:1s\" }", "shorter"},
        {FILE_A "\nuser = \"no such user\" }", "no such name"},
        {FILE_A "\nrollout = \"canary\" }", "command or verify"},
        {FILE_A "}\n" FILE_A "}", "has this destination"},
        {FILE_A "contents = \"{{env `A`}}\"\nfunction_blacklist = [\"env\"] }", "calls env"},
        {FILE_A "contents = \"{{file `/a`}}\"\nsandbox_path = \"/b\" }", "no sandbox"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_settings_ struct ct_settings s = {0};
        _cleanup_err_ struct err e = {0};
        struct services_config c;

        if ((ct_read_text(&s, "f", bytes_str(rows[i][0]), &e) == 0 &&
                ct_make_services(&s, &c, &e) == 0) ||
            strncmp(e.text, "f:2: ", 5) != 0 || strstr(e.text, rows[i][1]) == NULL) {
            fail_msg("%s\ngives: %s", rows[i][0], e.text);
        }
    }
}

TEST_MAIN(UNIT(ct_settings, old_spellings_count_and_later_values_win),
    UNIT(ct_settings, a_mode_is_octal_or_the_decimal_number_of_json),
    UNIT(ct_settings, templates_with_the_same_command_are_one_service),
    UNIT(ct_settings, a_mistake_has_place_and_cause))
