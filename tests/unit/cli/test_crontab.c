#include "unit.h"

#include "buf.h"
#include "cron_clock.h"
#include "crontab_rules.h"

#define OF_ANN "/var/spool/cron/crontabs/ann"
#define PICK(seed, ...)                                                                            \
    ((const char *[]){__VA_ARGS__})[(size_t)rand_r(seed) %                                         \
        (sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static struct crontab parse(struct arena *a, const char *path, const char *text)
{
    struct crontab tab;

    assert_int_equal(crontab_read(a, path, bytes_str(text), &tab, NULL), 0);
    return tab;
}

/* Appends random text as the shell shall get it, and as a crontab spells it. */
static void invent(unsigned *seed, bool is_input, struct strbuf *meant, struct strbuf *file)
{
    strbuf_append_char(meant, 'x');
    strbuf_append_char(file, 'x');
    for (int n = rand_r(seed) % 12; n > 0; n--) {
        const char *piece = PICK(
            seed, "a", " ", "\t", "%", "\\n", "'", "\"", "#", "=", "ü", is_input ? "\nb" : "\\");

        strbuf_append_str(meant, piece);
        if (strcmp(piece, "%") == 0 || strcmp(piece, "\\") == 0) {
            strbuf_append_char(file, '\\');
        }
        strbuf_append_str(file, piece[0] == '\n' ? "%b" : piece);
    }
}

static void check_random_crontab(unsigned seed)
{
    _cleanup_arena_ struct arena a = {0};
    _cleanup_strbuf_ struct strbuf file = {0}, command = {0}, input = {0};
    const bool names_user = seed % 2 == 0, has_input = seed % 3 == 0;
    const char *end = PICK(&seed, "\n", "\r\n", "\r"), *gap = PICK(&seed, " ", "\t", " \t ");
    const char *quote = PICK(&seed, "", "'", "\""), *pad = PICK(&seed, "", gap);
    const char *value = PICK(&seed, "a  b", "$HOME/%", "a # b", "=\\", "* * * * *");
    const char *schedule = PICK(&seed, "@daily", "*/5 1-3,7 * jan Mon");
    struct crontab tab;

    strbuf_printf(&file, "%sA=old%s%s# A=1%s", PICK(&seed, "", "\xef\xbb\xbf"), end, pad, end);
    strbuf_printf(&file, "%sA%s=%s%s%s%s%s%s%s", pad, pad, pad, quote, value, quote, pad, end, pad);
    for (struct bytes rest = bytes_str(schedule); rest.len > 0;) {
        strbuf_append_bytes(&file, bytes_cut(&rest, ' '));
        strbuf_append_str(&file, gap);
    }
    strbuf_printf(&file, "%s%s", names_user ? "bob " : "", pad);
    invent(&seed, false, &command, &file);
    if (has_input) {
        strbuf_append_char(&file, '%');
        invent(&seed, true, &input, &file);
        strbuf_append_char(&input, '\n');
    }
    strbuf_printf(&file, "%sA=later%s", end, PICK(&seed, "", end));

    tab = parse(&a, names_user ? "/etc/cron.d/shop" : OF_ANN, strbuf_cstr(&file));
    assert_int_equal(tab.n, 5);
    assert_int_equal(tab.lines[3].kind, CRONTAB_COMMAND);
    assert_string_equal(tab.lines[3].schedule, schedule);
    assert_string_equal(tab.lines[3].user, names_user ? "bob" : "ann");
    assert_string_equal(tab.lines[3].command, strbuf_cstr(&command));
    assert_string_equal(tab.lines[3].input, strbuf_cstr(&input));
    assert_string_equal(crontab_value(&tab.lines[3], "A", ""), value);
}

TEST(crontab, any_spelling_of_a_random_line_is_read_back)
{
    for (unsigned seed = 0; seed < 5000; seed++) {
        check_random_crontab(seed);
    }
}

static struct crontab_verdict judge_last(struct arena *a, const char *before, const char *text)
{
    _cleanup_free_ char *file = xasprintf("%s%s", before, text);
    const struct crontab tab = parse(a, OF_ANN, file);

    return crontab_judge(a, &tab, (struct texts){0})[tab.n - 1];
}

TEST(crontab, a_password_is_noticed_also_in_a_comment)
{
    const char *const commands[] = {"mysqldump -u shop -pabc shop", "PGPASSWORD=abc pg_dump",
        "MYSQL_PWD=a dump", "sync --password abc", "sync --api-key=abc", "curl -fsu ann:abc x",
        "wget ftp://ann:abc@x/", "curl 'x/?token=abc'", "curl -H 'Authorization: Basic abc' x",
        "redis-cli -a abc save", "sshpass -p abc ssh x", "mongodump -p abc",
        "curl x/hooks/aB3dE5gH7jK9mN1pQ3sT5vW7", "openssl enc -pass pass:abc", "lftp -u ann,abc x",
        "TOKEN_OF_SHOP=abc sync", "mysql -e 'call tidy();' -pabc", "DB_PASS_PROD=abc sync",
        "curl x/cron/Ab3dEf_9hIjKlMn-0pQr", "curl -u bob+ci@x:abc x", "echo abc | sudo -S a",
        "mydumper -p abc", "rar a -hpabc x", "sqlplus scott/abc", "ftp -n x%user bob abc"};

    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        _cleanup_arena_ struct arena a = {0};

        if (!judge_last(&a, "# ", commands[i]).has_password) {
            fail_msg("%s", commands[i]);
        }
        assert_non_null(judge_last(&a, "@daily ", commands[i]).why_stays);
    }
}

TEST(crontab, usual_commands_move)
{
    const char *const commands[] = {"mkdir -p a && cp -pr /etc/passwd a >/dev/null 2>&1",
        "date -u +\\%H:\\%M >&2", "restic --password-file /etc/restic backup",
        "RESTIC_PASSWORD_FILE=/etc/restic restic check", "curl 'http://x:80/?a=1&b=2'",
        "rake tokens:expire", "test -f /run/reboot-required", "rsync -au ann@x:/srv .",
        "sudo -u ann psql -p 5433", "mysqldump shop | gzip >a && mkdir -pv b",
        "php artisan auth:clear-resets"};

    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        _cleanup_arena_ struct arena a = {0};

        if (judge_last(&a, "MAILTO=\"\"\nHOME=~\nHOME=/\n@daily ", commands[i]).why_stays != NULL) {
            fail_msg("%s", commands[i]);
        }
    }
}

TEST(crontab, a_line_that_would_change_stays_with_its_reason)
{
    const struct {
        const char *text, *reason;
        bool is_malformed;
    } rows[] = {{"@reboot a", "not a time", false}, {"0 0 1 * mon a", "either day", false},
        {"61 * * * * a", "minute", true}, {"* * * *", "neither", true},
        {"* * * * * * a", "neither", true}, {"A=", "neither", true}, {"A='b' c", "neither", true},
        {"@daily pgrep a || a &", "background", false}, {"@daily sh -c 'a &'", "background", false},
        {"@daily pidof a || a", "background", false}, {"@daily ssh -fN a", "background", false},
        {"@daily a 2>/dev/stdout", "socket", false}, {"@daily a &>log", "bash", false},
        {"@daily /sbin/reboot", "shut", false}, {"@daily decree once a -- b", "already", false},
        {"@daily -n a", "option", false},
        {"\nAPI_KEY = abc\nA=1\n@daily a", "line 2 may hold a password", false},
        {"CRON_TZ=UTC\n@daily a", "changes the time", false},
        {"SHELL=bash\n@daily a", "absolute", false}, {"a.b=1\n@daily a", "characters", false}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_arena_ struct arena a = {0};
        const struct crontab_verdict v = judge_last(&a, "", rows[i].text);

        if (v.why_stays == NULL || strstr(v.why_stays, rows[i].reason) == NULL) {
            fail_msg("%s", rows[i].text);
        }
        assert_int_equal(v.is_malformed, rows[i].is_malformed);
    }
}

TEST(crontab, only_a_fixed_time_in_the_skipped_hour_is_made_up)
{
    const char *const made_up[] = {"30 2 * * *", "0 1-3 * * 7", "0 2 28 mar *", "0 2 */2 * sun"};
    const char *const same[] = {"0 3 * * *", "59 1 * * *", "30 2 1 * *", "30 2 * * 1-6",
        "0 2 * 4 *", "*/5 2 * * *", "0 */2 * * *", "@daily", "@hourly"};
    const struct skipped_hours skipped =
        cron_clock_find_skipped("CET-1CEST,M3.5.0,M10.5.0/3", 1800001234);

    for (size_t i = 0; i < ARRAY_SIZE(made_up); i++) {
        assert_true(cron_clock_makes_up(&skipped, made_up[i]));
    }
    for (size_t i = 0; i < ARRAY_SIZE(same); i++) {
        assert_false(cron_clock_makes_up(&skipped, same[i]));
    }
    assert_int_equal(cron_clock_find_skipped("UTC", 1800001234).n, 0);
}

TEST_MAIN(UNIT(crontab, any_spelling_of_a_random_line_is_read_back),
    UNIT(crontab, a_password_is_noticed_also_in_a_comment), UNIT(crontab, usual_commands_move),
    UNIT(crontab, a_line_that_would_change_stays_with_its_reason),
    UNIT(crontab, only_a_fixed_time_in_the_skipped_hour_is_made_up))
