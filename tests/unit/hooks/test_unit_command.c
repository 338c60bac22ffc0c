#include "unit.h"

#include "buf.h"
#include "splitmix.h"
#include "unit_command.h"

static const struct {
    const char *line;
    bool restarts;
    const char *units;
} rows[] = {
    {"systemctl restart nginx", true, "nginx.service "},
    {"sudo /bin/systemctl -q try-restart --no-block a php8.2-fpm", true,
        "a.service php8.2-fpm.service "},
    {"service nginx restart", true, "nginx.service "},
    {"sh -c \"nginx -t&&systemctl restart 'app@1' 2>/dev/null; echo done\"", true,
        "app@1.service "},
    {"systemctl restart $UNIT", true, ""},
    {"systemctl restart a.timer b.socket", true, ""},
    {"systemctl restart a.timer >/dev/null", false, ""},
    {"systemctl reload-or-restart nginx", false, "nginx.service "},
    {"systemctl reload restart", false, "restart.service "},
    {"systemctl daemon-reload; touch restart now", false, ""},
    {"service nginx reload", false, "nginx.service "},
    {"touch /run/restart-needed", false, ""},
    {"service restart", false, ""},
    {"systemd:restart app", true, "app.service "},
    {"systemd:try-restart app.timer", false, ""},
    {"systemd:try-reload-or-restart app", false, "app.service "},
};
enum { JOBS = 3 }; /* the last rows cannot be a part of a script */

static void expect(char **argv, bool restarts, const char *wanted)
{
    _cleanup_str_list_ struct str_list units = {0};
    _cleanup_strbuf_ struct strbuf found = {0};
    _cleanup_(unit_command_deinit) struct unit_command c = unit_command_read(argv);

    unit_command_list(&c, UNIT_ANY_VERB, &units);
    for (size_t i = 0; i < units.n; i++) {
        strbuf_printf(&found, "%s ", units.items[i]);
    }
    assert_string_equal(strbuf_cstr(&found), wanted);
    assert_int_equal(c.restarts, restarts);
}

TEST(unit_command, finds_restarts_and_units)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_str_list_ struct str_list words = str_list_split(rows[i].line);

        LIST_ADD(words.items, words.n) = NULL;
        expect((char **)words.items, rows[i].restarts, rows[i].units);
    }
}

TEST(unit_command, a_script_does_what_its_commands_do)
{
    static const char *const operators[] = {";", " && ", "||", "\n", " | "};

    for (uint64_t seed = 0; seed < 500; seed++) {
        _cleanup_strbuf_ struct strbuf script = {0}, units = {0};
        _cleanup_free_ char *text = NULL;
        uint64_t chance = seed;
        bool restarts = false;

        for (uint64_t n = 0; n <= seed % 4; n++) {
            const size_t i = splitmix_next(&chance) % (ARRAY_SIZE(rows) - JOBS);

            strbuf_printf(&script, "%s%s", rows[i].line,
                operators[splitmix_next(&chance) % ARRAY_SIZE(operators)]);
            strbuf_append_str(&units, rows[i].units);
            restarts = restarts || rows[i].restarts;
        }
        text = strbuf_take_cstr(&script);
        expect((char *[]){text, NULL}, restarts, strbuf_cstr(&units));
    }
}

static bool does_more(const char *line)
{
    _cleanup_free_ char *text = xstrdup(line);
    _cleanup_(unit_command_deinit) struct unit_command c =
        unit_command_read((char *[]){text, NULL});

    return c.does_more;
}

TEST(unit_command, knows_whether_it_does_anything_else)
{
    assert_false(does_more("/bin/sh -c sudo -n /bin/systemctl -q restart a b >/dev/null 2>&1"));
    assert_false(does_more("systemctl daemon-reload && service a restart || true"));
    assert_true(does_more("nginx -s reload && systemctl restart exporter"));
    assert_true(does_more("systemctl kill --signal=HUP a; systemctl restart b"));
    assert_true(does_more("systemctl stop a; systemctl restart b"));
    assert_false(does_more("systemctl reset-failed a; timeout 30 systemctl restart a.socket a"));
    assert_true(does_more("systemctl restart a b.timer"));
    assert_true(does_more("systemctl restart a $OTHER"));
    assert_true(does_more("ssh other systemctl restart a"));
}

TEST_MAIN(UNIT(unit_command, knows_whether_it_does_anything_else),
    UNIT(unit_command, finds_restarts_and_units),
    UNIT(unit_command, a_script_does_what_its_commands_do))
